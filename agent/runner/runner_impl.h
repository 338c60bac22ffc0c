/* The private state of a runner, and its internal functions. Each file does one kind of the cycle's
 * work, and owns the members of struct runner that are listed under its name. It hands its results
 * to the loop in runner.c as events. The *terms* are the definition and the values that a tryout
 * gives the runner (runner_tryout.h).
 *
 * Example: for WORK_RELOAD, runner.c calls runner_start_reload. When the last command ends,
 * runner_reloads.c passes EVENT_DONE to runner_take. */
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
    uint64_t since_ms; /* when the reported state began */
    uint64_t success_ms, file_changed_ms, reloaded_ms;
    uint64_t tried_ms; /* when the last reload with new files began */
};

struct runner_shown {
    enum service_state state;
    bool is_left_down; /* see runner_set_left_down */
};

/* The monitor's health tests, which run beside the work of the cycle. */
struct runner_signs {
    struct service_command verify;
    struct instance_check instance;
    /* Work of the cycle, such as a swap, that waits until the monitor's verify has ended. */
    struct cycle_action deferred;
};

/* The URLs of a verify, with their values filled in. The struct owns all members. */
struct url_list {
    char **words; /* the URLs; the list ends with NULL */
    struct str_list with_values;
    char *error; /* why the values are missing; or NULL */
};

/* The state of a verify with URLs. The cycle and the monitor share it, since they never run
 * verify at the same time. */
struct runner_pages {
    struct service_command *command; /* the command of the last run */
    bool is_survey;
    /* the URLs of the last run, and of the installed definition */
    struct url_list urls, previous;
    struct pages answers;
    /* the last survey, and the baseline of an apply */
    struct pages latest, of_apply;
};

/* Which keys of the service have changed. */
struct runner_changes {
    /* a live key, or another key, has changed since the last wake */
    bool has_live_key, has_other_key;
    int64_t put_revision;
};

/* Whether the service is switched off: its condition is false on this host, or not yet known. */
struct runner_conditions {
    bool is_stored_off;    /* with the stored definition and values; a tryout leaves it alone */
    bool is_tried_off;     /* with the terms of a tryout */
    bool is_installed_off; /* with the last committed files */
};

struct runner_setup {
    /* The state of the service's own setup. A new definition with a setup that has not succeeded
     * here makes it SETUP_DUE, until a round finds that the setup need not run. */
    enum { SETUP_SETTLED, SETUP_DUE, SETUP_FAILED } state;
    /* SETUP_WAS_DONE means that the host had run the same script already, for example before the
     * service was renamed. */
    enum { SETUP_UNSEEN, SETUP_IS_RUN, SETUP_WAS_DONE } origin;
    bool is_waiting; /* the round waits for the setup of this or another service */
    unsigned run;    /* the number that setups_begin has returned */
};

/* The restart commands added to the running reloads. The struct owns them. */
struct runner_restarts {
    struct command *commands;
    size_t n;
};

struct runner_updates {
    struct proxy_update job;
    struct update_counts counts;
    char *why_reloaded; /* owned, or NULL */
};

/* Dependent units may exit after a change, and systemd then starts them again. */
struct runner_retries {
    struct unit_grace grace;
    struct str_list exited;
    bool has_news; /* a unit has exited since the monitor's last test began */
};

struct runner_units {
    struct runner_restarts restarts;
    bool has_tasks;              /* changed unit files have tasks pending (unit_helper.h) */
    struct str_list owned;       /* the service units of the last render */
    struct str_list changed;     /* the units in the note NOTE_CHANGED (unit_notes.h) */
    bool has_unwatched;          /* NOTE_UNWATCHED has units */
    bool has_stale;              /* the last compared change has stale_units */
    bool has_jobs;               /* NOTE_JOBS has units */
    uint64_t version_began_ms;   /* when the installation of the version began, in wall time */
    struct str_list interrupted; /* the units in the note NOTE_INTERRUPTED */
    struct command note, apply, judge; /* the steps for units around the running reloads */
    struct str_list named; /* arguments for these steps, such as the units of the reloads */
    /* The stopped units that this round has not started, since only live keys have changed. */
    struct str_list spared;
    struct runner_retries retries;
};

struct runner_exposed {
    struct hazards files;
    struct arena memory;
};

struct runner_guards {
    char *lost_edit; /* owned; as in struct service_line, as is the next */
    int64_t lost_edit_revision;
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
    enum call_restart restart;

    /* runner_definitions.c. The definitions are references, and all but the first two may be
     * NULL. */
    struct service *s;         /* the definition in use: `stored`, or the definition of the terms */
    struct service *stored;    /* the definition from the configuration */
    struct service *next;      /* a newer definition from the configuration, for the next round */
    struct service *installed; /* the definition of the last committed files */
    /* the previous definition from the store, until the new verify has passed */
    struct service *former;
    struct service *kept; /* the definition whose templates belong to the kept values */
    bool is_retired, will_retire;
    char *cohort; /* owned */
    struct rollout *rollout;

    /* runner_values.c */
    struct feed feed;
    struct feed_values values; /* the values of the last read */
    struct runner_changes changes;
    struct renderer renderer;
    struct runner_conditions conditions;

    /* runner_setup.c */
    struct runner_setup setup;

    /* runner_files.c */
    struct file_job job;
    struct runner_guards guards;
    struct digest_id stamp; /* the stamp of the installed files */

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

    /* runner_tryout.c. The runner has a reference to terms.values. */
    struct runner_terms terms; /* {0} while the configuration and the feed give the inputs */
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

/* A function with the parameter `ret` returns true if its work has ended at once. *ret is then the
 * event with the result. */

/* ---- runner_condition.c ---- */

/* Notes whether the definition in use is switched off. */
void runner_note_condition(struct runner *r, bool is_off);
/* Reads from the record of the installed files whether the service is switched off. This is needed
 * during a pause, and when the condition (`when`) cannot be rendered. */
void runner_load_condition(struct runner *r);

/* ---- runner_excuses.c ---- */

/* Reports a failure that does not stop a rollback, in the log and in the rollback's output. */
void runner_note_excused(struct runner *r, const char *failure);

/* ---- runner_facts.c ---- */

struct cycle_facts runner_facts(const struct runner *r);
/* Returns the definition whose health tests judge the installed files, or NULL. */
const struct service *runner_judged(const struct runner *r);

/* ---- runner_status.c ---- */

void runner_init_status(struct runner *r);
void runner_show_status(struct runner *r);

/* ---- runner_definitions.c ---- */

void runner_begin_round(struct runner *r);
/* Returns whether the runner must remember the values of the installed files. */
bool runner_keeps_values(const struct runner *r);
/* Handles the cycle's notices about the stored definition and its values. */
void runner_note_stored(struct runner *r, unsigned notices);

/* ---- runner_values.c ---- */

void runner_init_values(struct runner *r);
/* Does WORK_READ. The caller must unref *ret_newest. */
bool runner_read(struct runner *r, struct cycle_event *ret, struct inputs **ret_newest);
bool runner_render(struct runner *r, const struct cycle_action *a, struct cycle_event *ret);
/* Returns whether a newer definition waits, or the newest values give other files than the last
 * render. */
bool runner_has_other_files(struct runner *r);

/* ---- runner_setup.c ---- */

void runner_before_render(struct runner *r, const struct cycle_action *a);
/* Call this after the render. Returns true if the round must wait for a setup. The rendered
 * files are then freed, and an event follows later. */
bool runner_awaits_setup(struct runner *r, const struct cycle_action *a);
enum setup_phase runner_setup_phase(const struct runner *r, const struct cycle_action *a);
/* Returns whether the current setup script has run for this service. */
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
/* Starts WORK_VERIFY, WORK_STOP_UNITS or WORK_SWAP, after canceling a running verify of the
 * monitor. */
void runner_start_alone(struct runner *r, const struct cycle_action *a);
void runner_start_sign(struct runner *r);

/* ---- runner_pages.c ---- */

/* Starts a verify with URLs. `c` is &r->command for the cycle, or &r->signs.verify for the
 * monitor. */
void runner_ask_pages(struct runner *r, struct service_command *c, const struct service *s,
    uint64_t timeout_ms, void (*done)(struct service_command *c));
/* Returns the first URL of verify with its values, which the caller frees; or NULL. */
char *runner_first_page(struct runner *r);
void runner_deinit_pages(struct runner *r);

/* ---- runner_reloads.c ---- */

/* Starts WORK_RELOAD or WORK_START_UNITS. Returns false if there is nothing to run. */
bool runner_start_reload(struct runner *r, const struct cycle_action *a);
void runner_clear_evidence(struct runner *r);
void runner_deinit_reloads(struct runner *r);

/* ---- runner_restarts.c ---- */

/* Adds the necessary restarts of units, and drops needless commands. Call this after choosing
 * the reloads, and before runner_add_unit_steps. */
void runner_add_restarts(struct runner *r);
void runner_deinit_restarts(struct runner *r);

/* ---- runner_units.c ---- */

/* Reads the pending tasks and notes for units from the disk. Call this after each file job. */
void runner_find_unit_tasks(struct runner *r);
/* Watches the service units among the rendered files for crashes. */
void runner_watch_units(struct runner *r);
/* Surrounds the chosen reloads with the steps for units. */
void runner_add_unit_steps(struct runner *r);
/* Returns whether the last step of runner_add_unit_steps, which tests the units, has any work. Call
 * this after the other reloads have run. */
bool runner_needs_unit_judge(const struct runner *r);
/* Stops the units found by the file job of WORK_STOP_UNITS. */
void runner_stop_units(struct runner *r);
/* Returns whether the monitor also tests that the changed daemons still run. */
bool runner_monitors_units(const struct runner *r);
/* Starts the grace period in which dependent units may exit and retry. Call this just before the
 * step that judges the units. */
void runner_begin_grace(struct runner *r);
/* Starts the monitor's test of whether the units run. `done` must call runner_end_unit_test. */
void runner_start_unit_test(
    struct runner *r, const struct service *s, void (*done)(struct service_command *c));
void runner_end_unit_test(struct runner *r);
void runner_deinit_units(struct runner *r);

/* ---- runner_drain.c ---- */

bool runner_awaits_drain(const struct runner *r);
/* Ends the drain of a change outside a turn. Returns true if the host has yet to ask its health
 * URL. Once it has done so, runner_return_event has the result. */
bool runner_end_drain(struct runner *r);
struct cycle_event runner_return_event(const struct runner *r);

#endif
