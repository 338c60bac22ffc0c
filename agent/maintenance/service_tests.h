/* After maintenance, a host must work as well as it did before. The last run of a `verify` may be
 * minutes old, or from before a boot. So these tests run the `verify` of each service anew.
 *
 * Example: a survey finds that nginx works and that a cache fails. After the boot, nginx must pass,
 * and the cache is excused. A service that has come since must pass too. */
#ifndef DECREE_AGENT_SERVICE_TESTS_H
#define DECREE_AGENT_SERVICE_TESTS_H

#include "maintenance_rules.h"
#include "service_set.h"

/* The services that were not well before the maintenance. */
struct service_baseline {
    struct texts failing, partly_failing;
    struct texts behind; /* they lacked the files of the store already */
};

/* Set the first member, and zero the rest. */
struct service_tests {
    struct service_set *set;
    uint64_t failing_since_ms; /* of the present series of failed rounds; or 0 */
    uint64_t next_round_ms;
    enum comeback verdict;
    char *detail; /* owned; the reason of the verdict, or nullptr */
};

/* Forgets all results. Call it before a survey, and before the tests of a comeback. */
void service_tests_reset(struct service_tests *t);
/* Goes on with the survey. Returns true with the baseline, in the arena, when it is complete. */
bool service_tests_survey(struct service_tests *t, struct arena *a, struct service_baseline *ret);
/* Goes on with the tests, and renews `verdict` and `detail`. They are repeated until they pass. */
void service_tests_judge(struct service_tests *t, const struct service_baseline *baseline);
void service_tests_deinit(struct service_tests *t);

#endif
