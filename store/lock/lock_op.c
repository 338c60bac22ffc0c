/* An operation has one call or one watcher in the store at a time. A waiter's way:
 *
 *     GRANTING -> JOINING -> CHECKING -> done        cancelled or failed: LEAVING
 *                              ^  v
 *                             WAITING
 *
 * A waiter watches only the key before its own, so a handover wakes a single waiter. An event
 * never grants the lock: the key before may have been a waiter too, and this member may lag. Only
 * a linearizable read grants it, by finding the waiter's key and no older key at one revision.
 *
 * An observer alternates between READING and OBSERVING. All other verbs are a single call. */
#include "lock_op.h"

#include <assert.h>
#include <inttypes.h>

#include "alloc.h"
#include "auth_check.h"
#include "buggify.h"

enum {
    LEASE_TTL_S = 60, /* as in etcd */
    /* A delete may wake thousands of waiters, and a broken connection may cancel thousands.
     * Their calls take turns, or the store would refuse them. */
    PACED_CALLS_MAX = 128,
    /* No client pays for a cancelled waiter. Beyond this sum its key stays until its lease ends. */
    LEAVING_BYTES_MAX = 32 * 1024 * 1024,
};

enum state {
    GRANTING,  /* a lease for a request without a lease */
    JOINING,   /* puts the caller's key */
    CHECKING,  /* reads the key before the caller's key */
    WAITING,   /* watches the key before */
    LEAVING,   /* deletes the key of a waiter without a caller */
    WRITING,   /* Unlock, Proclaim, Resign */
    READING,   /* reads the first key */
    OBSERVING, /* watches the first key, or the empty queue */
};

/* What the store has of an operation. */
enum engagement { NOTHING, CALL, PACED_CALL, WATCHER };

struct locks {
    struct store *store;
    struct list due;     /* lock_op.due: calls waiting for their turn */
    struct list leaving; /* lock_op.leaving; owned */
    size_t n_paced, leaving_bytes;
};

struct lock_op {
    struct locks *locks;
    enum lock_verb verb;
    enum state state;
    enum engagement engagement;
    const struct lock_callbacks *cb; /* NULL: the caller is gone */
    void *data;
    struct list due, leaving;
    size_t leaving_bytes;

    char *user; /* owned */
    struct strbuf prefix, prefix_end, key;
    struct bytes value;
    struct arena value_memory;
    int64_t lease;
    int64_t created;         /* create revision of key */
    struct store_header put; /* of the put in JOINING; revision 0: none yet */
    struct kv found;         /* result of the last read; empty key: none */
    struct strbuf found_key;
    struct buf *found_value; /* owned, or NULL */
    int64_t reported;        /* an observer's last news, by mod revision */

    struct store_call call;
    struct compare compares[2];
    struct txn_op ops[2];
    struct txn_request nested;
    struct watcher watcher;
};
static_assert(sizeof(struct lock_op) <= LOCK_OP_BYTES, "budgets count all of an operation");

static bool is_waiter(const struct lock_op *op)
{
    decree_assert(op->verb <= LOCK_OBSERVE);
    return op->verb == LOCK_LOCK || op->verb == LOCK_CAMPAIGN;
}

static size_t key_bytes(const struct lock_op *op)
{
    decree_assert(op->prefix.len > 0 && op->prefix.len == op->prefix_end.len);
    return op->prefix.cap + op->prefix_end.cap + op->key.cap + op->found_key.cap;
}

/* ---- requests to the store ---- */

/* A txn: runs `then` if this revision of the caller's key is as expected. */
static void ask_if(
    struct lock_op *op, enum compare_target target, int64_t revision, struct txn_op then)
{
    decree_assert(target == COMPARE_CREATE || target == COMPARE_MOD);
    op->compares[0] = (struct compare){.result = COMPARE_EQUAL,
        .target = target,
        .key = strbuf_bytes(&op->key),
        .number = revision};
    op->ops[0] = then;
    op->call.kind = STORE_TXN;
    op->call.txn = (struct txn_request){
        .compares = op->compares, .n_compares = 1, .success = op->ops, .n_success = 1};
}

static struct txn_op put_key(const struct lock_op *op)
{
    decree_assert(op->state == JOINING || op->verb == LOCK_PROCLAIM);
    return (struct txn_op){.kind = OP_PUT,
        .put = {.key = strbuf_bytes(&op->key), .value = op->value, .lease = op->lease}};
}

static struct txn_op delete_key(const struct lock_op *op)
{
    decree_assert(op->state == LEAVING || op->state == WRITING);
    return (struct txn_op){.kind = OP_DELETE, .del = {.key = strbuf_bytes(&op->key)}};
}

static struct range_request end_of_queue(const struct lock_op *op, enum sort_order order)
{
    decree_assert(order != SORT_NONE);
    return (struct range_request){.key = strbuf_bytes(&op->prefix),
        .range_end = strbuf_bytes(&op->prefix_end),
        .limit = 1,
        .sort_order = order,
        .sort_target = SORT_CREATE};
}

/* An existing key keeps its place. It is written all the same: see ask_to_leave. */
static void ask_to_join(struct lock_op *op)
{
    decree_assert(op->lease != 0);
    strbuf_clear(&op->key);
    strbuf_append_bytes(&op->key, strbuf_bytes(&op->prefix));
    strbuf_printf(&op->key, "%s%" PRIx64, op->lease < 0 ? "-" : "", /* as Go prints it */
        op->lease < 0 ? -(uint64_t)op->lease : (uint64_t)op->lease);
    op->call.kind = STORE_PUT;
    op->call.put = put_key(op).put;
    op->call.put.prev_kv = true;
}

static void ask_for_key_before(struct lock_op *op)
{
    struct txn_op read = {.kind = OP_RANGE, .range = end_of_queue(op, SORT_DESCEND)};

    decree_assert(op->created > 1); /* a maximum of 0 would mean: any revision */
    read.range.max_create_revision = op->created - 1;
    read.range.keys_only = true;
    ask_if(op, COMPARE_CREATE, op->created, read);
}

/* A client that loses its member calls again with the same lease, so two calls may share a key.
 * The end of one call must not take away a lock that the other call has granted. A later call has
 * changed the mod revision. An earlier call can have granted the lock only if the key is first. */
static void ask_to_leave(struct lock_op *op)
{
    struct txn_op leave = delete_key(op);

    decree_assert(op->cb == NULL && op->put.revision >= op->created);
    if (op->put.revision != op->created) {
        op->compares[1] = (struct compare){.result = COMPARE_GREATER,
            .target = COMPARE_CREATE,
            .key = strbuf_bytes(&op->prefix),
            .range_end = strbuf_bytes(&op->prefix_end),
            .number = op->created - 1};
        op->ops[1] = leave;
        op->nested = (struct txn_request){
            .compares = &op->compares[1], .n_compares = 1, .failure = &op->ops[1], .n_failure = 1};
        leave = (struct txn_op){.kind = OP_TXN, .txn = &op->nested};
    }
    ask_if(op, COMPARE_MOD, op->put.revision, leave);
}

static void submit(struct lock_op *op, enum engagement how)
{
    struct store *store = op->locks->store;
    const struct auth *auth = store_auth(store);

    decree_assert(op->engagement == NOTHING);
    op->engagement = how;
    op->locks->n_paced += how == PACED_CALL;
    op->call.by = (struct requester){
        .user = op->user, .auth_revision = auth_is_enabled(auth) ? auth_revision(auth) : 0};
    store_submit(store, &op->call);
}

static void submit_due(struct locks *l)
{
    size_t most = BUGGIFY("lock_calls_few") ? 1 : PACED_CALLS_MAX;

    decree_assert(l->n_paced <= PACED_CALLS_MAX);
    while (l->n_paced < most && !list_empty(&l->due)) {
        struct lock_op *op = list_entry(l->due.next, struct lock_op, due);

        list_del(&op->due);
        submit(op, PACED_CALL);
    }
}

/* Takes back the call or the watcher. */
static void withdraw(struct lock_op *op)
{
    decree_assert(op->engagement == NOTHING || list_empty(&op->due));
    if (op->engagement == WATCHER) {
        store_watch_remove(op->locks->store, &op->watcher);
    } else if (op->engagement != NOTHING) {
        store_cancel(op->locks->store, &op->call);
    }
    op->locks->n_paced -= op->engagement == PACED_CALL;
    op->engagement = NOTHING;
    list_del(&op->due);
}

/* Enters a state with a call. */
static void ask(struct lock_op *op, enum state state)
{
    decree_assert(state != WAITING && state != OBSERVING);
    withdraw(op);
    op->state = state;
    op->found = (struct kv){0};
    if (state == GRANTING) {
        op->call.kind = STORE_LEASE_GRANT;
        op->call.lease_grant = (struct lease_grant_request){.ttl = LEASE_TTL_S};
    } else if (state == JOINING) {
        ask_to_join(op);
    } else if (state == CHECKING) {
        ask_for_key_before(op);
    } else if (state == LEAVING) {
        ask_to_leave(op);
    } else if (state == READING) {
        op->call.kind = STORE_RANGE;
        op->call.range = end_of_queue(op, SORT_ASCEND);
    } else if (op->verb == LOCK_UNLOCK) {
        op->call.kind = STORE_DELETE;
        op->call.del = delete_key(op).del;
    } else {
        ask_if(op, COMPARE_CREATE, op->created,
            op->verb == LOCK_RESIGN ? delete_key(op) : put_key(op));
    }
    if (state == CHECKING || state == LEAVING || op->verb == LOCK_OBSERVE) {
        list_add_tail(&op->locks->due, &op->due);
        submit_due(op->locks);
    } else {
        submit(op, CALL);
    }
}

/* Enters a state with a watcher: of the found key, or else of the whole queue. */
static void watch_after(struct lock_op *op, enum state state, int64_t revision)
{
    bool is_empty = op->found.key.len == 0;

    decree_assert(op->engagement == NOTHING && (state == OBSERVING || !is_empty));
    op->state = state;
    op->engagement = WATCHER;
    op->watcher.key = is_empty ? strbuf_bytes(&op->prefix) : op->found.key;
    op->watcher.range_end = is_empty ? strbuf_bytes(&op->prefix_end) : (struct bytes){0};
    op->watcher.start_revision = revision + 1;
    op->watcher.no_put = state == WAITING;
    op->watcher.copies = state == OBSERVING;
    store_watch_add(op->locks->store, &op->watcher);
    kv_drop_value(&op->found);
    op->found_value = buf_unref(op->found_value);
    op->cb->waits(op->data, key_bytes(op));
}

/* ---- the end ---- */

static void op_free(struct lock_op *op)
{
    decree_assert(op->cb == NULL && op->locks->leaving_bytes >= op->leaving_bytes);
    withdraw(op);
    op->locks->leaving_bytes -= op->leaving_bytes;
    list_del(&op->leaving);
    strbuf_deinit(&op->prefix);
    strbuf_deinit(&op->prefix_end);
    strbuf_deinit(&op->key);
    arena_deinit(&op->value_memory);
    strbuf_deinit(&op->found_key);
    buf_unref(op->found_value);
    free(op->user);
    free(op);
}

/* A put under way cannot be taken back: the waiter leaves after its reply. */
struct lock_op *lock_op_cancel(struct lock_op *op)
{
    struct locks *l = op->locks;
    size_t bytes = sizeof(*op) + key_bytes(op) + op->value_memory.used;
    bool is_joining = op->state == JOINING && op->engagement == CALL;

    decree_assert(op->cb != NULL);
    op->cb = NULL;
    if ((!is_joining && op->put.revision == 0) || l->leaving_bytes + bytes > LEAVING_BYTES_MAX) {
        op_free(op);
        submit_due(l);
        return NULL;
    }
    op->leaving_bytes = bytes;
    l->leaving_bytes += bytes;
    list_add_tail(&l->leaving, &op->leaving);
    if (!is_joining) {
        ask(op, LEAVING);
    }
    return NULL;
}

static void finish(struct lock_op *op, int status, struct store_header header)
{
    struct kv own = {
        .key = strbuf_bytes(&op->key), .create_revision = op->created, .lease = op->lease};
    struct lock_reply reply = {.header = header,
        .name = bytes_make(op->prefix.data, op->prefix.len - 1),
        .kv = op->verb == LOCK_LEADER ? op->found : own};

    decree_assert(op->engagement == NOTHING);
    if (op->cb != NULL) {
        op->cb->done(op->data, status, &reply);
    }
    if (op->cb != NULL && status < 0) {
        (void)lock_op_cancel(op);
    } else {
        op->cb = NULL;
        op_free(op);
    }
}

/* ---- steps ---- */

static void keep_found(struct lock_op *op, const struct kv *kvs, size_t n)
{
    decree_assert(n <= 1 && op->engagement != WATCHER); /* a watcher borrows found_key */
    if (n == 1) {
        strbuf_clear(&op->found_key);
        strbuf_append_bytes(&op->found_key, kvs->key);
        buf_unref(op->found_value);
        op->found_value = kvs->shared != NULL ? buf_ref(kvs->shared) : buf_copy(kvs->value);
        op->found = *kvs;
        op->found.key = strbuf_bytes(&op->found_key);
        op->found.value = buf_bytes(op->found_value);
    }
}

static void report(struct lock_op *op, const struct kv *kv, int64_t revision)
{
    struct lock_reply reply = {.header = store_header(op->locks->store), .kv = *kv};

    decree_assert(op->verb == LOCK_OBSERVE);
    reply.header.revision = revision;
    op->reported = kv->mod_revision;
    op->cb->leader(op->data, &reply);
}

/* The txn has just passed a check in the store, so the rights of the user are merged. */
static void after_check(struct lock_op *op, const struct store_reply *reply)
{
    int status = reply->txn.succeeded ? lock_op_check_rights(op) : LOCK_KEY_GONE;

    decree_assert(reply->header.revision >= op->put.revision);
    if (reply->txn.succeeded && !reply->txn.ops[0].range.in_parts) {
        keep_found(op, reply->txn.ops[0].range.kvs, reply->txn.ops[0].range.n_kvs);
    }
    if (status == 0 && op->found.key.len != 0) {
        watch_after(op, WAITING, reply->header.revision);
    } else {
        finish(op, status, op->verb == LOCK_CAMPAIGN ? op->put : reply->header); /* as in etcd */
    }
}

static void after_read(struct lock_op *op, const struct store_reply *reply)
{
    decree_assert(!is_waiter(op));
    keep_found(op, reply->range.kvs, reply->range.n_kvs);
    if (op->verb == LOCK_LEADER) {
        finish(op, op->found.key.len != 0 ? 0 : LOCK_QUEUE_EMPTY, reply->header);
        return;
    }
    if (op->found.key.len != 0 && op->found.mod_revision != op->reported) {
        report(op, &op->found, reply->header.revision);
    }
    watch_after(op, OBSERVING, reply->header.revision);
}

/* The call of the present state has succeeded. */
static void step(struct lock_op *op, const struct store_reply *reply)
{
    switch (op->state) {
    case GRANTING:
        op->lease = reply->lease.id;
        ask(op, is_waiter(op) ? JOINING : WRITING);
        break;
    case JOINING:
        op->put = reply->header;
        op->created = reply->put.has_prev ? reply->put.prev.create_revision : op->put.revision;
        arena_deinit(&op->value_memory);
        op->value = (struct bytes){0};
        ask(op, op->cb != NULL ? CHECKING : LEAVING);
        break;
    case CHECKING:
        after_check(op, reply);
        break;
    case READING:
        after_read(op, reply);
        break;
    default:
        decree_assert(op->state == WRITING || op->state == LEAVING);
        finish(op, op->verb == LOCK_PROCLAIM && !reply->txn.succeeded ? LOCK_KEY_GONE : 0,
            reply->header);
        break;
    }
}

/* Waiters and observers outlast elections. These errors take time, so no busy loop arises. */
static bool tries_again(const struct lock_op *op, int status)
{
    bool passes = status == DECREE_ELEADER_CHANGED || status == DECREE_ETIMEOUT ||
        status == DECREE_ETIMEOUT_LEADER_FAIL || status == DECREE_ETIMEOUT_CONNECTION ||
        status == DECREE_ETIMEOUT_APPLIED || status == DECREE_ECOMPACTED;

    decree_assert(status < 0);
    return status == DECREE_EAUTH_OLD_REVISION ||
        (passes && (op->state == CHECKING || op->state == LEAVING || op->verb == LOCK_OBSERVE));
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct lock_op *op = container_of(call, struct lock_op, call);
    struct locks *l = op->locks;

    decree_assert(op->engagement == CALL || op->engagement == PACED_CALL);
    l->n_paced -= op->engagement == PACED_CALL;
    op->engagement = NOTHING;
    if (status == 0) {
        step(op, reply);
    } else if (tries_again(op, status)) {
        ask(op, op->state);
    } else {
        finish(op, status, (struct store_header){0});
    }
    submit_due(l);
}

/* With this callback the store searches a long queue in slices. */
static bool on_part(struct store_call *call, const struct store_part *part)
{
    decree_assert(call->kind == STORE_RANGE || call->kind == STORE_TXN);
    keep_found(container_of(call, struct lock_op, call), part->kvs, part->n);
    return true;
}

static bool on_events(
    struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision _unused_)
{
    struct lock_op *op = container_of(w, struct lock_op, watcher);

    decree_assert(op->engagement == WATCHER);
    if (op->state == WAITING) {
        ask(op, CHECKING);
        return true;
    }
    for (size_t i = 0; i < n; i++) {
        const struct kv *kv = &events[i]->kv;

        if (events[i]->is_delete) {
            op->reported = 0;
            ask(op, READING);
            break;
        }
        if (op->found.key.len == 0) { /* the first key of an empty queue leads */
            withdraw(op);
            keep_found(op, kv, 1);
            report(op, kv, kv->mod_revision);
            watch_after(op, OBSERVING, kv->mod_revision);
            break;
        }
        report(op, kv, kv->mod_revision);
    }
    return true;
}

/* No decision needs a complete revision. */
static bool on_events_part(struct watcher *w, struct watch_event *const *events, size_t n)
{
    decree_assert(n > 0);
    return on_events(w, events, n, events[0]->kv.mod_revision);
}

/* The awaited delete may be among the compacted revisions. */
static void on_compacted(struct watcher *w, enum watch_end why)
{
    struct lock_op *op = container_of(w, struct lock_op, watcher);

    decree_assert(why == WATCH_COMPACTED && op->engagement == WATCHER);
    MARK("lock_watch_compacted");
    op->engagement = NOTHING;
    ask(op, op->state == WAITING ? CHECKING : READING);
}

static bool is_ready(struct watcher *w)
{
    const struct lock_op *op = container_of(w, struct lock_op, watcher);

    decree_assert(op->engagement == WATCHER && op->cb != NULL);
    return op->state == WAITING || op->cb->has_room(op->data);
}

/* ---- for the caller ---- */

struct lock_op *lock_op_start(
    struct locks *l, const struct lock_request *r, const struct lock_callbacks *cb, void *data)
{
    static const struct watch_ops watch_ops = {
        .events = on_events, .part = on_events_part, .end = on_compacted, .ready = is_ready};
    struct lock_op *op = xmalloc(sizeof(*op));

    decree_assert(cb->done != NULL && (r->verb != LOCK_OBSERVE || cb->leader != NULL));
    *op = (struct lock_op){.locks = l,
        .verb = r->verb,
        .cb = cb,
        .data = data,
        .user = r->user != NULL ? xstrdup(r->user) : NULL,
        .lease = r->lease,
        .created = r->revision,
        .call = {.cb = on_reply, .part = on_part, .owner = r->owner},
        .watcher = {.ops = &watch_ops}};
    list_init(&op->due);
    list_init(&op->leaving);
    strbuf_append_bytes(&op->prefix, r->name);
    strbuf_append_char(&op->prefix, '/');
    strbuf_append_bytes(&op->prefix_end, r->name);
    strbuf_append_char(&op->prefix_end, '/' + 1);
    strbuf_append_bytes(&op->key, r->key);
    if (r->value_memory != NULL && r->value.len >= SHARED_VALUE_BYTES) {
        arena_take_over(&op->value_memory, r->value_memory);
        op->value = r->value;
    } else if (r->value.len != 0) {
        op->value = arena_copy(&op->value_memory, r->value);
    }
    if (r->verb == LOCK_LEADER || r->verb == LOCK_OBSERVE) {
        ask(op, READING);
    } else if (r->lease == 0 && (is_waiter(op) || r->verb == LOCK_PROCLAIM)) {
        ask(op, GRANTING);
    } else {
        ask(op, is_waiter(op) ? JOINING : WRITING);
    }
    return op;
}

void lock_op_resume(struct lock_op *op)
{
    decree_assert(op->cb != NULL);
    if (op->engagement == WATCHER) {
        store_watch_resume(op->locks->store, &op->watcher);
    }
}

int lock_op_check_rights(const struct lock_op *op)
{
    struct auth *a = store_auth(op->locks->store);
    int err;

    decree_assert(op->put.revision != 0 || op->verb == LOCK_OBSERVE);
    if (op->user == NULL) {
        return auth_is_enabled(a) ? DECREE_EUSER_EMPTY : 0;
    }
    err = auth_check_keys(
        a, op->user, AUTH_READ, strbuf_bytes(&op->prefix), strbuf_bytes(&op->prefix_end));
    if (err == 0 && is_waiter(op)) {
        err = auth_check_keys(a, op->user, AUTH_WRITE, strbuf_bytes(&op->key), (struct bytes){0});
    }
    return err;
}

struct locks *locks_new(struct store *store)
{
    struct locks *l = xcalloc(1, sizeof(*l));

    decree_assert(store != NULL);
    l->store = store;
    list_init(&l->due);
    list_init(&l->leaving);
    return l;
}

struct locks *locks_free(struct locks *l)
{
    list_for_each_safe (it, &l->leaving) {
        op_free(list_entry(it, struct lock_op, leaving));
    }
    decree_assert(l->n_paced == 0 && list_empty(&l->due));
    free(l);
    return NULL;
}

bool locks_are_leaving(const struct locks *l)
{
    decree_assert(list_empty(&l->leaving) == (l->leaving_bytes == 0));
    return !list_empty(&l->leaving);
}
