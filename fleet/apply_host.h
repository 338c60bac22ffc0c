/* All that the command knows about one host during an apply: what the version changes there, how
 * healthy the host was before, and how far its turn has come. The coordinator (coordinator.h)
 * decides by these facts alone. All texts are borrowed.
 *
 * For example, the plan says that nginx changes on web1. The host begins in TURN_WAITING, gets a
 * call, claims it, passes its tests, and stays in TURN_HOLDING until the version is written. */
#ifndef DECREE_FLEET_APPLY_HOST_H
#define DECREE_FLEET_APPLY_HOST_H

#include "canary_choice.h"
#include "host_call.h"

enum turn_state {
    TURN_WAITING, /* the host has no call yet, or waits for another call */
    TURN_CALLED,
    TURN_WORKING, /* the host has claimed the call, or has withdrawn its pass */
    /* The host has passed its tests, and keeps the new files until the write or a rollback. */
    TURN_HOLDING,
    TURN_RETURNING, /* the command has told the host to roll back */
    TURN_BACK,
    TURN_FAILED,
    TURN_SKIPPED, /* the host has left or is excused, and takes the version after the write */
    TURN_STATES
};

/* The only ways in which a host can leave an apply. */
enum departure {
    DEPARTURE_NONE,
    DEPARTURE_PAUSED,
    DEPARTURE_STOPPED, /* its agent has said that it stops */
    DEPARTURE_GONE,    /* its sign of life, the key below FLEET_ALIVE, has expired */
};

struct host_turn {
    enum turn_state state;
    struct host_call call; /* the command adds the members that are the same for all hosts */
    unsigned batch;        /* the number of the batch in which the host was called */
    bool needs_call;       /* `call` has changed since it was sent */
    bool has_claimed, has_passed, has_stopped;
    bool has_vanished;    /* the host had passed, and then the lease of its answer expired */
    int64_t passed_round; /* the round of verification in which the host last passed */
    enum departure departure;
    /* When the command found the order to pause this host while it was at work; or 0. */
    uint64_t paused_ms;
    enum call_parting parting; /* which files the host had when it last answered */
    enum call_restart restart; /* as in its last answer */
    bool works_again;          /* the host has rolled back, and its previous files have passed */
    bool has_baked;            /* the host has had the version for a whole bake */
    bool is_confirming;        /* the host has yet to answer the newest round of verification */
    uint64_t called_ms, claimed_ms;
    /* How long after called_ms the command waits for the claim or the next result. */
    uint64_t patience_ms;
    uint64_t took_ms; /* the time from its claim to its first pass */
    /* Since when the host waits for another host before its drain, or 0; and how long it has waited
     * before that. */
    uint64_t waiting_ms, waited_ms;
    uint64_t longest_drain_ms; /* also of its unchanged services, since these prolong the wait */
};

struct apply_host {
    /* The caller fills the members from here to has_failed_before, except for candidate.drawback
     * and candidate.kind_index, which coordinator_init sets. The coordinator also updates
     * candidate.state, `health`, `excused`, `stuck`, `doubted` and is_down, from coordinator_init
     * on. A host without changed services can only be a witness. */
    struct candidate candidate;
    struct texts groups;
    struct texts services; /* the names of the changed services, as in `candidate` */
    /* For each service in `services`, its pace: how many hosts may change at a time. 0 means no
     * limit. */
    const struct amount *paces;
    bool restarts;   /* the reload of some changed service restarts its program */
    bool runs_setup; /* the plan says that a setup is due on this host */
    uint64_t settle_ms, drain_ms;
    /* The changed services that take the whole host out of its balancers, as GROUP/SERVICE. */
    struct texts drained;
    const char *zone;          /* its zone for `spread`, or "" */
    struct host_health health; /* its health when the apply began */
    /* The changed services that were failing before the apply. Their failure with the new version
     * is *excused*: it does not count against the version (confirmation.h). */
    struct texts excused;
    /* The changed services that work, but have an edited file or a failed write. Only the failure
     * to write their new files is excused, and no failure of a check, a reload or a test. */
    struct texts stuck;
    /* The failing services that the host tests again at the start of its turn. If such a service
     * works by then, it loses its excuse. */
    struct texts doubted;
    bool is_down; /* no changed service works here, so the host need not keep to a pace */
    /* The host runs a member of the store. Its agent reaches the store even if the version breaks
     * the network. */
    bool is_beside_member;
    bool has_failed_before; /* the host has failed in the last apply */

    /* The coordinator fills the remaining members. */
    unsigned wave_number; /* from 1; see wave_plan.h */
    bool has_dropped_out; /* the host has left the apply, and has not passed since */
    bool was_busy;        /* a rollback or a restart has skipped it for an earlier change */
    /* The host has missed the plan, so its health was unknown before its call. */
    bool has_missed_plan;
    /* Excused services that have failed with the new version too. Further calls leave them out. */
    struct texts set_aside;
    bool is_newcomer; /* the host has joined or returned, and goes in a wave after all others */
    struct host_turn turn;
};

static inline bool apply_host_changes(const struct apply_host *h)
{
    return h->services.n > 0;
}

/* Returns whether the host has a call, and so may have the files of the version. */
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
