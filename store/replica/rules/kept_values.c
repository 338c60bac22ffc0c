/* A group ends with its last entry, not with its calls: the entry of a cancelled call is still
 * applied. If that entry was lost, the group ends after an election timeout. */
#include "kept_values.h"

#include "call_queue.h"

/* The quota is checked with the present values. Entries on their way may make each of them larger,
 * by 1.5 MB at most. */
enum { GROUP_PUTS = 128 };

struct kept {
    size_t puts;
    uint64_t bytes; /* of their present values */
};

struct kept_values {
    struct call_queue queue;
    struct kept next;  /* of the call that kept_values_fit has seen last */
    struct kept group; /* its last txn may exceed GROUP_PUTS */
    uint64_t last_id;  /* of the group's last entry */
    unsigned ticks;    /* since that entry was admitted */
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    call_queue_init(&s->kept_values->queue);
}

/* m: NULL counts no bytes, which saves the searches. */
static struct kept count_in_put(const struct mvcc *m, const struct put_request *r)
{
    decree_assert(r->key.data != NULL || r->key.len == 0);
    return (struct kept){
        r->ignore_value, r->ignore_value && m != NULL ? mvcc_value_bytes(m, r->key) : 0};
}

static struct kept count_in_txn(const struct mvcc *m, const struct txn_request *t);

static struct kept count_in_ops(const struct mvcc *m, const struct txn_op *ops, size_t n)
{
    struct kept sum = {0};

    decree_assert(ops != NULL || n == 0);
    for (size_t i = 0; i < n; i++) {
        struct kept one = ops[i].kind == OP_TXN ? count_in_txn(m, ops[i].txn)
            : ops[i].kind == OP_PUT             ? count_in_put(m, &ops[i].put)
                                                : (struct kept){0};

        sum.puts += one.puts;
        sum.bytes += one.bytes;
    }
    return sum;
}

static struct kept count_in_txn(const struct mvcc *m, const struct txn_request *t)
{
    struct kept a = count_in_ops(m, t->success, t->n_success);
    struct kept b = count_in_ops(m, t->failure, t->n_failure);

    decree_assert(a.puts > 0 || a.bytes == 0);
    return (struct kept){MAX(a.puts, b.puts), MAX(a.bytes, b.bytes)};
}

static struct kept count(const struct mvcc *m, const struct store_call *c)
{
    decree_assert(c->kind == STORE_PUT || c->kind == STORE_TXN);
    return c->kind == STORE_PUT ? count_in_put(m, &c->put) : count_in_txn(m, &c->txn);
}

bool kept_values_hold(struct store *s, struct store_call *c)
{
    decree_assert(c->payload_ == NULL);
    if (count(NULL, c).puts == 0 || calls_are_full(s)) {
        return false;
    }
    call_queue_add(s, &s->kept_values->queue, c);
    return true;
}

struct store_call *kept_values_next(struct store *s)
{
    struct kept_values *k = s->kept_values;

    decree_assert(k->group.puts == 0 || k->last_id != 0);
    return k->group.puts < GROUP_PUTS && !call_queue_is_empty(&k->queue)
        ? call_queue_next(&k->queue)
        : NULL;
}

bool kept_values_fit(struct store *s, const struct store_call *c)
{
    struct kept_values *k = s->kept_values;

    decree_assert(k->group.puts < GROUP_PUTS);
    k->next = count(s->mvcc, c);
    return mvcc_bytes(s->mvcc) + k->group.bytes + k->next.bytes <= s->o.quota_bytes;
}

void kept_values_admitted(struct store *s, const struct store_call *c)
{
    struct kept_values *k = s->kept_values;

    decree_assert(k->group.puts < GROUP_PUTS && k->next.puts > 0 && c->id_ != 0);
    k->group.puts += k->next.puts;
    k->group.bytes += k->next.bytes;
    k->last_id = c->id_;
    k->ticks = 0;
}

static void end_group(struct store *s)
{
    decree_assert(s->kept_values->group.puts > 0);
    s->kept_values->group = (struct kept){0};
    replica_mark(s);
}

void kept_values_applied(struct store *s, struct entry_id id)
{
    const struct kept_values *k = s->kept_values;

    decree_assert(s->applied > 0);
    if (k->group.puts > 0 && id.origin == s->id && id.sequence == k->last_id) {
        end_group(s);
    }
}

static void tick(struct store *s)
{
    struct kept_values *k = s->kept_values;

    decree_assert(s->applied <= s->commit);
    if (k->group.puts > 0 && ++k->ticks > s->o.election_ticks &&
        s->commit - s->applied < GROUP_PUTS) {
        end_group(s);
    }
}

static void deinit(struct store *s)
{
    decree_assert(call_queue_is_empty(&s->kept_values->queue));
    call_queue_deinit(&s->kept_values->queue);
}

const struct replica_part kept_values_part = {
    REPLICA_STATE(kept_values), .init = init, .tick = tick, .deinit = deinit};
