/* A service that was failing in the plan may have recovered since. The call names such services as
 * doubted, and the host tests them again before it changes a file. */
#include "baseline.h"

#include "participant.h"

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

/* An outage of the store looks like a version that closes the firewall. A refused apply can be
 * repeated, but a refused rollback leaves the fault on the host. So a rollback outlasts each outage
 * that the lease of a turn outlasts. */
uint64_t baseline_connection_timeout_ms(const struct host_call *call)
{
    constexpr uint64_t USUAL_MS = 10 * 1000;
    const bool is_rollback = call != nullptr && call->is_revert;

    return is_rollback ? TURN_LEASE_S * UINT64_C(1000) + USUAL_MS : USUAL_MS;
}
