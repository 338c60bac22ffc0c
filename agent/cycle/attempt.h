/* New files can break a running service. An attempt checks the staged files, swaps them in, reloads
 * and verifies the service, and rolls back if the files are at fault. It is a part of the cycle
 * (cycle.h), and does no I/O.
 *
 * Example: a new nginx.conf passes `nginx -t`, but verify fails after the reload. The attempt
 * restores the previous file and reloads again. Now verify passes, so the attempt ends with
 * END_REFUSED.
 *
 *     CHECKING -> SAMPLING -> BASELINE -> SWAPPING -> RELOADING -> VERIFYING -> ACCEPTING
 *        |                                               |         |  ^  |
 *        v                                               |         |  SETTLING
 *   CONTROLLING                                          v         v
 *                           REFUSING <-works- RELOADING, VERIFYING <- RESTORING
 *                         REAPPLYING <-fails-
 *
 * Check. A check that fails before the swap changes no file, and the cycle retries later. In its
 * turn, a host repeats a failed check with the present files; if they fail too, the host is broken.
 * Newer values cancel a check only if they give other files, and only after 2 s or twice the
 * duration of the last check, whichever is longer. If the check passes all the same, its files go
 * live.
 *
 * Baseline. Verify also runs before the swap if the service has a rollout, if verify has URLs, or
 * if only live keys change. If the service announces an instance, its check runs before the swap as
 * well, and judges the change only if it passes then. A canary that fails its verify gives its turn
 * back, and touches no file. A host without any test counts as healthy while other hosts wait for
 * it. A change of live keys ignores a verify that was failing already. In an apply, the caller
 * gives the health, so verify runs before the swap only for URLs and live keys.
 *
 * Reload. Before each reload, also with the previous files, the host drains, unless only live keys
 * change. It then waits up to 2 s for other services that are writing files. If a reload for live
 * keys finds its unit stopped, no verify follows, unless the reload may still have reached a
 * program that was healthy before the swap.
 *
 * Verify. A failed verify is repeated until verify_timeout_ms is over, with pauses that double from
 * 10 ms to 250 ms (backoff.h). After half of this time the reload is repeated once, unless the
 * program is known to have loaded its files. Crashes fail the change too: one on a canary, and two
 * on other hosts. An excused test (rollback_rules.h) gets its whole timeout; then its failure is
 * reported, and the files stay.
 *
 * The old process may have answered the first verify, so a second follows after second_verify_ms,
 * or after settle_ms if other hosts wait for this host. Live keys and restored files need no second
 * verify. A change of live keys ends a follower's wait early, but never a wait for settle_ms.
 *
 * Verdict. After a failed reload or verify, the previous files come back, to tell a wrong change
 * from an outage of the service. The new files are refused if the service works with the previous
 * files, or if it was healthy just before the swap. Otherwise they are put in place again, since
 * their check has passed, and later rounds repeat only the reload. The first files of a service
 * stay even if they fail, unless the service was healthy without them. If they replace only the
 * defaults of a package on a new host, they always stay, and no test runs before their swap.
 *
 * Stops. EVENT_STOP cancels a check, a test or a drain, and waits for a write or a reload. If the
 * reload of new files has not begun, the next agent runs it. EVENT_INTERRUPT cancels a command at
 * once, but lets a reload run until 10 s after its start. The files then stay as they are, and the
 * caller rolls them back.
 *
 * If files of systemd change, STOPPING_UNITS stops the units to be removed before each write. The
 * reload starts the units again. An attempt that ends before its reload does this in
 * STARTING_UNITS.
 *
 * The judge (agent/health) says when verify has failed. struct attempt_policy leaves some steps to
 * the caller. */
#ifndef DECREE_AGENT_ATTEMPT_H
#define DECREE_AGENT_ATTEMPT_H

#include "backoff.h"
#include "cycle_io.h"

enum attempt_state {
    ATTEMPT_NEW,
    ATTEMPT_CHECKING,
    ATTEMPT_CLAIMING,    /* the checks have ended before the answer to the claim */
    ATTEMPT_CONTROLLING, /* a failed check runs again, with the present files */
    ATTEMPT_SAMPLING,    /* tests whether the announced instance passes before the swap */
    ATTEMPT_BASELINE,    /* tests whether verify passes before the swap */
    ATTEMPT_READY,       /* all services of a proposal end these tests before any of them swaps */
    ATTEMPT_STOPPING_UNITS,
    ATTEMPT_SWAPPING,
    ATTEMPT_DRAINING,
    ATTEMPT_YIELDING,
    ATTEMPT_RELOADING,
    ATTEMPT_VERIFYING,
    ATTEMPT_CONFIRMING, /* the announced instance must pass again */
    ATTEMPT_PAUSING,    /* between two tries of verify */
    ATTEMPT_SETTLING,   /* between the first success and the second verify */
    ATTEMPT_RETURNING,  /* the drain has ended, and the health URL must pass again */
    ATTEMPT_DIAGNOSING, /* the reload fails with new and previous files; verify tests the service */
    ATTEMPT_ACCEPTING,
    ATTEMPT_RESTORING,
    ATTEMPT_REFUSING,
    ATTEMPT_REAPPLYING,
    ATTEMPT_STARTING_UNITS,
    ATTEMPT_DONE,
};

enum attempt_end {
    END_TAKEN,   /* the service has the rendered files */
    END_REFUSED, /* the files are not tried again until something changes */
    END_FAILED,  /* the failure may be temporary: try again after a while */
    END_AGAIN,   /* no verdict: begin a new round at once */
    END_STOPPED,
};

/* The health of the service before the swap. If the service later fails with both the new and
 * the previous files, this health decides whether the change is to blame. */
enum health {
    HEALTH_UNKNOWN, /* no test has run, or the service was down already */
    HEALTH_UP,
    HEALTH_FALLEN,        /* down since an earlier change, which the rollout still holds */
    HEALTH_CANNOT_RELOAD, /* up before and after the swap, but each reload fails */
};

/* Whether this host has its turn in the rollout. A canary claims the turn, and already stages
 * and checks its files while the store decides about the claim. */
enum turn { TURN_NONE, TURN_CLAIMED, TURN_LOST, TURN_GIVEN };

enum live_files { FILES_PRESENT, FILES_NEW, FILES_BACK };

enum stop { STOP_NONE, STOP_ASKED, STOP_ABANDONS };

/* The result of the last reload, together with its verify. */
enum last_reload {
    LAST_RELOAD_NONE,
    LAST_RELOAD_OK,
    LAST_RELOAD_SKIPPED, /* the unit is stopped, so nothing was reloaded */
    LAST_RELOAD_FAILED,  /* the reload fails, but verify passes */
    LAST_RELOAD_DOWN,
};

/* systemd refuses the sixth start of a unit within 10 s. So a change waits when four restarts have
 * begun in this time; the fifth is for the rollback. */
enum { ATTEMPT_RESTARTS_MAX = 4, ATTEMPT_RESTARTS_WINDOW_MS = 10 * 1000 };

/* A hanging health test must not delay each change of live keys. So after a run before the swap has
 * used up its whole timeout, such runs get only this time. This lasts until a run ends by itself,
 * or for SIGN_HANG_MEMORY_MS (90 s); a shortened run does not extend it. */
enum { ATTEMPT_HANGING_TEST_MS = 700 };

/* The state of a service between its attempts. */
struct attempt_memory {
    uint64_t chance; /* the state of a random generator, for the spread of retries */
    uint64_t check_took_ms;
    uint64_t reloads_ms[ATTEMPT_RESTARTS_MAX]; /* when the last reloads began; a ring */
    size_t n_reloads;
    enum last_reload last_reload; /* cycle_resume resets it */
    bool has_failed_write;        /* the last job that wrote files has failed */
    /* The agent restarted during its turn as a canary, and has since run the reload that was
     * pending. So the service may run files that were never verified. */
    bool was_turn_cut;
    bool is_broken;            /* the host cannot judge a change */
    struct finding why_broken; /* the reason for is_broken, if it is known */
};

struct attempt_check {
    uint64_t began_ms;
    bool has_failed, is_obsolete, has_late, is_empty;
    bool has_failed_before_swap; /* the check failed in the trial without reading the new files */
};

struct attempt_verify {
    uint64_t run_began_ms;    /* 0: no run has begun since the reload or the settling */
    uint64_t reload_again_ms; /* 0: a failure does not repeat the reload */
    unsigned n_failed;
    bool is_second;
};

/* Initialize with {0}. The cycle sets the members down to follows_cycle, and only reads the
 * rest. */
struct attempt {
    enum turn turn;
    enum rollout_role role; /* the role of this host, once turn is TURN_GIVEN */
    enum stop stop;
    bool is_interrupted;
    struct staged staged;
    bool is_unstarted; /* the service cannot have run yet */
    /* The host has no earlier files or values. Even as a follower, it may get untested values. */
    bool is_newcomer;
    /* These are the service's first files on a new host. They replace only a package's defaults. */
    bool replaces_defaults;
    bool is_live_only;  /* only live keys change */
    bool follows_cycle; /* another round for the same values has just ended */

    enum attempt_state state;
    enum attempt_end end;    /* the result, valid in ATTEMPT_DONE */
    struct finding failure;  /* why the new files have failed */
    const char *summary;     /* describes END_FAILED in the log */
    struct finding progress; /* for the status, while a step takes long */
    uint64_t deadline_ms;    /* 0: none */

    enum live_files files;
    enum health health;
    bool has_reloaded;   /* a reload has begun */
    bool is_unproven;    /* the unit is stopped, and has not read the installed files */
    bool stays_down;     /* the previous files are back, and fail too */
    bool skips_verify;   /* verify was failing before this change of live keys */
    bool asks_former;    /* the previous definition's verify judges the previous files */
    bool needs_instance; /* the announced instance must pass after the reload */
    bool was_crashing;   /* the unit was crashing before the last reload */
    struct attempt_check check;
    struct attempt_verify verify;
    enum attempt_state after_stop; /* the state that follows ATTEMPT_STOPPING_UNITS */
    bool has_stopped_units, must_start_units;
    bool is_final; /* the refusal is saved in the record of the service */
};

/* The arguments of a step. */
struct attempt_step {
    struct attempt *a;
    struct attempt_memory *memory;
    struct monitor *monitor;
    const struct cycle_facts *facts;
    const struct cycle_event *event;
    struct cycle_action *action;
    int64_t revision; /* for the log */
};

/* Begins the attempt, and puts its first work into s->action. */
void attempt_start(const struct attempt_step *s);
/* Handles an event of the cycle, and puts the next work into s->action. The cycle must update
 * a->turn and a->stop first. has_news is true if newer values are waiting. */
void attempt_step(const struct attempt_step *s, bool has_news);
void attempt_deinit(struct attempt *a);

/* Returns whether the check failed before the swap without reading the new files. Then the cause
 * lies with the host and may go away, so the failure must not hold the change for other hosts. */
bool attempt_check_fails_anyway(const struct attempt *a);
/* Returns how long a change must wait to keep its restart within systemd's start limit, or 0. */
uint64_t attempt_restart_wait_ms(const struct attempt_memory *m, const struct cycle_facts *f);
/* Returns the pause before the next retry, with random jitter. */
uint64_t attempt_backoff_ms(struct attempt_memory *m, const struct backoff *b, unsigned failures);

#endif
