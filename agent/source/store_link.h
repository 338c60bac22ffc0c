/* The agent's client of the store, with the credentials of its host. */
#ifndef DECREE_AGENT_STORE_LINK_H
#define DECREE_AGENT_STORE_LINK_H

#include "agent_options.h"
#include "credentials.h"
#include "state_dir.h"
#include "v3.h"

/* Begin with {0}. Must not move once it is open. */
struct store_link {
    struct v3_client *client;
    bool has_joined; /* it uses the credentials of a join */

    /* Private. */
    const struct state_dir *dir;
    struct credentials credentials;
    struct credentials_renewer *renewer;
    char *endpoints; /* at the start */
};

/* Joins first, if the options have a new token. */
int store_link_open(struct store_link *l, uv_loop_t *loop, const struct agent_options *o,
    const struct state_dir *dir, struct err *reterr);
/* The loop must run once more before store_link_deinit. */
void store_link_close(struct store_link *l);
void store_link_deinit(struct store_link *l);

#endif
