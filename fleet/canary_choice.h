/* Which hosts take a proposed version before it is written, and in which order.
 *
 * Hosts of a kind get the same change, so a single healthy host proves it for all of them. Kinds go
 * one after the other. A kind without a healthy host comes last, and needs a canary only for a
 * service that has passed nowhere. */
#ifndef DECREE_FLEET_CANARY_CHOICE_H
#define DECREE_FLEET_CANARY_CHOICE_H

#include "fleet_json.h"

enum {
    CANARY_ALONE = 8, /* so many kinds of a stage pass alone; then 2, 4, 8 ... go at a time */
    CANARY_BATCH_MAX = 32
};

enum candidate_state {
    CANDIDATE_LEFT_DOWN, /* by a failed apply, whose repetition must not cost a second host */
    CANDIDATE_VICTIM,    /* it has refused a held put, which the proposal would repeat */
    CANDIDATE_HEALTHY,
    CANDIDATE_FAILING,
    CANDIDATE_GONE, /* it has left, or cannot take its turn */
};

/* All is borrowed. */
struct candidate {
    const char *host;
    bool is_first;         /* in the group `first` of site.conf */
    const char *order;     /* its label, or "" */
    const char *groups;    /* with `is_first` and `order`, its stage */
    uint64_t kind;         /* within the stage */
    struct texts services; /* "GROUP/NAME" */
    enum candidate_state state;
    bool serves; /* a URL of a changed service works, so a failing host has something to lose */
    /* A failed apply has run a setup there. Nothing undoes a setup, so the retry begins there. */
    bool is_prepared;
    unsigned drawback; /* among hosts in the same state, the lowest number is the canary */
    size_t kind_index; /* found */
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
    bool spares_failing; /* for a revert: failing hosts need no canary, unless they serve */

    struct host_kind *kinds; /* owned; an empty kind follows them, for hosts that come later */
    size_t n_kinds;
    json_t *passed; /* owned; each service with a passed canary */
};

/* Negative if `first` and `order` put host a before host b; 0 if they do not tell them apart. */
int candidate_compare_order(const struct candidate *a, const struct candidate *b);

void canary_choice_sort(struct canary_choice *c);
void canary_choice_deinit(struct canary_choice *c);

/* The next hosts; they go all at once. Returns their number; 0: no further canary. A failing host
 * among them shall take the proposal all the same. Each needs a pass or a skip. */
size_t canary_choice_next(struct canary_choice *c, struct candidate *ret[CANARY_BATCH_MAX]);
void canary_choice_pass(struct canary_choice *c, const struct candidate *host);
/* The host has given no verdict. state: CANDIDATE_FAILING or CANDIDATE_GONE. */
void canary_choice_skip(
    struct canary_choice *c, struct candidate *host, enum candidate_state state);
/* The host has passed, and has given the version up. Its kind needs another canary. */
void canary_choice_retract(struct canary_choice *c, struct candidate *host);

#endif
