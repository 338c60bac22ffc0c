/* Transactions, in two phases, so that nothing has been written when an operation fails:
 *
 *     plan    choose the branches; look up the keys and leases of puts, and the revisions of reads
 *     run     carry out the operations
 *
 * Compares of nested txns see the state before the txn, as in etcd.
 *
 * The reply holds the plan: its `succeeded` names the chosen branch. Planning and running walk
 * through the tree of nested txns with an explicit stack of levels, so they can pause at any key.
 */
#include "work.h"

#include "err.h"

void txn_enter(struct txn_run *x, const struct txn_request *t, struct txn_reply *reply)
{
    decree_assert(x->depth < ARRAY_SIZE(x->levels));
    x->levels[x->depth++] = (struct txn_level){.request = t, .reply = reply, .chosen = x->running};
}

struct branch {
    const struct txn_op *ops;
    size_t n;
};

static struct branch chosen(const struct txn_request *t, const struct txn_reply *reply)
{
    decree_assert(reply->n_ops <= (reply->succeeded ? t->n_success : t->n_failure));
    return reply->succeeded ? (struct branch){t->success, t->n_success}
                            : (struct branch){t->failure, t->n_failure};
}

/* ---- compares ---- */

static bool result_holds(enum compare_result want, int c)
{
    switch (want) {
    case COMPARE_EQUAL:
        return c == 0;
    case COMPARE_NOT_EQUAL:
        return c != 0;
    case COMPARE_GREATER:
        return c > 0;
    case COMPARE_LESS:
        return c < 0;
    }
    return true;
}

/* A missing key has a kv of zeros. */
static bool compare_holds(const struct compare *c, const struct kv *kv)
{
    int64_t n = 0;

    decree_assert(kv->create_revision <= kv->mod_revision);
    switch (c->target) {
    case COMPARE_VALUE:
        return result_holds(c->result, bytes_cmp(kv->value, c->value));
    case COMPARE_VERSION:
        n = kv->version;
        break;
    case COMPARE_CREATE:
        n = kv->create_revision;
        break;
    case COMPARE_MOD:
        n = kv->mod_revision;
        break;
    case COMPARE_LEASE:
        n = kv->lease;
        break;
    }
    return result_holds(c->result, (n > c->number) - (n < c->number));
}

/* A compare must hold for every key of its range; without any key, for a key with all fields zero.
 * Returns 1 if the step is used up. */
static int check_compare(struct mvcc_work *w, const struct compare *c, bool *ret)
{
    struct txn_run *x = &w->txn;

    if (x->compare_left == 0) {
        struct key_range range = key_range_parse(c->key, c->range_end);

        work_spend(w, 1);
        w->m->counts.ranges++;
        x->compare_left = range.kind == KEY_SINGLE ? 0 : index_count(&w->m->index, &range);
        if (x->compare_left == 0) {
            const struct version *v =
                range.kind == KEY_SINGLE ? index_find(&w->m->index, c->key) : NULL;
            bool exists = v != NULL && !version_is_tombstone(v);
            struct kv kv = exists ? version_kv(v) : (struct kv){0};

            *ret = (exists || c->target != COMPARE_VALUE) && compare_holds(c, &kv);
            return 0;
        }
        x->compare = index_seek(&w->m->index, range.start);
    }
    *ret = true;
    for (; *ret && x->compare_left > 0; x->compare_left--) {
        const struct version *v;
        struct kv kv;

        if (w->steps == 0) {
            return 1;
        }
        v = index_cursor_next_live(&w->m->index, &x->compare);
        decree_assert(v != NULL); /* the index has counted it */
        kv = version_kv(v);
        *ret = compare_holds(c, &kv);
        work_spend(w, 1 + c->value.len / WORK_STEP_BYTES);
    }
    x->compare_left = 0;
    return 0;
}

static int choose(struct mvcc_work *w, struct txn_level *l)
{
    const struct txn_request *t = l->request;
    bool holds = true;

    decree_assert(!w->txn.running);
    for (; holds && l->compares < t->n_compares; l->compares++) {
        if (w->steps == 0 || check_compare(w, &t->compares[l->compares], &holds) != 0) {
            return 1;
        }
    }
    *l->reply = (struct txn_reply){.succeeded = holds};
    l->reply->n_ops = chosen(t, l->reply).n;
    l->reply->ops = arena_calloc(w->arena, l->reply->n_ops, sizeof(*l->reply->ops));
    l->chosen = true;
    return l->reply->ops != NULL ? 0 : DECREE_ETOO_LARGE;
}

/* ---- checks of the plan ---- */

/* The expected number of keys and values in the reply. Changes by the txn itself are ignored. */
static uint64_t expected(const struct mvcc *m, const struct txn_op *op)
{
    decree_assert(op->kind != OP_TXN);
    if (op->kind == OP_DELETE && op->del.prev_kv) {
        struct key_range range = key_range_parse(op->del.key, op->del.range_end);

        return range.kind == KEY_SINGLE ? 1 : index_count(&m->index, &range);
    }
    return op->kind == OP_RANGE ? range_expected(m, &op->range)
                                : op->kind == OP_PUT && op->put.prev_kv;
}

/* The first failure of a put is the client's answer, or else that of a read: etcd looks in this
 * order. */
static int plan_op(struct mvcc_work *w, const struct txn_op *op)
{
    struct txn_run *x = &w->txn;
    int r = 0;

    decree_assert(!x->running && w->steps > 0);
    if (op->kind == OP_PUT) {
        r = write_check_ignored(w->m, &op->put);
        r = r == 0 ? write_check_lease(w->m, op->put.lease) : r;
    } else if (op->kind == OP_RANGE && x->read_error == 0) {
        x->read_error = range_check_revision(w->m, op->range.revision);
    }
    if (w->answer.part != NULL && x->read_error == 0) {
        w->about += expected(w->m, op);
    }
    return r;
}

/* ---- the cost ---- */

/* A reply does not copy a shared value, so all of them take the same time. */
static uint64_t copy_weight(const struct kv *kv)
{
    decree_assert(kv->shared == NULL || kv->value.len >= SHARED_VALUE_BYTES);
    return (kv->key.len + MIN(kv->value.len, (size_t)SHARED_VALUE_BYTES)) / INDEX_WEIGHT_BYTES;
}

static uint64_t get_weight(const struct mvcc *m, const struct range_request *r)
{
    const struct version *v = r->keys_only || r->count_only ? NULL : find_live(m, r->key);
    struct kv kv = v != NULL ? version_kv(v) : (struct kv){0};

    decree_assert(r->range_end.len == 0);
    return copy_weight(&kv);
}

static struct mvcc_visits txn_visits(const struct mvcc *m, const struct txn_request *t, int depth);

static struct mvcc_visits ops_visits(
    const struct mvcc *m, const struct txn_op *ops, size_t n, int depth)
{
    struct mvcc_visits sum = {.present = n};

    decree_assert(ops != NULL || n == 0);
    for (const struct txn_op *op = ops; n > 0; op++, n--) {
        struct mvcc_visits one = op->kind == OP_TXN ? txn_visits(m, op->txn, depth + 1)
            : op->kind == OP_RANGE                  ? range_visits(m, &op->range)
                                                    : (struct mvcc_visits){0};

        if (depth == 0 && op->kind == OP_RANGE && op->range.range_end.len == 0) {
            one.present += get_weight(m, &op->range);
        }
        sum.present += one.present;
        sum.history += one.history;
    }
    return sum;
}

static struct mvcc_visits txn_visits(const struct mvcc *m, const struct txn_request *t, int depth)
{
    struct mvcc_visits a = ops_visits(m, t->success, t->n_success, depth);
    struct mvcc_visits b = ops_visits(m, t->failure, t->n_failure, depth);
    uint64_t compares = t->n_compares;

    decree_assert(t->compares != NULL || t->n_compares == 0);
    for (size_t i = 0; i < t->n_compares; i++) {
        struct key_range range = key_range_parse(t->compares[i].key, t->compares[i].range_end);

        compares += range.kind == KEY_SINGLE ? 1 : index_count(&m->index, &range);
    }
    return (struct mvcc_visits){
        .present = compares + MAX(a.present, b.present), .history = MAX(a.history, b.history)};
}

struct mvcc_visits mvcc_txn_visits(const struct mvcc *m, const struct txn_request *t)
{
    decree_assert(
        t->n_success <= TXN_OPS_CEILING && t->n_failure <= TXN_OPS_CEILING); /* few searches */
    return txn_visits(m, t, 0);
}

/* Tells the owner what a read has really cost. The owner may give up the rest of the reply. */
static void report_read(struct mvcc_work *w, uint64_t visits, const struct range_reply *found)
{
    decree_assert(!w->answer.unwanted);
    for (size_t i = 0; i < found->n_kvs; i++) {
        visits += copy_weight(&found->kvs[i]);
    }
    w->answer.unwanted =
        visits > 0 && w->answer.may_read != NULL && !w->answer.may_read(w->answer.data, visits);
}

/* ---- operations ---- */

/* Spends the time for encoding the keys and values, and returns their bytes. */
static size_t spend_on_reply(struct mvcc_work *w, const struct kv *kvs, size_t n)
{
    size_t bytes = kvs_bytes(kvs, n);

    decree_assert(n <= WORK_PART_KEYS);
    w->steps -= MIN(w->steps, bytes / WORK_COPY_BYTES);
    return bytes;
}

/* Hands a single key out as a part, if it is large and the reply has no room for it. */
static bool gives_away(struct mvcc_work *w, const struct kv *kv)
{
    size_t bytes = spend_on_reply(w, kv, 1);

    decree_assert(w->txn.running);
    if (work_take_own(w, 0, bytes)) {
        return false;
    }
    w->n_parted++;
    work_kvs(w)[0] = *kv;
    work_give(w, 1, false);
    return true;
}

/* Adds a slice of a range to the reply. The first slice decides whether the reply holds the keys
 * itself or hands them out in parts. */
static int take_slice(
    struct mvcc_work *w, const struct range_reply *slice, bool more, struct range_reply *ret)
{
    size_t bytes = spend_on_reply(w, slice->kvs, slice->n_kvs);

    decree_assert(ret->n_kvs == 0 && slice->n_kvs <= WORK_PART_KEYS);
    if (slice->n_kvs == 0) {
        return 0;
    }
    if (!ret->in_parts && !more && work_take_own(w, slice->n_kvs, bytes)) {
        ret->kvs = arena_alloc(w->arena, slice->n_kvs * sizeof(*ret->kvs));
        if (ret->kvs == NULL) {
            return DECREE_ETOO_LARGE;
        }
        memcpy(ret->kvs, slice->kvs, slice->n_kvs * sizeof(*ret->kvs));
        ret->n_kvs = slice->n_kvs;
        return 0;
    }
    if (!ret->in_parts) {
        ret->in_parts = true;
        w->n_parted++;
    }
    work_give(w, slice->n_kvs, false);
    return 0;
}

static int read_slices(struct mvcc_work *w, struct range_reply *ret)
{
    bool more = true;

    decree_assert(w->txn.reader != NULL);
    while (more && !w->answer.unwanted) {
        size_t given = MIN(w->steps, (size_t)WORK_PART_KEYS), visits = given;
        uint64_t counting = range_counting_visits(w->txn.reader);
        struct range_reply slice;
        int r;

        if (visits == 0) {
            return 1;
        }
        more = mvcc_reader_next(w->txn.reader, &visits, WORK_PART_BYTES, work_kvs(w), &slice);
        r = take_slice(w, &slice, more, ret);
        if (r < 0) {
            return r;
        }
        work_spend(w, given - visits + 1);
        report_read(w, range_counting_visits(w->txn.reader) - counting, &slice);
        ret->count = slice.count;
        ret->more = slice.more;
    }
    w->txn.reader = mvcc_reader_close(w->txn.reader);
    return 0;
}

static int read_range(struct mvcc_work *w, const struct range_request *r, struct range_reply *ret)
{
    decree_assert(w->txn.reader == NULL || w->answer.part != NULL);
    if (w->txn.reader == NULL) {
        *ret = (struct range_reply){0};
        work_spend(w, 1);
        w->m->counts.ranges++;
        if (w->answer.unwanted) {
            return 0;
        }
        if (w->answer.part == NULL || (r->range_end.len == 0 && r->revision == 0)) {
            int err = range_read(w->m, r, write_revision(&w->write), w->arena, ret);

            report_read(w, 0, ret);
            ret->in_parts = err == 0 && ret->n_kvs == 1 && gives_away(w, ret->kvs);
            ret->n_kvs -= ret->in_parts;
            return err;
        }
        w->txn.reader = range_open(w->m, r, write_revision(&w->write));
    }
    return read_slices(w, ret);
}

static int run_put(struct mvcc_work *w, struct put_request r, struct put_reply *ret)
{
    decree_assert(w->steps > 0);
    work_spend(w, 1 + write_put(&w->write, &r, ret) / WORK_COPY_BYTES);
    ret->in_parts = ret->has_prev && gives_away(w, &ret->prev);
    return 0;
}

static int run_op(struct mvcc_work *w, const struct txn_op *op, struct txn_op_reply *reply)
{
    decree_assert(w->txn.running && w->steps > 0);
    switch (op->kind) {
    case OP_RANGE:
        return read_range(w, &op->range, &reply->range);
    case OP_PUT:
        return run_put(w, op->put, &reply->put);
    case OP_DELETE:
        return work_delete(w, &op->del, &reply->del);
    case OP_TXN:
    case OP_NONE:
        break;
    }
    decree_fatal("an unchecked operation of kind %d reached the keyspace", (int)op->kind);
}

/* ---- the walk through all levels ---- */

static int step_op(struct mvcc_work *w, const struct txn_op *op, struct txn_op_reply *reply)
{
    int r = 0;

    decree_assert(!w->txn.running || reply->kind == op->kind); /* as planned */
    reply->kind = op->kind;
    if (w->steps == 0) {
        return 1;
    }
    if (op->kind == OP_TXN) { /* its reply's header has no revision, as in etcd */
        work_spend(w, 1);
        txn_enter(&w->txn, op->txn, &reply->txn);
    } else if (!w->txn.running) {
        r = plan_op(w, op);
    } else {
        r = run_op(w, op, reply);
        w->txn.n_run += r == 0;
        reply->revision = write_revision(&w->write);
    }
    return r;
}

/* Plans or runs the operations of all levels. */
static int walk(struct mvcc_work *w)
{
    struct txn_run *x = &w->txn;

    while (x->depth > 0) {
        struct txn_level *l = &x->levels[x->depth - 1];
        int r = l->chosen ? 0 : choose(w, l);

        decree_assert(r != 0 || l->op <= l->reply->n_ops);
        if (r == 0 && l->op == l->reply->n_ops) {
            x->depth--;
        } else if (r == 0) {
            r = step_op(w, &chosen(l->request, l->reply).ops[l->op], &l->reply->ops[l->op]);
            l->op += r == 0;
        }
        if (r != 0) {
            return r;
        }
    }
    return 0;
}

int work_txn(struct mvcc_work *w)
{
    struct txn_run *x = &w->txn;
    int r = walk(w);

    if (r == 0 && !x->running) {
        decree_assert(x->depth == 0 && w->write.changes == 0);
        r = x->read_error;
        if (r == 0) {
            x->running = true;
            txn_enter(x, x->levels[0].request, x->levels[0].reply);
            r = walk(w);
        }
    }
    w->m->counts.txns += r == 0 && x->n_run > 1;
    return r;
}
