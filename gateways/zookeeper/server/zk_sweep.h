/* Deletes empty containers, and the markers of keys that were deleted through v3. */
#ifndef DECREE_ZK_SWEEP_H
#define DECREE_ZK_SWEEP_H

#include "zk_tree.h"

struct zk_sweep {
    uint64_t interval_ms;
    uint64_t begun_ms;
    size_t left; /* nodes of this pass */
    struct v3_request *request;
};

/* Call it several times a second, and when the tree advances. Cancel `request` at the end. */
void zk_sweep_tick(struct zk_sweep *s, struct zk_tree *t, struct v3_client *client);

#endif
