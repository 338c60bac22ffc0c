/* Writes the calls of an apply into the store (plan_keys.h). Functions have the outcomes of the
 * steps in apply_state.h, and may be repeated. */
#ifndef DECREE_CLI_APPLY_CALLS_H
#define DECREE_CLI_APPLY_CALLS_H

#include "apply_state.h"
#include "seal.h"

/* Begin with the first member. */
struct apply_calls {
    struct apply *a;
    struct seal_keys keys; /* the hosts seal their output with them */
    bool is_running;       /* PLAN_OPEN says so */
};

/* Opens the plan again if a question to the user has closed it. */
int apply_calls_begin(struct apply_calls *c);
int apply_calls_write(struct apply_calls *c, struct host_list hosts);
/* For calls that bring files. Fails as apply_check_incident. */
int apply_calls_write_unless_incident(struct apply_calls *c, struct host_list hosts);
/* *ret_is_done is false if one of the hosts has answered since plan.seen. */
int apply_calls_withdraw(struct apply_calls *c, struct host_list hosts, bool *ret_is_done);

#endif
