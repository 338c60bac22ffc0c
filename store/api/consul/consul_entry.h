/* A key as Consul shows it: a key of v3 with its side keys (consul_keys.h). */
#ifndef DECREE_STORE_API_CONSUL_ENTRY_H
#define DECREE_STORE_API_CONSUL_ENTRY_H

#include "consul_request.h"

enum { CONSUL_ID_LEN = 36 /* of a session: a UUID */ };

struct consul_entry {
    struct bytes key; /* of v3, with its slash */
    struct bytes value;
    int64_t create, mod; /* 0: the key is absent */
    uint64_t flags, lock_index;
    char session[CONSUL_ID_LEN + 1]; /* "": not locked */
};

/* meta and lock may be NULL. The result borrows from kv. */
struct consul_entry consul_entry_of(
    const struct kv *kv, const struct kv *meta, const struct kv *lock);
/* The result borrows the key. Its value is valid until the end of the step. */
struct consul_entry consul_entry_peek(struct consul_request *r, struct bytes key);
void consul_entry_write(struct consul_out *o, const char *name, const struct consul_entry *e);
/* The value of CONSUL_META; empty if the entry needs none. */
struct bytes consul_entry_meta(struct consul_request *r, const struct consul_entry *e);
struct bytes consul_held_key(struct consul_request *r, const char *session, struct bytes key);

/* ---- a txn of v3, in r->scratch; begin with {0} ---- */

void consul_txn_compare(struct consul_request *r, struct txn_request *t, struct compare c);
/* The key must still have this mod_revision; 0: it must still be absent. */
void consul_txn_expect(
    struct consul_request *r, struct txn_request *t, struct bytes key, int64_t mod);
/* The range must have no put after the present revision. */
void consul_txn_expect_no_put(
    struct consul_request *r, struct txn_request *t, struct range_request range);
void consul_txn_put(struct consul_request *r, struct txn_request *t, struct put_request put);
void consul_txn_delete(struct consul_request *r, struct txn_request *t, struct bytes key);
void consul_txn_add(struct consul_request *r, struct txn_request *t, struct txn_op op);
void consul_txn_submit(struct consul_request *r, const struct txn_request *t, consul_step next);

/* Returns the list with room for one more element behind its n. Only this function may enlarge it.
 */
void *consul_list_grow(struct consul_request *r, void *list, size_t n, size_t size);

#endif
