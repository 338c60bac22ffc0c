/* Leads the hosts through a new version, between the plan and the write. Pure: answers and times go
 * in, and work comes out. cli/apply/apply_turns.c does the work, and tests/fleet does it in a
 * simulation. participant.h is the host's side.
 *
 *     BASELINE -> CANARIES -> WAVES -> CONFIRMING -> WRITING -> WRITTEN
 *                   |  ^      |  ^
 *                   v  |      v  |     each phase -> ROLLING_BACK -> STOPPED
 *                   GATE, BAKING
 *
 * The witnesses note their working services. A canary of each kind takes the version, then the
 * other hosts in waves. All of them keep their previous files. The gate runs after each canary and
 * each wave, and during their bakes. Hosts that have joined or returned make further waves. In the
 * last round all hosts verify again, and then the version is written. Each step begins only when no
 * host is at work or in doubt.
 *
 * confirmation.h says which hosts have failed. The failure of a canary stops the apply, and so do
 * more other failures than max_failures allows. Then all hosts roll back, wave by wave. The apply
 * also stops if too many hosts leave: most hosts of a group (turnout.h), or two canaries of a kind.
 *
 * After a put, the hosts of a wave answer CALL_OUTDATED. Then a single host goes first.
 *
 * A rollback and `decree restart` take the same steps, but need no confirmation. They skip a host
 * that is silent for some seconds, or that cannot try the change. */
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
    APPLY_LACKS_FIRST, /* this reason and the next only with --strict */
    APPLY_HOST_SKIPPED,
    APPLY_COMMAND_FAILED,
};

/* The result of a host, for the operator. */
enum turn_result {
    RESULT_PASSED,
    RESULT_SKIPPED,
    RESULT_BROKEN,
    RESULT_REFUSED,
    RESULT_LOST,
    RESULT_BACK,
    RESULT_GOING_BACK, /* the command waits no longer */
    TURN_RESULTS
};
extern const char *const turn_result_names[TURN_RESULTS];

struct coordinator_rules {
    bool is_revert;   /* it has no witnesses, and only its canaries can stop it */
    bool undoes_many; /* such a revert has canaries among failing hosts too */
    bool is_restart;
    bool is_strict;
    bool has_gate;
    uint64_t gate_interval_ms; /* during a bake */
    struct wave_rules waves;
    struct amount max_failures; /* of the changed hosts */
    uint64_t result_ms;         /* for the result of a host, after its `settle` */
    uint64_t silence_ms;        /* for the claim of a running host */
    uint64_t waves_ms;          /* no host is called later than this after the canaries; 0: none */
    struct texts verified_groups; /* their services have verify commands */
};

struct kind_state {
    int64_t tested_revision; /* see struct host_call */
    bool has_stopped;        /* the agent of a canary, before its result */
    bool has_lost_canary;    /* it has dropped out with the version */
    bool needs_canary;       /* for a put */
};

/* The gate and the bake after the canaries, or after a wave. */
struct wave_watch {
    bool is_due;       /* hosts have passed since the last watch */
    uint64_t began_ms; /* 0: it has not begun */
    uint64_t bake_ms, ends_ms;
    uint64_t gate_at_ms; /* 0: the gate has run for the last time */
};

struct coordinator {
    /* Given. */
    struct coordinator_rules rules;
    struct host_table all;
    struct turnout turnout; /* with the hosts of the plan; the coordinator frees it */
    /* The answer is borrowed. */
    void (*on_result)(void *data, const struct apply_host *h, enum turn_result result,
        const struct call_answer *answer);
    void *data;

    /* Found. */
    enum apply_phase phase;
    enum apply_stop stop;
    struct canary_choice choice;
    struct host_list batch; /* the hosts of the last call or call-off */
    size_t counts[TURN_STATES];
    size_t n_confirming;
    unsigned wave;           /* the number of the present wave; 0: the canaries */
    uint64_t waves_began_ms; /* moved on by each watch; 0: the canaries have not ended */
    struct wave_watch watch;
    bool lacks_first;    /* no host of the group `first` has been a canary */
    bool is_out_of_time; /* waves_ms has left hosts uncalled */

    /* Private. */
    struct host_list due; /* of the last work */
    struct kind_state *kinds;
    struct back_delay back;
    int64_t n_turns, round;
    unsigned n_batches, n_witness_batches;
    uint64_t claimed_ms;  /* of the last claim of any host */
    uint64_t restart_ms;  /* until then a lost host may be restarting */
    bool is_batch_open;   /* end_batch has not seen it */
    bool is_confirmed;    /* no host has changed a file since the last round */
    bool has_wave_passed; /* so the canaries are ordinary hosts */
    bool must_recount;    /* hosts have had their turns since the last recount */
    unsigned n_recounts;
    size_t n_vanished; /* after their pass */
    struct arena memory;
};

enum coordinator_work {
    COORDINATOR_WAIT,     /* for answers, the gate or the deadline */
    COORDINATOR_CALL,     /* write turn.call of these hosts; then coordinator_called */
    COORDINATOR_WITHDRAW, /* delete their calls; then coordinator_withdrawn */
    COORDINATOR_GATE,     /* for these canaries, or none; later coordinator_gate_ended */
    COORDINATOR_RECOUNT,  /* hand in new and returned hosts; then coordinator_recounted */
    COORDINATOR_WRITE,    /* then coordinator_written */
    COORDINATOR_END,
};

/* WITHDRAW and WRITE must hold only if the machine has seen all answers in the store. If
 * they do not hold, the shell hands in the new answers and asks again. */
struct coordinator_action {
    enum coordinator_work work;
    struct host_list hosts; /* borrowed until the next action */
};

/* After the given members. Only coordinator_take_newcomer may move the hosts. */
void coordinator_init(struct coordinator *c);
void coordinator_deinit(struct coordinator *c);

/* In place of all steps: assumes that each canary passes, and puts it into TURN_HOLDING. Gives the
 * other hosts their waves. Returns the least time until the write. */
uint64_t coordinator_foresee(struct coordinator *c);

struct coordinator_action coordinator_next(struct coordinator *c, uint64_t now_ms);
void coordinator_called(struct coordinator *c, uint64_t now_ms);
void coordinator_withdrawn(struct coordinator *c);
void coordinator_gate_ended(struct coordinator *c, bool ok);
/* `all` begins with a copy of c->all, which is still readable, and ends with the newcomer. */
void coordinator_take_newcomer(struct coordinator *c, struct host_table all);
void coordinator_recounted(struct coordinator *c);
/* The command has spent some time, so it needs newer confirmations. */
void coordinator_confirm_again(struct coordinator *c);
void coordinator_written(struct coordinator *c);
/* The version locks the operator out of SSH. */
void coordinator_login_failed(struct coordinator *c);
/* The command cannot go on. */
void coordinator_fail(struct coordinator *c);
/* It cannot even call the hosts off. They roll back by themselves when the plan ends. */
void coordinator_abandon(struct coordinator *c);

/* Whether a changed host needs no further canary after the write. */
bool coordinator_has_proven(const struct coordinator *c, const struct apply_host *h);

/* ---- coordinator_hosts.c ---- */

/* Takes any answer of this plan. */
void coordinator_take_answer(
    struct coordinator *c, struct apply_host *h, const struct call_answer *answer, uint64_t now_ms);
/* Whether the command must look if this silent host still runs, and whether it is paused. */
bool coordinator_misses(const struct coordinator *c, const struct apply_host *h, uint64_t now_ms);
/* The result of that look. DEPARTURE_NONE: the host runs. */
void coordinator_take_presence(struct apply_host *h, enum departure departure);
/* A host that has left runs again. */
void coordinator_take_return(struct coordinator *c, struct apply_host *h);
/* The answer of the host is gone with its lease. */
void coordinator_take_loss(struct coordinator *c, struct apply_host *h, uint64_t now_ms);

#endif
