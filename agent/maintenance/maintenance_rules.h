/* For a reboot, and for `decree pause --drain`, a host leaves its balancers for longer than its
 * agent may live. It returns only when its services work as well as they did before. Pure:
 * maintenance.c does the work.
 *
 *     IN -> SURVEYING -> LEAVING -> AWAY -> RETURNING -> IN
 *                         ^   |
 *                         |   v
 *                       OBSTRUCTED
 *
 * A change may go on without a drain if no other host is well. Maintenance takes far longer, so an
 * OBSTRUCTED host gives its claim up, and asks again later. A host without peers would wait for
 * ever. So it may be AWAY and still have its visitors. */
#ifndef DECREE_AGENT_MAINTENANCE_RULES_H
#define DECREE_AGENT_MAINTENANCE_RULES_H

#include <stdint.h>

enum maintenance_phase {
    MAINTENANCE_IN,
    MAINTENANCE_SURVEYING,
    MAINTENANCE_LEAVING,
    MAINTENANCE_OBSTRUCTED,
    MAINTENANCE_AWAY, /* only this phase outlasts the agent */
    MAINTENANCE_RETURNING,
};

struct maintenance_facts {
    uint64_t now_ms;
    bool must_leave;    /* somebody wants the host out */
    bool must_stay_out; /* it must not return yet; true if must_leave is */
    bool may_stay_in;   /* it has no peers, or an operator accepts the outage */
    bool is_surveyed;   /* it knows how well its services work before it leaves */
    bool has_obstacle;  /* the host, or an instance with a drain, cannot leave */
    bool is_draining;   /* the drain has yet to pass */
    bool has_passed;    /* its services work as before, or an operator has waived their tests */
    bool is_returning;  /* it waits for its health URL */
};

enum maintenance_work {
    MAINTENANCE_WAIT,
    MAINTENANCE_GO_ON, /* only the phase has changed */
    MAINTENANCE_SURVEY,
    MAINTENANCE_CLAIM,
    MAINTENANCE_GIVE_UP, /* end the claim, and report the obstacle */
    MAINTENANCE_SAVE,    /* write the host's absence to the disk */
    MAINTENANCE_RETURN,  /* remove this from the disk, and end the claim */
};

/* Begin with {}, or in MAINTENANCE_AWAY if the disk says so. */
struct maintenance_machine {
    enum maintenance_phase phase;
    uint64_t retry_ms;
};

/* Returns the next work. Call it again with new facts until it returns MAINTENANCE_WAIT. */
enum maintenance_work maintenance_rules_step(
    struct maintenance_machine *m, const struct maintenance_facts *f);

/* ---- services ---- */

/* How well a service works. A verify with URLs may pass although some of its pages fail. */
enum fitness { FITNESS_FAILS, FITNESS_PARTLY, FITNESS_WORKS };

/* What the host has found out about a service after its maintenance. */
struct comeback_facts {
    enum fitness before;
    bool lacks_version; /* it lacks the store's files, though it had them before */
    bool has_failed_version;
    bool is_tested; /* `now` is known */
    enum fitness now;
    bool is_overdue; /* it has had its verify_timeout to recover */
};

/* The verdict on the host is the highest verdict on its services. */
enum [[nodiscard]] comeback { COMEBACK_PASSES, COMEBACK_WAITS, COMEBACK_FAILS };

enum comeback maintenance_rules_judge(const struct comeback_facts *f);

#endif
