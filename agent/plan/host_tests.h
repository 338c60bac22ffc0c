/* Runs the tests of a host during an apply (health_test.h): the verify of each service, and a new
 * connection to the store. A change may harm what it does not name. */
#ifndef DECREE_AGENT_HOST_TESTS_H
#define DECREE_AGENT_HOST_TESTS_H

#include "health_test.h"
#include "plan_answer.h"
#include "service_set.h"

struct host_tests;

struct host_tests_env {
    const struct service_set *set;
    /* Returns the runner that has the service in place of the set's runner, or NULL. May be NULL.
     */
    const struct runner *(*find_proposed)(void *data, const char *name);
    void (*on_news)(void *data); /* the state may have changed */
    void *data;
    bool keeps_output; /* of a failed verify, for `decree why` */
};

/* Has a test for the connection, and for each service that is not lent. baseline NULL: the tests
 * run at once, to find it. */
struct host_tests *host_tests_new(
    const struct host_tests_env *env, const struct host_health *baseline);
/* Ends the commands. No callback follows. NULL is accepted; returns NULL. */
struct host_tests *host_tests_free(struct host_tests *t);

/* Adds a service that has just passed its verify. It is first tested with the next host_tests_ask.
 */
void host_tests_add(struct host_tests *t, const char *service);
/* All services are tested once more, and the connection if it is wanted. */
void host_tests_ask(struct host_tests *t, bool tests_connection);

/* t may be NULL. */
enum health_state host_tests_state(const struct host_tests *t);
/* After the tests have found it. The names lie in the arena. */
struct host_health host_tests_baseline(const struct host_tests *t, struct arena *a);
/* There are tests of services, and none has a passing baseline. */
bool host_tests_are_useless(const struct host_tests *t);
/* In HEALTH_FAILED: the first failure, and its service; "" for the connection. */
const struct finding *host_tests_failure(const struct host_tests *t, const char **ret_service);

#endif
