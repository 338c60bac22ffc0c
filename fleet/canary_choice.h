/* A bad version should harm as few hosts as possible. This module chooses the canaries, which test
 * a version before the other hosts get it, and their order.
 *
 * Hosts of a kind get the same change, so one healthy host tests it for all of them. Kinds go one
 * after the other, sorted by stage: the group `first`, then the label `order`, then the groups.
 * Within a stage, a kind that a failed apply has touched goes first, and then the largest kind. A
 * kind without a healthy host comes last, and needs a canary only for a service that has passed
 * nowhere.
 *
 * The canary of a kind is the host with the lowest candidate_state. Among equals, a host on which a
 * failed apply has run a setup wins, then the lowest `drawback`, and then the first name.
 *
 * For example, web1 to web9 get the same change, and web1 is failing. Then web2 is their only
 * canary. */
#ifndef DECREE_FLEET_CANARY_CHOICE_H
#define DECREE_FLEET_CANARY_CHOICE_H

#include "fleet_json.h"

enum {
    /* The first CANARY_ALONE canaries of a stage go one at a time. Later canaries of the stage go
     * in batches of 2, 4, 8 and so on, up to CANARY_BATCH_MAX. */
    CANARY_ALONE = 8,
    CANARY_BATCH_MAX = 32
};

enum candidate_state {
    /* A failed apply has left a program down on this host. It is the first choice as canary, so
     * that a retry cannot break a second host. */
    CANDIDATE_LEFT_DOWN,
    /* A changed service has refused a put on this host. The version may contain the same value, so
     * this host tests it, rather than a host that the value has not harmed yet. */
    CANDIDATE_VICTIM,
    CANDIDATE_HEALTHY,
    CANDIDATE_FAILING,
    CANDIDATE_GONE, /* the host has left, or cannot take its turn */
};

/* A changed host, which could become a canary. All members are borrowed. */
struct candidate {
    const char *host;
    bool is_first;     /* the host is in the group named by `first` in site.conf */
    const char *order; /* the label `order` of its changed services, or "" */
    /* The groups of the host as a single text. Hosts with equal is_first, `order` and `groups` form
     * a stage. */
    const char *groups;
    uint64_t kind;         /* hosts of a stage with the same number get the same change */
    struct texts services; /* its changed services, as "GROUP/NAME" */
    enum candidate_state state;
    bool serves; /* a URL of a changed service works, so a failing host has something to lose */
    /* A failed apply has run a setup on this host. A setup cannot be undone, so a retry prefers
     * this host as canary. */
    bool is_prepared;
    /* Ranks hosts that are otherwise equal; the lowest number wins. coordinator_init sets it by
     * these criteria, the most important first:
     *
     * - The host has no edited file and no failed write.
     * - It has few failing URLs in `verify`.
     * - It has not failed in the last apply. With is_prepared, the failed host is preferred
     *   instead.
     * - It runs no member of the store. */
    unsigned drawback;
    size_t kind_index; /* the position of its kind; canary_choice_sort sets it */
};

struct host_kind {
    struct candidate **hosts;
    size_t n;
    /* A failed apply has run a setup on a host of this kind, or has left a program down on it. */
    bool has_marked_host;
    bool has_passed, is_under_way;
};

/* Begin with {0}, add the hosts, then sort. */
struct canary_choice {
    struct candidate **hosts; /* the list is owned, the hosts are borrowed */
    size_t n;
    /* In a rollback, a failing host becomes a canary only if it still serves a URL. */
    bool spares_failing;

    struct host_kind *kinds; /* owned; kinds[n_kinds] is an empty kind for hosts that join later */
    size_t n_kinds;
    json_t *passed; /* owned; each service with a passed canary */
};

/* Negative if `first` and `order` put host a before host b; 0 if they do not tell them apart. */
int candidate_compare_order(const struct candidate *a, const struct candidate *b);

void canary_choice_sort(struct canary_choice *c);
void canary_choice_deinit(struct canary_choice *c);

/* Fills `ret` with the next canaries, which go at the same time. Returns their number, or 0 if
 * no kind needs another canary. Report the result of each with canary_choice_pass or
 * canary_choice_skip before the next call. */
size_t canary_choice_next(struct canary_choice *c, struct candidate *ret[CANARY_BATCH_MAX]);
void canary_choice_pass(struct canary_choice *c, const struct candidate *host);
/* Records that this canary could not test the version, so its kind needs another. `state` is
 * CANDIDATE_FAILING or CANDIDATE_GONE. */
void canary_choice_skip(
    struct canary_choice *c, struct candidate *host, enum candidate_state state);
/* Records that a canary has left after its pass, so its kind needs another canary. */
void canary_choice_retract(struct canary_choice *c, struct candidate *host);

#endif
