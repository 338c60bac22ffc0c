/* A test that fails with a new version counts against it only if the test has passed before. Its
 * result with the current files is its *baseline*. Once any host has the version, a service may
 * fail because its neighbours have changed. So later hosts get their baselines with their calls,
 * from the time of the plan. Pure.
 *
 * For example, the call says that cron was failing on web2, and nothing about nginx. Then only a
 * failure of nginx makes web2 refuse the version. */
#ifndef DECREE_FLEET_BASELINE_H
#define DECREE_FLEET_BASELINE_H

#include "host_call.h"

enum baseline {
    BASELINE_NONE,    /* the test is not watched, as outside an apply */
    BASELINE_UNKNOWN, /* its next runs decide */
    BASELINE_PASSES,
    BASELINE_FAILS, /* it says nothing about the version */
};

/* Returns whether a service in this state cannot take its files, whatever its verify says. */
bool baseline_is_stuck(enum service_state state);
/* Returns the baseline of a service's verify, for a call with has_baseline. `state` is the present
 * state of the service. */
enum baseline baseline_by_call(
    const struct host_call *call, const char *service, enum service_state state);
/* Returns the baseline of a new connection to the store. `call` is nullptr in a plan. */
enum baseline baseline_of_connection(const struct host_call *call);
/* Returns how long new connections to the store may fail before that counts against the version.
 * `call` is nullptr in a plan. */
uint64_t baseline_connection_timeout_ms(const struct host_call *call);

#endif
