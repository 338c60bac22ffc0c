/* A gateway's client of the store, with the login that its options name. */
#ifndef DECREE_GATEWAY_LOGIN_H
#define DECREE_GATEWAY_LOGIN_H

#include "credentials.h"
#include "gateway_options.h"

struct gateway_login {
    struct v3_client *client; /* owned */
    /* For further clients of the same store. `members` is always the newest list, or NULL. */
    struct v3_options options;
    const char *state_dir;
    struct credentials credentials;
    struct credentials_renewer *renewer;  /* owned; or NULL */
    char *endpoints, *members, *password; /* owned; for options */
};

/* Blocks if it has to join. gateway_login_deinit is needed also after a failure. */
int gateway_login_init(
    struct gateway_login *l, uv_loop_t *loop, const struct gateway_options *o, struct err *reterr);
/* The loop must run once more. A zeroed login is accepted. */
void gateway_login_deinit(struct gateway_login *l);

#endif
