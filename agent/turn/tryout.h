/* An apply tests a version on the hosts before it writes the version to the store, so each host
 * must be able to undo it. A tryout is the state machine of a service in such a test: it
 * installs the version, serves with it, and then commits or rolls back. It does no I/O:
 * tryout_service.c does the work on a host, and tests/fleet in a simulation. The participant
 * (fleet/participant.h) sets one goal for all services of the host.
 *
 *     HALTING -> HALTED -> INSTALLING -> SERVING -> ENDING -> COMMITTING ---------------> ENDED
 *                              |                     ^  |                                   ^
 *                              +---------------------+  |                                   |
 *          +--------------------------------------------+                                CLOSING
 *          v                                                                                ^
 *     NOTING_UNITS -> STOPPING_UNITS -> RESTORING -> RESTORED -> REFRESHING -----------> RELOADING
 *
 * The service's own cycle saves the previous files in a checkpoint, installs the version, and then
 * follows the live keys with ordinary rounds. The commit drops the checkpoint.
 *
 * A rollback restores the checkpoint. If live keys have changed meanwhile, a round with the
 * previous definition brings the files up to date, and reloads. Otherwise, or if this round ends
 * before its reload, the program is reloaded with the restored files as they are.
 *
 * A rollback does not wait while another service stops its units. But the program may need the
 * previous files of this other service, so a failed reload is repeated once they are back.
 *
 * A restart is an installation without files, and cannot be rolled back.
 *
 * Example: nginx passes with the version, and waits in TRYOUT_SERVING. Then another host fails,
 * and the goal becomes GOAL_ROLL_BACK. The tryout restores the previous files, reloads nginx,
 * and ends. */
#ifndef DECREE_AGENT_TRYOUT_H
#define DECREE_AGENT_TRYOUT_H

#include "cycle.h"

enum tryout_role {
    TRYOUT_CHANGES,
    TRYOUT_RESTARTS,
    /* the service only halts, since the version may give its files to another service */
    TRYOUT_RESTS,
};

enum tryout_goal {
    GOAL_HALT,
    GOAL_PREPARE,
    GOAL_SWAP,
    GOAL_COMMIT,
    GOAL_ROLL_BACK,
    GOAL_LEAVE,   /* the checkpoint stays for the next agent */
    GOAL_ABANDON, /* like GOAL_LEAVE, but without waiting for any command */
};

enum tryout_state {
    TRYOUT_HALTING,
    TRYOUT_HALTED,
    TRYOUT_INSTALLING,
    TRYOUT_SERVING,
    TRYOUT_ENDING, /* the cycle comes to a halt */
    TRYOUT_NOTING_UNITS,
    TRYOUT_STOPPING_UNITS, /* only if the rollback takes running units away */
    TRYOUT_RESTORING,
    TRYOUT_RESTORED,
    TRYOUT_REFRESHING,
    TRYOUT_RELOADING,
    TRYOUT_AWAITING_OTHERS,
    TRYOUT_RELOADING_AGAIN,
    TRYOUT_CLOSING,
    TRYOUT_COMMITTING,
    TRYOUT_ENDED,
};

enum tryout_work {
    TRYOUT_WAIT,
    TRYOUT_GO_ON,   /* only the state has changed */
    TRYOUT_RECALL,  /* find out whether the service has previous files */
    TRYOUT_INSTALL, /* this work and the next three resume the cycle with tryout_policy */
    TRYOUT_FOLLOW,
    TRYOUT_REFRESH,
    TRYOUT_RELOAD,
    TRYOUT_SWAP, /* this work and the next two are events of the cycle */
    TRYOUT_HALT,
    TRYOUT_INTERRUPT,
    /* This work runs a command. tryout_step must not be called until the command has ended. */
    TRYOUT_STOP_UNITS,
    TRYOUT_COMMIT, /* the last four are jobs on the checkpoint */
    TRYOUT_NOTE_UNITS,
    TRYOUT_RESTORE,
    TRYOUT_CLOSE, /* records that the restored files need no further reload */
};

struct tryout_facts {
    enum tryout_goal goal;
    const struct host_call *call; /* for GOAL_PREPARE and GOAL_SWAP */
    enum tryout_state slowest;    /* the lowest tryout_progress of all services in the turn */
    size_t n_delayed;             /* for how many of them tryout_is_delayed is true */
    bool awaits_drain;            /* the host may still get requests, so no rollback begins */
    struct monitor_facts signs;
    struct excuses excuses;
    bool has_previous;    /* the service had files of a known definition before the version */
    bool must_stop_units; /* the result of TRYOUT_NOTE_UNITS */
    /* TRYOUT_RESTORE has brought files back, or stopped units must be started again, so the
     * rollback needs a reload. */
    bool has_undone;
    bool has_moved; /* in TRYOUT_RESTORED: the restored files lack newer live keys */
};

/* The caller sets the first three members, zeroes the rest, and halts the cycle. */
struct tryout {
    struct cycle *cycle;
    enum tryout_role role;
    bool has_checkpoint; /* true as soon as the installation may have made a checkpoint */

    enum tryout_state state;
    bool was_up, was_broken; /* the health before the version; both are false for a new service */
    enum baseline instance;
    bool is_canary, is_abandoned;
    /* has_stopped_units: the rollback of this service has had to stop units. has_overtaken: it has
     * gone on to its reload while another service was still delayed by stopping its units. */
    bool has_stopped_units, has_overtaken;
    /* True from the swap until the version is stored, or until the program works with its previous
     * files again. If the agent dies in between, the saved flag still says that the apply may have
     * left the program down (runner_set_left_down). */
    bool may_be_left_down;
    bool must_settle;           /* a program runs with the new files */
    enum changes_state verdict; /* CHANGES_UNFIT or CHANGES_FAILED; else CHANGES_NONE */
    struct finding failure;     /* the reason for the verdict; the caller clears it */
    const char *aftermath;      /* static; what is still wrong after the rollback, or NULL */
};

/* Returns the next work. Call it after each event until it returns TRYOUT_WAIT, but not while a
 * job runs. */
enum tryout_work tryout_step(struct tryout *h, const struct tryout_facts *f);
/* Returns how the cycle must treat new files in the tryout's current state. */
struct attempt_policy tryout_policy(const struct tryout *h);
/* Returns the state as other services see it when they wait for this service. A service that is
 * stopping units counts as TRYOUT_ENDED, so that they do not wait for the stop. */
enum tryout_state tryout_progress(const struct tryout *h);
/* Returns whether the rollback had to stop units, and has not finished its reload yet. */
bool tryout_is_delayed(const struct tryout *h);
/* Returns the progress or the verdict of this service, in the participant's terms. */
enum changes_state tryout_changes(const struct tryout *h, enum tryout_goal goal);

#endif
