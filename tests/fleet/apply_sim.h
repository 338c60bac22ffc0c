/* A simulator for `decree apply` and `decree restart`. The real rules of the plan and the real
 * coordinator lead up to 12 hosts. Each host runs the real participant, and for each service the
 * real cycle, judge and tryout. Records, answers and calls pass through the real writers and
 * parsers. The store, the links and the services are models, and time is virtual. A seed chooses
 * the fleet, its past, the fault of the version, the troubles, and the jobs: plans and applies that
 * compete for the lock. apply_sim_judge.c has the promises, and apply_sim_verdict.c those about the
 * verdict.
 *
 * The other files are shells, which decide nothing. apply_sim_service.c has the services and the
 * shell of their cycles, apply_sim_tryout.c the shell of their tryouts, apply_sim_host.c that of
 * the participant, and apply_sim_records.c what a host reports. apply_sim_jobs.c has the steps of a
 * command: its plan in apply_sim_plan.c, its coordinator in apply_sim_command.c, and its write in
 * apply_sim_write.c. apply_sim_store.c has the store's troubles, and apply_sim_world.c the seed. */
#ifndef DECREE_TESTS_APPLY_SIM_H
#define DECREE_TESTS_APPLY_SIM_H

#include "chance.h"
#include "host_roll.h"
#include "late_rules.h"
#include "late_writer.h"
#include "leftovers.h"
#include "plan_terms.h"
#include "plan_wait.h"
#include "proposal_rules.h"
#include "site_lock.h"

enum {
    SIM_HOSTS_MAX = 12,
    SIM_GROUPS = 3, /* the version changes the first, may change the second, and leaves the third */
    SIM_SERVICES = 2,
    SIM_ZONES = 3,
    SIM_EVENTS_MAX = 4096,
    SIM_COPIES_MAX = 64,
    SIM_JOBS_MAX = 6,
    SIM_LIFE_MS = 60 * 1000, /* a sign of life lasts so long */
    SIM_SILENCE_MS = 5 * 60 * 1000,
    SIM_TICK_MS = 50,
    SIM_VERIFY_MS = 3000,
    SIM_LIVE_VERSION = 50, /* its revision */
    SIM_PLAN = 100,        /* its number, and the revision of the values before any put */
    SIM_VERSION = 200,     /* the revision of the write */
};

#define SIM_NEVER UINT64_MAX

/* What the new files do to a service. */
enum sim_fault {
    FAULT_NONE,
    FAULT_LATE,     /* it dies after some seconds */
    FAULT_INSTANCE, /* likewise, but only its announced check shows it */
    FAULT_CRASH,    /* its unit crashes again and again, and verify passes */
    FAULT_WRONG,
    FAULT_FATAL, /* the program ends, and no reload starts it again */
    FAULT_RELOAD,
    FAULT_CHECK,
    FAULT_WRITE,
    SIM_FAULTS
};

/* What has happened to a working service before the apply. */
enum sim_past {
    PAST_NONE,
    PAST_EDIT,            /* somebody has edited a file that the version leaves alone */
    PAST_EDIT_IN_THE_WAY, /* the edit keeps the new files out */
    PAST_FAILED_WRITE,    /* the cause is gone */
    PAST_FULL_DISK,       /* each write fails */
    PAST_BAD_CHECK,       /* its check fails with all files */
    PAST_REFUSED_PUT,
    SIM_PASTS
};

struct sim_files {
    bool is_new;
    unsigned backend; /* the value of the live key */
};

/* What an agent has in memory for a service. */
struct sim_runner {
    struct cycle cycle;
    struct cycle_action work;
    bool is_canceled, is_drained;
    uint64_t done_ms, sign_done_ms; /* of the work, and of the monitor's run; 0: none */
    struct sim_files rendered;
    unsigned told_backend; /* by the last wake */

    bool is_in_tryout, has_undone;
    struct tryout tryout;
    struct attempt_policy policy;
    enum tryout_work job;
    uint64_t job_done_ms;
};

struct sim_service {
    bool is_changed;
    bool was_down; /* with its previous files */
    bool recovers; /* it is down only until the plan has ended */
    enum sim_past past;
    enum sim_fault fault;
    bool is_killed;        /* by FAULT_FATAL */
    bool is_left_down;     /* the agent's note on its disk */
    uint64_t confirmed_ms; /* when its host last said that it passes, and that was true */

    struct sim_files files, undo, checkpoint;
    bool is_swapped, has_checkpoint; /* they say whether `undo` and `checkpoint` exist */
    bool is_owed, is_committed;

    /* With sim_scene.stop_ms, the version replaces a unit on which another unit depends. */
    bool has_unit_tasks, is_dependent_stopped;
    uint64_t stopped_at_ms; /* the stop lasts until then */
    uint64_t unhindered_ms; /* when its rollback last had no need to wait for other services */

    struct sim_files running;
    uint64_t starts_at_ms;           /* it restarts until then */
    uint64_t changed_ms, dies_at_ms; /* with the new files */
    uint64_t current_ms; /* when it last ran with the newest backend, or had an excuse */
    unsigned n_reloads;

    struct sim_runner runner;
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
    unsigned run; /* of the apply that has called it */
    enum apply_fate fate;
    uint64_t renewed_ms;
    bool is_reading, is_read, is_watching, is_late;
    unsigned n_errors;
    uint64_t read_at_ms;
    enum changes_state trouble; /* after it has given the read up */
    unsigned backend;           /* as far as it knows */
    enum tryout_goal goal;
    bool has_recovered; /* its first service, which alone can be down before the apply */
    const char *failed_service;
    enum service_state failed_state;
    struct monitor connection;
    struct leftovers leftovers;
};

struct sim_host {
    char name[8];
    unsigned group, n_services;
    unsigned kind, zone;
    bool shares_program; /* its services work only if both have the new files, or neither */
    struct sim_service services[SIM_SERVICES];
    struct sim_agent agent;
    struct sim_keys keys;
    struct late_writer writer;
    uint64_t away_until_ms; /* its agent does not run */
    uint64_t cut_until_ms, busy_until_ms;
    uint64_t life_ends_ms; /* of its sign of life */
    uint64_t rested_ms; /* when it last reached the store without a turn, and so answered a plan */
    bool is_paused;
    uint64_t paused_ms;
    bool hangs;      /* it is busy with an earlier apply for ever, and so answers no plan */
    bool is_shut_in; /* with the new files, it gets no new connection */
    struct host_call left_call; /* on its disk; see leftovers.h */
    bool has_failed_late;
    bool has_put; /* its new files have the put */

    /* For the judge. */
    bool has_trouble;      /* its agent has ended, or has lost its link */
    bool has_long_trouble; /* any trouble but a short outage of the store */
    bool is_spared;        /* it has held the version when all agents restarted */
    bool is_harmed, has_served_new_files;
    uint64_t changed_ms; /* when it first ran the new files; 0: never */
    bool has_rested;     /* it is paused, and has ended its turn */
    uint64_t absent_ms;  /* when it last was paused, was stopping, or had no sign of life */
    bool has_said_pass, has_sent_pass; /* as its last word */
    bool has_left_unproven;
};

/* A change of the answer of a host, on its way to the command. */
struct sim_event {
    unsigned host;
    bool is_loss;
    struct call_answer answer;
};

/* A plan, with the records from its beginning. All is owned. */
struct sim_plan {
    struct plan_terms terms;
    struct plan_wait wait;
    uint64_t began_ms; /* of its command */
    struct host_record *records[SIM_HOSTS_MAX];
    struct plan_host hosts[SIM_HOSTS_MAX];
    size_t n;
    struct arena memory;
};

struct sim_command {
    struct sim_plan *plan; /* owned */
    struct coordinator machine;
    struct host_roll roll;
    unsigned run;     /* counts the applies that have called hosts */
    uint64_t wave_ms; /* of the last call with files, or its first pass */
    struct sim_event events[SIM_EVENTS_MAX];
    size_t n_events, n_seen;
    uint64_t gate_ends_ms; /* 0: no gate runs */
    bool is_killed, has_ended;
    struct late_writer writer;
    struct arena memory;
};

enum job_state {
    JOB_ARRIVING,
    JOB_LOCKING,
    JOB_READING,
    JOB_LENDING,
    JOB_OPENING,
    JOB_ASKING,
    JOB_CALLING, /* the coordinator runs */
    JOB_GIVING_BACK,
    JOB_UNLOCKING,
    JOB_ENDED,
};

/* A run of `decree plan` or `decree apply`. All jobs have the same version. */
struct sim_job {
    bool is_dry_run;
    enum job_state state;
    uint64_t due_ms, began_ms; /* of its next step, and of its state */
    unsigned ticket;           /* 0: none */
    bool holds_lock, lends;
    uint64_t queued_since_ms; /* 0: it has not waited for the lock */
    struct sim_plan *plan;    /* owned; or nullptr */
};

struct sim_jobs {
    struct chance chance;
    struct sim_job all[SIM_JOBS_MAX];
    unsigned n, n_tickets;
    const struct sim_job *asking; /* its plan is open; or NULL */
    bool needs_grant, is_granted; /* the version reads a new prefix */
    uint64_t revoked_until_ms;    /* root has taken the permission away */
};

/* An abandoned write on its way: the call of a host, or its answer. */
struct sim_copy {
    struct sim_host *host;
    bool is_call;
    struct host_call call;
    struct call_answer answer;
    struct fence_attempt attempt;
    uint64_t due_ms;
};

struct sim_store {
    struct chance chance;
    bool delays_writes, compacts;
    struct sim_copy copies[SIM_COPIES_MAX];
    size_t n_copies;
    int64_t compacted_revision;
    const struct sim_host *erring_host; /* its reads get errors; or NULL */
    bool errs_for_ever;
    uint64_t errors_end_ms;
};

/* Over all seeds: a run without these events has tested nothing. */
struct apply_totals {
    unsigned written, partial, stopped_by_canary, stopped_by_follower, stopped_by_witness;
    unsigned killed, outdated, lost, stopped_in_bake, paused;
    unsigned refreshed, drained, restarted, resumed, late, failed_late;
    unsigned slow_rollbacks, started_after_failure;
    unsigned repeated, queued, denied, left_down, joined, set_aside;
    unsigned failed_plans, recovered, unwritable, unreached, hanging;
    unsigned fenced_copies, compacted_answers, failed_reads;
};

/* What the seed has chosen, apart from the hosts. */
struct sim_scene {
    bool restarts; /* each reload is a restart, and has a pace */
    struct amount pace;
    uint64_t settle_ms;
    uint64_t stop_ms; /* of the unit of the second service; 0: it has none */
    bool has_instance, drains, has_live_key;
    bool upgrades_in_bake; /* all agents restart together */
    bool has_fault;        /* of any kind, also the next two */
    bool harms_witnesses;  /* the third group fails once the whole first group has the new files */
    bool has_harmful_put;  /* it is wrong only together with the version */
    bool is_wrong_for_all; /* each canary fails */
    bool gate_says_no, skips_checks;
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
    struct sim_jobs jobs;
    struct sim_store store;
    uint64_t plan_ends_ms;
    bool is_written;
    struct version_proof proofs[SIM_GROUPS]; /* of the written version */
    int64_t revision;
    unsigned backend; /* the live key of the first service */
    bool has_late_passed[SIM_GROUPS];
};

#define sim_for_each_host(h, sim)                                                                  \
    for (struct sim_host * (h) = (sim)->hosts; (h) < (sim)->hosts + (sim)->n_hosts; (h)++)

extern const char *const sim_service_names[SIM_SERVICES];
extern const char *const sim_group_names[SIM_GROUPS];

/* ---- apply_sim_service.c ---- */

/* Whether its visitors get good answers. */
bool sim_serves(const struct sim *sim, const struct sim_host *h, unsigned service);
bool sim_changes(const struct sim_host *h);
bool sim_passes_check(const struct sim_service *s, bool has_new_files);
/* Returns whether the service failed before any version came, or cannot take any files. */
bool sim_is_unable(const struct sim_service *s);
/* Whether its announced check passes. */
bool sim_is_announced(const struct sim *sim, const struct sim_host *h, unsigned service);
struct monitor_facts sim_signs(const struct sim *sim, const struct sim_host *h, unsigned service);
void sim_cycle_tell(struct sim *sim, struct sim_host *h, unsigned service, enum cycle_event_kind e);
/* Ends the due work, and heeds the timer, the live key and crashes. */
void sim_cycle_tick(struct sim *sim, struct sim_host *h, unsigned service);
/* Rolls an undecided change back, and the checkpoint too if that is wanted. Returns whether it has.
 */
bool sim_undo(struct sim_service *s, bool with_checkpoint);

bool sim_has_units(const struct sim *sim, unsigned service);
/* Returns when the stop ends. */
uint64_t sim_stop_units(const struct sim *sim, struct sim_service *s);

/* ---- apply_sim_records.c ---- */

struct texts sim_groups_of(const struct sim_host *h);
/* The caller frees both results. */
struct host_record *sim_record_of(const struct sim *sim, const struct sim_host *h);
struct plan_answer sim_answer_of(struct sim *sim, const struct sim_host *h);

/* ---- apply_sim_plan.c ---- */

static inline struct plan_hosts sim_plan_hosts(struct sim_plan *p)
{
    return (struct plan_hosts){p->hosts, p->n};
}

/* Returns the changed services of a group. `data` is the simulation. */
struct texts sim_redefined(const void *data, const char *group, struct arena *memory);
struct sim_plan *sim_plan_open(struct sim *sim, uint64_t queued_since_ms);
struct sim_plan *sim_plan_free(struct sim_plan *p);
/* Returns nullptr if the plan does not concern the host. */
const struct plan_host *sim_plan_find(struct sim_plan *p, const struct sim_host *h);
/* Takes the news of the hosts. Call it in each tick. */
bool sim_plan_has_ended(struct sim *sim, struct sim_plan *p);
bool sim_plan_passes(struct sim *sim, struct sim_plan *p);

/* ---- apply_sim_write.c ---- */

void sim_write_version(struct sim *sim);

/* ---- apply_sim_tryout.c ---- */

void sim_tryouts_begin(struct sim *sim, struct sim_host *h, const struct host_call *call);
enum changes_state sim_tryouts_step(struct sim *sim, struct sim_host *h);
enum tryout_state sim_tryouts_slowest(const struct sim_host *h);
void sim_tryouts_finish(struct sim *sim, struct sim_host *h);

/* ---- apply_sim_judge.c ---- */

_printf_(2, 3) void sim_trace(const struct sim *sim, const char *format, ...);
_printf_(2, 3) void sim_violate(struct sim *sim, const char *format, ...);
void sim_judge_reload(struct sim *sim, const struct sim_host *h, const struct sim_service *s);
void sim_judge_result(struct sim *sim, const struct sim_host *h, enum turn_result result);
void sim_judge_tick(struct sim *sim);
void sim_judge_write(struct sim *sim);
void sim_judge_end(struct sim *sim);

/* ---- apply_sim_verdict.c ---- */

/* It has failed with the new files for so long that a test must have shown it. */
bool sim_is_long_dead(const struct sim *sim, const struct sim_host *h, unsigned service);
/* The host makes its answer. */
void sim_note_answer(struct sim *sim, struct sim_host *h, enum call_result result);
/* In each tick, before the command acts. */
void sim_note_absences(struct sim *sim);
/* Its agent ends, or gives its turn up because of a stop or a pause. */
void sim_note_departure(struct sim *sim, struct sim_host *h);
void sim_judge_plan(struct sim *sim, struct sim_plan *p, bool passes);
void sim_judge_version(struct sim *sim);
void sim_judge_exit_code(struct sim *sim, bool reaches_no_host);

/* ---- apply_sim_host.c ---- */

/* It has a sign of life, and is not paused. */
bool sim_host_takes_part(const struct sim *sim, const struct sim_host *h);
/* It lacks the written version, and has not failed it. */
bool sim_host_is_late(const struct sim *sim, const struct sim_host *h);
void sim_host_tick(struct sim *sim, struct sim_host *h);
void sim_host_crash(struct sim *sim, struct sim_host *h, uint64_t away_ms);

/* ---- apply_sim_command.c ---- */

/* For a host that the command does not know, an entry that is skipped. */
const struct apply_host *sim_entry_of(const struct sim *sim, const struct sim_host *h);
void sim_command_start(struct sim *sim, struct sim_plan *plan_consume);
void sim_command_tick(struct sim *sim);
void sim_command_end(struct sim *sim);

/* ---- apply_sim_jobs.c ---- */

void sim_jobs_start(struct sim *sim);
void sim_jobs_tick(struct sim *sim);
bool sim_jobs_have_ended(const struct sim *sim);
/* Whether the hosts lack the permission for the keys of the version. */
bool sim_is_denied(const struct sim *sim);

/* ---- apply_sim_store.c ---- */

void sim_store_start(struct sim *sim);
void sim_store_tick(struct sim *sim);
/* The late copies of calls end with the lease of their plan. */
void sim_store_drop_calls(struct sim *sim);
/* Call it before each write. True: the writer has got no reply, and the copy arrives later. */
bool sim_store_delays(struct sim *sim, struct late_writer *writer, struct sim_copy copy);
/* answer: NULL for the end of its lease. */
void sim_store_add_event(
    struct sim *sim, const struct sim_host *h, const struct call_answer *answer);
/* Whether the host's read of the proposal gets an error now. */
bool sim_store_rejects_read(const struct sim *sim, const struct sim_host *h);

/* ---- apply_sim_world.c ---- */

/* Returns whether all promises have held. */
bool apply_sim_run(uint64_t seed, bool is_traced, struct apply_totals *counts);

#endif
