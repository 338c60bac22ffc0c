/* The parts of a runner. Each file below does one kind of the cycle's work, and owns the members
 * under its name. A part hands its results to the loop as events. */
#ifndef DECREE_AGENT_RUNNER_IMPL_H
#define DECREE_AGENT_RUNNER_IMPL_H

#include "check_run.h"
#include "file_job.h"
#include "instance_check.h"
#include "instance_sieve.h"
#include "key_memory.h"
#include "proxy_update.h"
#include "reloads.h"
#include "renderer.h"
#include "runner_tryout.h"
#include "shrink_guard.h"
#include "unit_judge.h"

/* Wall times; 0: unknown. */
struct runner_times {
    uint64_t since_ms; /* of the shown state */
    uint64_t success_ms, file_changed_ms, reloaded_ms;
    uint64_t tried_ms; /* when the last reload with new files began */
};

struct runner_shown {
    enum service_state state;
    bool is_left_down; /* see runner_set_left_down */
};

/* The runs of the monitor, beside the work of the cycle. */
struct runner_signs {
    struct service_command verify;
    struct instance_check instance;
    struct cycle_action deferred; /* a verify or a swap that waits for the end of the run */
};

/* The URLs of a verify, with their values. All is owned. */
struct url_list {
    char **words; /* they end with NULL */
    struct str_list with_values;
    char *error; /* why the values are missing; or NULL */
};

/* The change and the monitor never ask at the same time. */
struct runner_pages {
    struct service_command *command; /* of the last run */
    bool is_survey;
    struct url_list urls, previous; /* of the last run, and of the installed definition */
    struct pages answers;
    struct pages latest, of_apply; /* baselines */
};

/* Of its keys. */
struct runner_changes {
    bool has_live_key, has_other_key; /* since the last wake */
    int64_t put_revision;
};

struct runner_setup {
    /* Of its own setup. It is due from the new definition on, until a round knows better. */
    enum { SETUP_SETTLED, SETUP_DUE, SETUP_FAILED } state;
    /* SETUP_WAS_DONE: the host had run its text already, as after a rename of the service. */
    enum { SETUP_UNSEEN, SETUP_IS_RUN, SETUP_WAS_DONE } origin;
    bool is_waiting; /* the round, for any setup */
    unsigned run;    /* as from setups_begin */
};

/* Of the running reloads. All is owned. */
struct runner_restarts {
    struct command *commands;
    size_t n;
};

struct runner_updates {
    struct proxy_update job;
    struct update_counts counts;
    char *why_reloaded; /* owned, or NULL */
};

/* The dependents which exit after a change, and which systemd starts again. */
struct runner_retries {
    struct unit_grace grace;
    struct str_list exited;
    bool has_news; /* a further exit since the monitor has begun to wait */
};

struct runner_units {
    struct runner_restarts restarts;
    bool has_tasks;                    /* changed files of systemd wait for unit_helper.h */
    struct str_list owned;             /* the service units of the last render */
    struct str_list changed;           /* as in NOTE_CHANGED */
    bool has_unwatched;                /* NOTE_UNWATCHED has units */
    bool has_jobs;                     /* NOTE_JOBS has units */
    uint64_t version_began_ms;         /* since 1970 */
    struct str_list interrupted;       /* as in NOTE_INTERRUPTED */
    struct command note, apply, judge; /* of the running reloads */
    struct str_list named;             /* by them */
    struct str_list spared; /* stopped units that the live keys of this round have left alone */
    struct runner_retries retries;
};

struct runner_exposed {
    struct hazards files;
    struct arena memory;
};

struct runner_guards {
    struct shrink_guard shrink;
    struct runner_exposed exposed;
};

struct runner {
    /* runner.c */
    const struct runner_env *env;
    void *data;
    struct cycle cycle;
    uv_timer_t timer;
    void (*step)(struct runner *r, struct cycle_event e);

    /* runner_status.c */
    struct finding config_error, no_trial;
    struct runner_shown shown;
    struct runner_times times;

    /* runner_definitions.c. All are references, and all but the first two may be NULL. */
    struct service *s;         /* in use: `stored`, or that of the terms */
    struct service *stored;    /* by the configuration */
    struct service *next;      /* likewise, for the next round */
    struct service *installed; /* of the last committed files */
    struct service *former;    /* replaced from the store, until the new verify has passed */
    struct service *kept;      /* has the templates of the kept values */
    bool is_retired, will_retire;
    char *cohort; /* owned */
    struct rollout *rollout;

    /* runner_values.c */
    struct feed feed;
    struct feed_values values; /* of the last read */
    struct runner_changes changes;
    struct renderer renderer;

    /* runner_setup.c */
    struct runner_setup setup;

    /* runner_files.c */
    struct file_job job;
    struct runner_guards guards;
    struct digest_id stamp; /* of the live files */

    /* runner_checks.c */
    struct check_run checks;
    struct instance_sieve sieve;

    /* runner_commands.c */
    struct service_command command;
    struct instance_check instance;
    struct runner_signs signs;

    /* runner_pages.c */
    struct runner_pages pages;

    /* runner_reloads.c */
    struct reloads reloads;
    struct key_memory *hook; /* owned; NULL unless the hook of `keys` runs */
    struct reload_evidence evidence;
    struct runner_updates updates;

    /* runner_units.c and runner_restarts.c */
    struct runner_units units;

    /* runner_tryout.c. It has a reference to the values. */
    struct runner_terms terms; /* {0}: the configuration and the feed are its inputs */
};

static inline void runner_take(struct runner *r, struct cycle_event e)
{
    r->step(r, e);
}

static inline void runner_take_kind(struct runner *r, enum cycle_event_kind kind)
{
    r->step(r, (struct cycle_event){.kind = kind});
}

static inline bool runner_has_terms(const struct runner *r)
{
    return r->terms.s != NULL;
}

static inline bool runner_is_retired(const struct runner *r)
{
    return runner_has_terms(r) ? r->terms.is_retired : r->is_retired;
}

/* A function with `ret` returns true if its work has ended at once, with that event. */

/* ---- runner_excuses.c ---- */

/* For the log, and for the output of the rollback. */
void runner_note_excused(struct runner *r, const char *failure);

/* ---- runner_facts.c ---- */

struct cycle_facts runner_facts(const struct runner *r);
/* The definition whose signs tell whether the present files work; or NULL. */
const struct service *runner_judged(const struct runner *r);

/* ---- runner_status.c ---- */

void runner_init_status(struct runner *r);
void runner_show_status(struct runner *r);

/* ---- runner_definitions.c ---- */

void runner_begin_round(struct runner *r);
bool runner_keeps_values(const struct runner *r);
/* Heeds the notices about the stored definition and its values. */
void runner_note_stored(struct runner *r, unsigned notices);

/* ---- runner_values.c ---- */

void runner_init_values(struct runner *r);
/* *ret_newest is the caller's. */
bool runner_read(struct runner *r, struct cycle_event *ret, struct inputs **ret_newest);
bool runner_render(struct runner *r, const struct cycle_action *a, struct cycle_event *ret);
bool runner_has_other_files(struct runner *r);

/* ---- runner_setup.c ---- */

void runner_before_render(struct runner *r, const struct cycle_action *a);
/* After the render. If it returns true, the rendered files are gone, and an event follows. */
bool runner_awaits_setup(struct runner *r, const struct cycle_action *a);
enum setup_phase runner_setup_phase(const struct runner *r, const struct cycle_action *a);
/* Whether the text of its setup has run for this service. */
bool runner_has_run_setup(const struct runner *r);

/* ---- runner_files.c ---- */

void runner_init_files(struct runner *r);
void runner_stage(struct runner *r, const struct cycle_action *a);
void runner_start_job(struct runner *r, const struct cycle_action *a);

/* ---- runner_checks.c ---- */

void runner_init_checks(struct runner *r);
bool runner_check(struct runner *r, struct cycle_event *ret);

/* ---- runner_commands.c ---- */

void runner_init_commands(struct runner *r);
struct cycle_event runner_command_event(const struct service_command *c);
bool runner_awaits_drain(const struct runner *r);
/* WORK_VERIFY, WORK_STOP_UNITS or WORK_SWAP. */
void runner_start_alone(struct runner *r, const struct cycle_action *a);
void runner_start_sign(struct runner *r);

/* ---- runner_pages.c ---- */

/* c is r->command or r->signs.verify. */
void runner_ask_pages(struct runner *r, struct service_command *c, const struct service *s,
    uint64_t timeout_ms, void (*done)(struct service_command *c));
void runner_deinit_pages(struct runner *r);

/* ---- runner_reloads.c ---- */

/* WORK_RELOAD or WORK_START_UNITS. Returns false if there is nothing to run. */
bool runner_start_reload(struct runner *r, const struct cycle_action *a);
void runner_clear_evidence(struct runner *r);
void runner_deinit_reloads(struct runner *r);

/* ---- runner_restarts.c ---- */

/* After the reloads are chosen, and before the steps for units. */
void runner_add_restarts(struct runner *r);
void runner_deinit_restarts(struct runner *r);

/* ---- runner_units.c ---- */

/* After the files may have changed. */
void runner_find_unit_tasks(struct runner *r);
/* After a render. */
void runner_watch_units(struct runner *r);
/* Surrounds the chosen reloads with the steps for units. */
void runner_add_unit_steps(struct runner *r);
/* After the other reloads: whether the last of these steps has any work. */
bool runner_needs_unit_judge(const struct runner *r);
/* After the job of WORK_STOP_UNITS. */
void runner_stop_units(struct runner *r);
/* Whether the monitor also tests that the changed daemons still run. */
bool runner_monitors_units(const struct runner *r);
/* Just before the last of these steps. */
void runner_begin_grace(struct runner *r);
/* Runs UNITS_RUNNING for the monitor. `done` calls runner_end_unit_test. */
void runner_start_unit_test(
    struct runner *r, const struct service *s, void (*done)(struct service_command *c));
void runner_end_unit_test(struct runner *r);
void runner_deinit_units(struct runner *r);

#endif
