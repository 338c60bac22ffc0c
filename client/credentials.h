/* A host's credentials for a cluster with its own CA: a key, a certificate, the CA and the
 * endpoints, as files in a directory (joining.h). A token gets them once; renewals need only the
 * key. */
#ifndef DECREE_CLIENT_CREDENTIALS_H
#define DECREE_CLIENT_CREDENTIALS_H

#include "joining.h"
#include "v3.h"

struct credentials {
    char *dir, *ca, *cert, *key; /* owned paths */
    char *endpoints;             /* owned; NULL: not known */
    char *relays;                /* owned; those of the host's token, or NULL */
};

/* Looks into PARENT/credentials, and sets all paths. Returns whether the host has joined. */
bool credentials_init(struct credentials *c, const char *parent);
void credentials_deinit(struct credentials *c);
#define _cleanup_credentials_ _cleanup_(credentials_deinit)
/* For v3_options. The strings are c's. */
struct tls_files credentials_files(const struct credentials *c);

struct credentials_request {
    const struct join_token *token;
    const char *name;             /* of the member or the host; "" for a user */
    const char *const *peer_urls; /* of a member */
    size_t n_peer_urls;
};

/* Joins, and blocks: it tries for some seconds while no member can serve it. The secret goes only
 * to a server with the token's CA. May be repeated after a failure or a crash. Returns 0; or
 * V3_UNREACHABLE, V3_REFUSED or -errno with a text. */
int credentials_join(
    struct credentials *c, const struct credentials_request *request, struct err *reterr);
/* Has this host joined with this token? */
bool credentials_are_from(const struct credentials *c, const struct join_token *token);

/* For commands: asks for a new certificate, CA or list of endpoints if it is time, and blocks.
 * Results as credentials_join. */
int credentials_refresh(struct credentials *c, struct err *reterr);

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
/* The loop must run once more. NULL is accepted; returns NULL. */
struct credentials_renewer *credentials_renewer_free(struct credentials_renewer *r);

#endif
