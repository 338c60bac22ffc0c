/* The common parts of the reconciler: its state machine (reconciler_step.c), the beginning and
 * the ends of a cycle (reconciler_cycle.c), the decision about staged files (reconciler_verdict.c),
 * its turn in a rollout (reconciler_turn.c), and its public calls (reconciler.c). */
#ifndef DECREE_AGENT_RECONCILER_IMPL_H
#define DECREE_AGENT_RECONCILER_IMPL_H

#include "change_tests.h"
#include "reconciler.h"
#include "service_command.h"
#include "service_render.h"

enum reconciler_state {
    STATE_IDLE,
    STATE_QUIET,     /* more changes may follow */
    STATE_RESOLVING, /* templates need host names */
    STATE_STAGING,
    STATE_ASKING, /* for a turn */
    STATE_CHECKING,
    STATE_CLAIMING, /* the checks have ended before the answer to the claim */
    STATE_PROBING,  /* verify runs before the swap */
    STATE_SWAPPING,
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
    HEALTH_UNKNOWN, /* no host waits for this host, or the service is down by itself */
    HEALTH_WANTED,  /* the probe is still to come */
    HEALTH_UP,
    HEALTH_FALLEN, /* down since a change that is still held */
};

/* A canary stages and checks its files while the store decides about its turn. */
enum turn { TURN_SURE, TURN_CLAIMED, TURN_LOST };

struct reconciler {
    struct reconciler_env env;
    struct service *s;       /* owned */
    struct service *next;    /* owned: to use from the next cycle on, or NULL */
    struct rollout *rollout; /* owned until rollout_leave, or NULL */
    enum reconciler_state state;
    bool is_dirty; /* something has changed since the last render */
    bool is_stopping;
    bool is_abandoned;
    bool retries_refused; /* an operator asks */
    bool is_look;         /* only files may have changed since the last cycle */

    uv_timer_t timer; /* QUIET, PAUSING, BACKOFF */
    unsigned failures;
    uint64_t quiet_deadline_ms;
    uint64_t verify_deadline_ms; /* 0: verify has not begun */
    unsigned n_verifies;         /* failed tries */
    uint64_t reload_again_ms;    /* when a failing verify repeats the reload; 0: not again */
    uint64_t reloads_ms[RECONCILER_RELOADS_MAX]; /* when the last ones began; a ring */
    size_t n_reloads;                            /* in all */

    /* of the cycle */
    int64_t revision;
    struct rollout_version version; /* only with a rollout */
    struct mirror *past;            /* owned; earlier values that the cycle takes, or NULL */
    struct lookups *lookups;        /* owned */
    struct readset reads;
    struct rendered rendered; /* the first files of `change`, in the same order */
    char *render_error;       /* owned; confd: why a file was left out, or NULL */
    struct change change;
    enum verdict verdict;
    enum health health;
    enum turn turn;
    bool is_passed;   /* no check before the swap has refused the files */
    bool is_swapped;  /* the new files are live */
    bool is_told;     /* a reload has begun since the swap */
    bool is_reloaded; /* a reload has succeeded since then, with any files */
    bool is_back;     /* the previous files are live again; reload and verify judge them */
    bool is_settling; /* verify has succeeded, and runs again after `settle` */
    bool is_unproven; /* the unit is stopped, and has not read the live files */
    size_t next_check;
    bool has_trials;                /* checks run in a mount namespace; false if its mounts fail */
    bool is_warned;                 /* of that */
    struct trial_file *trial_files; /* owned */
    struct trial trial;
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
    char *denial;                /* owned, or NULL */
    char *no_keys;               /* owned, or NULL */
    char *config_error;          /* owned, or NULL */
};

/* ---- reconciler_step.c ---- */

/* The only place where the state changes as an answer to an event. */
void reconciler_step(struct reconciler *r, enum reconciler_event event);
void reconciler_set_state(struct reconciler *r, enum reconciler_state to);
/* Runs job on a worker thread; EVENT_JOB follows. */
void reconciler_start_job(struct reconciler *r, enum reconciler_state state,
    int (*job)(struct change *c, struct err *reterr));
void reconciler_start_timer(struct reconciler *r, uint64_t ms);

/* ---- reconciler_cycle.c: each call sets the state ---- */

/* Waits until changes have been quiet for quiet_min, or until quiet_max is over, and until a reload
 * may begin. */
void reconciler_wait_quiet(struct reconciler *r);
/* Renders, and stages the files. */
void reconciler_begin(struct reconciler *r);
/* Renders again after lookups. */
void reconciler_render(struct reconciler *r);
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

/* ---- reconciler_turn.c ---- */

/* r->s is new. */
void reconciler_join_rollout(struct reconciler *r);
/* After VERDICT_WAITS. The answer stages the files, or begins another cycle. */
void reconciler_ask_turn(struct reconciler *r);
/* Gives the rendered files up, and begins another cycle. */
void reconciler_ask_again(struct reconciler *r);
/* Tells the rollout that the cycle ends with this condition. */
void reconciler_end_turn(struct reconciler *r, enum service_condition c, const char *why);

/* ---- reconciler_verdict.c ---- */

/* Stages the files and decides. Runs on the worker thread. Steps without a command are done in the
 * same job. */
int reconciler_stage(struct change *c, struct err *reterr);

/* ---- reconciler.c ---- */

void reconciler_set_condition(struct reconciler *r, enum service_condition c, const char *error);
void reconciler_free_closed(uv_handle_t *timer);

#endif
