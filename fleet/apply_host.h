/* A host in an apply, as the command sees it (coordinator.h). All texts are borrowed. */
#ifndef DECREE_FLEET_APPLY_HOST_H
#define DECREE_FLEET_APPLY_HOST_H

#include "canary_choice.h"
#include "host_call.h"

enum turn_state {
    TURN_WAITING, /* it is not called */
    TURN_CALLED,
    TURN_WORKING, /* it has claimed the call, or has taken its pass back */
    TURN_HOLDING,
    TURN_RETURNING, /* it is called off */
    TURN_BACK,
    TURN_FAILED,
    TURN_SKIPPED, /* it has left or has an excuse, and takes the version after the write */
    TURN_STATES
};

/* The only ways in which a host can leave an apply. */
enum departure {
    DEPARTURE_NONE,
    DEPARTURE_PAUSED,
    DEPARTURE_STOPPED, /* its agent has said that it stops */
    DEPARTURE_GONE,    /* its sign of life has ended */
};

struct host_turn {
    enum turn_state state;
    struct host_call call; /* without the members common to all hosts */
    unsigned batch;        /* counts all calls of canaries and waves */
    bool needs_call;       /* `call` has changed since it was sent */
    bool has_claimed, has_passed, has_stopped;
    bool has_vanished;    /* its pass has ended with its lease */
    int64_t passed_round; /* of its newest pass */
    enum departure departure;
    enum call_parting parting; /* what it had when it was last heard of */
    bool works_again;          /* as in its last answer */
    bool has_baked;            /* it has held the version for a whole bake */
    bool is_confirming;        /* its answer to the newest round is missing */
    uint64_t called_ms, claimed_ms;
    uint64_t patience_ms; /* from called_ms; for the claim, or for the next result */
    uint64_t took_ms;     /* from the claim to the first pass */
};

/* For batch_drains.h. Each name is GROUP/SERVICE. */
struct host_drains {
    struct texts services; /* its changed services that take the whole host out */
    struct texts working;  /* such services of any host that have worked here at the beginning */
    bool was_in_last_batch;
};

struct apply_host {
    /* Given. A host without changed services can only be a witness. */
    struct candidate candidate;
    struct texts groups;
    struct texts services;      /* the names of the changed services, as in `candidate` */
    const struct amount *paces; /* of each; 0: it has none */
    bool restarts;              /* a changed service */
    bool runs_setup;            /* by its plan */
    uint64_t settle_ms, drain_ms;
    struct host_drains drains;
    const char *zone;          /* "": it has none */
    struct host_health health; /* when the apply began */
    struct texts excused;      /* the live version has not worked for these services either */
    struct texts doubted;      /* failing services that have no other excuse than their health */
    bool is_down;              /* no changed service works, so no pace protects anybody */
    bool is_beside_member;     /* its connection to the store proves nothing about the network */
    bool has_failed_before;    /* in the last apply */

    /* Found. */
    unsigned wave_number;   /* from 1; see wave_plan.h */
    bool has_dropped_out;   /* it has left the apply, and has not passed since */
    bool has_missed_plan;   /* so its call is the first question about its health */
    struct texts set_aside; /* excused services that have failed again; no call names them now */
    bool is_newcomer;       /* it has joined or returned, and goes in the last wave */
    struct host_turn turn;
};

static inline bool apply_host_changes(const struct apply_host *h)
{
    return h->services.n > 0;
}

/* It has a call, and may have the files of the version. */
static inline bool apply_host_is_active(const struct apply_host *h)
{
    return h->turn.state >= TURN_CALLED && h->turn.state <= TURN_RETURNING;
}

static inline bool apply_host_is_broken(const struct apply_host *h)
{
    return h->candidate.state == CANDIDATE_FAILING;
}

/* A batch of hosts. */
struct host_list {
    struct apply_host **hosts; /* the list is owned, the hosts are borrowed */
    size_t n;
};

static inline bool host_list_has(struct host_list list, const struct apply_host *h)
{
    for (size_t i = 0; i < list.n; i++) {
        if (list.hosts[i] == h) {
            return true;
        }
    }
    return false;
}

/* All hosts of an apply. */
struct host_table {
    struct apply_host *hosts;
    size_t n;
};

#define host_table_for_each(h, table)                                                              \
    for (struct apply_host * (h) = (table).hosts; (h) != NULL && (h) < (table).hosts + (table).n;  \
         (h)++)

#endif
