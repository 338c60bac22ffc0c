/* A simulator for `decree apply`. The real coordinator calls up to 12 hosts, and each host runs the
 * real participant, the real cycle for each changed service, and the real health tests. The store,
 * the links and the services are models, and time is virtual. A seed chooses the fleet, the fault
 * of the version, and the troubles. apply_sim_judge.c has the promises.
 *
 * apply_sim_service.c has the services and the shell of their cycles, apply_sim_host.c the shell of
 * the participant, apply_sim_command.c that of the coordinator, and apply_sim_world.c the seed. */
#ifndef DECREE_TESTS_APPLY_SIM_H
#define DECREE_TESTS_APPLY_SIM_H

#include "chance.h"
#include "coordinator.h"
#include "proposed_cycle.h"

enum {
    SIM_HOSTS_MAX = 12,
    SIM_GROUPS = 3, /* the version changes the first, may change the second, and leaves the third */
    SIM_SERVICES = 2,
    SIM_ZONES = 3,
    SIM_EVENTS_MAX = 4096,
    SIM_TICK_MS = 50,
    SIM_VERIFY_MS = 3000,
    SIM_PLAN = 100, /* its number, and the revision of the values before any put */
};

#define SIM_NEVER UINT64_MAX

/* What the new files do to a service. */
enum sim_fault { FAULT_NONE, FAULT_LATE, FAULT_WRONG, FAULT_RELOAD, FAULT_CHECK, SIM_FAULTS };

struct sim_service {
    bool is_changed;
    bool was_down; /* with its previous files */
    enum sim_fault fault;

    bool has_new_files, is_swapped; /* is_swapped: the change is undecided */
    bool runs_new_files;
    unsigned backend, rendered_backend, saved_backend, running_backend; /* values of a live key */
    uint64_t starts_at_ms; /* it restarts until then */
    uint64_t dies_at_ms;

    bool has_cycle, is_canceled;
    struct cycle cycle;
    struct cycle_action work;
    uint64_t done_ms; /* of the work; 0: none */
};

/* A host has a test for each service, and one for its connection. */
struct sim_test {
    bool exists;
    struct health_test health;
    uint64_t done_ms;
};

/* The keys of a host in the store. */
struct sim_keys {
    bool has_call, has_answer;
    struct host_call call;
    uint64_t renewed_ms; /* the lease of the answer */
};

/* What the agent has in memory. */
struct sim_agent {
    struct participant machine;
    bool has_call, has_answer, is_stopping;
    struct host_call call;
    struct call_answer answer; /* not yet sent */
    int64_t done_turn;
    enum apply_fate fate;
    uint64_t renewed_ms;
    bool is_reading, is_read, is_started, is_ending, is_committed;
    const char *failed_service;
    struct sim_test tests[SIM_SERVICES + 1];
};

struct sim_host {
    char name[8];
    unsigned group, n_services;
    unsigned kind, zone;
    bool shares_program; /* its services work only if both have the new files, or neither */
    struct sim_service services[SIM_SERVICES];
    struct sim_agent agent;
    struct sim_keys keys;
    uint64_t away_until_ms; /* its agent does not run */
    uint64_t cut_until_ms;
    bool is_paused;
    bool has_put; /* its new files have the put */

    /* For the judge. */
    bool has_trouble; /* its agent has ended, or has lost its link */
    bool is_harmed, has_served_new_files;
    uint64_t changed_ms; /* when it first ran the new files; 0: never */
    bool has_rested;     /* it is paused, and has ended its turn */
};

/* A change of the answer of a host, on its way to the command. */
struct sim_event {
    unsigned host;
    bool is_loss;
    struct call_answer answer;
};

struct sim_command {
    struct coordinator machine;
    struct apply_host table[SIM_HOSTS_MAX];
    struct sim_event events[SIM_EVENTS_MAX];
    size_t n_events, n_seen;
    uint64_t gate_ends_ms; /* 0: no gate runs */
    bool is_killed, has_ended;
    struct arena memory;
};

/* Over all seeds: a run without these events has tested nothing. */
struct apply_totals {
    unsigned written, partial, stopped_by_canary, stopped_by_follower, stopped_by_witness;
    unsigned killed, outdated, lost, stopped_in_bake, paused;
    unsigned old_backends;
};

/* What the seed has chosen, apart from the hosts. */
struct sim_scene {
    bool restarts; /* each reload is a restart, and has a pace */
    struct amount pace;
    uint64_t settle_ms;
    bool has_fault;        /* of any kind, also the next three */
    bool harms_witnesses;  /* the third group fails once the whole first group has the new files */
    bool has_firewall;     /* a host with the new files gets no new connection */
    bool has_harmful_put;  /* it is wrong only together with the version */
    bool is_wrong_for_all; /* each canary fails */
    bool gate_says_no;
    uint64_t put_at_ms, kill_at_ms;
    unsigned n_troubles;
    uint64_t trouble_at_ms;
    struct coordinator_rules rules;
};

struct sim {
    uint64_t seed, now_ms;
    struct chance chance;
    bool is_traced, has_failed;
    struct apply_totals *totals;
    struct sim_scene scene;
    struct sim_host hosts[SIM_HOSTS_MAX];
    unsigned n_hosts;
    struct sim_command command;
    uint64_t plan_ends_ms;
    bool is_written;
    int64_t revision;
    unsigned backend; /* the live key */
};

#define sim_for_each_host(h, sim)                                                                  \
    for (struct sim_host * (h) = (sim)->hosts; (h) < (sim)->hosts + (sim)->n_hosts; (h)++)

extern const char *const sim_service_names[SIM_SERVICES];

/* ---- apply_sim_service.c ---- */

/* Whether its visitors get good answers. */
bool sim_serves(const struct sim *sim, const struct sim_host *h, unsigned service);
bool sim_changes(const struct sim_host *h);
void sim_cycle_start(struct sim *sim, struct sim_host *h, unsigned service);
void sim_cycle_tell(struct sim *sim, struct sim_host *h, unsigned service, enum cycle_event_kind e);
/* Ends the due work, and heeds the timer. */
void sim_cycle_tick(struct sim *sim, struct sim_host *h, unsigned service);
void sim_cycle_end(struct sim_service *s);
/* As the start of an agent after a crash. */
void sim_recover(struct sim *sim, struct sim_host *h, unsigned service);

/* ---- apply_sim_judge.c ---- */

_printf_(2, 3) void sim_trace(const struct sim *sim, const char *format, ...);
_printf_(2, 3) void sim_violate(struct sim *sim, const char *format, ...);
void sim_judge_tick(struct sim *sim);
void sim_judge_write(struct sim *sim);
void sim_judge_end(struct sim *sim);

/* ---- apply_sim_host.c ---- */

void sim_host_tick(struct sim *sim, struct sim_host *h);
void sim_host_crash(struct sim *sim, struct sim_host *h, uint64_t away_ms);

/* ---- apply_sim_command.c ---- */

void sim_command_start(struct sim *sim);
void sim_command_tick(struct sim *sim);
void sim_command_end(struct sim *sim);

/* ---- apply_sim_world.c ---- */

/* Returns whether all promises have held. */
bool apply_sim_run(uint64_t seed, bool is_traced, struct apply_totals *counts);

#endif
