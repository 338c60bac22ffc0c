/* A host's dealings with the store during an apply: its call, its claim, its answers, and the fate
 * of the version (plan_keys.h). */
#ifndef DECREE_AGENT_CALL_LINK_H
#define DECREE_AGENT_CALL_LINK_H

#include "answer_key.h"
#include "participant.h"
#include "plan_watch.h"
#include "reporter.h"
#include "service_set.h"

enum link_state {
    LINK_IDLE,
    LINK_CLAIMING,
    LINK_CLAIMED,
    LINK_ENDING, /* the turn is over, and its last answer is not sent yet */
};

struct call_link {
    /* Given. */
    const struct service_set *set;
    const struct reporter *reporter;
    struct plan_watch *watch;
    struct answer_lease *lease;
    void (*on_news)(struct call_link *l); /* a found member has changed */

    /* Found. */
    enum link_state state;
    struct host_call call; /* from LINK_CLAIMED on, as are the next three */
    int64_t plan_lease;
    enum apply_fate fate;
    int64_t written_revision; /* of FATE_WRITTEN */

    /* Private. */
    struct arena memory;
    int64_t done_lease, done_turn; /* of the last call that this process has followed */
    bool has_failed;               /* the last request */
    bool is_stopped;
    int64_t guard_revision;
    uint64_t closed_ms;      /* when the plan was seen to be gone; 0: it is open */
    uint64_t last_answer_ms; /* until then LINK_ENDING tries to send it */
    char *answer;            /* owned; still to be sent */
    bool has_newer_answer;
    struct answer_sender sender;
    struct v3_request *request, *renewal;
    uv_timer_t timer;
};

/* After the given members. */
void call_link_init(struct call_link *l);
/* The watch, or the agent's site, may have news. */
void call_link_see(struct call_link *l);
/* Fills in plan and turn. A later answer replaces it. */
void call_link_answer(struct call_link *l, struct call_answer answer);
/* The host is free again. The link becomes idle when its last answer is sent. */
void call_link_end(struct call_link *l);
/* It claims no further call, and waits only a moment for its last answer. */
void call_link_stop(struct call_link *l);
/* The loop must run before call_link_deinit. */
void call_link_close(struct call_link *l);
void call_link_deinit(struct call_link *l);

#endif
