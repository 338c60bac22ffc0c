/* The cycle of a service (cycle.h) only decides. A runner does its work on this host: it
 * renders, writes files, runs commands and keeps the timer. Runners do not know each other; they
 * ask about other services through struct runner_env.
 *
 * Example: a key changes, and the feed wakes the runner. The cycle asks for a render, a check, a
 * swap and a reload. The runner does each, and reports the result as the next event. */
#ifndef DECREE_AGENT_RUNNER_H
#define DECREE_AGENT_RUNNER_H

#include "announcer.h"
#include "cycle.h"
#include "drains.h"
#include "feed.h"
#include "host_call.h"
#include "host_record.h"
#include "marks.h"
#include "mask.h"
#include "rollout.h"
#include "service_command.h"
#include "service_render.h"
#include "setups.h"
#include "step_files.h"
#include "unit_journal.h"

struct runner;

/* Selects the services whose setups has_due_setup looks at: the services whose names sort before
 * the caller's, all other services, or all services. The first two cover only services that are on
 * the same version as the caller. */
enum setup_circle { SETUPS_BEFORE, SETUPS_OF_OTHERS, SETUPS_ALL };

/* Shared by all runners of an agent, and borrowed. `data` is that of runner_new. */
struct runner_env {
    struct service_command command; /* the template for each command, with the event loop */
    const char *host;
    const struct state_dir *dir;
    struct feeds *feeds;
    struct rollouts *rollouts;   /* NULL: no change waits for other hosts */
    struct marks *marks;         /* NULL: no key is secret */
    struct v3_http *http;        /* for the URLs of verify */
    struct announcer *announcer; /* or NULL */
    struct drains *drains;       /* NULL without an announcer */
    bool is_turn_forced;         /* the current turn takes a rollback with --write-first */
    struct setups *setups;       /* NULL: no setup runs */
    bool repairs_drift; /* all services repair edited files, whatever their definitions say */
    bool is_once;       /* values do not change during this run */

    /* If not NULL, this shows the rendered files, and the runner does not write them. */
    void (*preview)(void *data, const struct rendered *rendered);
    /* Returns whether other services still write files. A reload then waits briefly for
     * runner_go_on. */
    bool (*others_write)(void *data);
    /* Returns whether runner_delays_checks is true for any service. The checks then wait for
     * runner_check_step. */
    bool (*others_delay_checks)(void *data);
    /* Returns whether runner_swaps_step is true for any service. */
    bool (*others_swap)(void *data);
    /* Returns the files of runner_add_to_step for all services; NULL unless another one has any. */
    const struct trial_base *(*find_base)(void *data);
    /* Returns the finding to report while the service waits for a version that this host has
     * missed, or NULL. */
    const struct finding *(*awaits_version)(void *data);
    struct wanted_paths *(*wanted_paths)(void *data); /* borrowed; as in struct path_view */
    bool (*has_due_setup)(void *data, enum setup_circle circle); /* see runner_has_due_setup */
    bool (*has_setups)(void *data); /* whether any service has a setup */
    /* Returns the definition whose instance is in the catalog, or NULL. */
    const struct service *(*announced)(void *data);
    /* Called after each event of the cycle. has_written is true if cycle_is_writing has just
     * become false. */
    void (*on_step)(void *data, bool has_written);
    void (*on_status)(void *data);
    void (*on_kept)(void *data); /* called when the installed files are final */
    /* Called for each file of a tree or of a set, so that its directory is watched for edits. */
    void (*on_file)(void *data, const char *dest);
    void (*on_unit)(void *data, const char *unit); /* asks to watch this unit for crashes */
    void (*on_condition)(void *data);              /* runner_is_off has changed */
    void (*on_retired)(void *data);                /* runner_retire is complete */
    /* runner_stop is complete. The runner is freed when this returns. */
    void (*on_stopped)(void *data);
};

/* Returns a new runner, which does nothing until its feed has news. */
struct runner *runner_new(const struct runner_env *env, struct service *s_consume, void *data);
/* Ends checks and verifications, and waits for a reload. on_stopped follows, later. */
void runner_stop(struct runner *r);
/* Loads the kept values, from which the installed files were rendered, and joins the rollout. Call
 * this for a service of the configuration, but not for a service that only a tryout has. */
void runner_configure(struct runner *r);
/* Offers an earlier definition, right after runner_configure. The runner adopts it if the
 * installed files come from it. */
void runner_offer_previous(struct runner *r, const struct service *s);

/* Sets a new definition of the same service, which the next round takes. */
void runner_set_service(struct runner *r, struct service *s_consume);
/* Reports an error in the newest configuration, while the previous definition stays in use. NULL
 * clears the error. */
void runner_set_config_error(struct runner *r, const char *text);
/* Passes an event to the runner's cycle. */
void runner_tell(struct runner *r, struct cycle_event e);
/* Sends EVENT_WAKE or EVENT_RETRY to the cycle. It does nothing during a tryout. */
void runner_wake(struct runner *r, enum cycle_event_kind kind);
/* A change may interrupt units that depend on this service's units. Returns whether the crashed
 * unit is such a dependent, and is still within the grace period in which it may exit and
 * restart. */
bool runner_take_retry(struct runner *r, const char *unit);
/* Tells the cycle of a crashed unit, unless the unit belongs to other services. If is_retry is
 * set, the crash counts only if this service has changed the unit's files. */
void runner_take_crash(struct runner *r, const char *unit, bool is_retry);
/* Continues a cycle that waits for other services' files or for a drain, if the wait is over. */
void runner_go_on(struct runner *r);
/* Begins to take the service out of its balancers, if its definition has the option `drain`. */
void runner_claim_drain(struct runner *r);

/* Call this when the site no longer has the service. The next round removes its given-up files,
 * and reloads. runner_set_service cancels this. */
void runner_retire(struct runner *r);

/* For a pause of the host: ends the runner's wait for its turn in a rollout. Returns whether the
 * runner is idle already. */
bool runner_yield(struct runner *r);
/* Makes `decree why` skip the journal lines of this service before since_ms, a wall time. */
void runner_skip_journal(struct runner *r, uint64_t since_ms);

/* ---- the changed files of all services in a turn (step_files.h) ---- */

/* Returns whether a check of another service would miss files of the version. The runner has not
 * found its changed files yet, or its swap has begun and not ended. */
bool runner_delays_checks(const struct runner *r);
/* Returns whether the runner is writing the files of a version into their places. */
bool runner_swaps_step(const struct runner *r);
/* Adds the files of a version that wait for the swap. They are valid until the loop runs. */
void runner_add_to_step(const struct runner *r, struct step_files *step);
/* Returns a number that changes with these files; 0 without any. */
uint64_t runner_step_id(const struct runner *r);
/* Starts the waiting checks, once no service delays them. */
void runner_check_step(struct runner *r);

/* ---- its setup ---- */

/* Notes that the next round has the definition `s`, so that other services wait for its setup.
 * `s` may be NULL. */
void runner_expect_setup(struct runner *r, const struct service *s);
/* Continues a round that waits for setups, if it can. Returns whether the round still waits. */
bool runner_poll_setup(struct runner *r);
/* Returns whether this service has a pending setup that other services must wait for. */
bool runner_has_due_setup(const struct runner *r);
bool runner_has_setup(const struct runner *r);

/* ---- its health ---- */

/* Returns the health monitor, which an apply uses to watch the service. After asking it for a
 * run, call runner_wake_monitor. */
struct monitor *runner_monitor(struct runner *r);
struct monitor_facts runner_monitor_facts(const struct runner *r);
void runner_wake_monitor(struct runner *r);
/* Makes the monitor forget the failures so far, since their cause is gone. */
void runner_forgive(struct runner *r);
/* Ends an apply's watch of the service, and cancels the watch's running health test. */
void runner_unwatch(struct runner *r);
/* Call this when an apply begins. The next answers of the verify URLs become its baseline. */
void runner_forget_pages(struct runner *r);
/* Returns how many URLs of this baseline are excused, usually because they failed already. Verify
 * ignores these URLs, so they cannot test the apply. */
int64_t runner_count_excused_pages(const struct runner *r);
/* Returns whether any verify URL worked in the last survey, a run that requests all URLs. During a
 * tryout, the survey before the change counts. */
bool runner_has_working_page(const struct runner *r);

/* ---- questions ---- */

/* Returns the revision of the last change of a shared key of the service, or 0 if the runner has
 * seen none. */
int64_t runner_put_revision(const struct runner *r);
/* Returns whether keys other than live keys have changed since the runner last woke its cycle. */
bool runner_has_waiting_put(const struct runner *r);
/* Returns the definition of the last committed files, or NULL. */
const struct service *runner_installed(const struct runner *r);
/* These return whether the service is switched off, since its condition is false or not yet
 * known: in the definition in use, in the stored site, and in the installed files. */
bool runner_is_off(const struct runner *r);
bool runner_is_stored_off(const struct runner *r);
bool runner_is_installed_off(const struct runner *r);
/* Returns the period in which the unit's journal explains the state of the service. */
struct journal_span runner_journal_span(const struct runner *r);
/* Returns the runner's feed. Its member `s` is the newest definition. */
struct feed *runner_feed(struct runner *r);
const struct cycle *runner_cycle(const struct runner *r);
/* Returns the state, reason, progress and times of the service. The texts are valid until the
 * loop runs. */
struct service_line runner_status(const struct runner *r);
/* Returns the world-readable files with secrets. The list is valid until the loop runs. */
struct hazards runner_exposures(const struct runner *r);
/* Returns whether the last compared change restarts a unit for its environment file. */
bool runner_has_stale_units(const struct runner *r);
/* Returns whether the host lacks a permission in the store for this service. The status then
 * advises FLEET_GRANT. */
bool runner_lacks_rights(const struct runner *r);
/* Returns the keys that a signed service ignores at present; only the newest, if there are many. */
struct texts runner_ignored_keys(const struct runner *r, struct arena *memory);
/* Returns what has become of the command `restart` since runner_expect_restart. */
enum call_restart runner_restart(const struct runner *r);
void runner_expect_restart(struct runner *r);
/* Returns whether the current, installed or next definition has a job and report_output. */
bool runner_has_reporting_job(const struct runner *r);
/* Adds the secrets among the newest, kept, refused and proposed values to the mask, since files
 * or the output of a command may contain any of them. */
void runner_fill_mask(struct runner *r, struct mask *mask);

#endif
