/* A repeated test of a host during an apply: the verify of a service, or a new connection to the
 * store. A test may pass before the change, and then fail for a moment, as after a restart. It
 * counts as failed when it has not passed for its whole timeout. Begin with the first member. */
#ifndef DECREE_FLEET_HEALTH_TEST_H
#define DECREE_FLEET_HEALTH_TEST_H

#include <stdbool.h>
#include <stdint.h>

enum test_baseline {
    BASELINE_UNKNOWN, /* the first results decide */
    BASELINE_PASSES,
    BASELINE_FAILS, /* the test says nothing about the version, and does not run */
};

/* The health of a host is the last state of its tests. */
enum health_state { HEALTH_WELL, HEALTH_PENDING, HEALTH_FAILING, HEALTH_FAILED };

struct health_test {
    enum test_baseline baseline;
    bool is_due, is_running, has_failed;
    uint64_t began_ms, due_ms;
    uint64_t failing_since_ms; /* 0: the last result was a pass */
};

/* The test is to run once more, also if it runs now. */
void health_test_ask(struct health_test *t);
/* Returns whether the caller shall run the test now. health_test_end or _skip follows. */
bool health_test_begin(struct health_test *t, uint64_t now_ms);
void health_test_end(struct health_test *t, bool ok, uint64_t now_ms, uint64_t timeout_ms);
/* The test cannot run, since its service is gone or in a change of its own. */
void health_test_skip(struct health_test *t);
enum health_state health_test_state(const struct health_test *t);

#endif
