/* The first canary tests its services before it swaps. For each later host, the health at the
 * beginning of the apply counts, since its neighbours have changed by now. */
#include "proposed_cycle.h"

static enum control control_of(const struct host_call *call, const char *service)
{
    if (!call->has_baseline) {
        return call->insists ? CONTROL_INFORMS : CONTROL_DECIDES;
    }
    return texts_have(call->baseline.failing, service) ? CONTROL_HAS_FAILED : CONTROL_HAS_PASSED;
}

struct attempt_policy proposed_cycle_policy(const struct host_call *call, const char *service)
{
    return (struct attempt_policy){
        .control = control_of(call, service), .waits_before_swap = true, .is_tentative = true};
}

enum changes_state proposed_cycle_state(const struct cycle *c, const struct host_call *call)
{
    if (cycle_is_at_rest(c)) {
        return participant_judge(call, cycle_finding(c)->state, &cycle_finding(c)->reason);
    }
    if (cycle_is_failing(c)) {
        return CHANGES_FAILED;
    }
    if (cycle_is_preparing(c)) {
        return CHANGES_PREPARING;
    }
    if (cycle_is_ready(c)) {
        return CHANGES_READY;
    }
    return cycle_is_holding(c) ? CHANGES_HOLDING : CHANGES_INSTALLING;
}
