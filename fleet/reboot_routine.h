/* A bad upgrade shows only after a boot, so hosts reboot one at a time, and each must prove that it
 * works before the next may begin. This is the routine of a single host. Pure: cli/reboots does the
 * work, and writes the state to the disk before it acts on a new phase.
 *
 *     QUEUED -> CHECKING -> LEAVING -> DOWN -> BOOTING <-> RETURNING -> RELEASING -> ENDED
 *        |         |           |        |                                  ^
 *        +---------+-----------+--------+------- refused, canceled --------+
 *
 * Each phase has a list of *tests*. The caller runs them in their order until one does not pass,
 * and gives the verdict to reboot_routine_step. A phase ends when all its tests pass in a row.
 *
 * A host that has long waited for the repair of another host goes back to QUEUED. The caller then
 * frees its locks for a while, so that the other host can reboot.
 *
 * Before the host goes down, a failure ends the reboot and frees the locks. From then on the host
 * is *unproven*: it keeps its locks and stays out until it passes, whatever else happens. For
 * example, an operator may reboot a failed host again, and cancel that reboot. The host then goes
 * back to its tests. */
#ifndef DECREE_FLEET_REBOOT_ROUTINE_H
#define DECREE_FLEET_REBOOT_ROUTINE_H

#include "reboot_record.h"

enum reboot_test {
    REBOOT_TEST_NONE,
    REBOOT_TEST_NEXT_BOOT, /* systemd will go on with the routine after the boot */
    REBOOT_TEST_LOCK,      /* the host has taken its locks */
    REBOOT_TEST_JOBS_IDLE,
    REBOOT_TEST_JOBS_HELD, /* no job runs, and none can begin */
    REBOOT_TEST_MEMBERS,   /* a host with a member finds all members healthy */
    REBOOT_TEST_AGENT,     /* the agent has done its part of the phase */
    REBOOT_TEST_BASELINE,  /* the state has the units that have failed already */
    REBOOT_TEST_SHUTDOWN,  /* it has begun; this test never passes */
    REBOOT_TEST_BOOT,      /* the boot is complete */
    REBOOT_TEST_UNITS,     /* no unit has newly failed */
    REBOOT_TEST_COMMAND,   /* the operator's own command succeeds */
    REBOOT_TEST_UNLOCK,
};

/* Returns the tests of a phase. REBOOT_TEST_NONE ends the list. */
const enum reboot_test *reboot_routine_tests(enum reboot_phase phase);

/* Returns whether a new order may replace the state, once no other process runs the routine. */
bool reboot_routine_takes_order(const struct reboot_state *s);

/* The following functions change the state, which borrows their texts. */

void reboot_routine_begin(struct reboot_state *s, const struct reboot_order *order, int64_t now_ms);
/* `test` is the first test that has not passed, or REBOOT_TEST_NONE if all have. */
void reboot_routine_step(struct reboot_state *s, enum reboot_test test, enum reboot_verdict verdict,
    const char *detail, int64_t now_ms);
/* Gives the reboot up with this result, unless the host has gone down for it. */
void reboot_routine_give_up(
    struct reboot_state *s, enum reboot_result result, const char *detail, int64_t now_ms);
/* Call this at the end of a boot, and whenever the routine has lost its process. */
void reboot_routine_resume(struct reboot_state *s, int64_t now_ms);
/* An operator lets an unproven host in without its tests. */
void reboot_routine_overrule(struct reboot_state *s, const char *detail, int64_t now_ms);

/* Returns whether the host must not be in its balancers, once it has left them. */
bool reboot_routine_keeps_out(const struct reboot_state *s);

#endif
