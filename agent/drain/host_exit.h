/* The way of a whole host out of its balancers, and back. Pure: host_drain.c does the work on a
 * host, and tests/fleet in a simulation.
 *
 *     IN -> ASKING <-> CONFIRMING -> SAMPLING -> DRAINING -> PROVING -> OUT <-> CLOSING
 *      ^       |            |                        |                   |
 *      |       +------------+-----> STAYING <--------+                   v
 *      +-------------------------------+---------------------------- RETURNING
 *
 * Each host *posts* its standing in the store (drain_rule.h). A host that wants to leave adds a
 * ticket, and reads the posts of its peers. If the rule lets it go, it first posts that it no
 * longer serves, and asks the rule again with what it has read in the same transaction. So of two
 * hosts that decide at the same moment, the later sees the earlier.
 *
 * The health URL is asked before the drain, at its end, and after it (health_urls.h). If a change
 * may restart a program, the host also closes the connections that have outlasted the drain.
 *
 * A NEW host is out without asking, since it has not served any visitor yet. */
#ifndef DECREE_AGENT_HOST_EXIT_H
#define DECREE_AGENT_HOST_EXIT_H

#include "drain_rule.h"

enum drain_phase {
    DRAIN_IN,
    DRAIN_NEW,
    DRAIN_STAYING, /* it changes without a drain */
    DRAIN_ASKING,
    DRAIN_CONFIRMING,
    /* From here on the host counts as out for a change, and from the next phase on it is. */
    DRAIN_SAMPLING,
    DRAIN_DRAINING,
    DRAIN_PROVING,
    DRAIN_CLOSING,
    DRAIN_OUT,
    DRAIN_RETURNING,
};

enum drain_obstacle { STAYS_AS_LAST_HOST, STAYS_WITHOUT_STORE, STAYS_BY_FORCE, STAYS_WITHOUT_FILE };

/* The sum of the claims of all changes on a host. */
struct host_claim {
    bool exists;
    bool is_forced; /* a rollback with --write-first */
    bool may_restart;
    uint64_t wait_ms;
    bool is_maintenance; /* no change claims the host, so it stays as it is if it cannot leave */
};

/* The entry of a host in the store. */
struct drain_post {
    bool is_well, serves;
    int64_t question; /* the number of the question whose ticket the host holds; 0: none */
    bool is_failing;  /* as in struct drain_question; the store does not get this */
    bool reads;       /* the host needs the posts of its peers */
};

struct host_exit_facts {
    uint64_t now_ms;
    uint64_t drain_ms; /* as in struct drain_condition */
    bool is_active;    /* it is not paused, and its services have begun their work */
    bool fails;        /* a service with a drain is down */
    bool is_doubted;   /* such a service has failed its last test, and may recover */
    bool is_new;
    bool is_in_pool; /* it has the files of a service with a drain */
    struct host_claim claim;

    bool has_answer; /* the store has the present post, and has told the posts of its peers */
    enum drain_answer answer;

    bool has_file;
    bool is_busy;         /* a question to the health URL, or the closing, is under way */
    bool awaits_url;      /* this drain was proven, and the URL has not passed since */
    bool is_barred;       /* the same, after this drain or an earlier one */
    uint64_t patience_ms; /* how long the URL may take to pass */
};

enum host_exit_work {
    HOST_EXIT_WAIT,
    HOST_EXIT_GO_ON,  /* only the phase has changed */
    HOST_EXIT_SAMPLE, /* ask the health URL before the drain */
    HOST_EXIT_LEAVE,  /* create the file */
    HOST_EXIT_PROVE,  /* ask the health URL at the end of the drain */
    HOST_EXIT_CLOSE,  /* close the open connections */
    HOST_EXIT_RETURN, /* remove the file, and cancel the closing */
    HOST_EXIT_RECHECK /* ask the health URL after the drain */
};

/* Begin with {0}. The caller may read the members. */
struct host_exit {
    enum drain_phase phase;
    uint64_t since_ms; /* when the phase began */
    uint64_t left_ms;
    enum drain_obstacle obstacle; /* in DRAIN_STAYING */
    bool had_visitors;            /* it was in a pool when it asked */
    bool has_closed;

    struct drain_history history;
    struct drain_standing standing;
    int64_t n_questions;
    bool has_ticket;
    uint64_t unheard_ms; /* since when the store owes an answer; 0: it owes none */
    uint64_t recheck_ms;
};

/* Returns the state of a host that an earlier agent process has drained. It is not well. */
struct host_exit host_exit_resumed(void);
/* Returns the present post of the host. Call this before each step: the members has_answer and
 * answer of the facts refer to its result, and are not read here. */
struct drain_post host_exit_post(struct host_exit *x, const struct host_exit_facts *f);
/* Returns the next work. Call it after each event and at the deadline, until it returns
 * HOST_EXIT_WAIT. */
enum host_exit_work host_exit_step(struct host_exit *x, const struct host_exit_facts *f);
/* Returns the time of the next step without news, or 0 if there is none. */
uint64_t host_exit_deadline_ms(const struct host_exit *x, const struct host_exit_facts *f);
/* Returns whether the changes of the host may go on. */
bool host_exit_is_ready(const struct host_exit *x);

#endif
