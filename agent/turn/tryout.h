/* One service during the turn of its host. Pure: tryout_service.c does the work on a host, and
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
#ifndef DECREE_AGENT_TRYOUT_H
#define DECREE_AGENT_TRYOUT_H

#include "cycle.h"

enum tryout_role {
    TRYOUT_CHANGES,
    TRYOUT_RESTARTS,
    TRYOUT_RESTS, /* the version may give files of this service to another service */
};

enum tryout_goal {
    GOAL_HALT,
    GOAL_PREPARE,
    GOAL_SWAP,
    GOAL_COMMIT,
    GOAL_ROLL_BACK,
    GOAL_LEAVE,   /* the checkpoint stays for the next agent */
    GOAL_ABANDON, /* the same, without a wait for any command */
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
    TRYOUT_STOP_UNITS, /* a command, which counts as a job */
    TRYOUT_COMMIT,     /* the last four are jobs on the checkpoint */
    TRYOUT_NOTE_UNITS,
    TRYOUT_RESTORE,
    TRYOUT_CLOSE, /* no reload is pending any more */
};

struct tryout_facts {
    enum tryout_goal goal;
    const struct host_call *call; /* for GOAL_PREPARE and GOAL_SWAP */
    enum tryout_state slowest;    /* the least tryout_progress of all held services */
    size_t n_delayed;             /* of them, by tryout_is_delayed */
    bool awaits_drain;            /* the host may still get requests, so no rollback begins */
    struct monitor_facts signs;
    struct excuses excuses;
    bool has_previous;    /* it runs with files of a known definition */
    bool must_stop_units; /* by TRYOUT_NOTE_UNITS */
    bool has_undone; /* TRYOUT_RESTORE has brought files back, or stopped units wait for their start
                      */
    bool has_moved;  /* in TRYOUT_RESTORED: these files lack newer live keys */
};

/* Begin with the first three members, and halt the cycle. */
struct tryout {
    struct cycle *cycle;
    enum tryout_role role;
    bool has_checkpoint; /* or may have one */

    enum tryout_state state;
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

/* Call it after all news, and each time until it returns TRYOUT_WAIT; but not during a job. */
enum tryout_work tryout_step(struct tryout *h, const struct tryout_facts *f);
struct attempt_policy tryout_policy(const struct tryout *h);
/* Its state, as far as other services have to wait for it. */
enum tryout_state tryout_progress(const struct tryout *h);
/* A stop has delayed its rollback, which has not reloaded yet. */
bool tryout_is_delayed(const struct tryout *h);
/* For the participant. */
enum changes_state tryout_changes(const struct tryout *h, enum tryout_goal goal);

#endif
