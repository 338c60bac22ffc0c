/* The decoder of ZooKeeper's requests, with seeded random input. */
#include "splitmix.h"
#include "unit.h"
#include "zk_request.h"

enum { OPS_MAX = 6 };

static struct bytes some_bytes(uint64_t *seed)
{
    static const char text[] = "/a\0\xff\xff\xff\xff/bcdefgh";
    size_t len = (size_t)(splitmix_next(seed) % sizeof(text));

    return len == 1 ? (struct bytes){0} : bytes_make(text, len);
}

static void put_nullable(struct strbuf *out, struct bytes b)
{
    zk_put_int(out, b.data != NULL ? (int32_t)b.len : -1);
    strbuf_append_bytes(out, b);
}

static struct zk_op put_some_op(struct strbuf *out, uint64_t *seed)
{
    static const int32_t codes[] = {ZK_CREATE, ZK_CREATE2, ZK_SET_DATA, ZK_DELETE, ZK_CHECK};
    size_t kind = (size_t)(splitmix_next(seed) % ARRAY_SIZE(codes));
    struct zk_op op = {.code = codes[kind], .path = some_bytes(seed)};

    zk_multi_put_head(out, op.code);
    put_nullable(out, op.path);
    if (kind <= 2) {
        op.data = some_bytes(seed);
        put_nullable(out, op.data);
    }
    if (kind <= 1) {
        op.acl = ZK_OPEN_ACL;
        zk_put_int(out, 1);
        strbuf_append_bytes(out, op.acl);
    }
    op.version = (int32_t)splitmix_next(seed);
    zk_put_int(out, op.version);
    return op;
}

static void assert_same(struct bytes a, struct bytes b)
{
    assert_true(bytes_eq(a, b) && (a.data == NULL) == (b.data == NULL));
}

TEST(zk_request, a_multi_reads_back_and_each_cut_is_malformed)
{
    uint64_t seed = 1;

    for (int32_t round = 0; round < 500; round++) {
        _cleanup_strbuf_ struct strbuf packet = {0};
        struct zk_op sent[OPS_MAX];
        struct zk_request r;
        struct zk_op op;
        struct dec d;
        int32_t n = round % OPS_MAX;

        zk_put_int(&packet, -round);
        zk_put_int(&packet, ZK_MULTI);
        for (int32_t i = 0; i < n; i++) {
            sent[i] = put_some_op(&packet, &seed);
        }
        zk_multi_put_end(&packet);
        assert_true(zk_request_decode(strbuf_bytes(&packet), &r) == ZK_OK && r.xid == -round);
        d = dec_make(r.multi);
        for (int32_t i = 0; i < n; i++) {
            assert_true(zk_multi_next(&d, &op));
            assert_true(op.code == sent[i].code && op.version == sent[i].version);
            assert_same(op.path, sent[i].path);
            assert_same(op.data, sent[i].data);
            assert_same(op.acl, sent[i].acl);
        }
        assert_true(!zk_multi_next(&d, &op) && dec_done(&d));
        for (size_t len = 1; len < packet.len; len++) {
            _cleanup_free_ void *cut = xmemdup(packet.data, len);

            assert_true(zk_request_decode(bytes_make(cut, len), &r) == ZK_MALFORMED);
        }
    }
}

TEST(zk_request, fields_of_random_bytes_lie_within_the_packet)
{
    static const int32_t words[] = {0, 0, 1, 4, 4, 8, -1, -2, INT32_MAX, INT32_MIN};
    uint64_t seed = 2;
    size_t accepted = 0;

    for (int32_t round = 0; round < 50000; round++) {
        _cleanup_strbuf_ struct strbuf packet = {0};
        struct zk_request r;

        zk_put_long(&packet, round % 120 - 11);
        while (splitmix_next(&seed) % 12 != 0) {
            zk_put_int(&packet, words[splitmix_next(&seed) % ARRAY_SIZE(words)]);
        }
        if (zk_request_decode(strbuf_bytes(&packet), &r) == ZK_OK) {
            const struct bytes all[] = {r.op.path, r.op.data, r.op.acl, r.multi, r.lists[2]};

            accepted++;
            for (const struct bytes *b = all; b < all + ARRAY_SIZE(all); b++) {
                assert_true(b->len == 0 ||
                    (b->data > packet.data && b->data + b->len <= packet.data + packet.len));
            }
        }
    }
    assert_in_range(accepted, 1000, 15000);
}

TEST(zk_request, paths_follow_the_rules_of_zookeeper)
{
    static const char *const good[] = {"/", "/a", "/.a/...", "/a b/\u00e9", "/\uf900\uffef"};
    static const char *const bad[] = {"", "a", "//", "/a/", "/a//b", "/.", "/a/../b", "/\x1f",
        "/\x7f", "/\xc2\x9f", "/\ue000", "/\ufff0", "/\U0001f600", "/\xc3", "/\xc0\xaf"};

    for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
        assert_true(zk_path_is_valid(bytes_str(good[i])));
    }
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_false(zk_path_is_valid(bytes_str(bad[i])));
    }
}

TEST_MAIN(UNIT(zk_request, a_multi_reads_back_and_each_cut_is_malformed),
    UNIT(zk_request, fields_of_random_bytes_lie_within_the_packet),
    UNIT(zk_request, paths_follow_the_rules_of_zookeeper))
