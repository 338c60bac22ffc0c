/* The keys as a Consul txn changes them, before anything is written. It lives within one step in
 * which consul_peek works, and then becomes a txn of v3. */
#ifndef DECREE_STORE_API_CONSUL_DRAFT_H
#define DECREE_STORE_API_CONSUL_DRAFT_H

#include "consul_entry.h"

enum { CONSUL_NEW_INDEX = -1 /* in an entry: the revision that the txn will get */ };

/* How much of the old entry the outcome depends on. */
enum consul_reliance { RELIES_ON_NOTHING, RELIES_ON_IDENTITY, RELIES_ON_ALL };

struct consul_draft_key {
    struct consul_entry before, now;
    enum consul_reliance reliance;
    bool was_deleted;
};

struct consul_draft {
    struct consul_request *request;
    struct consul_draft_key *keys; /* those that operations name, ascending */
    size_t n_keys;
    struct bytes *deleted_trees; /* no prefix lies within another */
    size_t n_deleted_trees;
    struct txn_request txn; /* the caller may add compares */
};

/* Adds the key if it is new, and borrows it. Valid until the next call. */
struct consul_draft_key *consul_draft_key(struct consul_draft *d, struct bytes key);
/* Sets value, flags, lock index and session. An equal entry keeps its index. */
void consul_draft_set(struct consul_draft_key *k, struct consul_entry e);
void consul_draft_delete(struct consul_draft_key *k);
void consul_draft_delete_tree(struct consul_draft *d, struct bytes prefix);
bool consul_draft_is_in_deleted_tree(const struct consul_draft *d, struct bytes key);
/* Completes d->txn. It has no operation if nothing changes. */
void consul_draft_finish(struct consul_draft *d);

#endif
