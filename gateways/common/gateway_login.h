/* A gateway's client of the store, with the login that its options name. */
#ifndef DECREE_GATEWAY_LOGIN_H
#define DECREE_GATEWAY_LOGIN_H

#include "gateway_options.h"
#include "store_login.h"

/* Blocks if it has to join. store_login_close is needed also after a failure. */
int gateway_login_init(
    struct store_login *l, uv_loop_t *loop, const struct gateway_options *o, struct err *reterr);

#endif
