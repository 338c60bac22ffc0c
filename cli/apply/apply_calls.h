/* The coordinator decides which hosts to call, and these functions write its calls into the
 * store (plan_keys.h). For example, a wave of 50 hosts becomes one txn with 50 keys, which
 * succeeds only while the plan is open. Each function has the results of the steps in
 * apply_state.h, and may be repeated. */
#ifndef DECREE_CLI_APPLY_CALLS_H
#define DECREE_CLI_APPLY_CALLS_H

#include "apply_state.h"
#include "seal.h"

/* Set `a`, and leave the other members zero. */
struct apply_calls {
    struct apply *a;
    struct seal_keys keys; /* the hosts encrypt the output of failed commands with the public key */
    bool is_running;       /* PLAN_OPEN already says that an apply is running */
};

/* Makes the key pair in `keys`, and opens the plan again if a question to the user has closed
 * it. */
int apply_calls_begin(struct apply_calls *c);
/* Writes the calls of these hosts. Fails if the plan has ended. */
int apply_calls_write(struct apply_calls *c, struct host_list hosts);
/* Like apply_calls_write, for calls with new files. It also fails if somebody has frozen the site,
 * or has put a key that this version writes (apply_check_incident). */
int apply_calls_write_unless_incident(struct apply_calls *c, struct host_list hosts);
/* Deletes the calls of these hosts. Sets *ret_is_done to false if one of them has answered since
 * plan.seen; the caller must then read this answer. */
int apply_calls_withdraw(struct apply_calls *c, struct host_list hosts, bool *ret_is_done);

#endif
