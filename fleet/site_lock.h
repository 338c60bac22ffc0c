/* Decides what a command does next to get the lock of the site. Pure: cli/plans/plan_queue.c reads
 * the facts and does the work, and tests/fleet does so in a simulation.
 *
 * Permissions are not keys, so no transaction guards them. Suppose that a plan lends the group web
 * a permission. An apply sees that web has it, and grants nothing. Then the plan takes it back, and
 * the hosts of web cannot read the apply's version. So a command holds the lock from before it
 * reads the roles until after its last change of a role. */
#ifndef DECREE_FLEET_SITE_LOCK_H
#define DECREE_FLEET_SITE_LOCK_H

#include <stddef.h>
#include <stdint.h>

/* How a command behaves while another command is at work. */
enum lock_manner {
    LOCK_WAITS_BRIEFLY, /* a plan or a dry run gives up after 40 s */
    LOCK_QUEUES,        /* an apply waits as long as it takes, in the order of the tickets */
    LOCK_OVERTAKES,     /* a rollback ends the running apply, and passes the queue */
};

struct lock_facts {
    enum lock_manner manner;
    bool has_ticket;
    bool is_locked;     /* another command holds the lock */
    bool runs_apply;    /* the plan of an apply is open; after a kill, it may outlive the lock */
    size_t n_ahead;     /* the number of tickets ahead of this command in the queue */
    uint64_t waited_ms; /* since the command has arrived, or has last ended an apply */
};

enum lock_step {
    LOCK_TAKE,
    LOCK_WAIT,
    LOCK_TAKE_TICKET,
    LOCK_END_APPLY, /* close the running apply's plan, so the hosts roll back */
    LOCK_BREAK,     /* delete the lock, since its holder has not given way */
    LOCK_GIVE_UP,
};

/* Returns the next step. Without a rival, it is LOCK_TAKE. A rollback takes a ticket, ends a
 * running apply, and breaks the lock if it is still held after 3 s. */
enum lock_step site_lock_next(const struct lock_facts *f);

#endif
