/* Runs the cycle of a service (cycle.h) on this host: its renders, file jobs, commands and timer.
 * Runners do not know each other. */
#ifndef DECREE_AGENT_RUNNER_H
#define DECREE_AGENT_RUNNER_H

#include "announcer.h"
#include "cycle.h"
#include "drains.h"
#include "feed.h"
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

/* Seen from a service. The first two are only those of its version. */
enum setup_circle { SETUPS_BEFORE, SETUPS_OF_OTHERS, SETUPS_ALL };

/* Shared by all runners of an agent, and borrowed. `data` is that of runner_new. */
struct runner_env {
    struct service_command command; /* its given members, also the loop */
    const char *host;
    const struct state_dir *dir;
    struct feeds *feeds;
    struct rollouts *rollouts;   /* NULL: no change waits for other hosts */
    struct marks *marks;         /* NULL: no key is secret */
    struct v3_http *http;        /* for the URLs of verify */
    struct announcer *announcer; /* or NULL */
    struct drains *drains;       /* NULL without an announcer */
    enum drain_order turn_drain; /* by the call of the present turn */
    struct setups *setups;       /* NULL: no setup runs */
    bool repairs_drift;          /* of all services */
    bool is_once;                /* values do not change during this run */

    /* Shows the files, which are not written then. Or NULL. */
    void (*preview)(void *data, const struct rendered *rendered);
    /* While it returns true, a reload waits a moment for runner_go_on. */
    bool (*others_write)(void *data);
    /* While it returns true, the checks of a version wait for runner_check_step. */
    bool (*others_stage)(void *data);
    void (*list_step)(
        void *data, struct step_files *ret);             /* by runner_add_to_step, for the others */
    const struct finding *(*awaits_version)(void *data); /* as in struct cycle_facts */
    struct wanted_paths *(*wanted_paths)(void *data);    /* borrowed; as in struct path_view */
    bool (*has_due_setup)(void *data, enum setup_circle circle); /* by runner_has_due_setup */
    bool (*has_setups)(void *data);                              /* by runner_has_setup */
    /* The definition whose instance is in the catalog; or NULL. */
    const struct service *(*announced)(void *data);
    /* The cycle has had an event. has_written: cycle_is_writing has ended. */
    void (*on_step)(void *data, bool has_written);
    void (*on_status)(void *data);
    void (*on_kept)(void *data); /* its current files stay for good */
    /* A file of a tree or of a set, whose directory may be new. */
    void (*on_file)(void *data, const char *dest);
    void (*on_unit)(void *data, const char *unit); /* its crashes concern the service */
    void (*on_condition)(void *data);              /* is_off of the service has changed */
    void (*on_retired)(void *data);                /* runner_retire is complete */
    /* runner_stop is complete. The runner is freed when this returns. */
    void (*on_stopped)(void *data);
};

/* Nothing happens before its feed has news. */
struct runner *runner_new(const struct runner_env *env, struct service *s_consume, void *data);
/* Ends checks and verifications, and waits for a reload. on_stopped follows, later. */
void runner_stop(struct runner *r);
/* The host has this service for good: it loads its kept values, and joins its rollout. */
void runner_configure(struct runner *r);
/* Right after that: the files may come from this earlier definition. */
void runner_offer_previous(struct runner *r, const struct service *s);

/* A new definition of the same service, for the next cycle. */
void runner_set_service(struct runner *r, struct service *s_consume);
/* The newest configuration is wrong, so the previous definition stays in use. NULL: it is right. */
void runner_set_config_error(struct runner *r, const char *text);
/* Whether the condition of the service is false, until the next render. */
void runner_set_off(struct runner *r, bool is_off);
/* Hands an event to its cycle. */
void runner_tell(struct runner *r, struct cycle_event e);
/* EVENT_WAKE or EVENT_RETRY, unless it is held. */
void runner_wake(struct runner *r, enum cycle_event_kind kind);
/* Returns whether the crashed unit is a dependent that may still retry after this runner's change.
 */
bool runner_take_retry(struct runner *r, const char *unit);
/* Ignores the units of other services. A retry counts only if the unit has got new files. */
void runner_take_crash(struct runner *r, const char *unit, bool is_retry);
/* Another service has written its files, or a drain has news. */
void runner_go_on(struct runner *r);
/* Begins the drain of the definition in use, if it has this option. */
void runner_claim_drain(struct runner *r);

/* The service is gone from the site: the next cycle removes its given-up files, and reloads. Until
 * the next runner_set_service. */
void runner_retire(struct runner *r);

/* For a pause: returns whether it is at rest. If not, it comes there. */
bool runner_yield(struct runner *r);
/* `decree why` shows no earlier line of its journal. since_ms: since 1970. */
void runner_skip_journal(struct runner *r, uint64_t since_ms);

/* ---- the step of a turn (step_files.h) ---- */

/* Whether it takes a version, and has yet to find its changed files. */
bool runner_is_staging(const struct runner *r);
/* Adds the files of a version that wait for the swap. They are valid until the loop runs. */
void runner_add_to_step(const struct runner *r, struct step_files *step);
/* All services have found their changed files. */
void runner_check_step(struct runner *r);

/* ---- its setup ---- */

/* Its next round has this definition, so other services wait for its setup. s may be NULL. */
void runner_expect_setup(struct runner *r, const struct service *s);
/* For a tick of the setups. Returns whether it still waits. */
bool runner_poll_setup(struct runner *r);
bool runner_has_due_setup(const struct runner *r);
bool runner_has_setup(const struct runner *r);

/* ---- its health ---- */

/* For the watch of an apply. runner_wake_monitor must follow a question. */
struct monitor *runner_monitor(struct runner *r);
struct monitor_facts runner_monitor_facts(const struct runner *r);
void runner_wake_monitor(struct runner *r);
/* As monitor_forgive. */
void runner_forgive(struct runner *r);
/* As monitor_unwatch, and ends the run for which the watch has asked. */
void runner_unwatch(struct runner *r);
/* An apply begins, and the next answers of the pages become its baseline. */
void runner_forget_pages(struct runner *r);
/* The pages of this baseline which cannot test the apply. */
int64_t runner_count_excused_pages(const struct runner *r);
/* By the last survey; during a turn, by the survey before its change. */
bool runner_has_working_page(const struct runner *r);

/* ---- questions ---- */

/* The revision of the last change of a shared key in its scopes; 0: none since its start. */
int64_t runner_put_revision(const struct runner *r);
/* Whether keys other than live keys have changed since it had values. */
bool runner_has_waiting_put(const struct runner *r);
/* The definition of the files that have last stayed for good; or NULL. */
const struct service *runner_installed(const struct runner *r);
/* The time in which the journal explains its state. */
struct journal_span runner_journal_span(const struct runner *r);
/* feed->s is the newest definition. */
struct feed *runner_feed(struct runner *r);
const struct cycle *runner_cycle(const struct runner *r);
/* Fills state, reason, progress and times. Valid until the loop runs. */
struct service_line runner_status(const struct runner *r);
/* The files of its site whose secrets each user can read. Valid until the loop runs. */
struct hazards runner_exposures(const struct runner *r);
/* Its reason advises FLEET_GRANT. */
bool runner_lacks_rights(const struct runner *r);
/* The keys that its signed service ignores at present; only the newest, if they are many. */
struct texts runner_ignored_keys(const struct runner *r, struct arena *memory);
/* Whether any of its definitions has a job and report_output. */
bool runner_has_reporting_job(const struct runner *r);
/* Adds the present, the earlier and the proposed values, which its files or the output of a command
 * may hold. */
void runner_fill_mask(struct runner *r, struct mask *mask);

#endif
