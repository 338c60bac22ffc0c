/* May this host take this change now? Pure: what the store says and what the host knows go in, the
 * host's next step comes out. No host leads a rollout; all hosts follow these rules.
 *
 *                  ┌──the canary accepts──> ACCEPTED ──a later host refuses──┐
 *   a new change ─> TRYING ──the canary refuses──> HELD <────────────────────┘
 *                                                   ├──the operator──> RESUMED or ABORTED
 *                                                   └──the keys are reverted──> WITHDRAWN
 *
 * A canary needs all slots to be free. A host that refuses keeps its slot, and so is the canary of
 * the next change too: that change may still contain the mistake.
 *
 * A host whose service is down passes its turn, unless it is the victim: its service died of the
 * change. The victim keeps its slot until its service accepts a change, or the keys are reverted.
 * The last of ROLLOUT_CANARIES_MAX hosts that cannot tell counts as a victim too. */
#ifndef DECREE_AGENT_ROLLOUT_RULES_H
#define DECREE_AGENT_ROLLOUT_RULES_H

#include "rollout_policy.h"
#include "rollout_record.h"

/* The first host in the order may have no use for a change. So the second host takes a free turn
 * after this time, the next two hosts after twice this time, then four hosts, and so on. */
enum { ROLLOUT_PATIENCE_MS = 1000 };

/* The keys of a host. All have its lease. */
struct rollout_keys {
    bool is_listed; /* the host can judge changes */
    bool is_queued; /* it waits for a slot; only with a width */
    bool has_slot;
};

/* The store at one revision. The numbers count other hosts. */
struct rollout_view {
    int64_t revision; /* the newest that the store is known to have */
    struct rollout_record record;
    struct rollout_keys own;
    int64_t n_slots;
    int64_t n_listed, n_listed_before;
    int64_t n_queued, n_queued_before;
};

enum rollout_outcome {
    ROLLOUT_UNTRIED, /* the files could not be made */
    ROLLOUT_SAME,    /* they do not differ, or a stopped unit has them: no proof */
    ROLLOUT_TAKEN,
    ROLLOUT_REFUSED,
    ROLLOUT_FELL,       /* refused, and the service stays down with the previous files */
    ROLLOUT_STILL_DOWN, /* the files do not differ, and the service is down */
    ROLLOUT_DOWN,       /* the host cannot tell */
};

/* A change that would alter the files of the host. */
struct rollout_wish {
    struct rollout_version version;
    int64_t files_revision; /* of the present files; 0: unknown */
    bool is_first;          /* the service has no files */
    bool needs_repair;      /* the files need work also without the change */
};

struct rollout_host {
    struct rollout_text name;
    struct rollout_policy policy;
    bool is_down;
    struct rollout_version applied; /* the service works with these values ... */
    int64_t applied_until;          /* ... which lasted up to this revision; 0: unknown */

    struct rollout_wish wish;
    int64_t tried_past; /* this ROLLOUT_PAST has not helped */
    uint64_t free_ms;   /* for so long the host has seen the turn free */

    enum rollout_outcome outcome;  /* of the last cycle ... */
    struct rollout_version judged; /* ... with these values */
    struct rollout_text reason;    /* of a refusal */
    bool is_repeated;              /* the store has been told of this refusal before */
};

enum rollout_action {
    ROLLOUT_REST,
    ROLLOUT_GO,
    ROLLOUT_PAST,       /* take the values of `revision`, then ask again */
    ROLLOUT_WAIT_HELD,  /* for a newer change, or for the operator */
    ROLLOUT_WAIT_SLOT,  /* for a host in its turn */
    ROLLOUT_WAIT_QUEUE, /* for the previous host in the queue */
    ROLLOUT_WAIT_DRAIN, /* until all hosts have the previous change */
    ROLLOUT_WAIT_FIRST, /* for earlier hosts in the order, during `patience_ms` */
    ROLLOUT_WAIT_KEYS,  /* the host's values are not the newest */
};

/* If keys or record differ from the view, the action does not count yet: write them, and decide
 * again. A new slot or record is written only if record and slots are still as in the view. */
struct rollout_step {
    enum rollout_action action;
    int64_t revision;
    uint64_t patience_ms;
    struct rollout_keys keys;
    bool writes_record;
    struct rollout_record record;
};

/* The step for h->wish. */
struct rollout_step rollout_decide(const struct rollout_view *v, const struct rollout_host *h);
/* The step for h->outcome. It comes before the next wish. Its action is ROLLOUT_REST. */
struct rollout_step rollout_conclude(const struct rollout_view *v, const struct rollout_host *h);
/* The step of a host that has come from another group, since the keys of its service have changed.
 * It writes the hold of the former group for these values, if any. It comes before all other steps.
 */
struct rollout_step rollout_inherit(const struct rollout_view *v,
    const struct rollout_record *former, struct rollout_version version);
bool rollout_is_canary(const struct rollout_record *r, const struct rollout_host *h);
bool rollout_is_victim(const struct rollout_record *r, const struct rollout_host *h);
bool rollout_step_writes(const struct rollout_step *s, const struct rollout_view *v);

#endif
