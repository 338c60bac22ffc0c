/* Runs the tests of a reboot's routine (fleet/reboot_routine.h) on this host. */
#ifndef DECREE_CLI_REBOOT_TESTS_H
#define DECREE_CLI_REBOOT_TESTS_H

#include "reboot_files.h"
#include "reboot_locks.h"
#include "reboot_routine.h"

/* A process that runs the routine. */
struct reboot_host {
    struct cli *cli;
    struct reboot_files files;
    struct reboot_state state;
    struct reboot_lock_wish wish; /* the caller sets `name` and `n_holders` */
    const char *const *command;   /* the operator's test after the boot; or nullptr */
    struct arena memory;          /* of the state and the wish */
    uint64_t yields_until_ms;     /* by clock_boot_ms; so long it holds no lock */

    /* Private. */
    bool knows_cluster; /* the wish is complete */
    bool has_prepared, has_shut_down;
    int jobs_fd;
    uint64_t no_agent_since_ms, command_fails_ms;
};

/* Returns 0, or -errno with a text. Call reboot_host_deinit in both cases. */
int reboot_host_init(struct reboot_host *h, struct cli *cli, struct err *reterr);
void reboot_host_deinit(struct reboot_host *h);

/* Reads the groups of the host, and whether it has a member. Outcomes as rpc_call. */
int reboot_host_meet_cluster(struct reboot_host *h, struct err *reterr);
/* Sets a text in `why` if there is anything to say about a test that does not pass. */
enum reboot_verdict reboot_host_test(struct reboot_host *h, enum reboot_test test, struct err *why);
/* Lets the host's jobs begin again. */
void reboot_host_free_jobs(struct reboot_host *h);

#endif
