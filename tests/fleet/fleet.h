/* A simulator for puts (apply_sim.h has the one for applies): up to 50 hosts run the real cycle
 * (agent/cycle) and the real rules of rollouts, in virtual time, from a seed. Store, templates,
 * disks and services are models. A reload is a signal, so the old process still answers for a
 * moment. It judges four promises:
 *
 * - harm: A mistake in a shared key or a template harms one healthy host of each cohort, and one
 *   more if a canary vanishes before its verdict.
 * - progress: While nothing is held, a good change reaches each healthy host. Live keys reach it
 *   always. Nothing is held without a mistake or two vanished canaries.
 * - truth: A host that says ok runs the newest files. A host that has refused has its previous
 *   files.
 * - past: No host moves on to values from before the last version that has changed its keys.
 *
 * fleet_agent.c is the shell of a host's cycle, fleet_turns.c its link to the store,
 * fleet_machine.c its disk and its service, fleet_store.c the store, and
 * fleet_world.c all that happens to them. */
#ifndef DECREE_TESTS_FLEET_H
#define DECREE_TESTS_FLEET_H

#include "chance.h"
#include "cycle.h"
#include "late_writer.h"

enum {
    HOSTS_MAX = 50,
    GROUPS_MAX = 5, /* a group for each template */
    SHARED_KEYS = 5,
    LIVE_KEYS = 2,
    KEYS = SHARED_KEYS + LIVE_KEYS,
    VALUES_MAX = 256, /* a value is a byte. 0: the key is absent; 1 to GROUPS_MAX: the templates */
    LEASE_MS = 60 * 1000,
};

#define NEVER UINT64_MAX

enum mistake {
    MISTAKE_NONE,
    MISTAKE_LATE,   /* the service dies some seconds later, so no canary can stop it */
    MISTAKE_WRONG,  /* it runs, and answers with errors */
    MISTAKE_DEADLY, /* it dies, and stays down until an operator starts it */
    MISTAKE_RELOAD,
    MISTAKE_CHECK,
    MISTAKES
};

/* The result of a render: the values that it has used. */
struct files {
    uint8_t values[KEYS];
    uint8_t template;
};

struct keyspace {
    int64_t revision;
    uint8_t values[KEYS];
    int64_t mod_revisions[KEYS];
};

struct group {
    struct rollout_record record;
    struct rollout_keys keys[HOSTS_MAX];
    int64_t slot_revisions[HOSTS_MAX]; /* of their creation */
    /* For each mistake, a bit for each host. */
    uint64_t harmed[VALUES_MAX], vanished[VALUES_MAX];
};

/* The disk and the service of a host. They outlive its agent. */
struct machine {
    struct files live, hidden; /* without a template: none */
    bool is_swapped;           /* `hidden` has the previous files, and the record is undecided */
    bool is_owed, was_taken;
    struct files refused;
    struct inputs *kept;
    bool has_defect; /* its check fails with all files */

    bool is_up;
    struct files running, loading;
    uint64_t loads_at_ms, dies_at_ms; /* NEVER: nothing is due */
};

/* As in agent/rollout/rollout_impl.h. */
enum claim_state { CLAIM_NONE, CLAIM_ANNOUNCED, CLAIM_LOST };

struct turns {
    struct rollout_host rules;
    struct rollout_view view;
    int64_t view_revision;
    bool is_fresh;
    enum claim_state claim;
    int64_t versioned_at; /* the last version when the host made its wish */
    uint64_t waits_since_ms, free_since_ms, verdict_at_ms;
};

/* A step, with the conditions of its txn. */
struct turn_write {
    struct rollout_step step;
    unsigned group;
    int64_t view_revision, record_revision;
};

enum alarm { ALARM_NEWS, ALARM_WORK, ALARM_TIMER, ALARM_RECHECK, ALARM_TURNS, ALARM_COPY, ALARMS };

struct host {
    unsigned number;
    bool is_running; /* its agent */
    uint64_t alarms_ms[ALARMS], frozen_until_ms, lease_end_ms;
    unsigned template, group, former_group; /* on its disk; of its agent; before a move */
    unsigned unread, overridden;            /* bits of shared keys, by its own keys */
    struct machine machine;
    struct turns turns;
    struct late_writer writer;
    struct turn_write copy; /* an abandoned write, which arrives with ALARM_COPY */
    struct fence_attempt copy_attempt;

    struct cycle cycle;
    bool has_kept_templates;
    bool has_live_news, has_other_news;
    struct cycle_action work; /* under way */
    bool is_canceled;
    struct files wanted;
};

struct world {
    uint64_t seed, now_ms;
    struct chance chance, network;
    bool delays_writes;
    bool is_traced, has_failed;
    bool has_own_keys;
    bool ends_hosts; /* a deadly mistake takes the whole host along */
    struct rollout_policy policy;
    struct cycle_facts service; /* the facts of its definition */
    enum mistake mistakes[VALUES_MAX];
    unsigned n_values, n_templates, n_mistakes, n_vanished;

    int64_t revision, compacted;
    struct keyspace *history; /* owned */
    size_t n_history;
    struct version_proof proof; /* of the last apply; {0} after a new template */
    int64_t deleted[KEYS];
    /* The record of the last version, which may be a version of another service. */
    struct version_proof last_version;
    int64_t versioned_at; /* the last version of this service; only the judge knows it */
    struct arena memory;
    struct group groups[GROUPS_MAX];
    struct host hosts[HOSTS_MAX];
    unsigned n_hosts;
};

/* Over all seeds: a run without these events has tested nothing. */
struct totals {
    uint64_t steps, taken, harmed, second_victims, holds, pasts, unhealthy, versions, fenced_copies;
};
extern struct totals totals;

/* ---- fleet_store.c ---- */

const struct keyspace *store_now(const struct world *w);
/* One transaction: gives each key of the mask its value. */
void store_put(struct world *w, unsigned mask, const uint8_t values[KEYS]);
/* The same with a proof of all keys. */
void store_put_version(struct world *w, unsigned mask, const uint8_t values[KEYS]);
/* Writes a version that changes only another service. */
void store_put_other_version(struct world *w);
/* NULL if the revision is compacted. */
struct inputs *store_inputs(const struct world *w, const struct host *h, int64_t revision);
void store_read(const struct world *w, struct host *h);
/* As rollout_txn_make. Returns whether the conditions have held. Some writes are sent twice. */
bool store_write(struct world *w, struct host *h, const struct rollout_step *s);
void store_deliver_copy(struct world *w, struct host *h);
void store_drop_keys(struct world *w, const struct host *h);
void store_order(struct world *w, unsigned group, enum rollout_order order);

/* ---- fleet_machine.c ---- */

struct files host_render(const struct host *h, const struct inputs *inputs);
/* Renders, and describes the step from the kept values. Returns the values to keep. */
struct inputs *host_describe(const struct world *w, const struct host *h,
    const struct inputs *wanted, struct rollout_change *ret);
bool files_use_key(const struct host *h, const struct files *f, unsigned k);
bool files_equal(const struct files *a, const struct files *b);
enum mistake mistake_of(const struct world *w, const struct files *f);
/* Brings the service up to the present. Returns whether its visitors get good answers. */
bool machine_serves(const struct world *w, struct machine *m);
void machine_start_service(struct world *w, struct machine *m);
/* Does h->work. Returns its EVENT_DONE. */
struct cycle_event machine_work(struct world *w, struct host *h);

/* ---- fleet_turns.c ---- */

/* The host joins the cohort of its template. */
void turns_join(struct world *w, struct host *h);
void turns_end(struct host *h);
void turns_heed(struct world *w, struct host *h, unsigned notices);
void turns_wake(struct world *w, struct host *h);
/* A single request or answer. Returns true with an event for the cycle. */
bool turns_step(struct world *w, struct host *h, struct cycle_event *ret);

/* ---- fleet_agent.c ---- */

void host_start(struct world *w, struct host *h);
/* Its keys stay until its lease ends. */
void host_kill(struct world *w, struct host *h);
/* Notes that the verdict of the host may never come. */
void host_vanish(struct world *w, const struct host *h);
/* These keys have changed; 0: the template. */
void host_tell(struct world *w, struct host *h, unsigned mask);
/* As SIGTERM. */
void host_stop(struct world *w, struct host *h);
void host_step(struct world *w, struct host *h, enum alarm alarm);

/* ---- fleet_world.c ---- */

_printf_(2, 3) void trace(const struct world *w, const char *fmt, ...);
_printf_(2, 3) void violate(struct world *w, const char *fmt, ...);
/* Returns whether all promises have held. */
bool world_run(uint64_t seed, bool is_traced);

#endif
