/* One service during the turn of its host. Pure: held_service.c does the work on a host, and
 * tests/fleet in a simulation. The participant sets the goal for all services together.
 *
 *     HALTING -> HALTED -> INSTALLING -> HOLDING -> ENDING -> COMMITTING ---------------> ENDED
 *                              |                     ^  |                                   ^
 *                              +---------------------+  |                                   |
 *          +--------------------------------------------+                                CLOSING
 *          v                                                                                ^
 *     NOTING_UNITS -> STOPPING_UNITS -> RESTORING -> RESTORED -> REFRESHING -----------> RELOADING
 *
 * The service's own cycle installs the version behind a checkpoint, and then follows the live keys
 * with ordinary rounds. The commit drops the checkpoint.
 *
 * A rollback restores the checkpoint. If live keys have moved, a round with the previous definition
 * renews their files, and reloads. Otherwise, or if that round ends before its reload, the program
 * is reloaded with the checkpoint alone.
 *
 * A rollback waits for no stop in another service. But it may need the previous files of that
 * service, so a failed reload is repeated once they are back.
 *
 * A restart is an installation without files, and has no way back. */
#ifndef DECREE_AGENT_HOLD_H
#define DECREE_AGENT_HOLD_H

#include "cycle.h"

enum hold_role {
    HOLD_CHANGES,
    HOLD_RESTARTS,
    HOLD_RESTS, /* the version may give files of this service to another service */
};

enum hold_goal {
    GOAL_HALT,
    GOAL_PREPARE,
    GOAL_SWAP,
    GOAL_COMMIT,
    GOAL_ROLL_BACK,
    GOAL_LEAVE,   /* the checkpoint stays for the next agent */
    GOAL_ABANDON, /* the same, without a wait for any command */
};

enum hold_state {
    HOLD_HALTING,
    HOLD_HALTED,
    HOLD_INSTALLING,
    HOLD_HOLDING,
    HOLD_ENDING, /* the cycle comes to a halt */
    HOLD_NOTING_UNITS,
    HOLD_STOPPING_UNITS, /* only if the rollback takes running units away */
    HOLD_RESTORING,
    HOLD_RESTORED,
    HOLD_REFRESHING,
    HOLD_RELOADING,
    HOLD_AWAITING_OTHERS,
    HOLD_RELOADING_AGAIN,
    HOLD_CLOSING,
    HOLD_COMMITTING,
    HOLD_ENDED,
};

enum hold_work {
    HOLD_WAIT,
    HOLD_GO_ON,   /* only the state has changed */
    HOLD_RECALL,  /* find out whether the service has previous files */
    HOLD_INSTALL, /* this work and the next three resume the cycle with hold_policy */
    HOLD_FOLLOW,
    HOLD_REFRESH,
    HOLD_RELOAD,
    HOLD_SWAP, /* this work and the next two are events of the cycle */
    HOLD_HALT,
    HOLD_INTERRUPT,
    HOLD_STOP_UNITS, /* a command, which counts as a job */
    HOLD_COMMIT,     /* the last four are jobs on the checkpoint */
    HOLD_NOTE_UNITS,
    HOLD_RESTORE,
    HOLD_CLOSE, /* no reload is pending any more */
};

struct hold_facts {
    enum hold_goal goal;
    const struct host_call *call; /* for GOAL_PREPARE and GOAL_SWAP */
    enum hold_state slowest;      /* the least hold_progress of all held services */
    size_t n_delayed;             /* of them, by hold_is_delayed */
    bool awaits_drain;            /* the host may still get requests, so no rollback begins */
    struct monitor_facts signs;
    struct excuses excuses;
    bool has_previous;    /* it runs with files of a known definition */
    bool must_stop_units; /* by HOLD_NOTE_UNITS */
    bool
        has_undone; /* HOLD_RESTORE has brought files back, or stopped units wait for their start */
    bool has_moved; /* in HOLD_RESTORED: these files lack newer live keys */
};

/* Begin with the first three members, and halt the cycle. */
struct hold {
    struct cycle *cycle;
    enum hold_role role;
    bool has_checkpoint; /* or may have one */

    enum hold_state state;
    bool was_up, was_broken; /* before the version; a new service was neither */
    enum baseline instance;
    bool is_canary, is_abandoned;
    bool has_stopped_units, has_overtaken; /* in its rollback */
    /* From the swap on, until the version is stored or the program works with its previous files.
     * So a program also counts as left down if the agent dies in between. */
    bool may_be_left_down;
    bool must_settle;           /* a program runs with the new files */
    enum changes_state verdict; /* CHANGES_UNFIT or CHANGES_FAILED; else CHANGES_NONE */
    struct finding failure;     /* of the verdict; the caller clears it */
    const char *aftermath;      /* static; what is still wrong after the rollback, or NULL */
};

/* Call it after all news, and each time until it returns HOLD_WAIT; but not during a job. */
enum hold_work hold_step(struct hold *h, const struct hold_facts *f);
struct attempt_policy hold_policy(const struct hold *h);
/* Its state, as far as other services have to wait for it. */
enum hold_state hold_progress(const struct hold *h);
/* A stop has delayed its rollback, which has not reloaded yet. */
bool hold_is_delayed(const struct hold *h);
/* For the participant. */
enum changes_state hold_changes(const struct hold *h, enum hold_goal goal);

#endif
