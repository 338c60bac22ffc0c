/* The agent's client of the store, with the login that its options name. */
#ifndef DECREE_AGENT_STORE_LINK_H
#define DECREE_AGENT_STORE_LINK_H

#include "agent_options.h"
#include "store_login.h"

/* As store_login_open. */
int store_link_open(
    struct store_login *l, uv_loop_t *loop, const struct agent_options *o, struct err *reterr);

#endif
