/* Compares random replies in parts with the same replies encoded at once. */
#include "unit.h"

#include <inttypes.h>

#include "encode.h"
#include "json_proto.h"
#include "reply_parts.h"
#include "rpc.pb-c.h"
#include "splitmix.h"

/* ---- random replies ---- */

enum { SEEDS = 400, KVS_MAX = 9, OPS_MAX = 5, DEPTH_MAX = 4 };

static uint64_t next(uint64_t *random, uint64_t below)
{
    return splitmix_next(random) % below;
}

static int64_t number(uint64_t *r)
{
    static const int64_t numbers[] = {0, 1, 127, 128, 1 << 20, INT64_MAX};

    return numbers[next(r, ARRAY_SIZE(numbers))];
}

/* Each length of padding in base64, and a value that ends with a piece. */
static struct buf *large_values[4];

/* Lengths around the values where protobuf needs another byte for them. */
static struct kv any_kv(uint64_t *r, struct arena *arena)
{
    static const size_t lengths[] = {0, 1, 20, 100, 126, 128, 1100, 16400};
    size_t key = 1 + (size_t)next(r, 3), value = lengths[next(r, ARRAY_SIZE(lengths))];
    uint8_t *p = arena_alloc(arena, key + value);
    struct buf *shared = next(r, 40) == 0 ? large_values[next(r, ARRAY_SIZE(large_values))] : NULL;

    for (size_t i = 0; i < key + value; i++) {
        p[i] = (uint8_t)next(r, 256);
    }
    return (struct kv){.key = bytes_make(p, key),
        .value = shared != NULL ? buf_bytes(shared) : bytes_make(p + key, value),
        .shared = shared,
        .create_revision = number(r),
        .mod_revision = number(r),
        .version = number(r),
        .lease = number(r)};
}

static struct kv *any_kvs(uint64_t *r, struct arena *arena, size_t *ret_n)
{
    size_t n = (size_t)next(r, KVS_MAX + 1);
    struct kv *kvs = arena_calloc(arena, n + 1, sizeof(*kvs));

    for (size_t i = 0; i < n; i++) {
        kvs[i] = any_kv(r, arena);
    }
    *ret_n = n;
    return kvs;
}

static struct range_reply any_range(uint64_t *r, struct arena *arena)
{
    struct range_reply reply = {.more = next(r, 2) == 0, .count = number(r)};

    reply.kvs = any_kvs(r, arena, &reply.n_kvs);
    return reply;
}

static struct delete_reply any_delete(uint64_t *r, struct arena *arena)
{
    struct delete_reply reply = {.deleted = number(r)};

    reply.prevs = any_kvs(r, arena, &reply.n_prevs);
    return reply;
}

static struct txn_reply any_txn(uint64_t *r, struct arena *arena, unsigned depth)
{
    struct txn_reply reply = {.succeeded = next(r, 2) == 0, .n_ops = (size_t)next(r, OPS_MAX + 1)};

    reply.ops = arena_calloc(arena, reply.n_ops + 1, sizeof(*reply.ops));
    for (size_t i = 0; i < reply.n_ops; i++) {
        struct txn_op_reply *o = &reply.ops[i];

        o->kind = OP_RANGE + (enum txn_op_kind)next(r, depth < DEPTH_MAX ? 4 : 3);
        o->revision = number(r);
        switch (o->kind) {
        case OP_RANGE:
            o->range = any_range(r, arena);
            break;
        case OP_PUT:
            o->put.has_prev = next(r, 2) == 0;
            o->put.prev = any_kv(r, arena);
            break;
        case OP_DELETE:
            o->del = any_delete(r, arena);
            break;
        default:
            o->txn = any_txn(r, arena, depth + 1);
        }
    }
    return reply;
}

static struct store_reply any_reply(uint64_t *r, enum store_kind kind, struct arena *arena)
{
    struct store_reply reply = {.header = {1, 2, number(r), 3, 0, 0}};

    if (kind == STORE_RANGE) {
        reply.range = any_range(r, arena);
    } else if (kind == STORE_DELETE) {
        reply.del = any_delete(r, arena);
    } else {
        reply.txn = any_txn(r, arena, 0);
    }
    return reply;
}

/* ---- parts, as from the store ---- */

/* Adds the first n elements in parts of random size. Some parts are empty, and an empty list may
 * come without any part. */
static void give(
    uint64_t *r, struct reply_parts *p, size_t op, bool prevs, const struct kv *kvs, size_t n)
{
    while (n > 0 || next(r, 3) == 0) {
        size_t part = (size_t)next(r, n + 1);

        reply_parts_add(p,
            &(struct store_part){.kvs = kvs, .n = part, .prevs = prevs, .op = op, .about = n + 1});
        kvs += part;
        n -= part;
    }
}

static void give_txn(uint64_t *r, struct reply_parts *p, struct txn_reply *t, size_t *op)
{
    for (size_t i = 0; i < t->n_ops; i++) {
        struct txn_op_reply *o = &t->ops[i];

        if (o->kind == OP_TXN) {
            give_txn(r, p, &o->txn, op);
        } else if (o->kind == OP_RANGE && next(r, 3) != 0) {
            o->range.in_parts = true;
            give(r, p, (*op)++, false, o->range.kvs, o->range.n_kvs);
            o->range.kvs = NULL;
            o->range.n_kvs = 0;
        } else if (o->kind == OP_DELETE && next(r, 3) != 0) {
            o->del.in_parts = true;
            give(r, p, (*op)++, true, o->del.prevs, o->del.n_prevs);
            o->del.prevs = NULL;
            o->del.n_prevs = 0;
        }
    }
}

static void give_reply(uint64_t *r, struct reply_parts *p, struct store_reply *reply)
{
    size_t op = 0, n;

    switch (p->kind) {
    case STORE_RANGE:
        n = (size_t)next(r, reply->range.n_kvs + 1); /* the last elements stay in the reply */
        give(r, p, 0, false, reply->range.kvs, n);
        reply->range.kvs += n;
        reply->range.n_kvs -= n;
        break;
    case STORE_DELETE:
        reply->del.in_parts = true;
        give(r, p, 0, true, reply->del.prevs, reply->del.n_prevs);
        reply->del.prevs = NULL;
        reply->del.n_prevs = 0;
        break;
    default:
        give_txn(r, p, &reply->txn, &op);
    }
}

/* ---- comparison ---- */

static void in_one_go(enum store_kind kind, const ProtobufCMessageDescriptor *json,
    const struct store_reply *reply, struct strbuf *out)
{
    struct pbw w;

    pbw_init(&w, 0);
    encode_reply(&w, kind, reply);
    if (json != NULL) {
        json_from_proto(json, pbw_view(&w), out);
    } else {
        pbw_grpc_prefix(&w, pbw_size(&w));
        strbuf_append_bytes(out, pbw_view(&w));
    }
    pbw_deinit(&w);
}

/* Moves the bytes in pieces of any size, as to a socket. */
static void drain(uint64_t *r, struct segq *q, struct strbuf *out)
{
    struct segq socket = {0};

    while (q->bytes > 0) {
        size_t n = 1 + (size_t)next(r, 50000);

        segq_move(&socket, q, MIN(n, q->bytes));
    }
    for (uv_buf_t view; segq_views(&socket, &view, 1) != 0; segq_consume(&socket, view.len)) {
        strbuf_append(out, view.base, view.len);
    }
    assert_int_equal(q->held + socket.held, 0);
    segq_deinit(&socket);
}

/* `out` may hold bytes of earlier replies. */
static void check(
    uint64_t seed, enum store_kind kind, const ProtobufCMessageDescriptor *json, struct segq *out)
{
    _cleanup_strbuf_ struct strbuf want = {0}, got = {0};
    _cleanup_arena_ struct arena arena = {0};
    uint64_t r = seed;
    struct store_reply reply = any_reply(&r, kind, &arena);
    struct reply_parts p = {0};

    in_one_go(kind, json, &reply, &want);
    reply_parts_init(&p, kind, json);
    give_reply(&r, &p, &reply);
    reply_parts_finish(&p, &reply, out);
    reply_parts_deinit(&p);
    drain(&r, out, &got);
    if (!bytes_eq(strbuf_bytes(&want), strbuf_bytes(&got))) {
        fail_msg("seed %" PRIu64 " kind %d %s: %zu bytes, %zu in one go", seed, kind,
            json != NULL ? "JSON" : "gRPC", got.len, want.len);
    }
}

static const struct {
    enum store_kind kind;
    const ProtobufCMessageDescriptor *type;
} kinds[] = {
    {STORE_RANGE, &etcdserverpb__range_response__descriptor},
    {STORE_DELETE, &etcdserverpb__delete_range_response__descriptor},
    {STORE_TXN, &etcdserverpb__txn_response__descriptor},
};

TEST(reply_parts, replies_in_parts_equal_complete_replies)
{
    struct segq out = {0};

    for (uint64_t i = 0; i < ARRAY_SIZE(large_values); i++) {
        uint64_t r = i;

        large_values[i] = buf_new(2 * 48 * 1024 + i);
        for (size_t at = 0; at < large_values[i]->len; at++) {
            large_values[i]->data[at] = (uint8_t)next(&r, 256);
        }
    }
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
            check(seed, kinds[i].kind, NULL, &out);
            check(seed, kinds[i].kind, kinds[i].type, &out);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(large_values); i++) {
        assert_int_equal(large_values[i]->refs, 1);
        buf_unref(large_values[i]);
    }
    segq_deinit(&out);
}

/* ---- cost ---- */

/* The elements stay in the segments in which they arrived. */
TEST(reply_parts, elements_are_not_copied)
{
    static uint8_t value[5000];
    struct kv kv = {.key = BYTES_LITERAL("key"), .value = bytes_make(value, sizeof(value))};
    struct txn_op_reply op = {.kind = OP_DELETE, .revision = 7, .del.in_parts = true};
    struct store_reply reply = {.txn = {.ops = &op, .n_ops = 1}};
    struct reply_parts p = {0};
    struct segq out = {0};
    uv_buf_t before[2], after[5];

    reply_parts_init(&p, STORE_TXN, NULL);
    for (size_t i = 0; i < 2; i++) {
        reply_parts_add(&p, &(struct store_part){.kvs = &kv, .n = 1, .prevs = true, .about = 2});
    }
    assert_int_equal(segq_views(&p.lists[0], before, 2), 2);
    reply_parts_finish(&p, &reply, &out);
    assert_int_equal(segq_views(&out, after, 5), 3); /* nothing follows the elements */
    assert_ptr_equal(after[1].base, before[0].base);
    assert_ptr_equal(after[2].base, before[1].base);
    reply_parts_deinit(&p);
    segq_deinit(&out);
}

/* In both forms the reply refers to the value, and answers for all of its length. */
TEST(reply_parts, large_values_are_not_copied)
{
    _cleanup_buf_ struct buf *value = buf_new(1000000);
    struct kv kv = {.key = BYTES_LITERAL("key"), .value = buf_bytes(value), .shared = value};
    struct store_reply reply = {.range = {.kvs = &kv, .n_kvs = 1}};

    for (int is_json = 0; is_json < 2; is_json++) {
        struct reply_parts p = {0};
        struct segq out = {0};

        reply_parts_init(&p, STORE_RANGE, is_json ? kinds[0].type : NULL);
        reply_parts_finish(&p, &reply, &out);
        reply_parts_deinit(&p);
        assert_int_equal(value->refs, 2);
        assert_in_range(out.held, out.bytes, out.bytes + 40000);
        segq_deinit(&out);
    }
}

TEST_MAIN(UNIT(reply_parts, replies_in_parts_equal_complete_replies),
    UNIT(reply_parts, elements_are_not_copied), UNIT(reply_parts, large_values_are_not_copied))
