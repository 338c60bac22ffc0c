/* The option `update`: tries to give HAProxy a change of live keys without a reload. */
#ifndef DECREE_AGENT_PROXY_UPDATE_H
#define DECREE_AGENT_PROXY_UPDATE_H

#include "change.h"
#include "hook.h"
#include "update_counts.h"

/* Begin with the first two members. It outlives the changes of its service. */
struct proxy_update {
    uv_loop_t *loop;
    void (*done)(struct proxy_update *u);

    enum update_outcome outcome; /* of the last start */
    char *cause;                 /* owned; why it has failed, without values */

    /* Private. */
    struct hook *running;
    struct strbuf memo; /* of the helper */
};

/* After the swap. Returns true if `done` follows; otherwise the outcome is set already. */
bool proxy_update_start(struct proxy_update *u, const struct change *c);
/* No `done` follows. */
void proxy_update_abandon(struct proxy_update *u);
void proxy_update_deinit(struct proxy_update *u);

#endif
