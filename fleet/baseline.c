/* A service that was failing in the plan may have recovered since. The call names such services as
 * doubted, and the host tests them again before it changes a file. */
#include "baseline.h"

bool baseline_is_stuck(enum service_state state)
{
    return state == SERVICE_DOWN || state == SERVICE_BROKEN;
}

enum baseline baseline_by_call(
    const struct host_call *call, const char *service, enum service_state state)
{
    if (!texts_have(call->baseline.failing, service)) {
        return BASELINE_PASSES;
    }
    if (texts_have(call->doubted, service) && !baseline_is_stuck(state)) {
        return BASELINE_UNKNOWN;
    }
    return BASELINE_FAILS;
}

enum baseline baseline_of_connection(const struct host_call *call)
{
    if (call == nullptr || !call->has_baseline) {
        return BASELINE_UNKNOWN;
    }
    return call->baseline.cannot_connect ? BASELINE_FAILS : BASELINE_PASSES;
}
