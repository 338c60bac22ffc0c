/* A drain must not cause the outage that it should prevent. Decree cannot see the balancers, so a
 * host decides from the state of the other hosts whether it may leave them. The same rule serves
 * every kind of change. Pure.
 *
 *   1. A host is *well* if it works. A host that is out counts as well for its drain plus a minute,
 *      whatever its tests say, and then no longer.
 *   2. A host *serves* when it has been well and in for two drains, since a balancer takes a host
 *      back more slowly than it takes it out. A balancer may also drop a host that changes
 *      without a drain, or whose last test has failed, so such time counts as time out.
 *   3. A host leaves only if half of the well hosts, and at least one, go on serving. Hosts leave
 *      in the order in which they have asked, and a host that fails does not wait. A paused
 *      host is not well either, but it still has visitors, so it waits.
 *   4. If no other host is well, the host stays in, and changes without a drain.
 *
 * The rule holds in each *pool* of the host. A pool is a service with a drain, and consists of the
 * hosts that have its files.
 *
 * For example, three hosts have a drain of 10 s. web1 returns at 10 s, and web2 leaves at once,
 * since web3 serves. web3 asks at 20 s, and waits until web1 serves at 30 s. */
#ifndef DECREE_FLEET_DRAIN_RULE_H
#define DECREE_FLEET_DRAIN_RULE_H

#include <stdint.h>

#include "fleet_json.h"

constexpr uint64_t DRAIN_MAX_MS = 60 * 60 * 1000; /* the limit of the option `drain` */

#define DRAIN_SKIPPED_FORMAT "not drained, since %s"
#define DRAIN_LAST_HOST_TEXT "no other host with this service is well"
#define DRAIN_FORCED_TEXT "the rollback has --write-first"

/* ---- what a host says about itself ---- */

/* Begin with {0}. A host that has never been seen out or failing serves at once. */
struct drain_history {
    bool is_out;
    bool is_absent; /* it is out, is doubted, or does not work */
    uint64_t well_until_ms, serves_at_ms;
};

struct drain_condition {
    uint64_t now_ms;
    uint64_t drain_ms; /* the longest drain of its services */
    bool works;        /* it is not paused, and all its services with a drain work */
    bool is_out;       /* it has left for a change */
    bool is_doubted;   /* it changes without a drain, or its last test has failed */
};

struct drain_standing {
    bool is_well, serves;
    uint64_t ends_ms; /* when time alone changes the standing; 0: never */
};

/* Call this whenever the condition changes, and at ends_ms. */
struct drain_standing drain_rule_stand(struct drain_history *h, struct drain_condition c);

/* ---- whether it may leave ---- */

/* A well host. Tickets give the order of the hosts that have asked to leave; 0 is no ticket. */
struct drain_peer {
    const char *host;
    struct texts pools;
    bool serves;
    int64_t ticket;
};

struct drain_question {
    struct texts pools;
    bool is_failing; /* a service with a drain is down, or the health URL fails */
    int64_t ticket;
    const struct drain_peer *peers; /* without the asking host */
    size_t n_peers;
};

/* Of the answers in several pools, the highest counts. */
enum drain_answer { DRAIN_MAY_LEAVE, DRAIN_MUST_WAIT, DRAIN_MUST_STAY };

struct drain_verdict {
    enum drain_answer answer;
    const char *awaited_host; /* of DRAIN_MUST_WAIT; borrowed from the peers */
};

struct drain_verdict drain_rule_judge(const struct drain_question *q);
/* Returns how long a host may have to wait among so many hosts, if all of them ask first. */
uint64_t drain_rule_longest_wait_ms(size_t n_hosts, uint64_t drain_ms);

#endif
