/* Describes each type of entry once, for writing and for reading (wire.h). Encoding costs one
 * allocation. */
#include "entry_codec.h"

#include "alarms.h"

/* No member proposes an empty key, and the keyspace relies on this. */
static void describe_key(struct wire *w, struct bytes *key)
{
    decree_assert(!w->reads || key->len == 0); /* it is read once */
    wire_bytes(w, key);
    wire_require(w, key->len != 0);
}

static void describe_put(struct wire *w, struct put_request *r)
{
    wire_flags(w, 3, (bool *[]){&r->prev_kv, &r->ignore_value, &r->ignore_lease});
    describe_key(w, &r->key);
    wire_bytes(w, &r->value);
    wire_int(w, &r->lease);
    if (w->reads) {
        r->whole = w->whole;
    }
    decree_assert(!w->reads || w->d.bad || r->key.len != 0);
}

static void describe_delete(struct wire *w, struct delete_request *r)
{
    wire_bool(w, &r->prev_kv);
    describe_key(w, &r->key);
    wire_bytes(w, &r->range_end);
    decree_assert(!w->reads || w->d.bad || r->key.len != 0);
}

static void describe_range(struct wire *w, struct range_request *r)
{
    wire_flags(w, 3, (bool *[]){&r->serializable, &r->keys_only, &r->count_only});
    describe_key(w, &r->key);
    wire_bytes(w, &r->range_end);
    wire_int(w, &r->limit);
    wire_int(w, &r->revision);
    wire_below(w, &r->sort_order, SORT_ORDER_END);
    wire_below(w, &r->sort_target, SORT_TARGET_END);
    wire_int(w, &r->min_mod_revision);
    wire_int(w, &r->max_mod_revision);
    wire_int(w, &r->min_create_revision);
    wire_int(w, &r->max_create_revision);
    decree_assert(r->sort_order < SORT_ORDER_END && r->sort_target < SORT_TARGET_END);
}

static void describe_compare(struct wire *w, struct compare *c)
{
    decree_assert(!w->d.bad);
    wire_below(w, &c->result, COMPARE_NOT_EQUAL + 1);
    wire_below(w, &c->target, COMPARE_LEASE + 1);
    describe_key(w, &c->key);
    wire_bytes(w, &c->range_end);
    if (c->target == COMPARE_VALUE) {
        wire_bytes(w, &c->value);
    } else {
        wire_int(w, &c->number);
    }
}

static void describe_txn(struct wire *w, struct txn_request *t, unsigned depth);

static void describe_ops(struct wire *w, struct txn_op **list, size_t *n, unsigned depth)
{
    struct txn_op *ops = wire_list(w, list, n, TXN_OPS_CEILING, w->only_checks ? 0 : sizeof(*ops));

    decree_assert(depth <= TXN_DEPTH_MAX);
    for (size_t i = 0; i < *n && !w->d.bad; i++) {
        struct txn_op *op = w->only_checks ? &(struct txn_op){0} : &ops[i];

        wire_below(w, &op->kind, OP_TXN + 1);
        switch (op->kind) {
        case OP_NONE:
            wire_require(w, false); /* is refused before it is proposed */
            break;
        case OP_RANGE:
            describe_range(w, &op->range);
            break;
        case OP_PUT:
            describe_put(w, &op->put);
            break;
        case OP_DELETE:
            describe_delete(w, &op->del);
            break;
        case OP_TXN:
            if (w->reads) {
                op->txn = arena_calloc(w->arena, 1, sizeof(*op->txn));
            }
            describe_txn(w, op->txn, depth + 1);
            break;
        }
    }
}

/* t is NULL if the arena is full. */
static void describe_txn(struct wire *w, struct txn_request *t, unsigned depth)
{
    decree_assert(depth > 0 && depth <= TXN_DEPTH_MAX + 1);
    if (t == NULL || depth > TXN_DEPTH_MAX) {
        w->d.bad = true;
        return;
    }
    (void)wire_list(w, &t->compares, &t->n_compares, TXN_OPS_CEILING, sizeof(*t->compares));
    for (size_t i = 0; i < t->n_compares && !w->d.bad; i++) {
        describe_compare(w, &t->compares[i]);
    }
    describe_ops(w, &t->success, &t->n_success, depth);
    describe_ops(w, &t->failure, &t->n_failure, depth);
}

static void describe_publish(struct wire *w, struct members_publication *p)
{
    struct bytes *urls;

    wire_u64(w, &p->id);
    wire_u64(w, &p->incarnation);
    wire_bytes(w, &p->name);
    wire_require(w, p->name.len <= MEMBERS_URL_BYTES_MAX);
    urls = wire_list(w, &p->urls, &p->n_urls, MEMBERS_URLS_MAX, sizeof(*urls));
    for (size_t i = 0; i < p->n_urls; i++) {
        wire_bytes(w, &urls[i]);
        wire_require(w, urls[i].len <= MEMBERS_URL_BYTES_MAX);
    }
    decree_assert(!w->reads || p->n_urls <= MEMBERS_URLS_MAX);
}

/* All actions have all fields: such entries are few. */
static void describe_auth(struct wire *w, struct auth_change *c)
{
    wire_below(w, &c->action, AUTH_ACTION_END);
    wire_text(w, &c->name, SIZE_MAX);
    wire_text(w, &c->role, SIZE_MAX);
    wire_text(w, &c->hash, SIZE_MAX);
    wire_bytes(w, &c->secret);
    wire_below(w, &c->rights, 4);
    wire_bytes(w, &c->key);
    wire_bytes(w, &c->range_end);
    decree_assert(c->action < AUTH_ACTION_END);
}

static void describe_body(struct wire *w, struct entry *e)
{
    wire_require(w, e->type != 0 && e->type < ENTRY_TYPE_END);
    switch (e->type) {
    case ENTRY_PUT:
        describe_put(w, &e->put);
        break;
    case ENTRY_DELETE:
        describe_delete(w, &e->del);
        break;
    case ENTRY_TXN:
        describe_txn(w, &e->txn, 1);
        break;
    case ENTRY_COMPACT:
        wire_int(w, &e->compact.revision);
        wire_bool(w, &e->compact.physical);
        break;
    case ENTRY_RAISE:
        wire_require(w, e->is_format_2);
        wire_int(w, &e->compact.revision);
        break;
    case ENTRY_LEASE_GRANT:
        wire_int(w, &e->lease_grant.id);
        wire_int(w, &e->lease_grant.ttl);
        wire_require(w, e->lease_grant.id != 0); /* the proposer chooses the id */
        break;
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_DROP:
        wire_int(w, &e->lease_revoke.id);
        break;
    case ENTRY_LEASE_EXPIRE:
        wire_int(w, &e->lease_expire.id);
        wire_varint(w, &e->lease_expire.term);
        break;
    case ENTRY_PUBLISH:
        describe_publish(w, &e->publish);
        break;
    case ENTRY_ALARM:
        wire_below(w, &e->alarm.action, STORE_ALARM_ACTION_END);
        wire_require(w, e->alarm.action != STORE_ALARM_GET); /* is never proposed */
        alarm_describe(w, &e->alarm.alarm);
        break;
    case ENTRY_AUTH:
        describe_auth(w, &e->auth);
        break;
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_FORMAT_2:
    case ENTRY_TYPE_END:
        decree_assert(w->reads);
        wire_require(w, false);
        break;
    }
}

/* `type` is the last type byte so far: each wrapper ends with the type of its content. */
static void describe_head(struct wire *w, struct entry *e)
{
    unsigned unstamped = e->by.user != NULL ? ENTRY_BY_USER : e->type;
    unsigned stamped = e->time_ms != 0 ? ENTRY_STAMPED : unstamped;
    unsigned type = e->is_format_2 ? ENTRY_FORMAT_2 : stamped;

    decree_assert(w->reads == (e->type == 0));
    wire_below(w, &type, ENTRY_TYPE_END);
    wire_u64(w, &e->id.origin);
    wire_u64(w, &e->id.sequence);
    if (type == ENTRY_FORMAT_2) {
        if (w->reads) {
            e->is_format_2 = true;
        }
        type = stamped;
        wire_below(w, &type, ENTRY_TYPE_END);
    }
    if (type == ENTRY_STAMPED) {
        wire_varint(w, &e->time_ms);
        wire_bytes(w, &e->author);
        type = unstamped;
        wire_below(w, &type, ENTRY_TYPE_END);
    }
    if (type == ENTRY_BY_USER) {
        wire_text(w, &e->by.user, SIZE_MAX);
        wire_varint(w, &e->by.auth_revision);
        type = e->type | (e->by.is_checked ? ENTRY_CHECKED : 0u);
        wire_below(w, &type, ENTRY_CHECKED + ENTRY_TYPE_END);
    }
    if (w->reads) {
        e->by.is_checked = (type & ENTRY_CHECKED) != 0;
        e->type = type & ~(unsigned)ENTRY_CHECKED;
    }
}

static void describe_entry(struct wire *w, void *object)
{
    describe_head(w, object);
    describe_body(w, object);
}

enum entry_type entry_type_of(struct bytes b)
{
    _cleanup_arena_ struct arena arena = {0};
    struct wire w = {.reads = true, .only_checks = true, .arena = &arena, .d = dec_make(b)};
    struct entry e = {0};

    describe_head(&w, &e);
    return w.d.bad ? ENTRY_TYPE_END : e.type;
}

static size_t bytes_max(const struct entry *e)
{
    return e->is_format_2 ? (size_t)REQUEST_BYTES_CEILING : (size_t)REQUEST_BYTES_MAX;
}

int entry_encode(const struct entry *e, struct buf **ret)
{
    uint8_t small[1024]; /* to copy a small entry is quicker than to describe it again */
    struct wire count = {.out = small, .room = sizeof(small)}, fill;

    decree_assert(e->type != 0 && e->type < ENTRY_TYPE_END);
    describe_entry(&count, (void *)(uintptr_t)e);
    if (count.d.bad || count.n > bytes_max(e)) {
        return count.d.bad ? DECREE_EBAD_REQUEST : DECREE_ETOO_LARGE;
    }
    if (count.n <= sizeof(small)) {
        *ret = buf_copy(bytes_make(small, count.n));
        return 0;
    }
    *ret = buf_new(count.n);
    fill = (struct wire){.out = (*ret)->data, .room = count.n};
    describe_entry(&fill, (void *)(uintptr_t)e);
    decree_assert(fill.n == count.n);
    return 0;
}

/* w has the options. */
static int decode(struct bytes b, struct wire w, struct entry *ret)
{
    int err;

    w.reads = true;
    w.d = dec_make(b);
    memset(ret, 0, sizeof(*ret));
    describe_entry(&w, ret);
    err = dec_done(&w.d) ? 0 : DECREE_EBAD_REQUEST;
    decree_assert(err < 0 || (ret->type != 0 && ret->type < ENTRY_TYPE_END));
    if (b.len > bytes_max(ret)) {
        return DECREE_EBAD_REQUEST; /* no snapshot with such a key could be loaded */
    }
    return b.len != 0 && b.data[0] >= ENTRY_TYPE_END ? ENTRY_UNKNOWN_TYPE : err;
}

int entry_decode(struct bytes b, struct arena *arena, struct entry *ret)
{
    decree_assert(b.data != NULL || b.len == 0);
    return decode(b, (struct wire){.arena = arena}, ret);
}

int entry_read(struct buf *payload, struct arena *arena, struct entry *ret)
{
    decree_assert(payload->refs > 0);
    return decode(buf_bytes(payload), (struct wire){.arena = arena, .whole = payload}, ret);
}

int entry_check(const struct raft_entry *e, struct arena *arena, struct entry_id *ret_id)
{
    struct entry entry;
    int err;

    decree_assert(e->payload->refs > 0);
    if (e->type != RAFT_ENTRY_NORMAL) {
        _cleanup_members_ struct members members = {0};
        struct raft_conf conf;

        return members_decode_conf(buf_bytes(e->payload), &conf, &members);
    }
    err = decode(buf_bytes(e->payload), (struct wire){.arena = arena, .only_checks = true}, &entry);
    *ret_id = entry.id;
    return err;
}
