/* Sets of keys, and checks of requests before they enter the log.
 *
 * If a request has several errors, a client must see the same error as from etcd. So the checks
 * run in etcd's order: first the shape of the complete txn (number of operations, empty keys,
 * options), then, for each list of operations, conflicts between keys. */
#include "request.h"

#include "alloc.h"
#include "err.h"

/* ---- keys ---- */

struct key_range key_range_parse(struct bytes key, struct bytes range_end)
{
    enum key_range_kind kind = KEY_INTERVAL;

    decree_assert(key.len != 0);
    if (range_end.len == 0) {
        kind = KEY_SINGLE;
    } else if (range_end.len == 1 && range_end.data[0] == 0) {
        kind = KEY_FROM;
    }
    return (struct key_range){kind, key, kind == KEY_INTERVAL ? range_end : (struct bytes){0}};
}

bool key_range_contains(const struct key_range *r, struct bytes key)
{
    switch (r->kind) {
    case KEY_SINGLE:
        return bytes_eq(r->start, key);
    case KEY_FROM:
        return bytes_cmp(r->start, key) <= 0;
    case KEY_INTERVAL:
        return bytes_cmp(r->start, key) <= 0 && bytes_cmp(key, r->end) < 0;
    }
    return false;
}

bool key_range_is_empty(const struct key_range *r)
{
    return r->kind == KEY_INTERVAL && bytes_cmp(r->start, r->end) >= 0;
}

/* ---- single requests ---- */

int range_request_check(const struct range_request *r)
{
    if (r->key.len == 0) {
        return DECREE_EEMPTY_KEY;
    }
    if ((unsigned)r->sort_order >= SORT_ORDER_END || (unsigned)r->sort_target >= SORT_TARGET_END) {
        return DECREE_EINVALID_SORT;
    }
    return 0;
}

int put_request_check(const struct put_request *r)
{
    if (r->key.len == 0) {
        return DECREE_EEMPTY_KEY;
    }
    if (r->key.len > KEY_BYTES_MAX) {
        return DECREE_EKEY_TOO_LONG;
    }
    if (r->ignore_value && r->value.len != 0) {
        return DECREE_EVALUE_PROVIDED;
    }
    if (r->ignore_lease && r->lease != 0) {
        return DECREE_ELEASE_PROVIDED;
    }
    return 0;
}

int delete_request_check(const struct delete_request *r)
{
    return r->key.len == 0 ? DECREE_EEMPTY_KEY : 0;
}

/* ---- the shape of a txn ---- */

static int check_shape(const struct txn_request *t, size_t ops_left, int depth);

static int check_op(const struct txn_op *op, size_t ops_left, int depth)
{
    switch (op->kind) {
    case OP_RANGE:
        return range_request_check(&op->range);
    case OP_PUT:
        return put_request_check(&op->put);
    case OP_DELETE:
        return delete_request_check(&op->del);
    case OP_TXN:
        return check_shape(op->txn, ops_left, depth);
    case OP_NONE:
        break;
    }
    return DECREE_EKEY_NOT_FOUND;
}

static int check_list(const struct txn_op *ops, size_t n, size_t ops_left, int depth)
{
    for (size_t i = 0; i < n; i++) {
        int r = check_op(&ops[i], ops_left, depth);

        if (r < 0) {
            return r;
        }
    }
    return 0;
}

/* The longest of the three lists counts against the limit. All nested txns share the rest. */
static int check_shape(const struct txn_request *t, size_t ops_left, int depth)
{
    size_t ops = MAX(t->n_compares, MAX(t->n_success, t->n_failure));
    int r;

    if (ops > ops_left || depth >= TXN_DEPTH_MAX) {
        return DECREE_ETOO_MANY_OPS;
    }
    for (size_t i = 0; i < t->n_compares; i++) {
        if (t->compares[i].key.len == 0) {
            return DECREE_EEMPTY_KEY;
        }
    }
    r = check_list(t->success, t->n_success, ops_left - ops, depth + 1);
    return r < 0 ? r : check_list(t->failure, t->n_failure, ops_left - ops, depth + 1);
}

static bool needs_search(const struct txn_op *op)
{
    return op->kind == OP_RANGE ? op->range.range_end.len != 0 || op->range.revision > 0
                                : op->kind == OP_PUT && op->put.ignore_value;
}

/* See TXN_SEARCHES_MAX. */
static size_t searches_in_txn(const struct txn_request *t)
{
    size_t n = 0;

    for (size_t i = 0; i < t->n_compares; i++) {
        n += t->compares[i].range_end.len != 0;
    }
    for (size_t i = 0; i < t->n_success + t->n_failure; i++) {
        const struct txn_op *op = i < t->n_success ? &t->success[i] : &t->failure[i - t->n_success];

        n += op->kind == OP_TXN ? searches_in_txn(op->txn) : needs_search(op);
    }
    return n;
}

/* ---- conflicts between the operations of a txn ----
 * A txn must not put the same key twice, nor put and delete it. An operation with a nested txn
 * touches the keys of that txn. As in etcd there are three exceptions:
 *   - The two lists of a txn may touch the same keys, since only one of them runs.
 *   - A nested put conflicts only with nested deletes of earlier operations.
 *   - Deletes "from this key on" never conflict. Programs delete everything and then put new keys.
 *
 * The check turns each put and each deleted interval into points on the line of keys and sorts
 * them. Then one pass over the points knows at each put which deletes are open. */

enum touch_kind { /* in the order in which points at the same key count */
    TOUCH_END,    /* before this key: the end of a deleted interval */
    TOUCH_BEGIN,
    TOUCH_PUT,
    TOUCH_END_AFTER, /* behind this key: the end of a single deleted key */
};

struct touch {
    struct bytes key; /* borrowed from the request */
    uint16_t kind;    /* enum touch_kind */
    uint16_t nested;  /* by a nested txn */
    uint32_t item;    /* index of the operation in the checked list */
};

struct touches {
    struct touch *v; /* owned */
    size_t n, cap;
};

static void touch_add(struct touches *t, struct bytes key, enum touch_kind kind, size_t item)
{
    t->v = xgrow(t->v, t->n, &t->cap, sizeof(*t->v));
    t->v[t->n++] = (struct touch){key, (uint16_t)kind, 0, (uint32_t)item};
}

static void touch_add_delete(struct touches *t, const struct delete_request *del, size_t item)
{
    struct key_range range = key_range_parse(del->key, del->range_end);

    if (range.kind == KEY_SINGLE) {
        touch_add(t, range.start, TOUCH_BEGIN, item);
        touch_add(t, range.start, TOUCH_END_AFTER, item);
    } else if (range.kind == KEY_INTERVAL && !key_range_is_empty(&range)) {
        touch_add(t, range.start, TOUCH_BEGIN, item);
        touch_add(t, range.end, TOUCH_END, item);
    }
}

static int touch_cmp(const void *a, const void *b)
{
    const struct touch *x = a, *y = b;
    int c = bytes_cmp(x->key, y->key);

    if (c == 0) {
        c = (x->kind > y->kind) - (x->kind < y->kind);
    }
    return c != 0 ? c : (x->item > y->item) - (x->item < y->item);
}

/* open[0] counts the open deletes of the list itself, open[i + 1] the deletes nested in operation
 * i. A put conflicts with all open deletes below its bound. */
static int sweep(struct touch *v, size_t n, size_t n_ops)
{
    uint32_t open[TXN_OPS_CEILING + 1];
    size_t n_open = 0;

    decree_assert(n_ops < ARRAY_SIZE(open));
    memset(open, 0, (n_ops + 1) * sizeof(*open));
    qsort(v, n, sizeof(*v), touch_cmp);
    for (size_t i = 0; i < n; i++) {
        const struct touch *t = &v[i];
        size_t slot = t->nested ? t->item + 1u : 0;
        size_t bound = t->nested ? t->item + 1u : n_ops + 1;

        decree_assert(slot <= n_ops);
        switch ((enum touch_kind)t->kind) {
        case TOUCH_BEGIN:
            open[slot]++;
            n_open++;
            break;
        case TOUCH_END:
        case TOUCH_END_AFTER:
            open[slot]--;
            n_open--;
            break;
        case TOUCH_PUT:
            if (i > 0 && v[i - 1].kind == TOUCH_PUT && v[i - 1].item != t->item &&
                bytes_eq(v[i - 1].key, t->key)) {
                return DECREE_EDUPLICATE_KEY;
            }
            for (size_t s = 0; n_open > 0 && s < bound; s++) {
                if (open[s] != 0) {
                    return DECREE_EDUPLICATE_KEY;
                }
            }
            break;
        }
    }
    return 0;
}

static int check_duplicates(const struct txn_op *ops, size_t n, struct touches *t);

/* Adds the keys of both lists of a nested txn, as keys of operation `item`. */
static int check_nested(const struct txn_request *txn, size_t item, struct touches *t)
{
    size_t from = t->n;
    int r = check_duplicates(txn->success, txn->n_success, t);

    if (r == 0) {
        r = check_duplicates(txn->failure, txn->n_failure, t);
    }
    for (size_t i = from; i < t->n; i++) {
        t->v[i].nested = 1;
        t->v[i].item = (uint32_t)item;
    }
    return r;
}

/* Adds the keys of the list to t, and checks them for conflicts. */
static int check_duplicates(const struct txn_op *ops, size_t n, struct touches *t)
{
    size_t from = t->n;
    int r = 0;

    for (size_t i = 0; i < n && r == 0; i++) {
        if (ops[i].kind == OP_PUT) {
            touch_add(t, ops[i].put.key, TOUCH_PUT, i);
        } else if (ops[i].kind == OP_DELETE) {
            touch_add_delete(t, &ops[i].del, i);
        } else if (ops[i].kind == OP_TXN) {
            r = check_nested(ops[i].txn, i, t);
        }
    }
    return r < 0 || n < 2 || t->n - from < 2 ? r : sweep(t->v + from, t->n - from, n);
}

/* The single key that an operation writes, or no bytes. */
static struct bytes written_key(const struct txn_op *op)
{
    if (op->kind == OP_DELETE && op->del.range_end.len == 0) {
        return op->del.key;
    }
    return op->kind == OP_PUT ? op->put.key : (struct bytes){0};
}

/* Most lists write a few different keys. They need no sorting. */
static bool are_few_and_apart(const struct txn_op *ops, size_t n)
{
    bool ret = n <= 4;

    for (size_t i = 0; i < n && ret; i++) {
        ret = written_key(&ops[i]).len != 0;
        for (size_t j = 0; j < i && ret; j++) {
            ret = !bytes_eq(written_key(&ops[i]), written_key(&ops[j]));
        }
    }
    return ret;
}

static int check_conflicts(const struct txn_op *ops, size_t n)
{
    struct touches touches = {0};
    int r = are_few_and_apart(ops, n) ? 0 : check_duplicates(ops, n, &touches);

    free(touches.v);
    return r;
}

/* The longest sum of lists from a txn down to a nested txn, as check_shape counts. */
static size_t ops_in_txn(const struct txn_request *t)
{
    size_t nested = 0;

    for (size_t i = 0; i < t->n_success + t->n_failure; i++) {
        const struct txn_op *op = i < t->n_success ? &t->success[i] : &t->failure[i - t->n_success];
        size_t n = op->kind == OP_TXN ? ops_in_txn(op->txn) : 0;

        nested = MAX(nested, n);
    }
    return nested + MAX(t->n_compares, MAX(t->n_success, t->n_failure));
}

static size_t ops_needed(const struct txn_request *t)
{
    size_t ops = ops_in_txn(t), searches = searches_in_txn(t);

    return searches > TXN_SEARCHES_MAX ? MAX(ops, searches) : ops;
}

static int check_txn(const struct txn_request *t, size_t ops_max)
{
    int r = check_shape(t, ops_max, 0);

    r = r == 0 && ops_needed(t) > ops_max ? DECREE_ETOO_MANY_OPS : r;
    r = r == 0 ? check_conflicts(t->success, t->n_success) : r;
    return r == 0 ? check_conflicts(t->failure, t->n_failure) : r;
}

int txn_request_check(const struct txn_request *t)
{
    return check_txn(t, TXN_OPS_MAX);
}

/* ---- kinds of txns ---- */

static bool list_is_readonly(const struct txn_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (ops[i].kind == OP_PUT || ops[i].kind == OP_DELETE ||
            (ops[i].kind == OP_TXN && !txn_request_is_readonly(ops[i].txn))) {
            return false;
        }
    }
    return true;
}

bool txn_request_is_readonly(const struct txn_request *t)
{
    return list_is_readonly(t->success, t->n_success) && list_is_readonly(t->failure, t->n_failure);
}

static bool list_is_serializable(const struct txn_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        bool ok = (ops[i].kind == OP_RANGE && ops[i].range.serializable) ||
            (ops[i].kind == OP_TXN && txn_request_is_serializable(ops[i].txn));

        if (!ok) {
            return false;
        }
    }
    return true;
}

bool txn_request_is_serializable(const struct txn_request *t)
{
    return list_is_serializable(t->success, t->n_success) &&
        list_is_serializable(t->failure, t->n_failure);
}

struct txn_summary txn_request_summarize(const struct txn_request *t)
{
    struct txn_summary s = {
        .is_known = true, .status = check_txn(t, TXN_OPS_CEILING), .ops = ops_needed(t)};

    s.is_readonly = txn_request_is_readonly(t);
    s.is_serializable = txn_request_is_serializable(t);
    return s;
}
