/* A host's part in an apply. Pure: facts go in, and work comes out. agent/turn does the work on a
 * host, and tests/fleet in a simulation. coordinator.h is the other side.
 *
 *     IDLE -> READING -> BORROWING -> PREPARING -> INSTALLING -> SETTLING -> TESTING <-> HOLDING
 *                |           |            |             |           |           |         |   |
 *                +-----------+------------+-------------+-----------+---> RETURNING <-----+   v
 *                                                                                     COMMITTING
 *
 * The host has claimed its call. It reads the proposal, and *borrows* the changed services: it
 * halts their cycles, and waits until they are at rest. All of them stage and check their files,
 * and only then all swap, reload and verify. After settle_ms, the host tests all its services and a
 * new connection to the store, and answers CALL_PASSED. It tests and answers again whenever `round`
 * in the call changes. When the version is written, the host keeps the new files, and finishes once
 * the agent has read the version.
 *
 * While it holds the version, a changed host also tests its services unasked, in *sweeps*. The
 * pause between sweeps begins at 1 s, and doubles up to 5 s. In an apply with bakes, it grows to a
 * tenth of the time since the swap, up to 30 s. At the first failed run, the host withdraws its
 * pass with CALL_CLAIMED. It answers CALL_PASSED if the test recovers. If the test fails for good,
 * the host rolls back, and then answers CALL_REFUSED.
 *
 * The host gives its turn up before it touches a file in these cases:
 *
 * - A put is newer than tested_revision in the call (CALL_OUTDATED).
 * - A service in `doubted` works again (CALL_RECOVERED).
 * - Its services are still busy with another change after 30 s, or in a rollback after 10 s
 *   (CALL_UNFIT). The drain of that change does not count.
 *
 * After a failure, a call-off, a pause or a stop of the agent, all services get their previous
 * files back at once. If the plan ends without a write, or the host loses the store, the host rolls
 * back too. But hosts with a pace (back.wave > 0 in the call) must not restart together, so they
 * first wait for back.ms plus the time that their own installation took. After a loss of the store,
 * they add back.wave times turn_renew_ms. The wait is at most 24 hours.
 *
 * A stopping agent cannot wait. So if back.wave is above 1 and the new files are installed and not
 * failing, it leaves them to the next agent. A stopping agent answers CALL_BACK at once.
 *
 * Canaries, the hosts of waves and late hosts differ only in their calls. A witness has no changed
 * service. */
#ifndef DECREE_FLEET_PARTICIPANT_H
#define DECREE_FLEET_PARTICIPANT_H

#include "host_call.h"

enum {
    TURN_LEASE_S = 20, /* without the store for so long, a host gives the version up */
    /* The interval between renewals of the lease. Hosts notice a lost store up to this time
     * apart. */
    TURN_RENEW_MS = 4000,
    /* An apply with bakes takes long, and should survive two minutes without the command or the
     * store. So it has a longer lease. */
    BAKE_LEASE_S = 150,
    BAKE_RENEW_MS = 25 * 1000,
};

static inline int turn_lease_s(const struct host_call *call)
{
    return call->has_bakes ? BAKE_LEASE_S : TURN_LEASE_S;
}

static inline uint64_t turn_renew_ms(const struct host_call *call)
{
    return call->has_bakes ? BAKE_RENEW_MS : TURN_RENEW_MS;
}

enum participant_state {
    PARTICIPANT_IDLE,
    PARTICIPANT_READING,
    PARTICIPANT_BORROWING,
    PARTICIPANT_PREPARING,
    PARTICIPANT_INSTALLING,
    PARTICIPANT_SETTLING,
    PARTICIPANT_TESTING,
    PARTICIPANT_HOLDING,
    PARTICIPANT_COMMITTING,
    PARTICIPANT_RETURNING,
    PARTICIPANT_STATES
};
extern const char *const participant_state_names[PARTICIPANT_STATES];

/* The state of the apply, as far as the host knows. */
enum apply_fate {
    FATE_OPEN,
    FATE_WRITTEN,
    FATE_ABANDONED, /* the plan has ended without a write */
    FATE_UNKNOWN,   /* the host has lost the store */
};

/* The state of the changed services as a whole is the highest of their states. */
enum changes_state {
    CHANGES_NONE,       /* they have not begun, or have ended */
    CHANGES_HOLDING,    /* the new files have passed, or the service has needed none */
    CHANGES_INSTALLING, /* a service is swapping its files, reloading or verifying */
    CHANGES_READY,      /* the new files are staged and checked */
    CHANGES_PREPARING,
    CHANGES_UNFIT, /* a service cannot judge the version */
    CHANGES_FAILED,
};

/* The state of a host's tests as a whole is the highest of their states. */
enum health_state {
    HEALTH_WELL,
    HEALTH_PENDING, /* a result is still to come */
    HEALTH_FAILING, /* a test has failed, and is repeated */
    HEALTH_FAILED,
};

/* The host at the moment of a step. */
struct participant_facts {
    uint64_t now_ms;
    const struct host_call *call; /* as it is now; NULL until the host has claimed a call */
    enum apply_fate fate;
    bool is_stopping, is_paused;
    bool is_read; /* the host has read the proposal */
    /* The revision of the newest change of a shared key of the changed services. */
    int64_t put_revision;
    bool is_at_rest;  /* the borrowed services have no work of their own */
    bool is_draining; /* some change on the host waits for its drain */
    enum changes_state changes;
    enum health_state health;
    bool has_recovered; /* a doubted service of the call has a passing baseline */
    uint64_t settle_ms; /* between the first success of the changed services and their next test */
    bool has_version;   /* the agent has read the written version, so its services can take over */
};

enum participant_work {
    PARTICIPANT_WAIT,
    PARTICIPANT_READ,
    /* Halt the changed services, and test the health unless the call has a baseline. */
    PARTICIPANT_BORROW,
    PARTICIPANT_PREPARE,
    PARTICIPANT_SWAP,
    PARTICIPANT_JUDGE,  /* from now on, a failing service fails the version */
    PARTICIPANT_TEST,   /* test all services, and a new connection to the store */
    PARTICIPANT_SWEEP,  /* test all services again while the host holds the version */
    PARTICIPANT_ANSWER, /* send `result` and `round` to the command */
    /* Keep the new files; this work and the next two must end in CHANGES_NONE. */
    PARTICIPANT_COMMIT,
    PARTICIPANT_ROLL_BACK,
    PARTICIPANT_LEAVE,  /* the files and their checkpoints stay for the next agent */
    PARTICIPANT_FINISH, /* let the halted services go on, and forget the call */
};

/* Begin with {0}. The caller may read the members. */
struct participant {
    enum participant_state state;
    enum call_result result; /* the result in the last answer, or in the next */
    int64_t round;
    enum call_parting parting;
    const char *cause; /* why the turn has ended, as a static text; NULL if a service has failed */
    bool is_busy;      /* the turn has ended because another change has not */
    bool was_draining; /* is_draining of the last step */
    bool is_answered;  /* the host has sent its final answer, with a result beyond CALL_PASSED */

    uint64_t began_ms;      /* when the borrowing began; after the swap, when the swap began */
    uint64_t unfinished_ms; /* since when the turn has been at work; 0 while it only holds */
    uint64_t install_ms;    /* from the swap until the changed services had passed */
    uint64_t test_at_ms;    /* the end of the settling, or the next sweep; 0: none */
    uint64_t sweep_interval_ms;
    uint64_t back_at_ms; /* 0: no rollback is planned */
};

/* Returns the next work. Call it whenever a fact changes and at the deadline, and each time
 * again until it returns PARTICIPANT_WAIT. */
enum participant_work participant_step(struct participant *p, const struct participant_facts *f);
/* Returns whether the host has the new files, and has yet to pass with them for the first time. */
bool participant_awaits_pass(const struct participant *p);
/* Returns whether the host has been installing or rolling back for 5 s, so that its services must
 * not be reported as ok. A host that has passed, and waits for a running apply, is not overdue. */
bool participant_is_overdue(const struct participant *p, uint64_t now_ms);
/* A host that has passed waits for its place in the pace before it rolls back by itself. Returns
 * when that rollback should have ended, or 0 if none is planned. Like a drain, this wait has a
 * known end, so `decree rollback` waits for it too. */
uint64_t participant_planned_end_ms(const struct participant *p);
/* Returns the time at which participant_step must run even without news, or 0 if there is none. */
uint64_t participant_deadline_ms(const struct participant *p, const struct participant_facts *f);

#endif
