/* A valid sshd_config or firewall rule can lock the operator out. So an apply that changes such
 * a file logs in to a changed host with SSH, before and after this host takes the version. For
 * example, a version moves sshd to another port. The second login to web1 fails, and fails again
 * 31 s later, so the apply stops and the hosts roll back.
 *
 * The functions with an int result have the results of the steps in apply_state.h. */
#ifndef DECREE_CLI_LOCKOUT_H
#define DECREE_CLI_LOCKOUT_H

#include "apply_state.h"
#include "login_probe.h"

enum lockout_state {
    LOCKOUT_OVER, /* the test has ended, or there is nothing to test */
    LOCKOUT_AWAITS_HOST,
    LOCKOUT_BASELINE,
    LOCKOUT_FIRST_TRY,
    LOCKOUT_PAUSES,
    LOCKOUT_LAST_TRY,
};

/* Set `a`, and leave the other members zero. The texts are in the memory of the apply. */
struct lockout {
    struct apply *a;

    enum lockout_state state;
    struct texts ssh_hosts;
    /* How many of ssh_hosts were tried. The first login goes to the last of these. */
    size_t n_seen;
    const char *why_not;  /* why the login is untested so far */
    const char *ssh_host; /* the chosen host, as the user names it for ssh */
    const char *host;     /* the name of the same host in Decree */
    enum route_kind baseline;
    struct login_probe probe;
    uint64_t retry_ms;
};

/* Call this before any host takes the version. It chooses an SSH host and logs in, or prints a
 * line `untested`. */
int lockout_begin(struct lockout *l);
/* Call this before each step of the coordinator. It advances the test, and stops the coordinator
 * if the login fails. */
int lockout_step(struct lockout *l);
/* Returns whether the coordinator must wait for the result. */
bool lockout_is_testing(const struct lockout *l);
/* Call it before the write. Prints a line `untested` if no host has had the version. */
void lockout_give_up(struct lockout *l);
void lockout_end(struct lockout *l);

#endif
