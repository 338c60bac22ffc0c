/* The common parts of the reconciler. Each section below names a file and its job. */
#ifndef DECREE_AGENT_RECONCILER_IMPL_H
#define DECREE_AGENT_RECONCILER_IMPL_H

#include "change_tests.h"
#include "reconciler.h"
#include "service_command.h"
#include "service_render.h"
#include "sieve.h"

enum reconciler_state {
    STATE_IDLE,
    STATE_QUIET,     /* more changes may follow */
    STATE_RESOLVING, /* templates need host names */
    STATE_GROWING,   /* templates need further keys */
    STATE_MARKING,   /* a new file needs the marks of secrets */
    STATE_STAGING,
    STATE_ASKING, /* for a turn */
    STATE_CHECKING,
    STATE_CONTROLLING, /* a failed check runs again, with the present files */
    STATE_CLAIMING,    /* the checks have ended before the answer to the claim */
    STATE_PROBING,     /* verify runs before the swap, or after two failed reloads */
    STATE_SWAPPING,
    STATE_YIELDING, /* other services still write their files */
    STATE_RELOADING,
    STATE_VERIFYING,
    STATE_PAUSING, /* until verify is tried again */
    STATE_ACCEPTING,
    STATE_RESTORING,
    STATE_REFUSING,
    STATE_REAPPLYING,
    STATE_BACKOFF,
    STATE_STOPPED,
};

enum reconciler_event {
    EVENT_WAKE,
    EVENT_TIMER,
    EVENT_LOOKUPS,
    EVENT_JOB,
    EVENT_COMMAND,
    EVENT_TURN,
    EVENT_STOP
};

/* The decision about the files after change_stage. */
enum verdict {
    VERDICT_SAME,     /* nothing to write */
    VERDICT_LEFT,     /* the files stay as they are; `failure` and job_err say why */
    VERDICT_WAITS,    /* for a turn; nothing is staged */
    VERDICT_STAGED,   /* go on: check, then swap */
    VERDICT_SWAPPED,  /* no check: the files are live already */
    VERDICT_ACCEPTED, /* neither check nor reload nor verify: all is done */
};

/* The service before the swap. If it fails with all files afterwards, this decides the outcome. */
enum health {
    HEALTH_UNKNOWN, /* nobody has asked, or the service is down by itself */
    HEALTH_UP,
    HEALTH_FALLEN, /* down since a change that is still held */
    HEALTH_DEAF,   /* up before and after, but it takes no files */
};

/* A canary stages and checks its files while the store decides about its turn. */
enum turn { TURN_NONE, TURN_CLAIMED, TURN_LOST, TURN_GIVEN };

/* The values of a service with a rollout or with live keys. It owns all references. */
struct values {
    struct inputs *newest;        /* at the last render; NULL for other services */
    struct inputs *kept;          /* of the files; NULL: unknown */
    struct service *kept_service; /* has their templates; NULL: the agent has them no more */
    struct inputs *refused;       /* `newest` at the last refusal after a swap, or NULL */
    struct rollout_wish wish;
    /* Kinds of keys that get a cycle of their own, since the whole change waits or has failed. */
    unsigned to_try, tried;
    enum service_condition local_failure; /* of such a cycle for live or own keys ... */
    char *local_error;                    /* ... owned, or NULL */
};

/* A change that the guard against shrinking has stopped. */
struct shrink {
    struct consent *consent; /* owned; NULL: there is no such change */
    size_t n_keys;           /* that its files have found */
    bool is_accepted;
    int64_t used_revision; /* of the last consent */
};

struct growth {
    unsigned n_passes; /* since the last render that had all its keys */
    bool is_unplanned; /* the mirror lacks the new scopes */
    uint64_t forget_at_ms;
};

/* From a render to its outcome. */
struct cycle {
    unsigned omits;             /* kinds of keys that keep the values of the present files */
    struct inputs *past;        /* owned; earlier values that the cycle takes, or NULL */
    struct inputs *next;        /* owned; to keep if the new files stay, or NULL */
    struct rollout_change what; /* with a rollout */
    struct rendered rendered;   /* the first files of `change`, in the same order */
    char *render_error;         /* owned; confd: why a file was left out, or NULL */
    enum verdict verdict;
    enum health health;
    enum turn turn;
    enum rollout_role role; /* of TURN_GIVEN */
    bool is_guarded;        /* against shrinking */
    bool is_shrunk;
    bool is_held;     /* the wait for a turn needs an operator, or other values */
    bool is_obsolete; /* newer values have ended the check */
    bool is_swapped;  /* the new files are live */
    bool is_told;     /* a reload has begun since the swap */
    bool is_back;     /* the previous files are live again; reload and verify judge them */
    bool is_settling; /* verify has succeeded, and runs again after `settle` */
    bool is_unproven; /* the unit is stopped, and has not read the live files */
    bool asks_former; /* a new verify has failed with the previous files */
    unsigned n_yields;
    size_t next_check;
    size_t failed_check; /* as next_check after it; 0: none */
    uint64_t checks_began_ms;
    bool has_trials;                /* checks run in a mount namespace; false if its mounts fail */
    struct trial_file *trial_files; /* owned */
    struct trial trial;
    struct sieve sieve;
    bool awaits_key;             /* the reason for render_error */
    uint64_t verify_deadline_ms; /* 0: verify has not begun */
    unsigned n_verifies;         /* failed tries */
    uint64_t reload_again_ms;    /* when a failing verify repeats the reload; 0: not again */
    struct marks_waiter marks_waiter;
    uint64_t marks_hash; /* at the render */
};

/* Texts that status.error may show. All are owned, or NULL. */
struct notes {
    char *config_error, *denial, *no_keys;
    char *no_trial; /* why the last check ran after the swap */
    char *unsound;  /* why the service has failed its last control */
};

struct reconciler {
    struct reconciler_env env;
    struct service *s;       /* owned */
    struct service *next;    /* owned: to use from the next cycle on, or NULL */
    struct service *former;  /* owned: replaced from the store, until the new verify has passed */
    struct rollout *rollout; /* owned until rollout_leave, or NULL */
    char *group;             /* owned; as in fleet_keys.h */
    enum reconciler_state state;
    bool is_dirty;     /* something has changed since the last render */
    bool lacks_values; /* the source had none for the last cycle */
    bool is_stopping;
    bool is_abandoned;
    bool retries_refused; /* an operator asks */
    bool is_look;         /* only files may have changed since the last cycle */

    uv_timer_t timer; /* of the present state */
    unsigned failures;
    uint64_t quiet_deadline_ms; /* 0: no change waits for quiet */
    uint64_t check_took_ms;
    uint64_t reloads_ms[RECONCILER_RELOADS_MAX]; /* when the last ones began; a ring */
    size_t n_reloads;                            /* in all */

    struct values values;
    struct shrink shrink;
    struct growth growth;
    struct cycle cycle;
    int64_t revision;
    struct lookups *lookups; /* owned */
    struct readset reads;
    struct change change;
    struct service_command command;
    enum service_condition failure; /* why the new files were not taken */
    char *why;                      /* owned: what the command said */

    /* the job on the worker thread, which alone uses `change` meanwhile */
    uv_work_t work;
    int (*job)(struct change *c, struct err *reterr);
    int job_rc;
    struct err job_err;

    struct service_status status;
    struct rollout_text awaited; /* for status.waits_for */
    char *error;                 /* owned; "" when there is none */
    struct notes notes;
};

/* Does the cycle leave the shared keys as they are? Then it asks nobody. */
static inline bool reconciler_is_local(const struct reconciler *r)
{
    return (r->cycle.omits & INPUT_SHARED) != 0;
}

/* ---- reconciler_step.c ---- */

/* The only place where the state changes as an answer to an event. */
void reconciler_step(struct reconciler *r, enum reconciler_event event);
void reconciler_set_state(struct reconciler *r, enum reconciler_state to);
/* Runs job on a worker thread; EVENT_JOB follows. */
void reconciler_start_job(struct reconciler *r, enum reconciler_state state,
    int (*job)(struct change *c, struct err *reterr));
void reconciler_start_timer(struct reconciler *r, uint64_t ms);
/* For service_command_start: EVENT_COMMAND. */
void reconciler_on_command(struct service_command *command);
/* Takes the failure of the last command as the reason. */
void reconciler_keep_why(struct reconciler *r, enum service_condition failure);
/* Tells the service of its live files. */
void reconciler_tell(struct reconciler *r);
/* The service has judged its live files. */
void reconciler_conclude(struct reconciler *r, bool works);

/* ---- reconciler_cycle.c: each call sets the state ---- */

/* Waits until changes have been quiet for quiet_min, or until quiet_max is over, and until a reload
 * may begin. */
void reconciler_wait_quiet(struct reconciler *r);
/* Renders, and stages the files. */
void reconciler_begin(struct reconciler *r);
/* Renders again after lookups. */
void reconciler_render(struct reconciler *r);
/* The first staging after a render. */
void reconciler_stage_rendered(struct reconciler *r);
/* Stages the rendered files. */
void reconciler_start_stage(struct reconciler *r, bool needs_turn);
/* The files have the present values and are in use. */
void reconciler_succeed(struct reconciler *r);
/* Ends a cycle with this condition. A change in the meantime starts the next cycle at once. */
void reconciler_rest(struct reconciler *r, enum service_condition c, const char *error);
/* The same after a failure that may pass: the cycle is repeated after a while. `what` is for the
 * log: "the check refused the new files, kept the previous ones". */
void reconciler_fail(
    struct reconciler *r, enum service_condition c, const char *what, const char *why);
/* Ends the reconciler, which is freed once the loop has closed its timer. */
void reconciler_end(struct reconciler *r);

/* Frees the files of the cycle. Leaves the state to the caller. */
void reconciler_end_cycle(struct reconciler *r);

/* Gives the rendered files up, and begins another cycle without a quiet time. */
void reconciler_begin_again(struct reconciler *r);
/* The time until the next cycle without news; 0: none. */
uint64_t reconciler_again_ms(const struct reconciler *r);

/* ---- reconciler_check.c: checks and controls, up to the swap ---- */

void reconciler_begin_checks(struct reconciler *r);
/* Starts the next check, or the step after all checks. */
void reconciler_check(struct reconciler *r);
void reconciler_after_check(struct reconciler *r);
/* News or the timer during a check: ends it if it is obsolete. */
void reconciler_review_check(struct reconciler *r);
void reconciler_before_swap(struct reconciler *r);
/* A check has failed, and the previous files are live. */
void reconciler_control_check(struct reconciler *r);
void reconciler_after_control(struct reconciler *r);
/* The verify for the live files; its argv may be NULL. */
const struct command *reconciler_verify_command(const struct reconciler *r);
void reconciler_probe(struct reconciler *r);
void reconciler_after_probe(struct reconciler *r);

/* ---- reconciler_values.c: the values that a cycle takes ---- */

/* r->s is new. */
void reconciler_values_configure(struct reconciler *r);
/* Reads the newest values, and chooses cycle.omits. Returns false if no cycle is needed. */
bool reconciler_values_choose(struct reconciler *r, const struct mirror *m);
/* Renders the files of the cycle. Returns as service_render. */
int reconciler_values_render(struct reconciler *r, const struct mirror *m, struct err *reterr);
/* For struct rollout_handler. */
void reconciler_values_describe(void *data, struct inputs *past, struct rollout_change *ret);
/* The files of the cycle stay. */
void reconciler_values_keep(struct reconciler *r);
/* The kinds of keys that differ from the files, and that a cycle could take alone. */
unsigned reconciler_values_apart(const struct reconciler *r);
/* Asks for a cycle for each of these kinds. Returns false if all have had their cycle. */
bool reconciler_values_split(struct reconciler *r, unsigned kinds);
/* The cycle has failed. If live keys are to blame, their deletions get a cycle: a bad new backend
 * must not keep dead backends in the files. */
void reconciler_values_split_removals(struct reconciler *r);
/* Can a cycle take some kinds of keys, and keep the rest? */
bool reconciler_values_can_blend(const struct reconciler *r);
void reconciler_values_forget_store(struct reconciler *r);
void reconciler_values_deinit(struct values *v);

/* ---- reconciler_turn.c: the turn in a rollout ---- */

/* r->s is new. */
void reconciler_join_rollout(struct reconciler *r);
/* After VERDICT_WAITS. The answer stages the files, or begins another cycle. */
void reconciler_ask_turn(struct reconciler *r);
/* The cycle ends with this condition: tells the rollout, and keeps or splits the values. */
void reconciler_end_turn(struct reconciler *r, enum service_condition c, const char *why);

/* ---- reconciler_shrink.c: the operator's consent to a shrunk change ---- */

/* Has the operator accepted the rendered files? */
bool reconciler_shrink_is_accepted(const struct reconciler *r);
/* Waits for the consent, and adds the remedy to job_err. */
void reconciler_shrink_hold(struct reconciler *r);
void reconciler_shrink_end(struct reconciler *r);

/* ---- reconciler_secrets.c: between render and staging ---- */

void reconciler_read_marks(struct reconciler *r);
void reconciler_after_marks(struct reconciler *r);

/* ---- reconciler_growth.c: keys with computed names ---- */

/* After a render with -EAGAIN. */
void reconciler_grow(struct reconciler *r);
void reconciler_after_growth(struct reconciler *r);
/* The reconciler is idle for want of values. */
void reconciler_review_growth(struct reconciler *r);

/* ---- reconciler_verdict.c ---- */

/* Stages the files and decides. Runs on the worker thread. Steps without a command are done in the
 * same job. */
int reconciler_stage(struct change *c, struct err *reterr);

/* ---- reconciler.c ---- */

void reconciler_set_condition(struct reconciler *r, enum service_condition c, const char *error);
/* Replaces an owned text by a copy; text may be NULL. */
void reconciler_set_text(char **slot, const char *text);
void reconciler_free_closed(uv_handle_t *timer);

#endif
