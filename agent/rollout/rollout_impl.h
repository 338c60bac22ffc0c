/* The parts of a rollout on a host: its steps and requests (rollout.c), its waits (rollout_wait.c),
 * its reads of earlier values (rollout_past.c), and the cycle's news (rollout_news.c). */
#ifndef DECREE_AGENT_ROLLOUT_IMPL_H
#define DECREE_AGENT_ROLLOUT_IMPL_H

#include "list.h"
#include "rollout.h"
#include "rollout_txn.h"
#include "txn_pool.h"

enum { LOOK_UNWATCHED_MS = 1000 };

struct rollouts {
    struct rollouts_env env;
    struct list all;
    struct list stalled;   /* by REQUESTS_MAX, the oldest first */
    struct txn_pool *pool; /* owned */
    size_t n_requests, n_watches;
    char *name; /* owned; in the keys of this host */
    int64_t lease;
    uint64_t leased_ms; /* when the host last had a lease, or 0 */
    bool is_nameless;   /* another agent holds the name */
};

enum past_state { PAST_NONE, PAST_READING, PAST_READ, PAST_FAILED };

/* New keys or templates move a service to another group. A hold must move with it, also over a
 * restart. */
enum move_state { MOVE_NONE, MOVE_READING, MOVE_INHERITING };

/* Only the first claim of a wait is announced: each lost claim wastes a run of the checks. */
enum claim_state { CLAIM_NONE, CLAIM_ANNOUNCED, CLAIM_LOST };

struct rollout {
    struct list link, stalled_link;
    struct rollouts *all;
    const struct service *s; /* borrowed; NULL: the service has left */
    const struct rollout_handler *handler;
    void *data;
    uv_timer_t timer;
    struct rollout_names names;
    bool has_moved;     /* to another cohort, and has yet to delete a deserted record */
    bool is_arriving;   /* from another cohort, and has written nothing here yet */
    bool trusts_proofs; /* of the record, although the files are from another store */

    enum move_state move;
    struct strbuf former_key; /* of the record of the former group */
    struct rollout_record former;

    struct rollout_host host; /* owns its references */
    enum claim_state claim;
    uint64_t verdict_at_ms;
    uint64_t waits_since_ms, free_since_ms; /* 0: not at present */

    struct rollout_reading reading;
    uint64_t fresh_until_ms;
    struct v3_request *request;
    struct pooled_txn *pooled; /* in the place of `request` */
    int64_t request_lease;     /* 0: the request only reads */
    bool request_tells;        /* the verdict */
    int64_t keys_lease;        /* of the last write */
    unsigned failures;
    uint64_t retry_at_ms, denied_until_ms;
    char *failure, *denial; /* owned, or NULL */
    struct v3_watch *watch;
    uint64_t watched_until_ms; /* later events may be old: the host was paused */
    bool has_acceptance;       /* the watch has brought the record of the view */

    enum past_state past_state;
    enum rollout_past_id past_id;
    int64_t past_revision;
    struct mirror *past; /* owned */
    struct sync *past_sync;
    uint64_t past_again_ms;
};

/* ---- rollout.c ---- */

void rollout_step_after(struct rollout *r, uint64_t ms);

/* ---- rollout_wait.c ---- */

void rollout_watch_close(struct rollout *r);
/* Ends the wait. The host is busy from now on. */
void rollout_end_wait(struct rollout *r);
void rollout_answer_go(struct rollout *r, enum rollout_role role);
/* Returns false if the cycle knows of no claim. */
bool rollout_answer_lost(struct rollout *r);
/* A host at rest waits too, for the end of a hold or of a trial. */
void rollout_wait_for_hosts(struct rollout *r, const struct rollout_step *s, uint64_t now);
void rollout_wait_for_store(struct rollout *r, const char *error, uint64_t ms);

/* ---- rollout_past.c ---- */

/* A step follows when past_state is no longer PAST_READING. */
void rollout_past_start(struct rollout *r, enum rollout_past_id id, int64_t revision);
/* Takes the result of a read, or cancels it. */
void rollout_past_end(struct rollout *r);

#endif
