/* Keeps the files of a service as the store wants them. Pure: events and facts go in, an action
 * comes out. agent/runner does the work on a host, and tests/fleet in a simulation.
 *
 *     IDLE -> QUIET -> READING -> RENDERING -> STAGING -> ATTEMPTING -> IDLE, or BACKOFF
 *                                               |   ^     (attempt.h)
 *                                               v   |
 *                                               ASKING
 *
 * In a rollout, STAGING only compares at first, and ASKING waits for the turn of this host. The
 * rendered files wait in memory, so the host takes exactly the values for which it has asked. All
 * news during a cycle cause a single further cycle.
 *
 * An apply halts the cycle, puts its status and values aside, and lets it go on with other inputs
 * (agent/turn/tryout.h). */
#ifndef DECREE_AGENT_CYCLE_H
#define DECREE_AGENT_CYCLE_H

#include "attempt.h"
#include "cycle_values.h"

enum cycle_state {
    CYCLE_IDLE,
    CYCLE_BACKOFF, /* idle after a failure that may pass */
    CYCLE_QUIET,   /* more changes may follow */
    CYCLE_READING,
    CYCLE_RENDERING,
    CYCLE_STAGING,
    CYCLE_ASKING,
    CYCLE_ATTEMPTING,
    CYCLE_STOPPED,
};

/* Since the last read. */
struct cycle_news {
    bool is_dirty;
    bool has_other;       /* more than live keys may have changed */
    bool retries_refused; /* an operator asks */
    bool is_look;         /* only files may have changed */
};

/* From a read to its outcome. Owns its references. */
struct cycle_round {
    unsigned omits;        /* see cycle_values.h */
    struct inputs *past;   /* earlier values that the round takes, or NULL */
    struct inputs *wanted; /* NULL for a service without kept values */
    struct inputs *next;   /* to keep if the new files stay, or NULL */
    struct rollout_change change;
    bool is_guarded; /* against shrinking */
    bool is_live_only;
    bool is_look, retries_refused; /* as given to the staging */
    bool is_held;                  /* the wait for a turn needs an operator, or other values */
    struct finding shrunk;
};

struct cycle_status {
    struct finding whole; /* of the last cycle for all keys */
    struct finding local; /* a failed cycle for live or own keys, while the rest waits */
    struct rollout_text waits_for;
    int64_t rendered_revision; /* the files have the values of this revision; 0: unknown */
    int64_t tried_revision;    /* of the last cycle that has ended; 0: none */
    bool is_redefined;         /* the files are not yet those of the newest definition */
    bool awaits_version; /* the last round for all keys has found a change that must wait for it */
};

enum halt { HALT_NONE, HALT_AFTER_ROUND, HALT_AT_ONCE };

/* What the cycle had for the stored values, while it runs with other values. */
struct cycle_aside {
    bool is_set;
    struct cycle_status status;
    struct cycle_values values;
};

/* The shell reads the members, and changes them only through the functions below. */
struct cycle {
    enum cycle_state state;
    enum stop stop;
    enum halt halt;
    struct cycle_news news;
    bool lacks_values; /* at the last read */
    int64_t revision;  /* of the values in the round */
    unsigned failures; /* in a row */
    enum service_state last_refusal;
    uint64_t deadline_ms, quiet_deadline_ms; /* 0: none */

    struct cycle_values values;
    struct cycle_round round;
    struct attempt attempt;
    struct attempt_memory memory;
    struct monitor monitor; /* the shell also begins and ends its watch */
    struct cycle_status status;
    struct cycle_aside aside;

    /* For NOTICE_VERDICT and NOTICE_REST. */
    struct rollout_verdict verdict;
    bool has_files, has_values;
};

/* Nothing happens before the first EVENT_WAKE. seed: spreads the retries of many hosts. */
void cycle_init(struct cycle *c, uint64_t seed);
void cycle_deinit(struct cycle *c);
/* Only for the machine itself. */
void cycle_release_round(struct cycle *c);

struct cycle_action cycle_step(
    struct cycle *c, const struct cycle_facts *facts, const struct cycle_event *event);
/* When EVENT_TIMER is due; 0: never. Ask after each step. */
uint64_t cycle_deadline_ms(const struct cycle *c, const struct cycle_facts *facts);

/* ---- news that start no work ---- */

/* A new definition waits for the next cycle. */
void cycle_redefine(struct cycle *c, bool retries_refused);
/* At NOTICE_BEGIN with a new definition, and at the start: the values of the present files, as this
 * definition sees them. kept_consume may be NULL. */
void cycle_adopt_values(struct cycle *c, struct inputs *kept_consume, bool forgets_refusal);
/* The service keeps no values any more. */
void cycle_drop_values(struct cycle *c);
/* The files were made from another store. Their revisions mean nothing any more. */
void cycle_forget_store(struct cycle *c);
/* The store has reached this revision without a change for the service. Needs cycle_is_current. */
void cycle_touch(struct cycle *c, int64_t revision);

/* ---- for a halted cycle ---- */

/* It goes on with the next event. */
void cycle_resume(struct cycle *c);
/* Its next rounds have other inputs, and do not show. A second call does nothing. */
void cycle_put_aside(struct cycle *c);
/* The present files stay, so their values replace the kept values that lie aside. revision: of
 * their version; 0: as it is. */
void cycle_keep_values(struct cycle *c, int64_t revision);
/* Undoes cycle_put_aside, if it was called. */
void cycle_take_back(struct cycle *c);

/* ---- questions ---- */

/* These three are about the stored values, also while they lie aside. */
const struct cycle_status *cycle_own_status(const struct cycle *c);
const struct cycle_values *cycle_own_values(const struct cycle *c);
const struct finding *cycle_finding(const struct cycle *c);
/* It is idle, and its files were right at the last read. */
bool cycle_is_current(const struct cycle *c);
/* The known values cause no further work, except for retries. */
bool cycle_is_settled(const struct cycle *c, const struct cycle_facts *facts);
/* A cycle has ended, and the next waits for a timer or a change. */
bool cycle_is_at_rest(const struct cycle *c);
/* It has no work, and begins none before cycle_resume. */
bool cycle_is_halted(const struct cycle *c);
struct monitor_facts cycle_monitor_facts(const struct cycle *c, const struct cycle_facts *f);
/* Files are on their way to their places. */
bool cycle_is_writing(const struct cycle *c);
/* New files are live, and the service has not judged them yet. */
bool cycle_can_roll_back(const struct cycle *c);

#endif
