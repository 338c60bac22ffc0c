/* Runs the cycle of a service (cycle.h) on this host: its renders, file jobs, commands and timer.
 * Runners do not know each other. */
#ifndef DECREE_AGENT_RUNNER_H
#define DECREE_AGENT_RUNNER_H

#include "announcer.h"
#include "cycle.h"
#include "feed.h"
#include "host_record.h"
#include "marks.h"
#include "mask.h"
#include "rollout.h"
#include "service_command.h"
#include "service_render.h"
#include "unit_journal.h"

struct runner;

/* Shared by all runners of an agent, and borrowed. `data` is that of runner_new. */
struct runner_env {
    struct service_command command; /* its given members, also the loop */
    const char *host;
    const struct state_dir *dir;
    struct feeds *feeds;
    struct rollouts *rollouts;   /* NULL: no change waits for other hosts */
    struct marks *marks;         /* NULL: no key is secret */
    struct announcer *announcer; /* or NULL */
    bool repairs_drift;          /* of all services */
    bool is_once;                /* values do not change during this run */

    /* Shows the files, which are not written then. Or NULL. */
    void (*preview)(void *data, const struct rendered *rendered);
    /* While it returns true, a reload waits a moment for runner_go_on. Or NULL. */
    bool (*others_write)(void *data);
    void (*on_written)(void *data); /* cycle_is_writing has ended; only with others_write */
    void (*on_status)(void *data);
    /* A file of a tree or of a set, whose directory may be new. Or NULL. */
    void (*on_file)(void *data, const char *dest);
    void (*on_condition)(void *data); /* is_off of the service has changed. Or NULL */
    void (*on_retired)(void *data);   /* runner_retire is complete; not for a proposal */
    /* runner_stop is complete. The runner is freed when this returns. */
    void (*on_stopped)(void *data);
};

/* Nothing happens before its feed has news. */
struct runner *runner_new(const struct runner_env *env, struct service *s_consume, void *data);
/* Ends checks and verifications, and waits for a reload. on_stopped follows, later. */
void runner_stop(struct runner *r);
/* After runner_stop: leaves a reload running, and counts it as done. */
void runner_abandon(struct runner *r);

/* A new definition of the same service, for the next cycle. */
void runner_set_service(struct runner *r, struct service *s_consume);
/* The newest configuration is wrong, so the previous definition stays in use. NULL: it is right. */
void runner_set_config_error(struct runner *r, const char *text);
/* Whether the condition of the service is false, until the next render. */
void runner_set_off(struct runner *r, bool is_off);
/* A file in a directory of the service has changed. */
void runner_look_for_edits(struct runner *r);
/* Its announced check has failed, so verify runs again soon. */
void runner_doubt_health(struct runner *r);
/* Another service has written its files. */
void runner_go_on(struct runner *r);

/* The service is gone from the site: the next cycle removes these files, and reloads. Until the
 * next runner_set_service. given_up may be NULL. */
void runner_retire(struct runner *r, struct buf *given_up);

/* ---- the runner of a proposal (agent/plan/proposed_runners.c) ---- */

struct runner_terms {
    struct attempt_policy policy;
    bool settles;      /* it waits for `settle` before its second verify */
    bool trusts_stamp; /* a verify with the stamp needs no second run, unless `settle` is set */
    bool repairs;      /* edited files are written again */
};

/* Before its first news. present: the definition on the host, or NULL. */
void runner_set_terms(struct runner *r, const struct service *present, struct runner_terms terms);
/* No service of the proposal is still preparing. */
void runner_swap(struct runner *r);
/* Its values have newer live keys. */
void runner_renew(struct runner *r);
/* Leads to its stop; call it until then. revision: of the written version; 0: it goes back. */
void runner_conclude(struct runner *r, int64_t revision);

/* ---- a runner whose files are lent ---- */

/* Returns whether it is at rest. If not, it comes there. */
bool runner_yield(struct runner *r);
/* Whether live keys have changed since the last call. */
bool runner_take_live_news(struct runner *r);
/* The revision of the last change of a shared key in its scopes; 0: none since its start. */
int64_t runner_put_revision(const struct runner *r);
/* Whether keys other than live keys have changed since it had values. */
bool runner_has_waiting_put(const struct runner *r);
/* `decree why` shows no earlier line of its journal. since_ms: since 1970. */
void runner_skip_journal(struct runner *r, uint64_t since_ms);
/* The files of the proposal stay. */
void runner_note_taken(struct runner *r);

/* ---- questions ---- */

/* The time in which the journal explains its state. */
struct journal_span runner_journal_span(const struct runner *r);
/* Its periodic verify runs. */
bool runner_is_rechecking(const struct runner *r);
/* Its files may be between two states, so no other verify can judge it. */
bool runner_is_changing(const struct runner *r);
/* Starts its verify in c, and returns the timeout; or 0 if it has none, or is in a change. */
uint64_t runner_verify(
    const struct runner *r, struct service_command *c, void (*done)(struct service_command *c));
/* feed->s is the newest definition. */
struct feed *runner_feed(struct runner *r);
const struct cycle *runner_cycle(const struct runner *r);
/* Fills state, reason, progress and times. Valid until the loop runs. */
struct service_line runner_status(const struct runner *r);
/* Its reason advises FLEET_GRANT. */
bool runner_lacks_rights(const struct runner *r);
/* Adds the present and the earlier values, which its files or the output of a command may hold. */
void runner_fill_mask(struct runner *r, struct mask *mask);

#endif
