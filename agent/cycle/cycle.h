/* Keeps the files of a service in line with its templates and the store's values. The cycle decides
 * when to render, whether to wait for other hosts, and when to retry. It does no I/O: events and
 * facts go in, and an action comes out. agent/runner does the work on a host, and tests/fleet in a
 * simulation.
 *
 * Example: a put changes /lb/timeout. After EVENT_WAKE and the quiet time, the cycle asks for
 * WORK_READ, WORK_RENDER and WORK_STAGE. If the files differ, an attempt installs them. Such a
 * pass, from the read to its outcome, is a round.
 *
 *     IDLE -> QUIET -> READING -> RENDERING -> STAGING -> ATTEMPTING -> IDLE, or BACKOFF
 *                                               |   ^     (attempt.h)
 *                                               v   |
 *                                               ASKING
 *
 * In a rollout, STAGING only compares at first, and ASKING waits for the turn of this host. The
 * rendered files wait in memory, so the host takes exactly the values for which it has asked. Any
 * number of changes during a round cause a single further round.
 *
 * Equal files need no command, unless a reload is still owed or a version changes the check.
 * Refused files are not tried again until they differ, or until EVENT_RETRY, which holds for one
 * round. After any other failure, such as a failed render or check or a service that is down, the
 * cycle retries. The pause doubles from 1 s to 5 minutes, and is shortened at random by up to half.
 * New values end the pause.
 *
 * Between changes, the monitor (agent/health/monitor.h) repeats verify. The first run comes after
 * 2 s, and the intervals double up to signs.interval_ms. After a failure, verify runs each second.
 * If it keeps failing for signs.timeout_ms, the service shows as unhealthy until it works again,
 * and the intervals double once more. No file changes for this.
 *
 * A tryout halts the cycle, saves its status and values, and lets it go on with other inputs
 * (agent/turn/tryout.h). */
#ifndef DECREE_AGENT_CYCLE_H
#define DECREE_AGENT_CYCLE_H

#include "attempt.h"
#include "cycle_values.h"

enum cycle_state {
    CYCLE_IDLE,
    CYCLE_BACKOFF, /* waits to retry after a possibly temporary failure */
    CYCLE_QUIET,   /* waits briefly, since more changes may follow */
    CYCLE_READING,
    CYCLE_RENDERING,
    CYCLE_STAGING,
    CYCLE_ASKING,
    CYCLE_ATTEMPTING,
    CYCLE_STOPPED,
};

/* The events since the cycle last read the values. */
struct cycle_news {
    bool is_dirty;
    bool has_other;       /* more than live keys may have changed */
    bool retries_refused; /* an operator asks to try refused files again */
    bool is_look;         /* no key has changed; the round only looks for edited files */
};

/* The state of a round, from the read of the values to the outcome. It owns its references. */
struct cycle_round {
    unsigned omits;        /* the kinds of keys that keep their installed values (cycle_values.h) */
    struct inputs *past;   /* earlier values that the rollout tells this host to take, or NULL */
    struct inputs *wanted; /* the values to render; NULL if the service keeps no values */
    struct inputs *next;   /* the values to keep if the new files stay, or NULL */
    struct rollout_change change;
    bool is_guarded; /* the new files must not lose more lines than shrink_max allows */
    bool is_live_only;
    bool is_look, retries_refused; /* copies of the same members of the action WORK_STAGE */
    bool is_held; /* the rollout holds the change until an operator acts or the values change */
    struct finding shrunk;
};

struct cycle_status {
    struct finding whole; /* the outcome of the last round for all keys */
    struct finding local; /* the failure of a round for live or own keys, while shared keys wait */
    struct rollout_text waits_for;
    int64_t rendered_revision; /* the files have the values of this revision; 0: unknown */
    int64_t tried_revision;    /* the revision of the last finished round; 0: none */
    bool is_redefined;         /* the files are not yet those of the newest definition */
    /* the last round for all keys found a change that must wait for a missed version */
    bool awaits_version;
};

enum halt { HALT_NONE, HALT_AFTER_ROUND, HALT_AT_ONCE };

/* The status and the values of the stored version. They are saved here while a tryout runs the
 * cycle with proposed values. */
struct cycle_aside {
    bool is_set;
    struct cycle_status status;
    struct cycle_values values;
};

/* The caller reads the members, and changes them only through the functions below. */
struct cycle {
    enum cycle_state state;
    enum stop stop;
    enum halt halt;
    struct cycle_news news;
    bool lacks_values; /* the last read gave no values */
    int64_t revision;  /* the store's revision of the values in this round */
    unsigned failures; /* counts consecutive failed rounds */
    enum service_state last_refusal;
    uint64_t deadline_ms, quiet_deadline_ms; /* 0: none */

    struct cycle_values values;
    struct cycle_round round;
    struct attempt attempt;
    struct attempt_memory memory;
    struct monitor monitor; /* the caller also starts and ends the monitor's watch */
    struct cycle_status status;
    struct cycle_aside aside;

    /* The caller passes these members to the rollout at NOTICE_VERDICT and NOTICE_REST. */
    struct rollout_verdict verdict;
    bool has_files, has_values;
};

/* Nothing happens before the first EVENT_WAKE. `seed` gives the retries their jitter, so that
 * many hosts do not retry together. */
void cycle_init(struct cycle *c, uint64_t seed);
void cycle_deinit(struct cycle *c);
/* Frees the round and its attempt. Only agent/cycle calls this. */
void cycle_release_round(struct cycle *c);

/* Handles an event. Returns the notices to handle and the work to start. */
struct cycle_action cycle_step(
    struct cycle *c, const struct cycle_facts *facts, const struct cycle_event *event);
/* Returns the time at which the caller must send EVENT_TIMER, or 0 for never. Ask after each
 * step. */
uint64_t cycle_deadline_ms(const struct cycle *c, const struct cycle_facts *facts);

/* ---- news that start no work ---- */

/* Notes that the service has a new definition, which the next round takes. */
void cycle_redefine(struct cycle *c, bool retries_refused);
/* Tells the cycle which values the installed files have, as the definition in use sees them.
 * Call this at the start, and at NOTICE_BEGIN with a new definition. kept_consume may be NULL. */
void cycle_adopt_values(struct cycle *c, struct inputs *kept_consume, bool forgets_refusal);
/* Forgets all values. Call this when the service no longer needs to keep them. */
void cycle_drop_values(struct cycle *c);
/* Forgets all revisions. Call this when the files were made from another store, whose revisions
 * mean nothing in this store. */
void cycle_forget_store(struct cycle *c);
/* Notes that the store has reached this revision without a change for the service. cycle_is_current
 * must be true. */
void cycle_touch(struct cycle *c, int64_t revision);

/* ---- for a halted cycle ---- */

/* Ends the halt. The cycle continues with the next event. */
void cycle_resume(struct cycle *c);
/* Saves the status and the values in c->aside, so that the next rounds can use other inputs
 * without changing the reported status. A second call does nothing. */
void cycle_put_aside(struct cycle *c);
/* Call this when the files of a tryout stay. Their values replace the kept values in c->aside.
 * `revision` is the revision of their version, or 0 to leave the revision unchanged. */
void cycle_keep_values(struct cycle *c, int64_t revision);
/* Undoes cycle_put_aside, if it was called. */
void cycle_take_back(struct cycle *c);

/* ---- questions ---- */

/* These three return the status, the values and the finding to report for the stored version,
 * also during a tryout. */
const struct cycle_status *cycle_own_status(const struct cycle *c);
const struct cycle_values *cycle_own_values(const struct cycle *c);
const struct finding *cycle_finding(const struct cycle *c);
/* Returns whether the cycle is idle without news, and its files were right at the last read. */
bool cycle_is_current(const struct cycle *c);
/* Returns whether the known values cause no further work, except for retries. */
bool cycle_is_settled(const struct cycle *c, const struct cycle_facts *facts);
/* Returns whether the cycle does no work, and waits for a timer, a turn or a change. */
bool cycle_is_at_rest(const struct cycle *c);
/* Returns whether a halt is complete: the cycle has no work, and begins none before
 * cycle_resume. */
bool cycle_is_halted(const struct cycle *c);
/* Returns the facts for the health monitor in the cycle's current state. */
struct monitor_facts cycle_monitor_facts(const struct cycle *c, const struct cycle_facts *f);
/* Returns whether the cycle is rendering, staging, checking, swapping or restoring files. */
bool cycle_is_writing(const struct cycle *c);
/* Returns whether new files are in place and not yet accepted. */
bool cycle_can_roll_back(const struct cycle *c);

#endif
