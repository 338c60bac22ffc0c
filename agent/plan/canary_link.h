/* A canary's dealings with the store: its order, its claim, its answers, and the end of its turn
 * (plan_keys.h). */
#ifndef DECREE_AGENT_CANARY_LINK_H
#define DECREE_AGENT_CANARY_LINK_H

#include "canary_record.h"
#include "reporter.h"
#include "service_set.h"

enum link_state {
    LINK_IDLE,
    LINK_CLAIMING,
    LINK_CLAIMED,
    LINK_CALLED_OFF, /* or the store is lost: the host must go back */
    LINK_CLOSED,     /* the plan has ended, perhaps with a write */
};

struct canary_link {
    /* Given. */
    struct service_set *set;
    const struct reporter *reporter;
    void (*on_news)(struct canary_link *l); /* the state has changed */

    /* Found. */
    enum link_state state;
    struct canary_order order; /* from LINK_CLAIMED on */
    int64_t plan_lease;
    int64_t closed_revision; /* at which the plan was gone */

    /* Private. */
    struct arena memory;
    struct canary_call call;
    int64_t call_revision; /* of PLAN_OPEN */
    int64_t lease;
    uint64_t heard_ms;
    char *answer; /* owned; still to be sent */
    bool is_over; /* the next answer is the last */
    struct v3_request *request, *look;
    uv_timer_t timer;
};

/* After the given members. */
void canary_link_init(struct canary_link *l);
/* The order stays until canary_link_deinit. The loop must run in between. */
void canary_link_close(struct canary_link *l);
void canary_link_deinit(struct canary_link *l);
/* The reply of a read of PLAN_OPEN. */
void canary_link_see(struct canary_link *l, const json_t *reply);
/* Fills in plan and turn. Any later answer replaces it. */
void canary_link_answer(struct canary_link *l, struct canary_answer answer);
/* The host is free again. The link becomes idle when its last answer is sent. */
void canary_link_end(struct canary_link *l);

#endif
