/* The end of a session:
 *
 *     list its keys --> lease for the lock-delay --> txn --> revoke the beat's lease
 *
 * One txn removes the record and frees the keys. If they are too many, it moves the record to
 * CONSUL_ENDING instead. So no session lives on with a part of its locks, and any member can finish
 * the work. Compares make it safe for several members to do so at once.
 *
 * Locked keys are not on the session's lease: they may have to stay, and a put would detach them.
 */
#include "consul_session.h"

enum {
    KEYS_MAX = 24, /* with five writes each, within TXN_OPS_MAX */
    DELAY_MAX_MS = 60 * 1000,
    DELAY_MIN_MS = 100, /* a lease lasts seconds: Patroni asks for 1 ms, and must not wait */
};

struct ending {
    struct consul_session session;
    struct range_request held;
    struct txn_request txn;
    struct bytes freed[KEYS_MAX];
    size_t n_freed;
};

static void on_written(struct consul_request *r)
{
    const struct ending *x = r->state;

    r->attempts = 0;
    if (x->session.lease == 0) {
        consul_again(r);
        return;
    }
    consul_call(r,
        &(struct store_call){.kind = STORE_LEASE_REVOKE, .lease_id = {.id = x->session.lease}},
        consul_again);
}

static void on_delay_granted(struct consul_request *r)
{
    struct ending *x = r->state;

    for (size_t i = 0; i < x->n_freed; i++) {
        consul_txn_put(r, &x->txn,
            (struct put_request){
                .key = consul_key(r, CONSUL_DELAY, x->freed[i]), .lease = r->answer->lease.id});
    }
    consul_txn_submit(r, &x->txn, on_written);
}

static void free_key(struct consul_request *r, struct ending *x, struct bytes held)
{
    struct bytes key = bytes_skip(held, strlen(CONSUL_HELD) + CONSUL_ID_LEN);
    struct consul_entry e = consul_entry_peek(r, key);
    struct bytes meta = consul_entry_meta(r, &e);

    consul_txn_delete(r, &x->txn, held);
    if (strcmp(e.session, x->session.id) != 0) {
        return;
    }
    x->freed[x->n_freed++] = key;
    consul_txn_expect(r, &x->txn, key, e.mod);
    consul_txn_delete(r, &x->txn, consul_key(r, CONSUL_LOCK, key));
    if (x->session.deletes) {
        consul_txn_delete(r, &x->txn, key);
    } else {
        consul_txn_put(r, &x->txn,
            (struct put_request){.key = key, .ignore_value = true, .ignore_lease = true});
    }
    if (x->session.deletes || meta.len == 0) {
        consul_txn_delete(r, &x->txn, consul_key(r, CONSUL_META, key));
    } else {
        consul_txn_put(r, &x->txn,
            (struct put_request){.key = consul_key(r, CONSUL_META, key), .value = meta});
    }
}

static void remove_record(struct consul_request *r, struct ending *x, bool has_more_keys)
{
    struct bytes id = bytes_str(x->session.id), ending = consul_key(r, CONSUL_ENDING, id);
    struct consul_session rest = x->session;

    consul_txn_delete(r, &x->txn, consul_key(r, CONSUL_SESSIONS, id));
    consul_txn_delete(r, &x->txn, consul_key(r, CONSUL_BEATS, id));
    if (has_more_keys) {
        rest.lease = 0;
        consul_txn_put(r, &x->txn,
            (struct put_request){
                .key = ending, .value = consul_session_encode(&rest, &r->scratch)});
    } else {
        consul_txn_expect_no_put(r, &x->txn, x->held);
        consul_txn_delete(r, &x->txn, ending);
    }
}

static void on_listed(struct consul_request *r)
{
    struct ending *x = r->state;
    const struct range_reply *held = &r->answer->range;
    uint64_t delay_ms = MIN(x->session.lock_delay_ns / 1000000, (uint64_t)DELAY_MAX_MS);

    decree_assert(held->n_kvs <= KEYS_MAX);
    remove_record(r, x, held->more);
    for (size_t i = 0; i < held->n_kvs; i++) {
        struct bytes key = consul_key(r, "", held->kvs[i].key);

        consul_txn_expect(r, &x->txn, key, held->kvs[i].mod_revision);
        free_key(r, x, key);
    }
    if (x->n_freed == 0 || delay_ms < DELAY_MIN_MS) {
        consul_txn_submit(r, &x->txn, on_written);
        return;
    }
    consul_call(r,
        &(struct store_call){
            .kind = STORE_LEASE_GRANT, .lease_grant = {.ttl = (int64_t)(delay_ms + 999) / 1000}},
        on_delay_granted);
}

void consul_session_end(struct consul_request *r, const struct consul_session *s)
{
    struct ending *x = consul_state_new(r, sizeof(*x));

    x->session = *s;
    x->held = consul_below(r, "", consul_held_key(r, s->id, BYTES_LITERAL("/")));
    x->held.limit = KEYS_MAX;
    x->held.serializable = true;
    consul_call(r, &(struct store_call){.kind = STORE_RANGE, .range = x->held}, on_listed);
}
