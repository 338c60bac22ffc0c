/* The writer runs twice over the same entry: first it only counts bytes, then it fills a buffer of
 * this size. So encoding costs one allocation and one copy of the keys and values. */
#include "entry_codec.h"

#include "codec.h"

/* ---- writing ---- */

struct out {
    uint8_t *p; /* NULL: only count */
    size_t n;
    bool too_deep;
};

static void out_u8(struct out *o, uint8_t v)
{
    if (o->p != NULL) {
        o->p[o->n] = v;
    }
    o->n++;
}

static void out_u64(struct out *o, uint64_t v)
{
    if (o->p != NULL) {
        put_u64(o->p + o->n, v);
    }
    o->n += 8;
}

static void out_varint(struct out *o, uint64_t v)
{
    while (v >= 0x80) {
        out_u8(o, (uint8_t)(v | 0x80));
        v >>= 7;
    }
    out_u8(o, (uint8_t)v);
}

/* Requests rarely have negative numbers, so these may take ten bytes. */
static void out_int(struct out *o, int64_t v)
{
    out_varint(o, (uint64_t)v);
}

static void out_bytes(struct out *o, struct bytes b)
{
    out_varint(o, b.len);
    if (o->p != NULL && b.len != 0) {
        memcpy(o->p + o->n, b.data, b.len);
    }
    o->n += b.len;
}

enum put_flag { PUT_PREV_KV = 1, PUT_IGNORE_VALUE = 2, PUT_IGNORE_LEASE = 4, PUT_FLAGS_END = 8 };

static void out_put(struct out *o, const struct put_request *r)
{
    decree_assert(r->value.data != NULL || r->value.len == 0);
    out_u8(o,
        (uint8_t)((r->prev_kv ? PUT_PREV_KV : 0) | (r->ignore_value ? PUT_IGNORE_VALUE : 0) |
            (r->ignore_lease ? PUT_IGNORE_LEASE : 0)));
    out_bytes(o, r->key);
    out_bytes(o, r->value);
    out_int(o, r->lease);
}

static void out_delete(struct out *o, const struct delete_request *r)
{
    out_u8(o, r->prev_kv);
    out_bytes(o, r->key);
    out_bytes(o, r->range_end);
}

enum range_flag {
    RANGE_SERIALIZABLE = 1,
    RANGE_KEYS_ONLY = 2,
    RANGE_COUNT_ONLY = 4,
    RANGE_FLAGS_END = 8
};

static void out_range(struct out *o, const struct range_request *r)
{
    decree_assert(r->sort_order < SORT_ORDER_END && r->sort_target < SORT_TARGET_END);
    out_u8(o,
        (uint8_t)((r->serializable ? RANGE_SERIALIZABLE : 0) |
            (r->keys_only ? RANGE_KEYS_ONLY : 0) | (r->count_only ? RANGE_COUNT_ONLY : 0)));
    out_bytes(o, r->key);
    out_bytes(o, r->range_end);
    out_int(o, r->limit);
    out_int(o, r->revision);
    out_u8(o, (uint8_t)r->sort_order);
    out_u8(o, (uint8_t)r->sort_target);
    out_int(o, r->min_mod_revision);
    out_int(o, r->max_mod_revision);
    out_int(o, r->min_create_revision);
    out_int(o, r->max_create_revision);
}

static void out_compare(struct out *o, const struct compare *c)
{
    decree_assert(c->key.data != NULL || c->key.len == 0);
    out_u8(o, (uint8_t)c->result);
    out_u8(o, (uint8_t)c->target);
    out_bytes(o, c->key);
    out_bytes(o, c->range_end);
    if (c->target == COMPARE_VALUE) {
        out_bytes(o, c->value);
    } else {
        out_int(o, c->number);
    }
}

static void out_txn(struct out *o, const struct txn_request *t, unsigned depth);

static void out_ops(struct out *o, const struct txn_op *ops, size_t n, unsigned depth)
{
    decree_assert(ops != NULL || n == 0);
    out_varint(o, n);
    for (size_t i = 0; i < n; i++) {
        out_u8(o, (uint8_t)ops[i].kind);
        switch (ops[i].kind) {
        case OP_NONE:
            break;
        case OP_RANGE:
            out_range(o, &ops[i].range);
            break;
        case OP_PUT:
            out_put(o, &ops[i].put);
            break;
        case OP_DELETE:
            out_delete(o, &ops[i].del);
            break;
        case OP_TXN:
            out_txn(o, ops[i].txn, depth + 1);
            break;
        }
    }
}

static void out_txn(struct out *o, const struct txn_request *t, unsigned depth)
{
    decree_assert(depth != 0);
    if (depth > TXN_DEPTH_MAX) {
        o->too_deep = true;
        return;
    }
    out_varint(o, t->n_compares);
    for (size_t i = 0; i < t->n_compares; i++) {
        out_compare(o, &t->compares[i]);
    }
    out_ops(o, t->success, t->n_success, depth);
    out_ops(o, t->failure, t->n_failure, depth);
}

static void out_text(struct out *o, const char *s)
{
    out_bytes(o, bytes_str(s != NULL ? s : ""));
}

/* All actions have all fields: such entries are few. */
static void out_auth(struct out *o, const struct auth_change *c)
{
    decree_assert(c->action < AUTH_ACTION_END);
    out_u8(o, (uint8_t)c->action);
    out_text(o, c->name);
    out_text(o, c->role);
    out_text(o, c->hash);
    out_bytes(o, c->secret);
    out_u8(o, (uint8_t)c->rights);
    out_bytes(o, c->key);
    out_bytes(o, c->range_end);
}

static void out_entry(struct out *o, const struct entry *e)
{
    enum entry_type inner = e->by.user != NULL ? ENTRY_BY_USER : e->type;

    out_u8(o, (uint8_t)(e->time_ms != 0 ? ENTRY_STAMPED : inner));
    out_u64(o, e->id.origin);
    out_u64(o, e->id.sequence);
    if (e->time_ms != 0) {
        out_varint(o, e->time_ms);
        out_bytes(o, e->author);
        out_u8(o, (uint8_t)inner);
    }
    if (e->by.user != NULL) {
        out_text(o, e->by.user);
        out_varint(o, e->by.auth_revision);
        out_u8(o, (uint8_t)(e->type | (e->by.is_checked ? ENTRY_CHECKED : 0u)));
    }
    switch (e->type) {
    case ENTRY_PUT:
        out_put(o, &e->put);
        break;
    case ENTRY_DELETE:
        out_delete(o, &e->del);
        break;
    case ENTRY_TXN:
        out_txn(o, &e->txn, 1);
        break;
    case ENTRY_COMPACT:
        out_int(o, e->compact.revision);
        out_u8(o, e->compact.physical);
        break;
    case ENTRY_LEASE_GRANT:
        out_int(o, e->lease_grant.id);
        out_int(o, e->lease_grant.ttl);
        break;
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_DROP:
        out_int(o, e->lease_revoke.id);
        break;
    case ENTRY_LEASE_EXPIRE:
        out_int(o, e->lease_expire.id);
        out_varint(o, e->lease_expire.term);
        break;
    case ENTRY_PUBLISH:
        out_u64(o, e->publish.id);
        out_u64(o, e->publish.incarnation);
        out_bytes(o, e->publish.name);
        out_varint(o, e->publish.n_urls);
        for (size_t i = 0; i < e->publish.n_urls; i++) {
            out_bytes(o, e->publish.urls[i]);
        }
        break;
    case ENTRY_ALARM:
        out_u8(o, (uint8_t)e->alarm.action);
        out_u64(o, e->alarm.alarm.member);
        out_u8(o, (uint8_t)e->alarm.alarm.type);
        out_u8(o, (uint8_t)e->alarm.alarm.own);
        break;
    case ENTRY_AUTH:
        out_auth(o, &e->auth);
        break;
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_TYPE_END:
        decree_assert(e->type < ENTRY_BY_USER);
    }
}

int entry_encode(const struct entry *e, struct buf **ret)
{
    struct out count = {0};
    struct out fill = {0};
    struct buf *b;

    decree_assert(e->type != 0 && e->type < ENTRY_TYPE_END);
    out_entry(&count, e);
    if (count.too_deep) {
        return DECREE_EBAD_REQUEST;
    }
    if (count.n > REQUEST_BYTES_MAX) {
        return DECREE_ETOO_LARGE;
    }
    b = buf_new(count.n);
    fill.p = b->data;
    out_entry(&fill, e);
    decree_assert(fill.n == b->len);
    *ret = b;
    return 0;
}

/* ---- reading ---- */

struct in {
    struct dec d;
    struct arena *arena;
};

static int64_t in_int(struct in *in)
{
    return (int64_t)dec_varint(&in->d);
}

/* Reads a byte below `end`: flags, an enum or a boolean. */
static uint8_t in_below(struct in *in, unsigned end)
{
    uint8_t v = dec_u8(&in->d);

    decree_assert(end > 0 && end <= UINT8_MAX);
    if (v >= end) {
        in->d.bad = true;
        return 0;
    }
    return v;
}

/* Reads a count of items. Each takes at least a byte, so an array for them is not much larger than
 * the message. */
static size_t in_count(struct in *in, size_t max)
{
    uint64_t n = dec_varint(&in->d);

    decree_assert(max > 0);
    if (n > max || n > dec_left(&in->d)) {
        in->d.bad = true;
        return 0;
    }
    return (size_t)n;
}

static void *in_array(struct in *in, size_t n, size_t size)
{
    void *p = n != 0 ? arena_calloc(in->arena, n, size) : NULL;

    decree_assert(size > 0);
    if (n != 0 && p == NULL) {
        in->d.bad = true;
    }
    return p;
}

/* No member proposes an empty key, and the keyspace relies on this. */
static struct bytes in_key(struct in *in)
{
    struct bytes key = dec_bytes(&in->d);

    in->d.bad = in->d.bad || key.len == 0;
    return key;
}

static void in_put(struct in *in, struct put_request *r)
{
    uint8_t flags = in_below(in, PUT_FLAGS_END);

    r->prev_kv = (flags & PUT_PREV_KV) != 0;
    r->ignore_value = (flags & PUT_IGNORE_VALUE) != 0;
    r->ignore_lease = (flags & PUT_IGNORE_LEASE) != 0;
    r->key = in_key(in);
    r->value = dec_bytes(&in->d);
    r->lease = in_int(in);
    decree_assert(in->d.bad || r->key.len != 0);
}

static void in_delete(struct in *in, struct delete_request *r)
{
    r->prev_kv = in_below(in, 2) != 0;
    r->key = in_key(in);
    r->range_end = dec_bytes(&in->d);
}

static void in_range(struct in *in, struct range_request *r)
{
    uint8_t flags = in_below(in, RANGE_FLAGS_END);

    r->serializable = (flags & RANGE_SERIALIZABLE) != 0;
    r->keys_only = (flags & RANGE_KEYS_ONLY) != 0;
    r->count_only = (flags & RANGE_COUNT_ONLY) != 0;
    r->key = in_key(in);
    r->range_end = dec_bytes(&in->d);
    r->limit = in_int(in);
    r->revision = in_int(in);
    r->sort_order = (enum sort_order)in_below(in, SORT_ORDER_END);
    r->sort_target = (enum sort_target)in_below(in, SORT_TARGET_END);
    r->min_mod_revision = in_int(in);
    r->max_mod_revision = in_int(in);
    r->min_create_revision = in_int(in);
    r->max_create_revision = in_int(in);
    decree_assert(r->sort_order < SORT_ORDER_END && r->sort_target < SORT_TARGET_END);
}

static void in_compare(struct in *in, struct compare *c)
{
    decree_assert(!in->d.bad);
    c->result = (enum compare_result)in_below(in, COMPARE_NOT_EQUAL + 1);
    c->target = (enum compare_target)in_below(in, COMPARE_LEASE + 1);
    c->key = in_key(in);
    c->range_end = dec_bytes(&in->d);
    if (c->target == COMPARE_VALUE) {
        c->value = dec_bytes(&in->d);
    } else {
        c->number = in_int(in);
    }
}

static void in_txn(struct in *in, struct txn_request *t, unsigned depth);

static struct txn_op *in_ops(struct in *in, size_t *ret_n, unsigned depth)
{
    size_t n = in_count(in, TXN_OPS_MAX);
    struct txn_op *ops = in_array(in, n, sizeof(*ops));

    decree_assert(depth <= TXN_DEPTH_MAX && (ops != NULL || n == 0 || in->d.bad));
    for (size_t i = 0; i < n && !in->d.bad; i++) {
        ops[i].kind = (enum txn_op_kind)in_below(in, OP_TXN + 1);
        switch (ops[i].kind) {
        case OP_NONE:
            in->d.bad = true; /* is refused before it is proposed */
            break;
        case OP_RANGE:
            in_range(in, &ops[i].range);
            break;
        case OP_PUT:
            in_put(in, &ops[i].put);
            break;
        case OP_DELETE:
            in_delete(in, &ops[i].del);
            break;
        case OP_TXN:
            ops[i].txn = in_array(in, 1, sizeof(*ops[i].txn));
            if (ops[i].txn != NULL) {
                in_txn(in, ops[i].txn, depth + 1);
            }
            break;
        }
    }
    *ret_n = in->d.bad ? 0 : n;
    return ops;
}

static void in_txn(struct in *in, struct txn_request *t, unsigned depth)
{
    decree_assert(depth > 0 && depth <= TXN_DEPTH_MAX + 1);
    if (depth > TXN_DEPTH_MAX) {
        in->d.bad = true;
        return;
    }
    t->n_compares = in_count(in, TXN_OPS_MAX);
    t->compares = in_array(in, t->n_compares, sizeof(*t->compares));
    for (size_t i = 0; i < t->n_compares && !in->d.bad; i++) {
        in_compare(in, &t->compares[i]);
    }
    t->success = in_ops(in, &t->n_success, depth);
    t->failure = in_ops(in, &t->n_failure, depth);
}

static void in_publish(struct in *in, struct members_publication *p)
{
    struct bytes *urls;

    p->id = dec_u64(&in->d);
    p->incarnation = dec_u64(&in->d);
    p->name = dec_bytes(&in->d);
    p->n_urls = in_count(in, MEMBERS_URLS_MAX);
    p->urls = urls = in_array(in, p->n_urls, sizeof(*urls));
    for (size_t i = 0; i < p->n_urls && !in->d.bad; i++) {
        urls[i] = dec_bytes(&in->d);
        in->d.bad = in->d.bad || urls[i].len > MEMBERS_URL_BYTES_MAX;
    }
    in->d.bad = in->d.bad || p->name.len > MEMBERS_URL_BYTES_MAX;
    decree_assert(p->n_urls <= MEMBERS_URLS_MAX);
}

static void in_alarm(struct in *in, struct store_alarm_request *r)
{
    r->action = (enum store_alarm_action)in_below(in, STORE_ALARM_ACTION_END);
    r->alarm.member = dec_u64(&in->d);
    r->alarm.type = (enum store_alarm_type)in_below(in, STORE_ALARM_TYPE_END);
    r->alarm.own = in_below(in, 2);
    if (r->action == STORE_ALARM_GET || r->alarm.type == STORE_ALARM_NONE) {
        in->d.bad = true; /* such calls are never proposed */
    }
    decree_assert(r->action < STORE_ALARM_ACTION_END && r->alarm.type < STORE_ALARM_TYPE_END);
}

/* Copies a string into the arena. NUL bytes inside are an error. */
static const char *in_text(struct in *in)
{
    struct bytes b = dec_bytes(&in->d);
    char *s = in_array(in, b.len + 1, 1);

    if (s == NULL) {
        return "";
    }
    if (b.len != 0) {
        memcpy(s, b.data, b.len);
    }
    decree_assert(s[b.len] == 0);
    in->d.bad = in->d.bad || strlen(s) != b.len;
    return s;
}

static void in_auth(struct in *in, struct auth_change *c)
{
    c->action = (enum auth_action)in_below(in, AUTH_ACTION_END);
    c->name = in_text(in);
    c->role = in_text(in);
    c->hash = in_text(in);
    c->secret = dec_bytes(&in->d);
    c->rights = in_below(in, 4);
    c->key = dec_bytes(&in->d);
    c->range_end = dec_bytes(&in->d);
    decree_assert(c->action < AUTH_ACTION_END);
}

static void in_body(struct in *in, struct entry *e)
{
    decree_assert(e->type < ENTRY_TYPE_END || in->d.bad);
    in->d.bad = in->d.bad || e->type == 0;
    switch (e->type) {
    case ENTRY_PUT:
        in_put(in, &e->put);
        break;
    case ENTRY_DELETE:
        in_delete(in, &e->del);
        break;
    case ENTRY_TXN:
        in_txn(in, &e->txn, 1);
        break;
    case ENTRY_COMPACT:
        e->compact.revision = in_int(in);
        e->compact.physical = in_below(in, 2) != 0;
        break;
    case ENTRY_LEASE_GRANT:
        e->lease_grant.id = in_int(in);
        e->lease_grant.ttl = in_int(in);
        if (e->lease_grant.id == 0) {
            in->d.bad = true; /* the proposer chooses the id */
        }
        break;
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_DROP:
        e->lease_revoke.id = in_int(in);
        break;
    case ENTRY_LEASE_EXPIRE:
        e->lease_expire.id = in_int(in);
        e->lease_expire.term = dec_varint(&in->d);
        break;
    case ENTRY_PUBLISH:
        in_publish(in, &e->publish);
        break;
    case ENTRY_ALARM:
        in_alarm(in, &e->alarm);
        break;
    case ENTRY_AUTH:
        in_auth(in, &e->auth);
        break;
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_TYPE_END:
        in->d.bad = true;
        break;
    }
}

int entry_decode(struct bytes b, struct arena *arena, struct entry *ret)
{
    struct in in = {.d = dec_make(b), .arena = arena};
    uint8_t type = dec_u8(&in.d);

    decree_assert(arena != NULL);
    *ret = (struct entry){0};
    if (in.d.bad || type == 0) {
        return DECREE_EBAD_REQUEST;
    }
    if (type >= ENTRY_TYPE_END) {
        return ENTRY_UNKNOWN_TYPE;
    }
    ret->type = (enum entry_type)type;
    ret->id.origin = dec_u64(&in.d);
    ret->id.sequence = dec_u64(&in.d);
    if (ret->type == ENTRY_STAMPED) {
        ret->time_ms = dec_varint(&in.d);
        ret->author = dec_bytes(&in.d);
        ret->type = (enum entry_type)in_below(&in, ENTRY_TYPE_END);
    }
    if (ret->type == ENTRY_BY_USER) {
        ret->by.user = in_text(&in);
        ret->by.auth_revision = dec_varint(&in.d);
        type = dec_u8(&in.d);
        ret->by.is_checked = (type & ENTRY_CHECKED) != 0;
        ret->type = (enum entry_type)(type & ~ENTRY_CHECKED);
        in.d.bad = in.d.bad || ret->type == 0 || ret->type >= ENTRY_TYPE_END;
    }
    in_body(&in, ret);
    return dec_done(&in.d) ? 0 : DECREE_EBAD_REQUEST;
}

int entry_read(const struct raft_entry *e, struct arena *arena, struct entry *ret)
{
    struct bytes payload = buf_bytes(e->payload), context;
    struct members members = {0};
    struct raft_conf conf;
    bool ok;

    decree_assert(e->payload->refs > 0);
    if (e->type == RAFT_ENTRY_NORMAL) {
        return entry_decode(payload, arena, ret);
    }
    ok = raft_conf_decode(payload, &conf, &context) == 0 && members_decode(context, &members) == 0;
    members_deinit(&members);
    return ok ? 0 : DECREE_EBAD_REQUEST;
}
