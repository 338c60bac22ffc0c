/* What store, agent and command line must agree on in a cluster with its own CA: the token for
 * joining, the names in certificates, and the files of a host. */
#ifndef DECREE_BASE_JOINING_H
#define DECREE_BASE_JOINING_H

#include "digest.h"
#include "err.h"

/* ---- tokens ----
 *
 *     decree-KIND-BASE64@HOST:PORT,HOST:PORT[+HOST:PORT,HOST:PORT]
 *
 * BASE64 holds the digest of the CA's key, the secret, and a checksum against typing errors. A pin
 * (pin.h) may follow them. The
 * addresses are client ports of members, and behind the plus of an agent's relays. They prove
 * nothing, so people may change them. */

enum join_kind { JOIN_MEMBER, JOIN_AGENT, JOIN_USER, JOIN_RELAY, JOIN_KIND_END };
extern const char *const join_kind_names[JOIN_KIND_END];

static inline bool join_kind_has_store(enum join_kind kind)
{
    return kind == JOIN_MEMBER || kind == JOIN_RELAY;
}

enum { JOIN_SECRET_BYTES = 32, JOIN_TOKEN_TTL_S = 60 * 60 /* the default */ };

struct join_token {
    enum join_kind kind;
    struct digest ca;
    uint8_t secret[JOIN_SECRET_BYTES];
    char *endpoints; /* owned; https:// URLs with commas */
    char *relays;    /* the same, or NULL */
    char *pin;       /* owned; its text, or NULL */
};

/* Makes a token with a new secret, and without CA and endpoints. */
void join_token_init(struct join_token *t, enum join_kind kind);
void join_token_deinit(struct join_token *t);
#define _cleanup_join_token_ _cleanup_(join_token_deinit)
/* Returns 0, or DECREE_EINVALID_CONFIG with a text that does not repeat the secret. */
int join_token_parse(const char *text, struct join_token *ret, struct err *reterr);
/* The token as text, and the command that uses it. The caller's. */
char *join_token_format(const struct join_token *t);
char *join_token_command(const struct join_token *t);

/* ---- common names ---- */

#define JOIN_MEMBER_PREFIX "member:" /* and the id in 16 hex digits */
#define JOIN_HOST_PREFIX "host:"     /* and the agent's name; also a user and a role */

struct join_member_name {
    char text[sizeof(JOIN_MEMBER_PREFIX) + 16];
};
struct join_member_name join_member_name(uint64_t id);
/* Returns the id in a member's name; 0 for any other name, and for NULL. */
uint64_t join_member_id(const char *name);
/* May a host or a user with a certificate have this name? JOIN_NAME_RULE says so in words. */
bool join_name_is_valid(const char *name);
#define JOIN_NAME_RULE "1 to 128 letters, digits and the signs . _ - @"

/* ---- files ---- */

#define DATA_DIR_DEFAULT "/var/lib/decree"
/* In a data directory, the new data during `decree backup restore`. Whoever takes the directory's
 * lock removes it. */
#define DATA_DIR_NEXT "next-decree"
#define RESTORING_SUFFIX ".restoring" /* of a data directory that is not complete yet */
/* In the data directory of a member, the state directory of an agent, or ~/.config/decree. */
#define CREDENTIALS_DIR "credentials"
#define CREDENTIALS_KEY "own.key"         /* made once; never leaves the host */
#define CREDENTIALS_CERT "own.crt"        /* with its chain */
#define CREDENTIALS_CA "ca.crt"           /* the present CA. Written last: the host has joined */
#define CREDENTIALS_ALL_CAS "all-cas.crt" /* of a member: earlier CAs too */
#define CREDENTIALS_AUTHORITY "authority" /* of a member: the encoded CA, with its key */
#define CREDENTIALS_CLUSTER "joining"     /* of a new member: its --initial-cluster */
#define CREDENTIALS_MACHINE "machine"     /* of an agent: a digest of the machine id */
#define CREDENTIALS_PENDING "next-token"  /* of an agent: its token, while its name is taken */

#endif
