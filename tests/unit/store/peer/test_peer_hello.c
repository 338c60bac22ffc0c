/* How a link begins: the upgrade, and its refusal. */
#include "err.h"
#include "peer_hello.h"
#include "unit.h"

TEST(hello, an_upgrade_is_read_and_frames_behind_it_are_left)
{
    struct peer_hello h = {.protocol = PEER_PROTOCOL,
        .cluster_id = 0xabcdef0123456789,
        .from = 1,
        .to = UINT64_MAX,
        .channel = PEER_SNAPSHOT};
    _cleanup_strbuf_ struct strbuf s = {0};
    struct peer_hello_reader r;
    const char *why;
    size_t used, len;

    peer_hello_request(&h, "::1", 2380, "0.1", &s);
    len = s.len;
    strbuf_append_str(&s, "frames");
    peer_hello_reader_init(&r, true);
    assert_int_equal(peer_hello_feed(&r, strbuf_bytes(&s), &used), PEER_HELLO_DONE);
    assert_int_equal(used, len);
    assert_int_equal(peer_hello_check(&r, &why), 0);
    assert_int_equal(r.hello.cluster_id, h.cluster_id);
    assert_int_equal(r.hello.to, h.to);
    assert_int_equal(r.hello.channel, h.channel);
    peer_hello_reader_deinit(&r);
}

static int refused_with(const char *request)
{
    struct peer_hello_reader r;
    const char *why = NULL;
    size_t used;
    int rc;

    peer_hello_reader_init(&r, true);
    rc = peer_hello_feed(&r, bytes_str(request), &used);
    rc = rc == PEER_HELLO_DONE ? peer_hello_check(&r, &why) : rc;
    peer_hello_reader_deinit(&r);
    return rc;
}

TEST(hello, other_requests_are_refused)
{
    static const char up[] = "Connection: Upgrade\r\nUpgrade: decree\r\n";
    _cleanup_free_ char *old =
        xasprintf("GET /raft/decree HTTP/1.1\r\n%sDecree-Protocol: 0\r\n\r\n", up);
    _cleanup_free_ char *bare =
        xasprintf("GET /raft/decree HTTP/1.1\r\n%sDecree-Protocol: 1\r\n\r\n", up);
    _cleanup_free_ char *twice =
        xasprintf("GET /raft/decree HTTP/1.1\r\n%sDecree-From: 1\r\nDecree-From: 2\r\n\r\n", up);

    assert_int_equal(refused_with("GET / HTTP/1.1\r\n\r\n"), 404);
    assert_int_equal(refused_with("GET /raft/decree HTTP/1.1\r\n\r\n"), 400);
    assert_int_equal(refused_with(old), 426);
    assert_int_equal(refused_with(bare), 400);
    assert_int_equal(refused_with(twice), DECREE_EBAD_REQUEST);
    assert_int_equal(refused_with("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), DECREE_EBAD_REQUEST);
}

TEST(hello, a_refusal_carries_its_reason)
{
    _cleanup_strbuf_ struct strbuf s = {0};
    _cleanup_free_ char *text = NULL;
    struct peer_hello_reader r;
    size_t used;

    peer_hello_refuse(412, "of another cluster", NULL, &s);
    peer_hello_reader_init(&r, false);
    assert_int_equal(peer_hello_feed(&r, strbuf_bytes(&s), &used), PEER_HELLO_DONE);
    assert_int_equal(peer_hello_status(&r, &text), 412);
    assert_string_equal(text, "of another cluster");
    peer_hello_reader_deinit(&r);
}

static bool is_proven(const char *refusal)
{
    struct peer_hello_reader r;
    size_t used;
    bool proven;

    peer_hello_reader_init(&r, false);
    assert_int_equal(peer_hello_feed(&r, bytes_str(refusal), &used), PEER_HELLO_DONE);
    proven = peer_hello_is_proven(&r, 7, 1, 2);
    peer_hello_reader_deinit(&r);
    return proven;
}

/* Any web server may answer 410. */
TEST(hello, a_final_refusal_proves_its_source)
{
    struct peer_hello proof = {.cluster_id = 7, .from = 1, .to = 2, .log_term = 3, .log_index = 4};
    _cleanup_strbuf_ struct strbuf good = {0}, other = {0};

    peer_hello_refuse(410, "removed", &proof, &good);
    assert_true(is_proven(strbuf_cstr(&good)));
    proof.cluster_id = 8;
    peer_hello_refuse(410, "removed", &proof, &other);
    assert_false(is_proven(strbuf_cstr(&other)));
    assert_false(is_proven("HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n"));
}

TEST(hello, endless_headers_are_cut)
{
    struct peer_hello_reader r;
    size_t used, fed = 0;
    int rc;

    peer_hello_reader_init(&r, true);
    rc = peer_hello_feed(&r, BYTES_LITERAL("GET /raft/decree HTTP/1.1\r\n"), &used);
    while (rc == PEER_HELLO_MORE && fed < 100000) {
        fed += 12;
        rc = peer_hello_feed(&r, BYTES_LITERAL("X-More: yes\r\n"), &used);
    }
    assert_int_equal(rc, DECREE_EBAD_REQUEST);
    assert_true(fed <= PEER_HELLO_BYTES_MAX);
    peer_hello_reader_deinit(&r);
}

TEST_MAIN(UNIT(hello, an_upgrade_is_read_and_frames_behind_it_are_left),
    UNIT(hello, other_requests_are_refused), UNIT(hello, a_refusal_carries_its_reason),
    UNIT(hello, a_final_refusal_proves_its_source), UNIT(hello, endless_headers_are_cut))
