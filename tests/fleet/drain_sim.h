/* A fleet behind a balancer. Each host runs the real way out of it (host_exit.h, drain_rule.h),
 * against a store with delays and outages. The rule does not know who changes a host, so applies,
 * puts, rollbacks and late hosts are only *rollouts* here, each with its own pace and order.
 * Several may run at once, beside new hosts, dead programs, pauses, crashes and hanging reloads.
 *
 * The balancer needs up to one drain to take a host out, and up to two to take it back. The judge
 * knows only what has really happened, and demands:
 *
 * - empty: A working host does not leave while the balancer has no other in one of its pools.
 * - half: The balancer then has half of the well hosts.
 * - early: A drained change begins only when the balancer has dropped the host.
 * - undrained: A host changes without a drain only if no other is well, or without the store.
 * - order: Hosts leave in the order in which they have asked.
 * - wait: No host waits for a host that is not well, for a dead store, or while it fails itself.
 * - urgent: A forced rollback waits for nothing.
 * - new: A new host enters the balancer only when its application works.
 * - out: In the end all changes are done, and all hosts are in the balancer.
 *
 * No rule can know of a fault that its host has not yet reported, so such a host counts as in. */
#ifndef DECREE_TESTS_DRAIN_SIM_H
#define DECREE_TESTS_DRAIN_SIM_H

#include "host_exit.h"

constexpr size_t DRAIN_HOSTS_MAX = 8;
constexpr size_t DRAIN_ROLLOUTS_MAX = 4;
constexpr size_t DRAIN_POOLS = 2;
constexpr uint64_t DRAIN_TICK_MS = 100;

enum drain_event {
    DRAINS_APPLY,
    DRAINS_FAILED_APPLY,
    DRAINS_FORCED_ROLLBACK,
    DRAINS_LATE_HOST,
    DRAINS_NEW_HOST,
    DRAINS_DEAD_PROGRAM,
    DRAINS_PAUSE,
    DRAINS_AGENT_CRASH,
    DRAINS_POWER_CUT,
    DRAINS_OUTAGE,
    DRAINS_HANG,
    DRAINS_CACHED_URL,
    DRAIN_EVENTS
};

struct drain_totals {
    uint64_t events[DRAIN_EVENTS];
    uint64_t left, waited, stayed, stayed_without_store;
};

/* The key of a host. Without is_well, it does not exist. */
struct stored_post {
    bool is_well, serves;
    int64_t ticket;
};

/* A host's link to the store, as drain_board.h. */
struct sim_board {
    struct drain_post sent;
    bool has_sent, is_written, has_posts;
    uint64_t lands_ms, replies_ms; /* of the request under way; else 0 */
    uint64_t sent_ms, refresh_ms;
    int64_t question, ticket;
    struct stored_post posts[DRAIN_HOSTS_MAX];
};

/* What a rollout wants from a host. */
struct sim_change {
    bool is_wanted, is_forced;
    uint64_t wanted_ms;
    uint64_t ends_ms; /* 0 until the host lets it begin */
};

/* The members up to `changes` are the truth. Each time is the end of a fault, or 0. */
struct drain_host {
    char name[4];
    unsigned pools; /* a bit for each */
    uint64_t off_until_ms, agentless_until_ms, dead_until_ms, paused_until_ms, new_until_ms;
    uint64_t notices_ms;      /* when its agent notices the dead program */
    uint64_t cached_until_ms; /* so long its health URL remembers the file */
    bool has_cache, hangs, has_file;
    struct sim_change changes[DRAIN_ROLLOUTS_MAX];

    /* The agent. */
    struct host_exit exit;
    struct sim_board board;
    uint64_t begins_ms; /* when its services have had their first round */
    enum host_exit_work task;
    uint64_t task_ends_ms;
    bool has_passed_sample, is_proven, is_barred;

    /* The balancer. */
    bool is_listed;
    uint64_t flips_ms; /* when it notices that the health URL has changed; or 0 */

    /* The judge. */
    uint64_t well_since_ms, ill_since_ms;      /* one of them is 0 */
    uint64_t sound_since_ms, failing_since_ms; /* likewise, by its programs and its URL alone */
    uint64_t out_since_ms, asks_since_ms;
    uint64_t hidden_since_ms; /* it has a fault that the store has not heard of; or 0 */
    uint64_t excused_until_ms;
    uint64_t overtaken_ms; /* when a later host has left before it; or 0 */
};

struct sim_rollout {
    size_t order[DRAIN_HOSTS_MAX];
    size_t n, width;
    size_t next;
    size_t n_until_failure; /* after so many hosts, all of them roll back; 0: never */
    bool is_forced;
};

struct drain_sim {
    uint64_t seed, chance, now_ms;
    bool is_verbose, has_failed;
    struct drain_totals *totals;
    uint64_t drain_ms;
    struct drain_host hosts[DRAIN_HOSTS_MAX];
    size_t n;
    struct sim_rollout rollouts[DRAIN_ROLLOUTS_MAX];

    struct stored_post posts[DRAIN_HOSTS_MAX];
    uint64_t expires_ms[DRAIN_HOSTS_MAX]; /* the lease of a dead agent; or 0 */
    int64_t revision;
    uint64_t outage_since_ms, outage_until_ms;
    uint64_t shaken_ms; /* when a host has last become well or ill */
};

#define drain_hosts_for_each(h, sim)                                                               \
    for (struct drain_host * (h) = (sim)->hosts; (h) < (sim)->hosts + (sim)->n; (h)++)

/* ---- drain_sim_world.c ---- */

/* Returns whether the seed has kept all promises. */
bool drain_sim_run(uint64_t seed, bool is_verbose, struct drain_totals *totals);
void drain_totals_print(const struct drain_totals *t);
/* Returns whether each kind of event has happened. */
bool drain_totals_are_complete(const struct drain_totals *t);

/* Returns a number from 0 to `most`. */
uint64_t drain_sim_draw(struct drain_sim *sim, uint64_t most);
void drain_sim_say(const struct drain_sim *sim, const struct drain_host *h, const char *text);
bool drain_sim_has_outage(const struct drain_sim *sim);
bool drain_sim_has_agent(const struct drain_sim *sim, const struct drain_host *h);
/* Returns whether the health URL of the host passes. */
bool drain_sim_answers(const struct drain_sim *sim, const struct drain_host *h);

/* ---- drain_sim_host.c ---- */

void drain_sim_step_host(struct drain_sim *sim, struct drain_host *h);
/* The agent loses its memory and its changes, and the next agent removes the file. */
void drain_sim_end_agent(struct drain_sim *sim, struct drain_host *h);
/* As the members is_active and fails of struct host_exit_facts. */
bool drain_sim_is_active(const struct drain_sim *sim, const struct drain_host *h);
bool drain_sim_is_down(const struct drain_sim *sim, const struct drain_host *h);

/* ---- drain_sim_judge.c ---- */

/* Notes a fault of the host. Its peers learn of the fault only from its next write. */
void drain_judge_hide(const struct drain_sim *sim, struct drain_host *h);
/* The store has got a write that the host has sent at this time, or has ended its lease. */
void drain_judge_hear(const struct drain_sim *sim, struct drain_host *h, uint64_t sent_ms);
void drain_judge_leave(struct drain_sim *sim, struct drain_host *h);
void drain_judge_stay(struct drain_sim *sim, const struct drain_host *h);
void drain_judge_change(struct drain_sim *sim, const struct drain_host *h, bool is_forced);
void drain_judge_tick(struct drain_sim *sim);
/* Returns whether all is done, and all hosts are in. With is_over, anything else is a violation. */
bool drain_judge_end(struct drain_sim *sim, bool is_over);

#endif
