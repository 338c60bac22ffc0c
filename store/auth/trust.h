/* The replicated state of a cluster with its own CA: the CA, the tokens for joining, and the public
 * key of each member, host and user with a certificate. Pure, as auth.h: certificates and keys are
 * only bytes here.
 *
 * Each member has the CA's key, so that any majority can let hosts join and renew certificates. A
 * signature of the CA alone therefore proves too little. A certificate counts only if its key is
 * registered under its name. So no member can make itself the certificate of another member, and a
 * certificate ends with its registration, without a list of revoked certificates. */
#ifndef DECREE_STORE_AUTH_TRUST_H
#define DECREE_STORE_AUTH_TRUST_H

#include "auth.h"
#include "joining.h"

/* Applies a change with one of the actions below, for auth_apply. Nothing is changed after an
 * error.
 *
 * AUTH_CA_SET. secret: an encoded CA, the first or the next generation. name: a removed member, or
 * "". The first CA switches authentication on for good. All tokens end, since they name the old CA.
 * A removed member loses its key, and all logins end, since it knows their secret.
 *
 * AUTH_TOKEN_ADD. secret: an encoded token.
 *
 * AUTH_TOKEN_DELETE. name: the token's id, which is the digest_id of its secret.
 *
 * AUTH_REGISTER. name: the common name. secret: the digest of its key. hash: the id of a token, or
 * "" for a member that registers itself. An agent gets a user and a role. A user's key replaces the
 * previous key and uses the token up. Keys of members and agents stay: DECREE_EUSER_EXISTS. */
int trust_apply(struct auth *a, const struct auth_change *c);

/* ---- the CA ---- */

/* The texts are PEM, and borrowed from the encoded form. */
struct trust_ca {
    uint64_t generation; /* 1 for the first CA; 0: there is no CA */
    const char *key;
    const char *roots; /* this CA, then earlier CAs */
    const char *chain; /* each CA again, signed by its predecessor; the newest first */
};

/* In the table AUTH_TOKENS of a backup: the `roots` of its CA. It is no token, but ends like all
 * tokens when the restored cluster gets a CA. */
#define TRUST_SAVED_CA "ca"

void trust_ca_encode(const struct trust_ca *ca, struct strbuf *out);
/* Reads untrusted bytes. The generation is 0 if they are no CA. */
struct trust_ca trust_ca_decode(struct bytes b);
/* Valid until the next change. */
struct trust_ca trust_ca(const struct auth *a);
/* Overwrites the key in an encoded CA, for a relay. The length stays, since relays and voters must
 * agree on whether a change fits into the state. */
void trust_ca_hide_key(uint8_t *encoded, size_t len);
bool trust_ca_key_is_hidden(const struct trust_ca *ca);

/* ---- tokens ---- */

enum { TRUST_PREFIXES_MAX = 32 /* an operator adds more to the host's role */ };

/* The texts are borrowed from the encoded form. */
struct trust_token {
    struct digest secret; /* only its digest: the state lets nobody join */
    enum join_kind kind;
    uint64_t end_s;                           /* since 1970; the callers have the clock */
    const char *user;                         /* JOIN_USER; else "" */
    const char *prefixes[TRUST_PREFIXES_MAX]; /* keys for an agent, and roles of groups */
    size_t n_prefixes;
};

void trust_token_encode(const struct trust_token *t, struct strbuf *out);
/* Reads untrusted bytes, or a record of the table AUTH_TOKENS. */
bool trust_token_decode(struct bytes b, struct trust_token *ret);
/* Returns false if there is no token with this secret. Valid until the next change. */
bool trust_token_find(const struct auth *a, const struct digest *secret, struct trust_token *ret);
/* Does the change add a token for relays? Version 0.1.0 would refuse it. */
bool trust_invites_relay(const struct auth_change *c);

/* ---- registered keys ---- */

enum trust_standing { TRUST_UNKNOWN, TRUST_REGISTERED, TRUST_OTHER_KEY };
enum trust_standing trust_standing(
    const struct auth *a, const char *name, const struct digest *key);
/* Is there a key, a user or a role of this name? An agent chooses its own name, and must not
 * inherit rights by it. */
bool trust_is_taken(const struct auth *a, const char *name);

#endif
