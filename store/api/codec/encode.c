/* One function for each reply, and one switch over all of them. proto_write.h writes backwards, so
 * fields and list elements appear in descending order here. */
#include "encode.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "clock.h"

enum {
    HEADER_FIELD = 1,    /* in each response */
    KV_OVERHEAD = 64,    /* usual size of a KeyValue's tags and numbers */
    LEASE_ID_BYTES = 13, /* at most, with its tags */
    AUTH_ITEM_OVERHEAD = 12,
    REPLY_OVERHEAD = 96, /* header and single fields */
};

static void header_fields(struct pbw *w, const struct store_header *h)
{
    pbw_u64(w, 4, h->raft_term);
    pbw_i64(w, 3, h->revision);
    pbw_u64(w, 2, h->member_id);
    pbw_u64(w, 1, h->cluster_id);
}

void encode_header(struct pbw *w, const struct store_header *h)
{
    size_t mark = pbw_size(w);

    header_fields(w, h);
    pbw_message(w, HEADER_FIELD, mark);
}

static void kv(struct pbw *w, unsigned field, const struct kv *kv)
{
    size_t mark = pbw_size(w);

    pbw_i64(w, 6, kv->lease);
    pbw_value(w, 5, kv->value, kv->shared);
    pbw_i64(w, 4, kv->version);
    pbw_i64(w, 3, kv->mod_revision);
    pbw_i64(w, 2, kv->create_revision);
    pbw_bytes(w, 1, kv->key);
    pbw_message(w, field, mark);
}

void encode_kvs(struct pbw *w, unsigned field, const struct kv *list, size_t n)
{
    while (n > 0) {
        kv(w, field, &list[--n]);
    }
}

static void kvs(struct pbw *w, unsigned field, bool in_parts, const struct kv *list, size_t n)
{
    if (in_parts) {
        pbw_gap(w, field);
    } else {
        encode_kvs(w, field, list, n);
    }
}

static void range_fields(struct pbw *w, const struct range_reply *r)
{
    pbw_i64(w, 4, r->count);
    pbw_bool(w, 3, r->more);
    kvs(w, ENCODE_KVS, r->in_parts, r->kvs, r->n_kvs);
}

static void put_fields(struct pbw *w, const struct put_reply *r)
{
    static_assert(ENCODE_KVS == 2, "PutResponse.prev_kv has the same number");
    kvs(w, ENCODE_KVS, r->in_parts, &r->prev, r->has_prev);
}

static void delete_fields(struct pbw *w, const struct delete_reply *r)
{
    kvs(w, ENCODE_PREV_KVS, r->in_parts, r->prevs, r->n_prevs);
    pbw_i64(w, 2, r->deleted);
}

static void txn_fields(struct pbw *w, const struct txn_reply *r);

/* The header of a nested reply has only the revision; in a nested txn it is empty. */
static void op(struct pbw *w, const struct txn_op_reply *o)
{
    struct store_header header = {.revision = o->kind == OP_TXN ? 0 : o->revision};
    size_t item = pbw_size(w), message = item;

    switch (o->kind) {
    case OP_RANGE:
        range_fields(w, &o->range);
        break;
    case OP_PUT:
        put_fields(w, &o->put);
        break;
    case OP_DELETE:
        delete_fields(w, &o->del);
        break;
    case OP_TXN:
        txn_fields(w, &o->txn);
        break;
    case OP_NONE:
        decree_assert(false && "an op without a request is refused before it runs");
    }
    encode_header(w, &header);
    /* ResponseOp has the fields 1 range, 2 put, 3 delete, 4 txn. */
    static_assert(OP_RANGE == 1 && OP_PUT == 2 && OP_DELETE == 3 && OP_TXN == 4, "ResponseOp");
    pbw_message(w, (unsigned)o->kind, message);
    pbw_message(w, 3, item);
}

static void txn_fields(struct pbw *w, const struct txn_reply *r)
{
    for (size_t i = r->n_ops; i > 0; i--) {
        op(w, &r->ops[i - 1]);
    }
    pbw_bool(w, 2, r->succeeded);
}

static void lease_ttl_fields(struct pbw *w, const struct lease_reply *r)
{
    if (r->in_parts) {
        pbw_gap(w, ENCODE_LEASE_KEYS);
    }
    for (size_t i = r->n_keys; i > 0; i--) {
        pbw_bytes_item(w, ENCODE_LEASE_KEYS, r->keys[i - 1]);
    }
    pbw_i64(w, 4, r->granted);
    pbw_i64(w, 3, r->ttl);
    pbw_i64(w, 2, r->id);
}

static void lease_ids(struct pbw *w, const int64_t *ids, size_t n)
{
    while (n > 0) {
        size_t mark = pbw_size(w);

        pbw_i64(w, 1, ids[--n]);
        pbw_message(w, ENCODE_LEASES, mark);
    }
}

static void lease_list_fields(struct pbw *w, const struct lease_list_reply *r)
{
    if (r->in_parts) {
        pbw_gap(w, ENCODE_LEASES);
    }
    lease_ids(w, r->ids, r->n);
}

static void strings(struct pbw *w, unsigned field, const char *const *list, size_t n)
{
    while (n > 0) {
        pbw_bytes_item(w, field, bytes_str(list[--n]));
    }
}

static void member(struct pbw *w, unsigned field, const struct store_member *m)
{
    size_t mark = pbw_size(w);

    pbw_bool(w, 100, m->relay);
    pbw_bool(w, 5, m->learner);
    strings(w, 4, m->client_urls, m->n_client_urls);
    strings(w, 3, m->peer_urls, m->n_peer_urls);
    pbw_bytes(w, 2, bytes_str(m->name));
    pbw_u64(w, 1, m->id);
    pbw_message(w, field, mark);
}

static void members(struct pbw *w, unsigned field, const struct store_reply *reply)
{
    for (size_t i = reply->members.n; i > 0; i--) {
        member(w, field, &reply->members.list[i - 1]);
    }
}

static void alarms_fields(struct pbw *w, const struct store_alarm_reply *r)
{
    for (size_t i = r->n; i > 0; i--) {
        size_t mark = pbw_size(w);

        pbw_u64(w, 2, (uint64_t)r->list[i - 1].type);
        pbw_u64(w, 1, r->list[i - 1].member);
        pbw_message(w, 2, mark);
    }
}

/* Errors as etcd writes them; an alarm is in protobuf's text format. */
static void status_errors(struct pbw *w, const struct store_status_reply *s)
{
    static const char *const names[] = {"NONE", "NOSPACE", "CORRUPT"};

    static_assert(ARRAY_SIZE(names) == STORE_ALARM_TYPE_END, "a name for each alarm");
    for (size_t i = s->alarms.n; i > 0; i--) {
        const struct store_alarm *a = &s->alarms.list[i - 1];
        char text[64];

        (void)snprintf(
            text, sizeof(text), "memberID:%" PRIu64 " alarm:%s ", a->member, names[a->type]);
        pbw_bytes_item(w, 8, bytes_str(a->member != 0 ? text : strchr(text, 'a')));
    }
    if (s->leader == 0) {
        pbw_bytes_item(w, 8, bytes_str(err_text(DECREE_ENO_LEADER)));
    }
}

static void status_fields(struct pbw *w, const struct store_status_reply *s)
{
    pbw_u64(w, 100, clock_wall_ms());
    pbw_bool(w, 10, s->learner);
    pbw_u64(w, 9, s->db_size); /* in use: all of it, as there is nothing to defragment */
    if (s->repairing) {
        pbw_bytes_item(w, 8,
            BYTES_LITERAL("this member's disk lost data; it is fetching it from the other members "
                          "and does not vote"));
    }
    if (s->disk_full) {
        pbw_bytes_item(w, 8,
            BYTES_LITERAL("this member's disk has no room for the log: it refuses writes until "
                          "there is room"));
    }
    status_errors(w, s);
    pbw_u64(w, 7, s->raft_applied);
    pbw_u64(w, 6, s->raft_term);
    pbw_u64(w, 5, s->raft_index);
    pbw_u64(w, 4, s->leader);
    pbw_u64(w, 3, s->db_size);
    pbw_bytes(w, 2, bytes_str(STORE_ETCD_VERSION));
}

void encode_permissions(struct pbw *w, const struct auth_permission *list, size_t n)
{
    for (size_t i = n; i > 0; i--) {
        const struct auth_permission *p = &list[i - 1];
        size_t mark = pbw_size(w);

        pbw_bytes(w, 3, p->range_end);
        pbw_bytes(w, 2, p->key);
        pbw_u64(w, 1, p->rights - 1); /* READ, WRITE, READWRITE */
        pbw_message(w, ENCODE_AUTH_ITEMS, mark);
    }
}

/* A list has either names or permissions. */
static void auth_list_fields(struct pbw *w, const struct auth_reply *r)
{
    strings(w, ENCODE_AUTH_ITEMS, r->names, r->n_names);
    encode_permissions(w, r->permissions, r->n_permissions);
}

static size_t auth_list_estimate(const struct auth_reply *r)
{
    size_t sum = (r->n_names + r->n_permissions) * AUTH_ITEM_OVERHEAD;

    for (size_t i = 0; i < r->n_names; i++) {
        sum += strlen(r->names[i]);
    }
    for (size_t i = 0; i < r->n_permissions; i++) {
        sum += r->permissions[i].key.len + r->permissions[i].range_end.len;
    }
    return sum;
}

void encode_reply(struct pbw *w, enum store_kind kind, const struct store_reply *reply)
{
    struct store_header header = reply->header;

    switch (kind) {
    case STORE_RANGE:
        range_fields(w, &reply->range);
        break;
    case STORE_PUT:
        put_fields(w, &reply->put);
        break;
    case STORE_DELETE:
        delete_fields(w, &reply->del);
        break;
    case STORE_TXN:
        txn_fields(w, &reply->txn);
        break;
    case STORE_LEASE_GRANT:
    case STORE_LEASE_KEEPALIVE:
        pbw_i64(w, 3, reply->lease.ttl);
        pbw_i64(w, 2, reply->lease.id);
        break;
    case STORE_LEASE_TTL:
        lease_ttl_fields(w, &reply->lease);
        break;
    case STORE_LEASE_LIST:
        lease_list_fields(w, &reply->lease_list);
        break;
    case STORE_MEMBER_ADD:
        members(w, 3, reply);
        member(w, 2, reply->members.added);
        header.revision = 0; /* the revision is 0 in replies about members */
        break;
    case STORE_MEMBER_LIST:
    case STORE_MEMBER_REMOVE:
    case STORE_MEMBER_UPDATE:
    case STORE_MEMBER_PROMOTE:
        members(w, 2, reply);
        header.revision = 0;
        break;
    case STORE_MOVE_LEADER:
    case STORE_DEFRAGMENT:
        return; /* no header, as in etcd */
    case STORE_STATUS:
        status_fields(w, &reply->status);
        break;
    case STORE_ALARM:
        alarms_fields(w, &reply->alarms);
        break;
    case STORE_HASH_KV:
        pbw_i64(w, 4, reply->hash.hash_revision);
        pbw_i64(w, 3, reply->hash.compact_revision);
        pbw_u64(w, 2, reply->hash.hash);
        break;
    case STORE_HASH:
        pbw_u64(w, 2, reply->hash.hash);
        break;
    case STORE_AUTH_STATUS:
        pbw_u64(w, 3, reply->auth.revision);
        pbw_bool(w, 2, reply->auth.is_enabled);
        break;
    case STORE_USER_GET:
    case STORE_USER_LIST:
    case STORE_ROLE_LIST:
    case STORE_ROLE_GET:
        auth_list_fields(w, &reply->auth);
        break;
    case STORE_COMPACT:
    case STORE_LEASE_REVOKE:
    case STORE_AUTH:
        break;
    case STORE_AUTH_VISIT:
    case STORE_KIND_END:
        decree_assert(false && "no kind");
    }
    encode_header(w, &header);
}

size_t encode_kvs_estimate(const struct kv *list, size_t n)
{
    return kvs_bytes(list, n) + n * KV_OVERHEAD;
}

void encode_part(struct pbw *w, enum store_kind kind, unsigned field, const struct store_part *part)
{
    if (kind == STORE_LEASE_LIST) {
        lease_ids(w, part->ids, part->n);
    } else if (kind == STORE_LEASE_TTL) {
        for (size_t i = part->n; i > 0; i--) {
            pbw_bytes_item(w, field, part->kvs[i - 1].key);
        }
    } else {
        encode_kvs(w, field, part->kvs, part->n);
    }
}

size_t encode_part_estimate(const struct store_part *part, size_t about)
{
    if (part->ids != NULL) {
        return about * LEASE_ID_BYTES;
    }
    return part->n == 0 ? 0 : encode_kvs_estimate(part->kvs, part->n) * about / part->n;
}

static size_t txn_gaps(const struct txn_reply *r)
{
    size_t n = 0;

    for (size_t i = 0; i < r->n_ops; i++) {
        const struct txn_op_reply *o = &r->ops[i];

        n += o->kind != OP_TXN ? 0 : txn_gaps(&o->txn);
        n += o->kind == OP_RANGE && o->range.in_parts;
        n += o->kind == OP_PUT && o->put.in_parts;
        n += o->kind == OP_DELETE && o->del.in_parts;
    }
    return n;
}

size_t encode_gaps(enum store_kind kind, const struct store_reply *reply)
{
    switch (kind) {
    case STORE_RANGE:
        return reply->range.in_parts;
    case STORE_DELETE:
        return reply->del.in_parts;
    case STORE_TXN:
        return txn_gaps(&reply->txn);
    case STORE_LEASE_TTL:
        return reply->lease.in_parts;
    case STORE_LEASE_LIST:
        return reply->lease_list.in_parts;
    default:
        return 0;
    }
}

static size_t txn_estimate(const struct txn_reply *r)
{
    size_t sum = 0;

    for (size_t i = 0; i < r->n_ops; i++) {
        const struct txn_op_reply *o = &r->ops[i];

        sum += REPLY_OVERHEAD;
        switch (o->kind) {
        case OP_RANGE:
            sum += encode_kvs_estimate(o->range.kvs, o->range.n_kvs);
            break;
        case OP_PUT:
            sum += o->put.has_prev && !o->put.in_parts ? encode_kvs_estimate(&o->put.prev, 1) : 0;
            break;
        case OP_DELETE:
            sum += encode_kvs_estimate(o->del.prevs, o->del.n_prevs);
            break;
        case OP_TXN:
            sum += txn_estimate(&o->txn);
            break;
        case OP_NONE:
            break;
        }
    }
    return sum;
}

static size_t lease_keys_estimate(const struct lease_reply *r)
{
    size_t sum = 0;

    for (size_t i = 0; i < r->n_keys; i++) {
        sum += r->keys[i].len + 4; /* tag and length */
    }
    return sum;
}

size_t encode_reply_estimate(enum store_kind kind, const struct store_reply *reply)
{
    switch (kind) {
    case STORE_RANGE:
        return REPLY_OVERHEAD + encode_kvs_estimate(reply->range.kvs, reply->range.n_kvs);
    case STORE_PUT:
        return REPLY_OVERHEAD +
            (reply->put.has_prev ? encode_kvs_estimate(&reply->put.prev, 1) : 0);
    case STORE_DELETE:
        return REPLY_OVERHEAD + encode_kvs_estimate(reply->del.prevs, reply->del.n_prevs);
    case STORE_TXN:
        return REPLY_OVERHEAD + txn_estimate(&reply->txn);
    case STORE_LEASE_TTL:
        return REPLY_OVERHEAD + lease_keys_estimate(&reply->lease);
    case STORE_LEASE_LIST:
        return REPLY_OVERHEAD + reply->lease_list.n * LEASE_ID_BYTES;
    case STORE_USER_GET:
    case STORE_USER_LIST:
    case STORE_ROLE_GET:
    case STORE_ROLE_LIST:
        return REPLY_OVERHEAD + auth_list_estimate(&reply->auth);
    default:
        return REPLY_OVERHEAD;
    }
}

void encode_event_fields(struct pbw *w, const struct watch_event *e, bool prev_kv)
{
    if (prev_kv && e->has_prev) {
        kv(w, 3, &e->prev);
    }
    kv(w, 2, &e->kv);
    pbw_u64(w, 1, e->is_delete ? 1 : 0);
}

struct buf *encode_event(const struct watch_event *e, bool prev_kv)
{
    bool with_prev = prev_kv && e->has_prev;
    struct pbw w;
    struct buf *b;
    size_t offset;

    pbw_init(&w,
        encode_kvs_estimate(&e->kv, 1) + (with_prev ? encode_kvs_estimate(&e->prev, 1) : 0) + 16);
    encode_event_fields(&w, e, prev_kv);
    pbw_message(&w, ENCODE_EVENTS, 0);
    /* Users take the buffer from its first byte. */
    b = pbw_take(&w, &offset);
    if (offset != 0) {
        memmove(b->data, b->data + offset, b->len - offset);
        b->len -= (uint32_t)offset;
    }
    return b;
}

void encode_snapshot_response(struct pbw *w, const struct snapshot_response *r)
{
    pbw_bytes(w, 4, bytes_str(STORE_ETCD_VERSION));
    pbw_bytes(w, 3, r->blob);
    pbw_u64(w, 2, r->remaining_bytes);
    encode_header(w, &r->header);
}

void encode_watch_response(struct pbw *w, const struct watch_response *r)
{
    pbw_bool(w, 7, r->fragment);
    if (r->cancel_reason != NULL) {
        pbw_bytes(w, 6, bytes_str(r->cancel_reason));
    }
    pbw_i64(w, 5, r->compact_revision);
    pbw_bool(w, 4, r->canceled);
    pbw_bool(w, 3, r->created);
    pbw_i64(w, 2, r->watch_id);
    encode_header(w, &r->header);
}
