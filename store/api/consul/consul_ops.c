/* Operations run on a draft, over this member's own state, which may be old. An outcome that writes
 * is proven by the compares of its txn. Any other outcome counts only after a linearizable read. So
 * a write that succeeds costs a single entry of the log, and no round for a read. */
#include "consul_ops.h"

#include <inttypes.h>

#include "consul_draft.h"

/* Results are made in one piece. Larger trees need GET with ?recurse. */
enum { RESULTS_MAX = 8192, RESULTS_BYTES_MAX = 8 << 20 };

struct run {
    struct consul_request *request;
    struct consul_ops *ops;
    const struct consul_op *op;
    const struct txn_op_reply *tree; /* the stored keys for the next get-tree */
    size_t n_listed;
    struct consul_draft draft;
};

static unsigned right_of(enum consul_verb verb)
{
    static const unsigned rights[] = {
#define X(constant, name, right) [KV_##constant] = (right),
        CONSUL_VERBS(X)
#undef X
            [KV_UNKNOWN] = AUTH_WRITE};

    return rights[verb];
}

bool consul_ops_only_read(const struct consul_ops *ops)
{
    for (size_t i = 0; i < ops->n; i++) {
        if (right_of(ops->list[i].verb) != AUTH_READ) {
            return false;
        }
    }
    return true;
}

_printf_(3, 4) static void fail(struct run *x, int status, const char *fmt, ...)
{
    struct consul_ops *ops = x->ops;
    _cleanup_free_ char *what = NULL;
    va_list ap;

    va_start(ap, fmt);
    what = xvasprintf(fmt, ap);
    va_end(ap);
    ops->failures =
        consul_list_grow(x->request, ops->failures, ops->n_failures, sizeof(*ops->failures));
    ops->failures[ops->n_failures++] = (struct consul_failure){.op = (size_t)(x->op - ops->list),
        .what = (const char *)arena_copy(&x->request->scratch, bytes_str(what)).data,
        .status = status};
}

static const char *name_of(const struct run *x)
{
    return (const char *)x->op->key.data + 1;
}

static bool is_too_large(const struct run *x)
{
    return x->n_listed > RESULTS_MAX || x->ops->results_bytes > RESULTS_BYTES_MAX;
}

static void add_result(struct run *x, struct consul_entry e)
{
    struct consul_ops *ops = x->ops;
    bool has_value = x->op->verb == KV_GET || x->op->verb == KV_GET_TREE;

    ops->results_bytes += e.key.len + (has_value ? e.value.len : 0);
    if (ops->wants_results && !is_too_large(x) &&
        consul_may(&x->request->caller, AUTH_READ, e.key)) {
        e.value = has_value ? arena_copy(&x->request->scratch, e.value) : (struct bytes){0};
        ops->results = consul_list_grow(x->request, ops->results, ops->n_results, sizeof(e));
        ops->results[ops->n_results++] = e;
    }
}

/* ---- verbs ---- */

static bool has_index(const struct consul_entry *e, uint64_t index)
{
    return e->mod != CONSUL_NEW_INDEX && (uint64_t)e->mod == index;
}

static void set(struct run *x, struct consul_draft_key *k, const char *session, uint64_t lock_index)
{
    struct consul_entry e = {
        .value = x->op->value, .flags = x->op->flags, .lock_index = lock_index};

    memcpy(e.session, session, strnlen(session, CONSUL_ID_LEN));
    consul_draft_set(k, e);
    add_result(x, k->now);
}

static void lock(struct run *x, struct consul_draft_key *k)
{
    struct consul_request *r = x->request;
    const char *id = x->op->session;
    const struct kv *session = consul_peek(r, CONSUL_SESSIONS, bytes_str(id));
    bool is_free = k->now.session[0] == '\0';

    if (session == NULL || strlen(id) != CONSUL_ID_LEN) {
        fail(x, 500, "invalid session \"%s\"", id);
    } else if (!is_free && strcmp(k->now.session, id) != 0) {
        fail(x, 200, "failed to lock key \"%s\", lock is already held", name_of(x));
    } else {
        consul_txn_expect(r, &x->draft.txn, consul_key(r, "", session->key), session->mod_revision);
        consul_txn_expect(r, &x->draft.txn, consul_key(r, CONSUL_DELAY, x->op->key), 0);
        set(x, k, id, k->now.lock_index + is_free);
    }
}

static void write_key(struct run *x, struct consul_draft_key *k)
{
    const struct consul_op *op = x->op;

    if ((op->verb == KV_LOCK || op->verb == KV_UNLOCK) && op->session[0] == '\0') {
        fail(x, 500, "missing session");
    } else if (op->verb == KV_LOCK) {
        lock(x, k);
    } else if (op->verb == KV_UNLOCK && strcmp(k->now.session, op->session) != 0) {
        fail(x, 200, "failed to unlock key \"%s\", lock isn't held, or is held by another session",
            name_of(x));
    } else if (op->verb == KV_UNLOCK) {
        set(x, k, "", k->now.lock_index);
    } else if (op->verb == KV_CAS && !has_index(&k->now, op->index)) {
        fail(x, 200, "failed to set key \"%s\", index is stale", name_of(x));
    } else if (op->verb == KV_SET || op->verb == KV_CAS) {
        set(x, k, k->now.session, 0);
    } else if (op->verb == KV_DELETE_CAS && k->now.mod != 0 && !has_index(&k->now, op->index)) {
        fail(x, 200, "failed to delete key \"%s\", index is stale", name_of(x));
    } else {
        consul_draft_delete(k);
    }
}

static void read_key(struct run *x, const struct consul_entry *e)
{
    const struct consul_op *op = x->op;

    if (op->verb == KV_CHECK_NOT_EXISTS) {
        if (e->mod != 0) {
            fail(x, 200, "key \"%s\" exists", name_of(x));
        }
    } else if (e->mod == 0 && op->verb == KV_GET) {
        fail(x, 200, "key \"%s\" doesn't exist", name_of(x));
    } else if (e->mod == 0) {
        fail(x, 200, "failed to check %s, key \"%s\" doesn't exist",
            op->verb == KV_CHECK_INDEX ? "index" : "session", name_of(x));
    } else if (op->verb == KV_CHECK_INDEX && !has_index(e, op->index)) {
        fail(x, 200,
            "failed index check for key \"%s\", current modify index %" PRId64 " != %" PRIu64,
            name_of(x), e->mod > 0 ? e->mod : x->request->revision + 1, op->index);
    } else if (op->verb == KV_CHECK_SESSION && strcmp(e->session, op->session) != 0) {
        fail(x, 200, "failed session check for key \"%s\", current session \"%s\" != \"%s\"",
            name_of(x), e->session, op->session);
    } else {
        add_result(x, *e);
    }
}

/* Merges the stored keys with those of the draft. A compare of a range misses deletes, so each key
 * gets a compare of its own. */
static void read_tree(struct run *x, const struct range_reply *stored)
{
    struct consul_request *r = x->request;
    struct consul_draft *d = &x->draft;
    size_t i = 0, j = 0;

    x->n_listed += stored->n_kvs;
    consul_txn_expect_no_put(r, &d->txn, consul_below(r, "", x->op->key));
    while ((i < stored->n_kvs || j < d->n_keys) && !is_too_large(x)) {
        int order = i == stored->n_kvs ? 1
            : j == d->n_keys           ? -1
                                       : bytes_cmp(stored->kvs[i].key, d->keys[j].now.key);

        if (order < 0 && !consul_draft_is_in_deleted_tree(d, stored->kvs[i].key)) {
            struct consul_entry e = consul_entry_peek(r, consul_key(r, "", stored->kvs[i].key));

            consul_txn_expect(r, &d->txn, e.key, e.mod);
            add_result(x, e);
        } else if (order >= 0 && d->keys[j].now.mod != 0 &&
            bytes_starts_with(d->keys[j].now.key, x->op->key)) {
            add_result(x, d->keys[j].now);
        }
        i += order <= 0;
        j += order >= 0;
    }
}

static void run_on_key(struct run *x)
{
    struct consul_draft_key *k = consul_draft_key(&x->draft, x->op->key);

    if (x->op->verb != KV_SET && x->op->verb != KV_DELETE) {
        k->reliance = RELIES_ON_ALL;
    } else if (x->op->verb == KV_SET && x->ops->wants_results && k->reliance != RELIES_ON_ALL) {
        k->reliance = RELIES_ON_IDENTITY;
    }
    if (right_of(x->op->verb) == AUTH_READ) {
        read_key(x, &k->now);
    } else {
        write_key(x, k);
    }
}

static void run_op(struct run *x)
{
    if (x->op->verb == KV_UNKNOWN) {
        fail(x, 500, "unknown KV verb \"%s\"", x->op->verb_name);
    } else if (x->op->verb == KV_GET_TREE) {
        decree_assert(x->tree != NULL);
        read_tree(x, &x->tree++->range);
    } else if (x->op->verb == KV_DELETE_TREE) {
        consul_draft_delete_tree(&x->draft, x->op->key);
    } else {
        run_on_key(x);
    }
}

/* ---- steps ---- */

static bool is_allowed(struct consul_request *r, const struct consul_op *op)
{
    switch (op->verb) {
    case KV_GET_TREE:
        return consul_may_some(&r->caller, AUTH_READ, consul_below(r, "", op->key));
    case KV_DELETE_TREE:
        return consul_may_all(&r->caller, AUTH_WRITE, consul_below(r, "", op->key));
    default:
        return consul_may(&r->caller, right_of(op->verb), op->key);
    }
}

/* As in Consul, these failures hide all others. */
static void admit_op(struct run *x)
{
    const struct consul_op *op = x->op;

    if (op->key.len == 1 && op->verb != KV_DELETE_TREE && op->verb != KV_GET_TREE) {
        fail(x, 400, "Must provide key");
    } else if (!is_allowed(x->request, op)) {
        fail(x, 403, "Permission denied");
    } else if (op->verb == KV_LOCK && op->key.len > CONSUL_LOCKED_KEY_BYTES_MAX + 1) {
        fail(x, 413, "the key of a lock may have %d bytes", CONSUL_LOCKED_KEY_BYTES_MAX);
    } else if (op->verb == KV_LOCK && consul_peek(x->request, CONSUL_DELAY, op->key) != NULL) {
        fail(x, 200, "failed to lock key \"%s\" due to lock delay", name_of(x));
    }
}

static void on_written(struct consul_request *r)
{
    struct consul_ops *ops = r->state;

    for (size_t i = 0; i < ops->n_results; i++) {
        struct consul_entry *e = &ops->results[i];

        e->create = e->create == CONSUL_NEW_INDEX ? r->answer->header.revision : e->create;
        e->mod = e->mod == CONSUL_NEW_INDEX ? r->answer->header.revision : e->mod;
    }
    ops->done(r);
}

static void for_each_op(struct run *x, void (*work)(struct run *x))
{
    for (size_t i = 0; i < x->ops->n; i++) {
        x->op = &x->ops->list[i];
        work(x);
    }
}

static void decide(struct consul_request *r)
{
    struct consul_ops *ops = r->state;
    struct run x = {.request = r, .ops = ops, .draft = {.request = r}};
    bool has_read = r->revision != 0;

    ops->n_results = ops->results_bytes = ops->n_failures = 0;
    x.tree = has_read && r->call.kind == STORE_TXN ? r->answer->txn.ops : NULL;
    for_each_op(&x, admit_op);
    if (ops->n_failures == 0) {
        for_each_op(&x, run_op);
        consul_draft_finish(&x.draft);
    }
    if (is_too_large(&x)) {
        consul_error(r, 413,
            "Transaction reads more than %d keys or %d MiB: use GET /v1/kv/PREFIX?recurse",
            RESULTS_MAX, RESULTS_BYTES_MAX >> 20);
    } else if (ops->n_failures == 0 && x.draft.txn.n_success != 0) {
        consul_txn_submit(r, &x.draft.txn, on_written);
    } else if (has_read) {
        ops->done(r);
    } else {
        consul_look(r, decide);
    }
}

void consul_ops_run(struct consul_request *r, const struct consul_ops *ops)
{
    struct txn_request trees = {0};
    bool only_read = consul_ops_only_read(ops);

    *(struct consul_ops *)consul_state_new(r, sizeof(*ops)) = *ops;
    r->is_stale = r->is_stale && only_read;
    for (size_t i = 0; i < ops->n; i++) {
        if (ops->list[i].verb == KV_GET_TREE) {
            struct txn_op list = {.kind = OP_RANGE, .range = consul_below(r, "", ops->list[i].key)};

            list.range.keys_only = true;
            list.range.limit = RESULTS_MAX + 1;
            list.range.serializable = consul_reads_locally(r);
            consul_txn_add(r, &trees, list);
        }
    }
    if (trees.n_success != 0) {
        consul_txn_submit(r, &trees, decide);
    } else if (!only_read && r->attempts == 0 && consul_can_peek(r)) {
        decide(r);
    } else {
        consul_look(r, decide);
    }
}
