/* A simulator for fleets: up to 50 hosts follow the real rules of agent/rollout, in virtual time,
 * from a seed. Store, templates and services are models. It judges two promises:
 *
 *   harm      A mistake in a shared key or a template harms one sound host of each group, and one
 *             more if a canary vanishes before its verdict.
 *   progress  While nothing is held, a good change reaches each sound host. Live keys reach it
 *             always. Nothing is held without a mistake or two vanished canaries.
 *
 * fleet_host.c is a host with its agent, fleet_store.c the store, and fleet_world.c all that
 * happens to them. */
#ifndef DECREE_TESTS_FLEET_H
#define DECREE_TESTS_FLEET_H

#include "chance.h"
#include "rollout_rules.h"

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

enum mistake { MISTAKE_NONE, MISTAKE_RELOAD, MISTAKE_DEADLY, MISTAKE_CHECK };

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

enum work { WORK_NONE, WORK_CONTROL, WORK_RELOAD };

struct host {
    unsigned number;
    bool is_running; /* its agent */
    uint64_t wake_ms, frozen_until_ms, lease_end_ms;
    unsigned template, group, former_group; /* on its disk; of its agent; before a move */
    unsigned unread, overridden;            /* bits of shared keys, by its own keys */

    struct files files;
    bool is_up;      /* its service */
    bool has_defect; /* its check fails with all files */

    /* The agent. */
    struct rollout_host rules;
    struct rollout_view view;
    int64_t view_revision;
    bool is_dirty, is_fresh;
    uint64_t free_since_ms, verdict_at_ms;
    enum work work;
    enum rollout_role role;
    struct files wanted;
    struct inputs *next;
    struct rollout_change what;
    bool is_past, was_up;
};

struct world {
    uint64_t seed, now_ms;
    struct chance chance;
    bool is_traced, has_failed;
    bool has_own_keys;
    bool ends_hosts; /* a deadly mistake takes the whole host along */
    struct rollout_policy policy;
    enum mistake mistakes[VALUES_MAX];
    unsigned n_values, n_templates, n_mistakes, n_vanished;

    int64_t revision, compacted;
    struct keyspace *history; /* owned */
    size_t n_history;
    struct group groups[GROUPS_MAX];
    struct host hosts[HOSTS_MAX];
    unsigned n_hosts;
};

/* Over all seeds: a run without these events has tested nothing. */
struct totals {
    uint64_t steps, taken, harmed, second_victims, holds, pasts;
};
extern struct totals totals;

/* ---- fleet_store.c ---- */

const struct keyspace *store_now(const struct world *w);
/* One transaction: gives each key of the mask its value. */
void store_put(struct world *w, unsigned mask, const uint8_t values[KEYS]);
/* NULL if the revision is compacted. */
struct inputs *store_inputs(const struct world *w, const struct host *h, int64_t revision);
void store_read(const struct world *w, struct host *h);
/* As rollout_txn_make. Returns whether the conditions have held. */
bool store_write(struct world *w, struct host *h, const struct rollout_step *s);
void store_drop_keys(struct world *w, const struct host *h);
void store_order(struct world *w, unsigned group, enum rollout_order order);

/* ---- fleet_host.c ---- */

struct files host_render(const struct host *h, const struct inputs *inputs);
enum mistake mistake_of(const struct world *w, const struct files *f);
void host_start(struct world *w, struct host *h);
/* Its keys stay until its lease ends. */
void host_kill(struct world *w, struct host *h);
/* Notes that the verdict of the host may never come. */
void host_vanish(struct world *w, const struct host *h);
void host_wake(struct world *w, struct host *h);
void host_step(struct world *w, struct host *h);

/* ---- fleet_world.c ---- */

_printf_(2, 3) void trace(const struct world *w, const char *fmt, ...);
_printf_(2, 3) void violate(struct world *w, const char *fmt, ...);
/* Returns whether both promises have held. */
bool world_run(uint64_t seed, bool is_traced);

#endif
