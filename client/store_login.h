/* How a daemon reaches the store: its login, the renewal of its certificate, and its list of the
 * members. The agent and all gateways use it. `decree` and the renewal read the same list. */
#ifndef DECREE_CLIENT_STORE_LOGIN_H
#define DECREE_CLIENT_STORE_LOGIN_H

#include "credentials.h"
#include "member_files.h"

struct store_login_spec {
    const char *state_dir; /* must outlive the login */
    /* Endpoints, TLS files and password. Without TLS files, the credentials of a join count. */
    struct v3_options options;
    bool endpoints_are_default;      /* the endpoints of the credentials win */
    struct credentials_request join; /* its token may be NULL */
    bool is_read_only;               /* writes no file, so neither joins nor renews */
    bool is_public;                  /* lists the members in PUBLIC_RUN_DIR too */
    /* The data directory, if the endpoint is the socket of the member on this host; or NULL.
     * Without a login of its own, the daemon then uses the other members too. Must outlive the
     * login. */
    const char *member_dir;
};

/* Begin with {0}. Must not move once it is open. */
struct store_login {
    struct v3_client *client; /* owned */
    bool has_joined;          /* it uses the credentials of a join */
    /* For further clients of the same store. `members` is always the newest list, or NULL. */
    struct v3_options options;
    char *endpoints, *members, *password; /* owned; for options */

    /* Private. */
    const char *state_dir, *member_dir;
    struct member_files member_files;
    bool is_read_only, is_public;
    struct credentials credentials;
    struct credentials_renewer *renewer; /* owned; or NULL */
};

/* Joins first if the token is new, and blocks meanwhile. A failed join is an error only without
 * earlier credentials: -EHOSTUNREACH, -EADDRINUSE if another host has the name, or -EACCES. Other
 * errors are those of v3_client_new. */
int store_login_open(struct store_login *l, uv_loop_t *loop, const struct store_login_spec *spec,
    struct err *reterr);
/* The store refuses the login. A host that was forgotten by age may return. */
void store_login_doubt(struct store_login *l);
/* Also after a failure, and for a zeroed login. The loop must run once more. */
void store_login_close(struct store_login *l);

#endif
