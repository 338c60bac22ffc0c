/* May this host take this change now? Pure: what the store says and what the host knows go in, the
 * host's next step comes out. No host leads a rollout; all hosts follow these rules.
 *
 *   1. A change is covered if a canary has proven its stamp, or each of its keys. The host follows.
 *   2. Any other change needs a canary, a single host at a time. Sound hosts go in their order.
 *   3. A refusal holds all uncovered changes. Its host tries again when any refused key or the
 *      templates have changed. The hold ends when all of them have changed.
 *   4. The second canary that vanishes before its verdict is a refusal.
 *   5. A broken host is no canary. It takes an uncovered change only if no sound host wants it.
 *
 * A version of the site has had its canaries before the write, and is covered until a host refuses.
 * It does not advance the record, so no host takes accepted values that are older than the version.
 *
 * A host that refuses keeps its slot while it is sound, and so is the canary of the correction.
 * rollout_verdicts.c changes the record, and rollout_rules.c answers the wish.
 * tests/fleet judges the promise: a bad change harms a single healthy host of each cohort, and a
 * second if a canary vanishes. While nothing is held, a good change reaches every healthy host. */
#ifndef DECREE_AGENT_ROLLOUT_RULES_H
#define DECREE_AGENT_ROLLOUT_RULES_H

#include "rollout_change.h"
#include "rollout_policy.h"
#include "rollout_record.h"

enum {
    /* The first host in the order may have no use for a change. So the second host takes a free
     * turn after this time, the next two hosts after twice this time, then four hosts, and so on.
     */
    ROLLOUT_PATIENCE_MS = 1000,
    ROLLOUT_UNLISTED_MS = 10 * 1000, /* more for a host that cannot judge */
    ROLLOUT_RELOAD_AGAIN_MS = 60 * 1000,
    ROLLOUT_CHECK_AGAIN_MS = 1000, /* doubles with each refusal ... */
    ROLLOUT_CHECK_DOUBLINGS = 8,   /* ... up to four minutes */
};

/* The keys of a host. All have its lease. */
struct rollout_keys {
    bool is_listed; /* the host can judge changes */
    bool is_queued; /* it waits for a slot */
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
    ROLLOUT_NO_VERDICT,
    ROLLOUT_TAKEN,
    ROLLOUT_REFUSED, /* the host worked before the change, and not with it */
    ROLLOUT_UNSURE,  /* the service still works, but takes no files any more: counts as vanished */
};

struct rollout_verdict {
    enum rollout_outcome outcome;
    struct rollout_change change;
    enum rollout_cause cause; /* of a refusal */
    struct rollout_text reason;
};

/* The newest values, as a change of this host. */
struct rollout_wish {
    struct rollout_change change;
    int64_t files_revision; /* of the present files; 0: unknown */
    bool is_first;          /* the service has no files, and no values to make them from */
    bool is_owed;           /* the service has not taken its present files */
    bool is_shrunk;         /* it needs the operator's consent, unless it is covered */
    bool is_tested_version; /* canaries have taken the service, perhaps in other groups */
    bool is_proven;         /* by the canaries of its version */
    bool is_revert;         /* of a proven version: failing hosts go at once */
    int64_t defined_at;     /* from the store: an earlier proof of new templates has ended; or 0 */
    int64_t versioned_at;   /* the last version that has changed the service or its values; or 0 */
    bool insists;           /* a refusal of this host shall be tried again */
};

/* The revisions that a record names. */
enum rollout_past_id {
    ROLLOUT_PAST_ACCEPTED,
    ROLLOUT_PAST_BASE,
    ROLLOUT_PAST_REFUSED,
    ROLLOUT_PASTS
};

struct rollout_past {
    int64_t revision;             /* 0: not read */
    struct inputs *inputs;        /* NULL: the store has them no more */
    struct rollout_change change; /* empty if they cannot be rendered */
};

enum rollout_phase {
    ROLLOUT_BUSY,  /* in a cycle: the host keeps its keys */
    ROLLOUT_ASKS,  /* for its wish */
    ROLLOUT_RESTS, /* it has the newest values, or has failed with them */
};

struct rollout_host {
    struct rollout_text name;
    struct rollout_policy policy;
    enum rollout_phase phase;
    bool is_broken;     /* it has failed its control */
    bool has_refused;   /* a change, and has taken none since. Not counting `verdict` */
    bool restarts;      /* its change restarts a unit that the service only reloads */
    bool has_restarted; /* in its present turn */

    struct inputs *newest; /* NULL: the host has no values */
    struct inputs *kept;   /* of its files; NULL: unknown */
    int64_t kept_until;    /* the store had these values up to this revision; 0: unknown */
    struct rollout_wish wish;
    struct rollout_verdict verdict; /* that the store does not know yet */
    struct rollout_past pasts[ROLLOUT_PASTS];
    int64_t failed_revision; /* the host could not take the values of this revision */
    int64_t retried_record;  /* the mod_revision of the record at the last ROLLOUT_RETRY */

    uint64_t free_ms;    /* for so long the host has seen the turn free */
    uint64_t verdict_ms; /* since its last verdict, or since its start */
};

enum rollout_action {
    ROLLOUT_REST,
    ROLLOUT_GO,
    ROLLOUT_GO_PAST,      /* take pasts[past] as a follower, then ask again */
    ROLLOUT_READ,         /* fill pasts[past] at `revision`, then decide again */
    ROLLOUT_RETRY,        /* ask again, and insist */
    ROLLOUT_WAIT_HELD,    /* for a correction, or for the operator */
    ROLLOUT_WAIT_CONSENT, /* to a shrunk change */
    ROLLOUT_WAIT_SLOT,    /* for a host in its turn */
    ROLLOUT_WAIT_QUEUE,   /* for the previous host in the queue */
    ROLLOUT_WAIT_DRAIN,   /* until all hosts have the previous change */
    ROLLOUT_WAIT_FIRST,   /* for earlier hosts in the order */
    ROLLOUT_WAIT_KEYS,    /* the host's values are not the newest */
};

struct rollout_wait {
    enum rollout_action action;
    const char *host; /* that this host waits for, or "" */
    const char *why;
    const char *own_refusal; /* the reason, if this host holds the change; else NULL */
};

/* The control before the swap must agree with the role. If it does not, the host asks again. */
enum rollout_role {
    ROLE_FOLLOWER, /* sound or broken */
    ROLE_CANARY,   /* sound */
    ROLE_REFUSER,  /* a canary during its own hold: sound or broken */
    ROLE_UNJUDGED, /* broken */
};

/* If keys or record differ from the view, the action does not count yet: write them, and decide
 * again. A new slot or record is written only if record and slots are still as in the view. */
struct rollout_step {
    enum rollout_action action;
    enum rollout_role role;
    enum rollout_past_id past;
    int64_t revision;
    uint64_t again_ms; /* decide again after this time, also without news; 0: no need */
    struct rollout_keys keys;
    bool writes_record;
    struct rollout_record record;
};

/* While the host has a verdict, the step only tells it. Call rollout_verdict_told when this step is
 * written, or needs no write. */
struct rollout_step rollout_decide(const struct rollout_view *v, const struct rollout_host *h);
void rollout_verdict_told(struct rollout_host *h);
/* The step of a host that has come from another group, with new templates or keys. It writes the
 * hold of the former group, if any. It comes before all other steps, and needs h->newest. */
struct rollout_step rollout_inherit(const struct rollout_view *v, const struct rollout_host *h,
    const struct rollout_record *former);
bool rollout_step_writes(const struct rollout_step *s, const struct rollout_view *v);
bool rollout_turn_is_own(const struct rollout_turn *t, const struct rollout_host *h);

/* ---- rollout_host.c ---- */

/* phase: ROLLOUT_ASKS or ROLLOUT_RESTS. Takes references. */
void rollout_host_wish(struct rollout_host *h, enum rollout_phase phase,
    const struct rollout_wish *wish, struct inputs *newest, struct inputs *kept);
void rollout_host_tell(
    struct rollout_host *h, const struct rollout_verdict *verdict, bool has_files);
/* Forgets all earlier values below this id. */
void rollout_host_forget_pasts(struct rollout_host *h, enum rollout_past_id end);
/* The policy for the present wish. */
struct rollout_policy rollout_host_policy(const struct rollout_host *h);
bool rollout_host_is_awaited(
    const struct rollout_view *v, const struct rollout_host *h, bool is_of_site);

#endif
