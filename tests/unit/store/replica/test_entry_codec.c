/* Log entries survive encoding and decoding with each flag, and both sides refuse entries beyond
 * the limits. */
#include <string.h>

#include "codec.h"
#include "entry_codec.h"
#include "unit.h"

static struct buf *encode(const struct entry *e)
{
    struct buf *b = NULL;

    assert_int_equal(entry_encode(e, &b), 0);
    return b;
}

/* Encodes, decodes, and encodes again to the same bytes. The result points into *ret_bytes and
 * arena. */
static struct entry round_trip(const struct entry *e, struct arena *arena, struct buf **ret_bytes)
{
    struct buf *again;
    struct entry d;

    *ret_bytes = encode(e);
    assert_int_equal(entry_decode(buf_bytes(*ret_bytes), arena, &d), 0);
    again = encode(&d);
    assert_true(bytes_eq(buf_bytes(*ret_bytes), buf_bytes(again)));
    buf_unref(again);
    assert_int_equal(d.type, e->type);
    return d;
}

TEST(entry, each_flag_of_a_put_is_its_own)
{
    for (unsigned flags = 0; flags < 8; flags++) {
        struct entry e = {.type = ENTRY_PUT,
            .put = {.key = BYTES_LITERAL("k"),
                .prev_kv = (flags & 1) != 0,
                .ignore_value = (flags & 2) != 0,
                .ignore_lease = (flags & 4) != 0}};
        _cleanup_arena_ struct arena arena = {0};
        _cleanup_buf_ struct buf *bytes = NULL;
        struct entry d = round_trip(&e, &arena, &bytes);

        assert_int_equal(d.put.prev_kv, e.put.prev_kv);
        assert_int_equal(d.put.ignore_value, e.put.ignore_value);
        assert_int_equal(d.put.ignore_lease, e.put.ignore_lease);
    }
}

TEST(entry, a_txn_keeps_every_kind_of_operation_and_each_flag)
{
    struct txn_op inner[] = {{.kind = OP_DELETE, .del = {.key = BYTES_LITERAL("d")}}};
    struct txn_request nested = {.failure = inner, .n_failure = 1};
    struct compare compares[] = {
        {.key = BYTES_LITERAL("c"), .target = COMPARE_VALUE, .value = BYTES_LITERAL("v")},
        {.key = BYTES_LITERAL("c"), .target = COMPARE_LEASE, .result = COMPARE_LESS, .number = -5}};
    struct txn_op ops[] = {
        {.kind = OP_RANGE, .range = {.key = BYTES_LITERAL("r"), .keys_only = true, .limit = 7}},
        {.kind = OP_RANGE, .range = {.key = BYTES_LITERAL("r"), .count_only = true}},
        {.kind = OP_RANGE,
            .range = {.key = BYTES_LITERAL("r"),
                .serializable = true,
                .sort_order = SORT_DESCEND,
                .sort_target = SORT_VALUE}},
        {.kind = OP_PUT, .put = {.key = BYTES_LITERAL("p"), .lease = 9}},
        {.kind = OP_TXN, .txn = &nested},
    };
    struct entry e = {.type = ENTRY_TXN,
        .txn = {.compares = compares, .n_compares = 2, .success = ops, .n_success = 5}};
    _cleanup_arena_ struct arena arena = {0};
    _cleanup_buf_ struct buf *bytes = NULL;
    struct entry d = round_trip(&e, &arena, &bytes);

    assert_int_equal(d.txn.n_success, 5);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(d.txn.success[i].kind, ops[i].kind);
    }
    assert_true(d.txn.success[0].range.keys_only && !d.txn.success[0].range.count_only);
    assert_true(d.txn.success[1].range.count_only && !d.txn.success[1].range.keys_only);
    assert_int_equal(d.txn.success[2].range.sort_target, SORT_VALUE);
    assert_int_equal(d.txn.success[4].txn->n_failure, 1);
    assert_int_equal(d.txn.compares[1].number, -5);
    assert_true(bytes_eq(d.txn.compares[0].value, BYTES_LITERAL("v")));
}

/* Clients may send such an operation. It is refused before it is proposed. */
TEST(entry, an_operation_without_a_request_is_refused)
{
    struct txn_op none = {.kind = OP_NONE};
    struct entry d, e = {.type = ENTRY_TXN, .txn = {.success = &none, .n_success = 1}};
    _cleanup_arena_ struct arena arena = {0};
    _cleanup_buf_ struct buf *b = encode(&e);

    assert_int_equal(entry_decode(buf_bytes(b), &arena, &d), DECREE_EBAD_REQUEST);
}

TEST(entry, a_change_of_rights_keeps_all_fields)
{
    struct entry e = {.type = ENTRY_AUTH,
        .auth = {.action = AUTH_ROLE_GRANT,
            .name = "n",
            .role = "r",
            .hash = "h",
            .secret = BYTES_LITERAL("s"),
            .rights = 3,
            .key = BYTES_LITERAL("a"),
            .range_end = BYTES_LITERAL("\0")}};
    _cleanup_arena_ struct arena arena = {0};
    _cleanup_buf_ struct buf *bytes = NULL;
    struct entry d = round_trip(&e, &arena, &bytes);

    assert_int_equal(d.auth.action, AUTH_ROLE_GRANT);
    assert_string_equal(d.auth.name, "n");
    assert_string_equal(d.auth.role, "r");
    assert_string_equal(d.auth.hash, "h");
    assert_int_equal(d.auth.rights, 3);
    assert_true(bytes_eq(d.auth.secret, e.auth.secret) && bytes_eq(d.auth.key, e.auth.key));
    assert_true(bytes_eq(d.auth.range_end, e.auth.range_end));
}

static void nest(struct txn_request *txns, struct txn_op *ops, size_t depth)
{
    memset(txns, 0, (depth + 1) * sizeof(*txns));
    for (size_t i = 0; i < depth; i++) {
        ops[i] = (struct txn_op){.kind = OP_TXN, .txn = &txns[i + 1]};
        txns[i].success = &ops[i];
        txns[i].n_success = 1;
    }
}

/* No encoder writes such an entry, so the test wraps the deepest one in another txn. */
TEST(entry, a_txn_that_nests_too_deep_is_refused_on_both_sides)
{
    enum { DEEP = 20 };
    struct txn_request txns[DEEP + 1];
    struct txn_op ops[DEEP];
    struct entry e = {.type = ENTRY_TXN};
    struct buf *b = NULL;
    size_t deepest = 0;

    for (size_t depth = 1; depth <= DEEP; depth++) {
        int rc;

        nest(txns, ops, depth);
        e.txn = txns[0];
        rc = entry_encode(&e, &b);
        if (rc != 0) {
            assert_int_equal(rc, DECREE_EBAD_REQUEST);
            break;
        }
        deepest = depth;
        b = buf_unref(b);
    }
    assert_int_equal(deepest, TXN_DEPTH_MAX - 1); /* the outer txn counts too */
    nest(txns, ops, deepest);
    e.txn = txns[0];
    b = encode(&e);
    {
        /* Behind type, origin and sequence (17 bytes), a txn is: compares, success, failure. */
        static const uint8_t around[] = {0, 1, OP_TXN};
        _cleanup_strbuf_ struct strbuf deeper = {0};
        _cleanup_arena_ struct arena arena = {0};
        struct entry d;

        strbuf_append(&deeper, b->data, 17);
        strbuf_append(&deeper, around, sizeof(around));
        strbuf_append(&deeper, b->data + 17, b->len - 17);
        strbuf_append_char(&deeper, 0);
        assert_int_equal(entry_decode(strbuf_bytes(&deeper), &arena, &d), DECREE_EBAD_REQUEST);
    }
    buf_unref(b);
}

static int publish(size_t n_urls, size_t url_bytes, size_t name_bytes)
{
    static uint8_t long_text[MEMBERS_URL_BYTES_MAX + 1];
    struct bytes urls[MEMBERS_URLS_MAX + 1];
    struct entry d, e = {.type = ENTRY_PUBLISH};
    _cleanup_arena_ struct arena arena = {0};
    struct buf *b = NULL;
    int rc;

    memset(long_text, 'u', sizeof(long_text));
    for (size_t i = 0; i < n_urls; i++) {
        urls[i] = bytes_make(long_text, url_bytes);
    }
    e.publish.id = 5;
    e.publish.name = bytes_make(long_text, name_bytes);
    e.publish.urls = urls;
    e.publish.n_urls = n_urls;
    rc = entry_encode(&e, &b);
    assert_int_equal(rc, 0);
    rc = entry_decode(buf_bytes(b), &arena, &d);
    if (rc == 0) {
        assert_int_equal(d.publish.n_urls, n_urls);
        assert_int_equal(d.publish.name.len, name_bytes);
    }
    buf_unref(b);
    return rc;
}

TEST(entry, names_and_urls_beyond_their_limits_are_refused)
{
    assert_int_equal(publish(MEMBERS_URLS_MAX, MEMBERS_URL_BYTES_MAX, MEMBERS_URL_BYTES_MAX), 0);
    assert_int_equal(publish(MEMBERS_URLS_MAX + 1, 5, 5), DECREE_EBAD_REQUEST);
    assert_int_equal(publish(1, MEMBERS_URL_BYTES_MAX + 1, 5), DECREE_EBAD_REQUEST);
    assert_int_equal(publish(1, 5, MEMBERS_URL_BYTES_MAX + 1), DECREE_EBAD_REQUEST);
}

TEST(entry, a_forged_put_beyond_the_limit_is_refused)
{
    struct entry e = {.type = ENTRY_PUT, .put = {.key = BYTES_LITERAL("k")}};
    _cleanup_buf_ struct buf *empty = encode(&e); /* ends with the value's length and the lease */
    _cleanup_free_ void *value = xcalloc(1, REQUEST_BYTES_MAX);

    for (size_t n = REQUEST_BYTES_MAX - 100; n <= REQUEST_BYTES_MAX; n += 100) {
        _cleanup_strbuf_ struct strbuf forged = {0};
        _cleanup_arena_ struct arena arena = {0};

        strbuf_append(&forged, empty->data, empty->len - 2);
        enc_bytes(&forged, bytes_make(value, n));
        enc_varint(&forged, 0);
        assert_int_equal(entry_decode(strbuf_bytes(&forged), &arena, &e),
            n < REQUEST_BYTES_MAX ? 0 : DECREE_EBAD_REQUEST);
    }
}

TEST(entry, a_request_beyond_the_limit_is_too_large)
{
    struct buf *value = buf_new(REQUEST_BYTES_MAX), *b = NULL;
    struct entry e = {.type = ENTRY_PUT, .put = {.key = BYTES_LITERAL("k")}};

    memset(value->data, 0, value->len);
    e.put.value = buf_bytes(value);
    assert_int_equal(entry_encode(&e, &b), DECREE_ETOO_LARGE);
    e.put.value.len -= 100;
    b = encode(&e);
    buf_unref(b);
    buf_unref(value);
}

TEST(entry, an_unknown_type_has_a_result_of_its_own)
{
    struct entry d, e = {.type = ENTRY_COMPACT, .compact = {5, true, false}};
    _cleanup_buf_ struct buf *b = encode(&e);
    _cleanup_arena_ struct arena arena = {0};

    for (unsigned type = ENTRY_TYPE_END; type < 256; type++) {
        b->data[0] = (uint8_t)type;
        assert_int_equal(entry_decode(buf_bytes(b), &arena, &d), ENTRY_UNKNOWN_TYPE);
    }
    b->data[0] = 0; /* of no version */
    assert_int_equal(entry_decode(buf_bytes(b), &arena, &d), DECREE_EBAD_REQUEST);
    b->data[0] = ENTRY_COMPACT;
    for (size_t len = 0; len < b->len; len++) {
        assert_int_not_equal(entry_decode(bytes_make(b->data, len), &arena, &d), 0);
    }
}

TEST(entry, time_and_author_travel_with_and_without_a_user)
{
    for (int has_user = 0; has_user < 2; has_user++) {
        struct entry d,
            e = {.type = ENTRY_COMPACT,
                .by.user = has_user ? "u" : NULL,
                .time_ms = 1700000000000,
                .author = BYTES_LITERAL("web1"),
                .compact = {5, true, false}};
        _cleanup_buf_ struct buf *b = encode(&e);
        _cleanup_arena_ struct arena arena = {0};

        assert_int_equal(entry_decode(buf_bytes(b), &arena, &d), 0);
        assert_true(d.type == ENTRY_COMPACT && d.compact.revision == 5);
        assert_true(d.time_ms == e.time_ms && bytes_eq(d.author, e.author));
        assert_int_equal(d.by.user != NULL, has_user); /* an author has no rights */
    }
}

TEST(entry, an_empty_key_is_refused)
{
    struct compare compare = {0};
    struct txn_op range = {.kind = OP_RANGE};
    const struct entry all[] = {{.type = ENTRY_PUT}, {.type = ENTRY_DELETE},
        {.type = ENTRY_TXN, .txn = {.compares = &compare, .n_compares = 1}},
        {.type = ENTRY_TXN, .txn = {.success = &range, .n_success = 1}}};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        _cleanup_arena_ struct arena arena = {0};
        _cleanup_buf_ struct buf *b = encode(&all[i]);
        struct entry d;

        assert_int_equal(entry_decode(buf_bytes(b), &arena, &d), DECREE_EBAD_REQUEST);
    }
}

TEST_MAIN(UNIT(entry, an_empty_key_is_refused),
    UNIT(entry, time_and_author_travel_with_and_without_a_user),
    UNIT(entry, each_flag_of_a_put_is_its_own),
    UNIT(entry, a_txn_keeps_every_kind_of_operation_and_each_flag),
    UNIT(entry, an_operation_without_a_request_is_refused),
    UNIT(entry, a_change_of_rights_keeps_all_fields),
    UNIT(entry, a_txn_that_nests_too_deep_is_refused_on_both_sides),
    UNIT(entry, names_and_urls_beyond_their_limits_are_refused),
    UNIT(entry, a_forged_put_beyond_the_limit_is_refused),
    UNIT(entry, a_request_beyond_the_limit_is_too_large),
    UNIT(entry, an_unknown_type_has_a_result_of_its_own))
