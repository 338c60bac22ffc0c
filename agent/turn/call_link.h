/* During an apply, the command and a host talk only through keys of the store (plan_keys.h). The
 * link is the host's end: it claims the call, sends the answers, renews their lease, and finds
 * out whether the version was written.
 *
 * Example: the command calls this host as a canary. The link claims the call, enters
 * LINK_CLAIMED and calls on_news. If the command then dies, its plan expires, and `fate` becomes
 * FATE_ABANDONED. */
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
    /* The caller sets these members before call_link_init. */
    const struct service_set *set;
    const struct reporter *reporter;
    struct plan_watch *watch;
    struct answer_lease *lease;
    void (*on_news)(struct call_link *l); /* called when state, call or fate may have changed */

    /* The link sets these members, and the caller reads them. */
    enum link_state state;
    struct host_call call; /* this member and the next three are valid from LINK_CLAIMED on */
    int64_t plan_lease;
    enum apply_fate fate;
    int64_t written_revision; /* the revision of the version, if fate is FATE_WRITTEN */

    /* Private. */
    struct arena memory;
    /* identify the last claimed call, so that it is not claimed twice */
    int64_t done_lease, done_turn;
    bool has_failed; /* the last request to the store has failed */
    bool is_stopped;
    int64_t guard_revision;
    uint64_t closed_ms;      /* when the plan was seen to be gone; 0: it is open */
    uint64_t last_answer_ms; /* the deadline for sending the last answer in LINK_ENDING */
    char *answer;            /* owned; still to be sent */
    bool has_newer_answer;
    struct answer_sender sender;
    struct v3_request *request, *renewal;
    uv_timer_t timer;
};

/* Call this after setting the caller's members. */
void call_link_init(struct call_link *l);
/* Call this when the plan's keys or the agent's site may have changed. */
void call_link_see(struct call_link *l);
/* Sends an answer, after filling in its plan and turn. A later answer replaces an unsent answer. */
void call_link_answer(struct call_link *l, struct call_answer answer);
/* Ends the turn. The link becomes idle when its last answer is sent. */
void call_link_end(struct call_link *l);
/* After this the link claims no further call, and tries only briefly to send its last answer. */
void call_link_stop(struct call_link *l);
/* The loop must run before call_link_deinit. */
void call_link_close(struct call_link *l);
void call_link_deinit(struct call_link *l);

#endif
