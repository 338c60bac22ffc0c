/* The tests of a host during an apply: it watches each service (monitor.h), and tries a new
 * connection to the store. A change may harm what it does not name. A host has one set of tests at
 * a time. */
#ifndef DECREE_AGENT_HOST_TESTS_H
#define DECREE_AGENT_HOST_TESTS_H

#include "host_call.h"
#include "service_set.h"

struct host_tests;

struct host_tests_env {
    const struct service_set *set;
    const struct host_call *call; /* NULL in a plan */
    void (*on_news)(void *data);  /* of the connection; the set's listener hears of the services */
    void *data;
};

enum host_test_part {
    TEST_UNCHANGED = 1 << 0, /* the services that no turn holds */
    TEST_CHANGED = 1 << 1,
    TEST_CONNECTION = 1 << 2,
    TEST_ALL = TEST_UNCHANGED | TEST_CHANGED | TEST_CONNECTION,
    TEST_UNLESS_RUNNING = 1 << 3, /* a running test gives the answer */
};

/* Begins to find the baselines that the call does not bring. */
struct host_tests *host_tests_new(const struct host_tests_env *env);
/* Ends the commands. No callback follows. NULL is accepted; returns NULL. */
struct host_tests *host_tests_free(struct host_tests *t);

/* From now on, the failure of a test with a passing baseline counts. */
void host_tests_judge(struct host_tests *t);
/* These parts are tested once more. */
void host_tests_ask(struct host_tests *t, unsigned parts);
/* Call it after all news: it also begins the tests that have waited. t may be NULL. */
enum health_state host_tests_step(struct host_tests *t);

/* After the tests have found it. The names lie in the arena, here and in the next function. */
struct host_health host_tests_baseline(const struct host_tests *t, struct arena *a);
/* At the end of a plan: in its turn, the unchanged services need no second baseline. */
void host_tests_remember(const struct host_tests *t, int64_t plan);
/* The doubted services of the call that work again. */
struct texts host_tests_recovered(const struct host_tests *t, struct arena *a);
/* There are signs of services, and each has failed its baseline. */
bool host_tests_are_useless(const struct host_tests *t);
/* A failure and its service, which is "" for the connection; or NULL. */
const struct finding *host_tests_failure(const struct host_tests *t, const char **ret_service);

#endif
