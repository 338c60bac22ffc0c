/* Other APIs change keys and know nothing of side keys. So a reader decides by revisions whether a
 * side key still belongs to its key. */
#include "consul_entry.h"

#include <inttypes.h>

#include "url_text.h"

struct consul_entry consul_entry_of(
    const struct kv *kv, const struct kv *meta, const struct kv *lock)
{
    struct consul_entry e = {
        .key = kv->key, .value = kv->value, .create = kv->create_revision, .mod = kv->mod_revision};

    if (meta != NULL && meta->mod_revision == e.mod) {
        struct bytes rest = meta->value, flags = bytes_cut(&rest, ' ');

        if (!url_number(flags, &e.flags) || !url_number(rest, &e.lock_index)) {
            e.flags = e.lock_index = 0;
        }
    }
    if (lock != NULL && lock->mod_revision >= e.create && lock->value.len == CONSUL_ID_LEN) {
        memcpy(e.session, lock->value.data, CONSUL_ID_LEN);
    }
    return e;
}

struct consul_entry consul_entry_peek(struct consul_request *r, struct bytes key)
{
    const struct kv *kv = consul_peek(r, "", key);
    struct consul_entry e = {0};

    if (kv != NULL) {
        e = consul_entry_of(kv, consul_peek(r, CONSUL_META, key), consul_peek(r, CONSUL_LOCK, key));
    }
    e.key = key;
    return e;
}

void consul_entry_write(struct consul_out *o, const char *name, const struct consul_entry *e)
{
    consul_out_open(o, name, '{');
    consul_out_number(o, "LockIndex", e->lock_index);
    consul_out_bytes(o, "Key", bytes_skip(e->key, 1));
    consul_out_number(o, "Flags", e->flags);
    consul_out_base64(o, "Value", e->value);
    if (e->session[0] != '\0') {
        consul_out_text(o, "Session", e->session);
    }
    consul_out_indexes(o, e->create, e->mod);
    consul_out_close(o, '}');
}

struct bytes consul_entry_meta(struct consul_request *r, const struct consul_entry *e)
{
    char text[2 * sizeof("18446744073709551615")];

    if (e->flags == 0 && e->lock_index == 0) {
        return (struct bytes){0};
    }
    (void)snprintf(text, sizeof(text), "%" PRIu64 " %" PRIu64, e->flags, e->lock_index);
    return arena_copy(&r->scratch, bytes_str(text));
}

struct bytes consul_held_key(struct consul_request *r, const char *session, struct bytes key)
{
    return consul_key(r, CONSUL_HELD, consul_key(r, session, key));
}

/* ---- txns ---- */

void *consul_list_grow(struct consul_request *r, void *list, size_t n, size_t size)
{
    void *larger;

    if ((n & (n - 1)) != 0) {
        return list;
    }
    larger = arena_alloc(&r->scratch, MAX(2 * n, (size_t)1) * size);
    return n != 0 ? memcpy(larger, list, n * size) : larger;
}

void consul_txn_compare(struct consul_request *r, struct txn_request *t, struct compare c)
{
    t->compares = consul_list_grow(r, t->compares, t->n_compares, sizeof(c));
    t->compares[t->n_compares++] = c;
}

void consul_txn_expect(
    struct consul_request *r, struct txn_request *t, struct bytes key, int64_t mod)
{
    consul_txn_compare(r, t, (struct compare){.target = COMPARE_MOD, .key = key, .number = mod});
}

void consul_txn_expect_no_put(
    struct consul_request *r, struct txn_request *t, struct range_request range)
{
    consul_txn_compare(r, t,
        (struct compare){.result = COMPARE_LESS,
            .target = COMPARE_MOD,
            .key = range.key,
            .range_end = range.range_end,
            .number = store_header(r->consul->store).revision + 1});
}

void consul_txn_add(struct consul_request *r, struct txn_request *t, struct txn_op op)
{
    t->success = consul_list_grow(r, t->success, t->n_success, sizeof(op));
    t->success[t->n_success++] = op;
}

void consul_txn_put(struct consul_request *r, struct txn_request *t, struct put_request put)
{
    consul_txn_add(r, t, (struct txn_op){.kind = OP_PUT, .put = put});
}

void consul_txn_delete(struct consul_request *r, struct txn_request *t, struct bytes key)
{
    consul_txn_add(r, t, (struct txn_op){.kind = OP_DELETE, .del = {.key = key}});
}

void consul_txn_submit(struct consul_request *r, const struct txn_request *t, consul_step next)
{
    if (t->n_compares == 0 && t->n_success == 1 && t->success[0].kind == OP_PUT) {
        consul_call(r, &(struct store_call){.kind = STORE_PUT, .put = t->success[0].put}, next);
    } else {
        consul_call(r, &(struct store_call){.kind = STORE_TXN, .txn = *t}, next);
    }
}
