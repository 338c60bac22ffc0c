/* The common parts of the agent: its life (agent.c), its client of the store (agent_client.c),
 * its services and the events for them (agent_services.c), its rights (agent_rights.c), and its
 * configuration (agent_config.c).
 */
#ifndef DECREE_AGENT_AGENT_IMPL_H
#define DECREE_AGENT_AGENT_IMPL_H

#include "agent.h"
#include "consul_source.h"
#include "credentials.h"
#include "drift.h"
#include "host_record.h"
#include "host_site.h"
#include "list.h"
#include "notify.h"
#include "program.h"
#include "reconciler.h"
#include "reporter.h"
#include "saver.h"
#include "services_config.h"
#include "sync.h"

/* STARTING -> RUNNING -> STOPPING (services end, the reporter takes its leave) -> STOPPED */
enum agent_state { AGENT_STARTING, AGENT_RUNNING, AGENT_STOPPING, AGENT_STOPPED };

#define AGENT_NO_GROUP SIZE_MAX /* of a service whose keys may not be read */

/* Where the mirror's values for a service come from: see agent_origin.c. */
enum origin_state { ORIGIN_UNJUDGED, ORIGIN_SAVED, ORIGIN_ACCEPTED, ORIGIN_NO_KEYS };

struct agent_service {
    struct list link;
    struct agent *agent;
    struct reconciler *reconciler; /* owned by itself from reconciler_stop on */
    size_t group;
    enum origin_state origin;
    struct v3_request *question; /* about the origin; or NULL */
    bool is_dirty;               /* a key that it reads has changed */
    bool is_touched;             /* one of its files has changed on this host */
    bool is_leaving;             /* no longer configured: ends when its cycle does */
    bool has_news;       /* keys of its group have changed since the last settled revision */
    int64_t revision;    /* of the last such change */
    int64_t awaited;     /* of a rare change (pace.h) without an outcome; 0: none */
    bool was_redefining; /* a new configuration had no outcome at the last report */
    enum service_condition condition; /* as it was last reported */
    uint64_t success_ms;              /* wall time when it was last ok; 0: it is, or it never was */
    struct host_record_memo memo;
};

struct agent {
    const struct agent_options *o;
    enum agent_state state;
    uv_loop_t loop;
    uv_work_t first_job;
    uv_signal_t signals[SIGSYS]; /* by their numbers, from 1 */
    uv_timer_t timer;            /* the time limit of a stop, or of --once */
    uv_timer_t look_timer;       /* --once: are all at rest? */
    uv_timer_t interval_timer;
    struct notifier notifier;
    int state_fd; /* owned; STATEDIR */
    int lock_fd;  /* owned; STATEDIR/LOCK, locked while the agent runs */
    int services_fd, replaced_fd, output_fd, groups_fd; /* owned; directories in STATEDIR */
    struct credentials credentials;
    struct credentials_renewer *renewer; /* NULL: this host has not joined */
    char *endpoints;                     /* owned; at the start */
    struct v3_client *client;
    struct mirror *mirror;
    struct sync *sync;
    struct consul *consul;       /* instead of `sync`; or NULL */
    struct program *program;     /* of exec mode, or NULL */
    struct agent_rights *rights; /* NULL until the store denies a request */
    struct agent_origin *origin; /* NULL in a preview, and with local values */
    struct reporter *reporter;   /* NULL with --once */
    struct rollouts *rollouts;   /* NULL with --once */
    struct saver *saver;         /* NULL with --once */
    struct announcer *announcer; /* NULL with --once */
    struct drift *drift;         /* NULL with --once */
    struct planner *planner;     /* NULL until the store is watched */
    struct marks *marks;         /* NULL in a preview, and with local values */
    struct why *why;             /* NULL until it is needed */
    struct agent_site *site;     /* NULL unless the host takes services from the store */
    struct list services;
    size_t n_leaving;             /* of these */
    struct service_fault *faults; /* owned; wrong files of the configuration */
    size_t n_faults;
    uint64_t faults_since_ms; /* wall time */
    bool stale_allowed;       /* the store did not answer: the remembered values have to do */
    bool has_saved_keys;      /* the mirror began with the keys of an earlier run */
    bool is_refused;          /* the store refuses the login, or a file of values has a mistake */
    bool has_joined;          /* it uses `credentials` */
    bool is_online;           /* the store answers */
    bool has_followed;        /* the store has answered since the start of this process */
    int64_t local_revision;   /* counts the times that local values were read */
    int exit_code;
    int preview_outcome; /* the worst */
};

/* ---- agent.c ---- */

/* Leaves the program of exec mode running. */
void agent_stop(struct agent *a);
/* Ends the loop when a stop waits for nothing any more. */
void agent_stop_if_idle(struct agent *a);
/* Ends --once, or starts the program, when each service is at rest. Looks when the loop has nothing
 * else to do, since a service may still be on its way to rest. */
void agent_check_once_later(struct agent *a);

/* ---- agent_consul.c ---- */

/* Instead of agent_make_client. */
int agent_consul_start(struct agent *a, struct err *reterr);
/* Gives the service Consul's node and datacenter. Returns false if it must wait for them. */
bool agent_consul_inform(const struct agent_service *as);

/* ---- agent_signals.c ---- */

void agent_signals_start(struct agent *a);

/* ---- agent_exec.c ---- */

/* Makes a->program, if the options have any. */
void agent_exec_init(struct agent *a);
/* Gives a service without a reload the program's reload. */
void agent_exec_adopt(const struct agent *a, struct service *s);
void agent_exec_start_if_ready(struct agent *a);
/* For struct reconciler_env. */
bool agent_is_writing(void *service);

/* ---- agent_client.c ---- */

/* Needs a->state_fd. */
int agent_make_client(struct agent *a, struct err *reterr);

/* ---- agent_services.c ---- */

/* Returns the configured service, or NULL. */
struct agent_service *agent_service_named(struct agent *a, const char *name);
void agent_add_service(struct agent *a, struct service *s_consume);
/* The service is no longer configured: it ends when its cycle does. */
void agent_drop_service(struct agent *a, struct agent_service *as);
/* Calls wake for each configured service. */
void agent_wake_all(struct agent *a, void (*wake)(struct reconciler *r));
/* For reporter.h. A fault without a service has a line of its own. */
char *agent_describe(void *data, const char *host);
/* Adds the present and the earlier values of the service. */
void agent_fill_mask(const struct agent_service *as, struct mask *mask);
extern const struct sync_handler agent_sync_handler;
extern const struct drift_handler agent_drift_handler;
/* Makes a mirror for the present services, which learn their groups. */
struct mirror *agent_plan(struct agent *a);
/* The mirror, or a verdict on its origin, may have news: wakes the dirty services. */
void agent_on_settled(void *data);
/* Follows the store for a->mirror. */
void agent_follow(struct agent *a);
/* Services or rights may have changed: follows a new mirror if needed. Returns whether there is
 * news for any service. */
bool agent_plan_again(struct agent *a);
void agent_log_contact(const struct agent *a, enum sync_contact contact, const char *error);

/* ---- agent_origin.c ---- */

/* Makes a->origin. Needs the services, and the saved keys in the mirror. */
void agent_origin_start(struct agent *a);
/* Before the mirror is replaced: note takes the witnesses from it, and reset ends all verdicts. */
void agent_origin_note(struct agent *a);
void agent_origin_reset(struct agent *a);
/* Judges the services without a verdict. May make them dirty. */
void agent_origin_judge(struct agent *a);
/* The service is no longer configured. */
void agent_origin_drop(struct agent_service *as);
/* Saves the witnesses, blocking. The loop must run once more. NULL is accepted; returns NULL. */
struct agent_origin *agent_origin_free(struct agent_origin *o);

/* ---- agent_rights.c ---- */

/* For sync.h: finds out what may be read, and then calls agent_plan_again. */
void agent_on_denied(void *agent);
/* For mirror.h. */
enum mirror_reach agent_reach(const void *agent, const char *scope);
/* Returns the missing right of a service with its remedy, the caller's; or NULL. */
char *agent_denial(const struct agent *a, const struct service *s);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct agent_rights *agent_rights_free(struct agent_rights *r);

/* ---- agent_site.c ---- */

/* Makes a->site, with the saved site. All other functions also work without a->site. */
void agent_site_start(struct agent *a);
const struct host_site *agent_site(const struct agent *a);
bool agent_site_is_unread(const struct agent *a);
/* Are the definition of the service and the mirror of different versions? */
bool agent_site_withholds(const struct agent_service *as);
/* Adds the notices to a mirror before its build. */
void agent_site_plan(const struct agent *a, struct mirror *m);
void agent_site_read(struct agent *a);
void agent_site_on_loaded(struct agent *a);
/* May make services dirty. */
void agent_site_on_settled(struct agent *a);
void agent_site_stop(struct agent_site *s);
/* Saves the site, blocking. The loop must run once more. Returns NULL. */
struct agent_site *agent_site_free(struct agent_site *s);

/* ---- planner.c ---- */

/* For sync.h: answers the open plan of `decree plan`, if there is any. */
void agent_on_plan(void *agent);
/* The loop must run until a check has ended. NULL is accepted; returns NULL. */
struct planner *planner_free(struct planner *p);

/* ---- agent_why.c ---- */

/* PLAN_OPEN has a new value, or none: answers if `decree why` asks this host. */
void agent_why_ask(struct agent *a, int64_t number, struct bytes question);
/* A plan has tried s: keeps the output of a failed check for `decree why --plan`. */
void agent_why_note_plan(struct agent *a, const struct service *s, struct mask *mask);
/* NULL is accepted; returns NULL. */
struct why *why_free(struct why *w);

/* ---- agent_config.c ---- */

/* Reads the local services, and adds the services of this site. */
int agent_load_config(const struct agent *a, const struct host_site *site,
    struct services_config *ret, struct err *reterr);
/* Makes services from the configuration. Unchanged services do not notice. Takes c. */
void agent_take_config(struct agent *a, struct services_config *c_consume);
/* Reads the configuration again, and then calls wake for each service. An unreadable configuration
 * changes nothing, and gives false. */
bool agent_reload(struct agent *a, void (*wake)(struct reconciler *r));

/* 0 while the mirror has no values for the service. */
int64_t agent_group_revision(const struct agent_service *as);

#endif
