/* Whether an operator has paused this host. Orders come from `decree pause` on this host, through a
 * file, or from another machine, through the store. The newest order wins. It is kept in the state
 * directory, so it outlasts a reboot and needs no store. */
#ifndef DECREE_AGENT_HOST_PAUSE_H
#define DECREE_AGENT_HOST_PAUSE_H

#include <uv.h>

#include "operator_hold.h"
#include "state_dir.h"

enum pause_drain { PAUSE_DRAIN_PENDING, PAUSE_DRAIN_DONE, PAUSE_DRAIN_REFUSED };

struct host_pause {
    /* Given. */
    const struct state_dir *dir;
    void (*on_change)(struct host_pause *p);  /* of any found member */
    bool (*is_at_rest)(struct host_pause *p); /* no change of a file or reload is under way */
    /* Tells how far the host is with the drain of the order, or with its end. It may set a borrowed
     * text for `trouble` of the order. */
    enum pause_drain (*judge_drain)(struct host_pause *p, const char **ret_trouble);

    /* Found. */
    struct operator_hold order; /* after its time it is no longer set */
    bool is_pausing; /* the host has yet to come to rest, or to begin or end the order's drain */
    bool was_paused; /* before this order */

    /* Private. */
    struct arena memory; /* of the order */
    uv_fs_event_t watch;
    uv_timer_t timer;
    bool is_started, is_watching;
};

/* After the given members: reads the files, and calls nothing. */
void host_pause_load(struct host_pause *p);
/* From now on it follows the files and the clock. */
void host_pause_start(struct host_pause *p, uv_loop_t *loop);
/* Takes an order from the store, if it is newer. Does nothing without the given members. */
void host_pause_offer(struct host_pause *p, const struct operator_hold *order);
/* No callback follows. The loop must run before host_pause_deinit. */
void host_pause_stop(struct host_pause *p);
void host_pause_deinit(struct host_pause *p);

#endif
