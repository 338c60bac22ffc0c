/* A host's credentials for a cluster with its own CA: a key, a certificate, the CA and the
 * endpoints, as files in a directory (joining.h). A token gets them once; renewals need only the
 * key. */
#ifndef DECREE_CLIENT_CREDENTIALS_H
#define DECREE_CLIENT_CREDENTIALS_H

#include "joining.h"
#include "v3.h"

/* Beside the directory of the credentials: see store_login.c. */
#define CREDENTIALS_MEMBERS "members"
/* The agent's unit creates it for all users to read. It has a list of the members too. */
#define PUBLIC_RUN_DIR "/run/decree"

struct credentials {
    char *dir, *ca, *cert, *key; /* owned paths */
    char *endpoints;             /* owned; NULL: not known */
    char *relays;                /* owned; those of the host's token, or NULL */
    char *members;               /* owned; as the host's daemon has last seen them, or NULL */
    struct strbuf secret;        /* of a token with which the host may return; or empty */
};

/* Looks into PARENT/credentials, and sets all paths. Returns whether the host has joined. */
bool credentials_init(struct credentials *c, const char *parent);
void credentials_deinit(struct credentials *c);
/* The members that the daemon with this state directory has learnt, the caller's; or NULL. */
char *credentials_load_members(const char *parent);
#define _cleanup_credentials_ _cleanup_(credentials_deinit)
/* All known ways to the store, the newest first. The caller's; NULL if there is none. */
char *credentials_endpoints(const struct credentials *c);
/* For v3_options. The strings are c's. */
struct tls_files credentials_files(const struct credentials *c);

struct credentials_request {
    const struct join_token *token;
    const char *name;             /* of the member or the host; "" for a user */
    const char *const *peer_urls; /* of a member */
    size_t n_peer_urls;
    struct bytes agent_key; /* of a member that takes the place of this host's agent; or empty */
    bool is_dry;            /* for an agent that has joined: asks, and saves nothing */
};

/* Outcomes of an agent's join, beside those of enum v3_outcome. The last two end only a dry run. */
enum { CREDENTIALS_NAME_TAKEN = 100, CREDENTIALS_TOKEN_EXPIRED, CREDENTIALS_NEWS };

/* Joins, and blocks: it tries for some seconds while no member can serve it, and for two minutes
 * while requests time out. A host that takes another name gets a new key. The secret goes only
 * to a server with the token's CA. May be repeated after a failure or a crash. Returns 0; or
 * V3_UNREACHABLE, V3_REFUSED, an outcome above or -errno, with a text. */
int credentials_join(
    struct credentials *c, const struct credentials_request *request, struct err *reterr);
/* Has this host joined with this token? */
bool credentials_are_from(const struct credentials *c, const struct join_token *token);
/* The host has joined with this token, and may try to return with it. */
void credentials_offer_token(struct credentials *c, const struct join_token *token);

/* For commands: asks for a new certificate, CA or list of endpoints if it is time, and blocks.
 * Results as credentials_join. */
int credentials_refresh(struct credentials *c, struct err *reterr);
/* The same without a look at the time. */
int credentials_refresh_now(struct credentials *c, struct err *reterr);

struct credentials_relay {
    const char *proof;
    const char *const *hosts;
    size_t n_hosts;
};
/* Gets a new certificate for a relay, and blocks. Results as credentials_join. */
int credentials_renew_relay(
    struct credentials *c, const struct credentials_relay *relay, struct err *reterr);

/* For daemons: does the same on the loop, at once and then regularly, and logs failures. Borrows c.
 * Clients with credentials_files use the new files for their next connection. */
struct credentials_renewer;
struct credentials_renewer *credentials_renewer_new(uv_loop_t *loop, struct credentials *c);
/* Asks within a few seconds, unless the last question has failed. NULL is accepted. */
void credentials_renewer_hurry(struct credentials_renewer *r);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct credentials_renewer *credentials_renewer_free(struct credentials_renewer *r);

#endif
