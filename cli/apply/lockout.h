/* The test that a version does not lock the operator out of SSH. */
#ifndef DECREE_CLI_LOCKOUT_H
#define DECREE_CLI_LOCKOUT_H

#include "apply_state.h"
#include "login_probe.h"

enum lockout_state {
    LOCKOUT_OVER, /* or there is nothing to test */
    LOCKOUT_AWAITS_HOST,
    LOCKOUT_BASELINE,
    LOCKOUT_FIRST_TRY,
    LOCKOUT_PAUSES,
    LOCKOUT_LAST_TRY,
};

/* Begin with the first member. The texts are in the memory of the apply. */
struct lockout {
    struct apply *a;

    enum lockout_state state;
    struct texts ssh_hosts;
    size_t n_seen;        /* of these; a baseline logs in to the last */
    const char *why_not;  /* the login is untested so far */
    const char *ssh_host; /* as the user names it */
    const char *host;     /* the same host in Decree */
    enum route_kind baseline;
    struct login_probe probe;
    uint64_t retry_ms;
};

/* Before any host takes the version: chooses an SSH host and logs in, or prints a line `untested`.
 * Outcomes as the steps of apply_state.h. */
int lockout_begin(struct lockout *l);
/* Call it before each step of the coordinator, which it stops if the login fails. Outcomes as
 * above. */
int lockout_step(struct lockout *l);
/* Whether the coordinator must wait for the result. */
bool lockout_is_testing(const struct lockout *l);
/* Call it before the write. Prints a line `untested` if no host has had the version. */
void lockout_give_up(struct lockout *l);
void lockout_end(struct lockout *l);

#endif
