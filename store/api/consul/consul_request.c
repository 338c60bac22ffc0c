/* Attempts and their calls.
 *
 * A request touches side keys, on which its user has no rights. So handlers check the rights
 * themselves, and the store only makes sure that users and roles have not changed since
 * (requester.is_checked). A list takes several turns, and each of them checks that again: a list
 * must never be filtered by rights that are half merged.
 *
 * An attempt is repeated only if it has certainly written nothing. */
#include "consul_request.h"

enum {
    ATTEMPTS_MAX = 200,       /* each loses to another writer of the same keys */
    SLICE_ITEMS = 500,        /* about 5 microseconds each */
    SLICE_BYTES = 256 * 1024, /* of new text and state */
    SCRATCH_KEPT_BYTES = 1024,
};

const char *consul_param(const struct consul_request *r, const char *name)
{
    for (size_t i = 0; i < r->n_params; i++) {
        if (strcmp(r->params[i].name, name) == 0) {
            return r->params[i].value;
        }
    }
    return NULL;
}

/* ---- attempts ---- */

void consul_request_init(
    struct consul_request *r, struct consul *c, const struct consul_owner *owner)
{
    r->consul = c;
    r->owner = owner;
    list_init(&r->yielded);
}

void consul_attempt_end(struct consul_request *r)
{
    list_del(&r->yielded);
    if (r->is_calling) {
        store_cancel(r->consul->store, &r->call);
    }
    if (r->state_deinit != NULL) {
        r->state_deinit(r->state);
    }
    arena_recycle(&r->scratch, SCRATCH_KEPT_BYTES);
    strbuf_deinit(&r->out.text);
    r->out = (struct consul_out){.is_pretty = r->out.is_pretty};
    r->reply = (struct consul_reply){0};
    r->is_calling = false;
    r->state = NULL;
    r->state_deinit = NULL;
    r->state_bytes = 0;
    r->revision = 0;
}

void consul_again(struct consul_request *r)
{
    consul_attempt_end(r);
    if (++r->attempts > ATTEMPTS_MAX) {
        consul_fail(r, DECREE_ETOO_MANY_REQUESTS);
    } else {
        r->owner->again(r);
    }
}

static void run_handler(struct consul_request *r)
{
    if (!r->is_public && !consul_caller_is_known(&r->caller)) {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
    } else {
        r->handler(r);
    }
}

void consul_attempt(struct consul_request *r, struct consul_caller caller)
{
    decree_assert(!r->is_calling && r->state == NULL);
    r->caller = caller;
    if (consul_caller_prepare(&caller)) {
        run_handler(r);
    } else {
        consul_yield(r, run_handler);
    }
}

size_t consul_memory(const struct consul_request *r)
{
    return r->arena.used + r->scratch.used + r->state_bytes + r->out.text.len;
}

void *consul_state_new(struct consul_request *r, size_t size)
{
    decree_assert(r->state_deinit == NULL);
    r->state = arena_calloc(&r->scratch, 1, size);
    return r->state;
}

/* ---- replies ---- */

void consul_reply(struct consul_request *r, int status)
{
    decree_assert(!r->is_calling);
    r->reply.status = status;
    if (r->reply.content_type == NULL) {
        r->reply.content_type = "application/json";
    }
    r->owner->done(r);
}

void consul_reply_bool(struct consul_request *r, bool value)
{
    consul_out_literal(&r->out, NULL, value ? "true" : "false");
    consul_reply(r, 200);
}

void consul_error(struct consul_request *r, int status, const char *fmt, ...)
{
    va_list ap;

    strbuf_clear(&r->out.text);
    va_start(ap, fmt);
    strbuf_vprintf(&r->out.text, fmt, ap);
    va_end(ap);
    r->reply.content_type = "text/plain; charset=utf-8";
    consul_reply(r, status);
}

void consul_fail(struct consul_request *r, int code)
{
    static const struct {
        int code, status;
        const char *text;
    } known[] = {
        {DECREE_EPERMISSION_DENIED, 403, "Permission denied"},
        {DECREE_EAUTH_FAILED, 403, "Permission denied: wrong user name or password"},
        {DECREE_ECERT_REVOKED, 403, "Permission denied: the certificate is revoked"},
        {DECREE_EINVALID_TOKEN, 403, "ACL not found"},
        {DECREE_ENO_LEADER, 500, "No cluster leader"},
        {DECREE_ETOO_LARGE, 413, "Request or reply too large: use fewer keys or smaller values"},
        {DECREE_ETOO_MANY_OPS, 413, "Transaction touches too many keys"},
        {DECREE_EKEY_TOO_LONG, 413, "Key too long"},
        {DECREE_ETOO_MANY_REQUESTS, 429, "Too many requests: try again"},
    };

    consul_attempt_end(r);
    r->reply.code = code;
    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        if (known[i].code == code) {
            consul_error(r, known[i].status, "%s", known[i].text);
            return;
        }
    }
    consul_error(r, 500, "%s", err_text(code));
}

bool consul_catch_up(struct consul_request *r)
{
    struct store *store = r->consul->store;

    if (r->has_caught_up || !store_has_leader(store) || store_is_learner(store)) {
        return false;
    }
    r->caller = (struct consul_caller){.store = store};
    consul_call(r, &(struct store_call){.kind = STORE_AUTH_STATUS}, consul_again);
    return true;
}

void consul_deny(struct consul_request *r, int code)
{
    if (!consul_catch_up(r)) {
        consul_fail(r, code);
    }
}

/* ---- calls ---- */

static bool reads_keys(const struct store_call *c)
{
    return c->kind == STORE_RANGE || (c->kind == STORE_TXN && store_txn_is_readonly(c));
}

static bool writes_keys(const struct store_call *c)
{
    return c->kind == STORE_PUT || (c->kind == STORE_TXN && !store_txn_is_readonly(c));
}

static bool is_linearizable(const struct store_call *c)
{
    return c->kind == STORE_AUTH_STATUS || (c->kind == STORE_RANGE && !c->range.serializable) ||
        (c->kind == STORE_TXN && !txn_request_is_serializable(&c->txn));
}

static void on_failure(struct consul_request *r, int code)
{
    bool wrote = writes_keys(&r->call);

    if (code == DECREE_EAUTH_OLD_REVISION || code == DECREE_EUSER_EMPTY ||
        code == DECREE_ECOMPACTED || code == DECREE_ELEASE_NOT_FOUND ||
        (code == DECREE_ELEADER_CHANGED && !wrote)) {
        consul_again(r);
    } else {
        consul_fail(r, wrote || store_has_leader(r->consul->store) ? code : DECREE_ENO_LEADER);
    }
}

static bool has_rights_at_hand(const struct consul_request *r)
{
    return consul_caller_is_current(&r->caller) && consul_caller_prepare(&r->caller);
}

static bool visit_all(struct consul_request *r, const struct kv *kvs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        r->visit(r, &kvs[i]);
    }
    return r->owner->take(r);
}

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct consul_request *r = call->data;

    if (!has_rights_at_hand(r)) {
        consul_again(r);
        return false;
    }
    return visit_all(r, part->kvs, part->n);
}

static void on_answer(struct store_call *call, int status, const struct store_reply *answer)
{
    struct consul_request *r = call->data;
    bool is_read = reads_keys(call);

    r->is_calling = false;
    if (status < 0) {
        on_failure(r, status);
        return;
    }
    r->answer = answer;
    r->has_caught_up = r->has_caught_up || is_linearizable(call);
    if (is_read && r->revision == 0) {
        r->revision = answer->header.revision;
    }
    if ((call->kind == STORE_TXN && !answer->txn.succeeded) ||
        (is_read && !has_rights_at_hand(r))) {
        consul_again(r);
    } else if (is_read && call->part == NULL && !consul_can_peek(r)) {
        consul_fail(r, store_is_learner(r->consul->store) ? DECREE_ELEARNER : DECREE_ESTOPPED);
    } else if (call->part == NULL || visit_all(r, answer->range.kvs, answer->range.n_kvs)) {
        r->next(r);
    }
}

void consul_call(struct consul_request *r, const struct store_call *call, consul_step next)
{
    decree_assert(!r->is_calling);
    if (!r->owner->take(r)) {
        return;
    }
    r->call = *call;
    r->call.by = r->caller.by;
    r->call.by.is_checked = true;
    r->call.by.is_member = call->kind == STORE_MEMBER_LIST;
    r->call.cb = on_answer;
    r->call.data = r;
    r->call.owner = r->connection;
    r->call.host = r->host;
    r->call.bytes_max = r->consul->request_bytes_max;
    r->next = next;
    r->answer = NULL;
    r->is_calling = true;
    r->has_written = r->has_written || writes_keys(call);
    store_submit(r->consul->store, &r->call);
}

bool consul_reads_locally(const struct consul_request *r)
{
    return r->is_stale || r->has_caught_up;
}

void consul_yield(struct consul_request *r, consul_step next)
{
    r->resumed = next;
    job_list_add(&r->consul->yielded, &r->yielded);
}

static void read_nothing(struct consul_request *r, bool serializable, consul_step next)
{
    const struct store_call call = {
        .kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/"), .serializable = serializable}};

    consul_call(r, &call, next);
}

static void resume(struct list *item)
{
    struct consul_request *r = list_entry(item, struct consul_request, yielded);

    if (!consul_caller_is_current(&r->caller)) {
        consul_again(r);
    } else if (!consul_caller_prepare(&r->caller)) {
        consul_yield(r, r->resumed);
    } else if (r->resumed == run_handler || consul_can_peek(r)) {
        r->resumed(r);
    } else {
        read_nothing(r, true, r->resumed); /* a large txn is at work */
    }
}

void consul_init(struct consul *c, struct jobs *jobs)
{
    list_init(&c->waiting);
    list_init(&c->woken);
    job_list_init(&c->yielded, jobs, resume);
}

void consul_deinit(struct consul *c)
{
    job_cancel(&c->yielded.job);
    consul_tag_cache_deinit(&c->tags);
}

/* The store answers hundreds of such reads in a turn, and each reply may have megabytes. */
static void on_looked(struct consul_request *r)
{
    consul_yield(r, r->resumed);
}

void consul_look(struct consul_request *r, consul_step next)
{
    r->resumed = next;
    read_nothing(r, consul_reads_locally(r), on_looked);
}

void consul_scan(
    struct consul_request *r, struct range_request range, consul_visit visit, consul_step next)
{
    struct store_call call = {.kind = STORE_RANGE, .range = range, .part = on_part};

    call.range.revision = r->revision;
    call.range.serializable = consul_reads_locally(r);
    r->visit = visit;
    consul_call(r, &call, next);
}

static void loop_slice(struct consul_request *r)
{
    size_t end = MIN(r->loop.n, r->loop.at + SLICE_ITEMS), full = consul_memory(r) + SLICE_BYTES;

    while (r->loop.at < end && consul_memory(r) < full) {
        r->loop.item(r, r->loop.at++);
    }
    if (r->loop.at == r->loop.n) {
        r->loop.next(r);
    } else if (r->owner->take(r)) {
        consul_yield(r, loop_slice);
    }
}

void consul_loop(struct consul_request *r, size_t n, consul_item item, consul_step next)
{
    r->loop.at = 0;
    r->loop.n = n;
    r->loop.item = item;
    r->loop.next = next;
    consul_yield(r, loop_slice);
}

/* ---- keys ---- */

static uint8_t *join(struct consul_request *r, struct bytes prefix, struct bytes rest)
{
    uint8_t *key = arena_alloc(&r->scratch, prefix.len + rest.len + 1);

    memcpy(key, prefix.data, prefix.len);
    if (rest.len != 0) {
        memcpy(key + prefix.len, rest.data, rest.len);
    }
    key[prefix.len + rest.len] = 0;
    return key;
}

struct bytes consul_key(struct consul_request *r, const char *prefix, struct bytes rest)
{
    return bytes_make(join(r, bytes_str(prefix), rest), strlen(prefix) + rest.len);
}

struct range_request consul_below(struct consul_request *r, const char *prefix, struct bytes rest)
{
    struct bytes key = consul_key(r, prefix, rest);
    uint8_t *end = join(r, bytes_str(prefix), rest);
    size_t n = key.len;

    decree_assert(n != 0 && end[0] != UINT8_MAX);
    while (end[n - 1] == UINT8_MAX) {
        n--;
    }
    end[n - 1]++;
    return (struct range_request){.key = key, .range_end = bytes_make(end, n)};
}

bool consul_can_peek(struct consul_request *r)
{
    const struct kv *kv;

    return store_peek(r->consul->store, BYTES_LITERAL("/"), &r->scratch, &kv);
}

const struct kv *consul_peek(struct consul_request *r, const char *prefix, struct bytes rest)
{
    const struct kv *kv = NULL;
    bool is_open = store_peek(r->consul->store, consul_key(r, prefix, rest), &r->scratch, &kv);

    decree_assert(is_open);
    return kv;
}
