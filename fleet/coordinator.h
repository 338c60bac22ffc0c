/* Leads the hosts through a new version, between the plan and the write. Pure: answers and times go
 * in, and work comes out. cli/apply/apply_turns.c does the work, and tests/fleet does it in a
 * simulation. participant.h is the host's side.
 *
 *     BASELINE -> CANARIES -> WAVES -> CONFIRMING -> WRITING -> WRITTEN
 *                   |  ^      |  ^
 *                   v  |      v  |     each phase -> ROLLING_BACK -> STOPPED
 *                   GATE, BAKING
 *
 * An apply has these steps. Each begins only when all called hosts have a result. The hosts keep a
 * copy of their previous files until the write.
 *
 * - The witnesses (witnesses.h) note which of their services work.
 * - A canary of each kind takes the version (canary_choice.h). The gate runs after each batch of
 *   canaries, and a bake follows the last.
 * - The other hosts follow in waves (wave_plan.h), which a pace divides into batches (waves.h). The
 *   gate and a bake follow each wave, but not each batch.
 * - During a bake, the gate runs every gate_interval_ms, and at the end. After each bake, the
 *   witnesses and all hosts with the version verify again. This is a *round* of verification.
 * - Hosts that have joined or returned meanwhile form a further wave, with the gate but without a
 *   bake. The command looks for such hosts at most 5 times.
 * - A last round follows, unless no host was called since the previous round. Then the version is
 *   written.
 *
 * If a put changes a shared key after the canary has passed, the hosts of a wave answer
 * CALL_OUTDATED. One of them then becomes a further canary, and the rest are called again.
 *
 * Failures. A changed host fails unless it confirms the version (confirmation.h), so a refusal, a
 * timeout and a lost lease all count. A witness fails if it refuses. The apply stops, and all hosts
 * roll back in the order of waves.h, in these cases:
 *
 * - A canary fails. Once the first wave has passed, a canary with a pass counts as any other host.
 * - More hosts fail than max_failures allows.
 * - The gate fails, or hosts still wait for their calls after waves_ms.
 *
 * Excuses. If an excused service fails in a wave, the host is reported as broken, and gets another
 * call for its other changed services. An excuse ends when the service passes. A service that a
 * failed apply has left down has no excuse. If all services of a call are excused, the command
 * waits only 30 s for the result instead of result_ms, unless a setup is due.
 *
 * Hosts that leave. A host that is paused, stopped or gone is skipped, within these limits:
 *
 * - A host whose command hangs cannot confirm its pause. So 5 s after the command has found the
 *   order, it ends the host's turn by itself. The host may have untested files then, so it fails an
 *   apply, and a rollback goes on.
 * - A canary that leaves before the first wave is replaced, and the bake begins again.
 * - The apply stops if more than half of a group has left (turnout.h), or if two canaries of a kind
 *   have left after their pass. A host does not count for these two limits if it has joined or
 *   returned during the apply, or if its agent announces a stop after a whole bake, as when a fleet
 *   is scaled in.
 * - The reload of a bad version may stop the agent. So a host fails if its agent stops twice in a
 *   turn. A canary also fails if its agent stops before its pass, and an earlier canary of its kind
 *   did so too.
 * - A changed host fails as lost if the lease of its answer expires, even after its pass. But once
 *   the waves have begun, 2% of the passed hosts, and at least one, may vanish in this way. The
 *   command waits up to 70 s for such a host, and skips it if its sign of life ends too.
 * - With --strict, no host may vanish, and a changed host that is skipped or broken stops the
 *   apply. The exception is a broken host that has joined or returned during the apply.
 *
 * A rollback and `decree restart` take the same steps, but need no confirmation. They skip a host
 * that does not claim its call within 10 s, or 2 s for the canary of a rollback. They also skip a
 * host that cannot try the change. A rollback also has no witnesses, bakes or rounds, and of its
 * hosts only a canary can stop it. */
#ifndef DECREE_FLEET_COORDINATOR_H
#define DECREE_FLEET_COORDINATOR_H

#include "turnout.h"
#include "wave_rules.h"

enum apply_phase {
    PHASE_BASELINE,
    PHASE_CANARIES,
    PHASE_GATE,
    PHASE_BAKING,
    PHASE_WAVES,
    PHASE_CONFIRMING,
    PHASE_WRITING,
    PHASE_WRITTEN,
    PHASE_ROLLING_BACK,
    PHASE_STOPPED,
    APPLY_PHASES
};
extern const char *const apply_phase_names[APPLY_PHASES];

enum apply_stop {
    APPLY_GOES_ON,
    APPLY_CANARY_FAILED,
    APPLY_HOSTS_FAILED,
    APPLY_GATE_FAILED,
    APPLY_LOGIN_FAILED,
    APPLY_HOSTS_DROPPED,
    APPLY_CANARIES_DROPPED,
    APPLY_OUT_OF_TIME,
    APPLY_LACKS_FIRST, /* this reason and the next stop an apply only with --strict */
    APPLY_HOST_SKIPPED,
    APPLY_COMMAND_FAILED,
};

/* The result of a host, for the operator. */
enum turn_result {
    RESULT_PASSED,
    RESULT_SKIPPED,
    RESULT_BROKEN,
    RESULT_REFUSED, /* also if it has claimed its call, and gives no result in time */
    RESULT_LOST,    /* the lease of its answer has expired */
    RESULT_BACK,
    RESULT_GOING_BACK, /* the host was told to roll back, and the command waits no longer */
    TURN_RESULTS
};
extern const char *const turn_result_names[TURN_RESULTS];

struct coordinator_rules {
    bool is_revert;   /* a rollback has no witnesses, and only its canaries can stop it */
    bool undoes_many; /* a rollback of several versions also takes failing hosts as canaries */
    bool is_restart;
    bool is_strict;
    bool has_gate;
    uint64_t gate_interval_ms; /* the time between two runs of the gate during a bake */
    struct wave_rules waves;
    /* How many changed hosts may fail; a percentage counts all changed hosts. */
    struct amount max_failures;
    uint64_t result_ms;  /* how long to wait for the result of a host, after its `settle` */
    uint64_t silence_ms; /* a running host fails if it does not claim its call in this time */
    uint64_t waves_ms;   /* the time limit for all waves, without gates, bakes and drains */
    struct texts verified_groups; /* the groups whose services have verify commands */
};

struct kind_state {
    int64_t tested_revision; /* see struct host_call */
    bool has_stopped;        /* the agent of a canary of this kind has stopped before its result */
    bool has_lost_canary;    /* a canary of this kind has dropped out while it had the version */
    bool needs_canary; /* a put has come since the last canary, so one host must test it first */
};

/* The state of the gate and the bake that follow the canaries or a wave. Together they are
 * called a watch. */
struct wave_watch {
    bool is_due;       /* hosts have passed since the last watch */
    uint64_t began_ms; /* when the watch began; 0 if it has not begun */
    uint64_t bake_ms, ends_ms;
    uint64_t gate_at_ms; /* the time of the next run of the gate; 0 if there is none */
};

struct coordinator {
    /* The caller fills these members before coordinator_init. */
    struct coordinator_rules rules;
    struct host_table all;
    struct turnout turnout; /* the caller adds the hosts of the plan; the coordinator frees it */
    /* Is called with each result of a host, for the output. The answer is borrowed. */
    void (*on_result)(void *data, const struct apply_host *h, enum turn_result result,
        const struct call_answer *answer);
    void *data;

    /* The coordinator fills these members, and the caller reads them. */
    enum apply_phase phase;
    enum apply_stop stop;
    struct canary_choice choice;
    struct host_list batch; /* the hosts of the last call or call-off */
    size_t counts[TURN_STATES];
    size_t n_confirming;
    unsigned wave; /* the number of the present wave; 0: the canaries */
    /* When the waves began, shifted to leave gates and bakes out; 0 during the canaries. */
    uint64_t waves_began_ms;
    struct wave_watch watch;
    bool lacks_first;    /* no host of the group `first` has been a canary */
    bool is_out_of_time; /* the timeout rules.waves_ms has passed before all hosts were called */

    /* Private. */
    struct host_list due; /* the hosts of the last action */
    struct kind_state *kinds;
    struct back_delay back;
    int64_t n_turns, round;
    unsigned n_batches, n_witness_batches;
    uint64_t claimed_ms; /* when any host last claimed its call */
    /* A lost host may be restarting until then, so the rollback of other hosts waits. */
    uint64_t restart_ms;
    bool is_batch_open; /* end_batch has not yet run for this batch */
    bool is_confirmed;  /* no host has changed a file since the last round */
    /* A wave has passed, so the failure of a passed canary now only counts against max_failures. */
    bool has_wave_passed;
    bool must_recount; /* hosts were called since the last COORDINATOR_RECOUNT */
    unsigned n_recounts;
    size_t n_vanished; /* how many hosts have lost their lease after they had passed */
    struct arena memory;
};

enum coordinator_work {
    COORDINATOR_WAIT,     /* wait for answers, the gate or the deadline */
    COORDINATOR_CALL,     /* write turn.call of these hosts; then coordinator_called */
    COORDINATOR_WITHDRAW, /* delete their calls; then coordinator_withdrawn */
    /* Run the gate for these canaries, if any; later call coordinator_gate_ended. */
    COORDINATOR_GATE,
    /* Look for hosts that have joined or returned, and pass them to coordinator_take_newcomer or
     * coordinator_take_return. Then call coordinator_recounted. */
    COORDINATOR_RECOUNT,
    COORDINATOR_WRITE, /* write the version; then call coordinator_written */
    COORDINATOR_END,
};

/* The next thing to do. A host may answer at any moment, so the txns for WITHDRAW and WRITE must
 * succeed only if the coordinator has seen all answers in the store. If such a txn fails, the
 * caller hands in the new answers, and calls coordinator_next again. */
struct coordinator_action {
    enum coordinator_work work;
    struct host_list hosts; /* borrowed until the next action */
};

/* Call this once `rules`, `all`, `turnout` and on_result are set. Afterwards, only
 * coordinator_take_newcomer may move the hosts in memory. */
void coordinator_init(struct coordinator *c);
void coordinator_deinit(struct coordinator *c);

/* Simulates an apply for a preview, in place of coordinator_next. It assumes that each canary
 * passes, puts it into TURN_HOLDING, and gives the other hosts their waves. Returns the least
 * time until the write, in milliseconds. */
uint64_t coordinator_foresee(struct coordinator *c);

/* Returns the caller's next action. Call it after each action, answer and timer, until it
 * returns COORDINATOR_END. `phase` and `stop` then say how the apply has ended. */
struct coordinator_action coordinator_next(struct coordinator *c, uint64_t now_ms);
void coordinator_called(struct coordinator *c, uint64_t now_ms);
void coordinator_withdrawn(struct coordinator *c);
void coordinator_gate_ended(struct coordinator *c, bool ok);
/* Adds a host that has joined during the apply. `all` begins with a copy of c->all, which must
 * still be readable, and ends with the new host. */
void coordinator_take_newcomer(struct coordinator *c, struct host_table all);
void coordinator_recounted(struct coordinator *c);
/* Asks for another round of verification, since slow work has made the last round stale. */
void coordinator_confirm_again(struct coordinator *c);
void coordinator_written(struct coordinator *c);
/* Stops the apply, because the version locks the operator out of SSH. */
void coordinator_login_failed(struct coordinator *c);
/* Stops the apply, because the command has an error. The hosts are called off. */
void coordinator_fail(struct coordinator *c);
/* Ends the apply at once, when the command cannot even call the hosts off. They roll back by
 * themselves when the plan ends. */
void coordinator_abandon(struct coordinator *c);

/* Returns whether a changed host needs no further canary after the write. */
bool coordinator_has_proven(const struct coordinator *c, const struct apply_host *h);

/* ---- coordinator_hosts.c ---- */

/* Hands in an answer of the host to this plan. An answer to an earlier call is ignored. */
void coordinator_take_answer(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms);
/* Returns whether the host has not claimed its call for 2 s, or has been at work for 5 s. The
 * command must then find out whether the host still runs and whether it is paused, and call
 * coordinator_take_presence. */
bool coordinator_misses(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms);
/* Hands in the command's findings about such a host. DEPARTURE_NONE means that it runs. */
void coordinator_take_presence(struct apply_host *h, enum departure departure, uint64_t now_ms);
/* Reports that a host runs again after it has left. It gets a call in a further wave. */
void coordinator_take_return(struct coordinator *c, struct apply_host *h);
/* Reports that the lease of the host's answer has expired. */
void coordinator_take_loss(struct coordinator *c, struct apply_host *h, uint64_t now_ms);

#endif
