/* A bad version should harm as few hosts as possible. This module chooses the canaries, which
 * test a version before the other hosts get it, and their order.
 *
 * Hosts of a kind get the same change, so one healthy host tests it for all of them. Kinds go
 * one after the other, sorted by stage: the group `first`, then the label `order`, then the
 * groups. Within a stage, a kind that a failed apply has touched goes first, and then the
 * largest kind. A kind without a healthy host comes last, and needs a canary only for a service
 * that has passed nowhere.
 *
 * For example, web1 to web9 get the same change, and web1 is failing. Then web2 is their only
 * canary. */
#ifndef DECREE_FLEET_CANARY_CHOICE_H
#define DECREE_FLEET_CANARY_CHOICE_H

#include "fleet_json.h"

enum {
    CANARY_ALONE = 8, /* so many kinds of a stage pass alone; then 2, 4, 8 ... go at a time */
    CANARY_BATCH_MAX = 32
};

enum candidate_state {
    /* A failed apply has left a program down here; a retry must not cost a second host. */
    CANDIDATE_LEFT_DOWN,
    CANDIDATE_VICTIM, /* it has refused a held put, which the proposal would repeat */
    CANDIDATE_HEALTHY,
    CANDIDATE_FAILING,
    CANDIDATE_GONE, /* it has left, or cannot take its turn */
};

/* A changed host, which could become a canary. All members are borrowed. */
struct candidate {
    const char *host;
    bool is_first;      /* the host is in the group named by `first` in site.conf */
    const char *order;  /* the label `order` of its changed services, or "" */
    const char *groups; /* its groups as one text; with is_first and `order`, they make its stage */
    uint64_t kind;      /* hosts of a stage with the same number get the same change */
    struct texts services; /* its changed services, as "GROUP/NAME" */
    enum candidate_state state;
    bool serves; /* a URL of a changed service works, so a failing host has something to lose */
    /* A failed apply has run a setup there. Nothing undoes a setup, so the retry begins there. */
    bool is_prepared;
    unsigned drawback; /* among hosts in the same state, the lowest number is the canary */
    size_t kind_index; /* the position of its kind; canary_choice_sort sets it */
};

struct host_kind {
    struct candidate **hosts;
    size_t n;
    bool has_marked_host; /* a failed apply has run a setup there, or has left a program down */
    bool has_passed, is_under_way;
};

/* Begin with {0}, add the hosts, then sort. */
struct canary_choice {
    struct candidate **hosts; /* the list is owned, the hosts are borrowed */
    size_t n;
    /* In a rollback, a failing host becomes a canary only if it still serves a URL. */
    bool spares_failing;

    struct host_kind *kinds; /* owned; a further, empty kind follows for newcomers */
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
/* The host has passed, and has given the version up. Its kind needs another canary. */
void canary_choice_retract(struct canary_choice *c, struct candidate *host);

#endif
