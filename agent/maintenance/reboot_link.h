/* The routine of a reboot (fleet/reboot_routine.h) runs in a process of its own, since a host may
 * have no agent, and an upgrade restarts the agent. This is the agent's side: it follows the
 * routine's state in the state directory, writes the answers, and starts the routine for an order
 * from the store. */
#ifndef DECREE_AGENT_REBOOT_LINK_H
#define DECREE_AGENT_REBOOT_LINK_H

#include <uv.h>

#include "buf.h"
#include "reboot_record.h"
#include "state_dir.h"

struct reboot_link {
    /* Given. */
    const struct state_dir *dir;
    void (*on_news)(struct reboot_link *l); /* `state` has changed */

    /* Found. */
    struct reboot_state state;

    /* Private. */
    struct strbuf text; /* of the state */
    struct arena memory;
    char *answer;       /* owned; the last written answer, or nullptr */
    int64_t started_ms; /* the last order for which it has started the routine */
    uint64_t revive_ms;
    uv_fs_event_t watch;
    uv_timer_t timer;
    bool is_watching;
};

/* Reads the state, and follows it from now on. */
void reboot_link_start(struct reboot_link *l, uv_loop_t *loop);
/* Starts the routine if this order is new. The group has the order's key. */
void reboot_link_offer(struct reboot_link *l, const char *group, int64_t since_ms);
/* Answers for the present step. The answer's own step is ignored. */
void reboot_link_answer(struct reboot_link *l, struct reboot_answer answer);
/* No callback follows. The loop must run before reboot_link_deinit. */
void reboot_link_stop(struct reboot_link *l);
void reboot_link_deinit(struct reboot_link *l);

#endif
