/* Records that no proper client sends. test_tls.c has the tests against OpenSSL. */
#include "unit.h"

#include "tls_record.c" /* NOLINT(bugprone-suspicious-include): for seal and update_keys */

/* All secrets are equal, so each side reads the records of the other side. */
struct pair {
    struct tls_records client, server;
    struct strbuf wire, plain, answer;
};

static struct pair pair_make(size_t suite)
{
    struct pair p = {0};

    assert_true(tls_records_start(&p.client, suites[suite].number));
    assert_true(tls_records_start(&p.server, suites[suite].number));
    return p;
}

static void pair_deinit(struct pair *p)
{
    tls_records_deinit(&p->client);
    tls_records_deinit(&p->server);
    strbuf_deinit(&p->wire);
    strbuf_deinit(&p->plain);
    strbuf_deinit(&p->answer);
}
#define _cleanup_pair_ _cleanup_(pair_deinit)

static int deliver(struct pair *p)
{
    return tls_records_feed(&p->server, strbuf_bytes(&p->wire), &p->plain, &p->answer, NULL);
}

TEST(tls_record, any_changed_bit_ends_the_session_without_data)
{
    for (size_t i = 0; i < ARRAY_SIZE(suites) * 8 * (HEADER + 3 + TAG); i++) {
        _cleanup_pair_ struct pair p = pair_make(i % ARRAY_SIZE(suites));
        size_t bit = i / ARRAY_SIZE(suites);

        tls_records_write(&p.client, BYTES_LITERAL("hi"), &p.wire);
        p.wire.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        memset(strbuf_reserve(&p.wire, RECORD_MAX), 0, RECORD_MAX); /* for a changed length */
        p.wire.len += RECORD_MAX;
        assert_int_equal(deliver(&p), -EPROTO);
        assert_int_equal(p.plain.len, 0);
    }
}

TEST(tls_record, nothing_passes_after_a_replayed_record)
{
    _cleanup_pair_ struct pair p = pair_make(0);

    tls_records_write(&p.client, BYTES_LITERAL("once"), &p.wire);
    assert_int_equal(deliver(&p), 0);
    assert_int_equal(deliver(&p), -EPROTO);
    strbuf_clear(&p.wire);
    p.client.out.sequence = p.server.in.sequence;
    tls_records_write(&p.client, BYTES_LITERAL("more"), &p.wire);
    assert_int_equal(deliver(&p), -EPIPE);
    assert_string_equal(strbuf_cstr(&p.plain), "once");
    tls_records_write(&p.server, BYTES_LITERAL("reply"), &p.answer);
    assert_int_equal(p.answer.len, HEADER + 3 + TAG); /* only the alert */
}

TEST(tls_record, each_content_has_its_outcome)
{
    const struct {
        uint8_t type;
        struct bytes content;
        int rc; /* with data behind it */
    } cases[] = {
        {0, BYTES_LITERAL("\x17\0\0"), 0}, /* no data, with padding */
        {0, BYTES_LITERAL("\0"), -EPROTO},
        {0, BYTES_LITERAL("\x16"), -EPROTO},
        {SSL3_RT_CHANGE_CIPHER_SPEC, BYTES_LITERAL("\1"), -EPROTO},
        {SSL3_RT_ALERT, BYTES_LITERAL("\1\0"), -EPIPE},
        {SSL3_RT_ALERT, BYTES_LITERAL("\1\x5a"), 0},
        {SSL3_RT_ALERT, BYTES_LITERAL("\1\x28"), -EPROTO},
        {SSL3_RT_ALERT, BYTES_LITERAL("\1"), -EPROTO},
        {SSL3_RT_HANDSHAKE, BYTES_LITERAL("\x18\0"), -EPROTO},
        {SSL3_RT_HANDSHAKE, BYTES_LITERAL("\x18\0\0\1\1"), 0},
        {SSL3_RT_HANDSHAKE, BYTES_LITERAL("\x18\0\0\1\2"), -EPROTO},
        {SSL3_RT_HANDSHAKE, BYTES_LITERAL("\x18\0\0\1\0\x18"), -EPROTO},
        {SSL3_RT_HANDSHAKE, BYTES_LITERAL("\x0b\0\0\1\0"), -EPROTO},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_pair_ struct pair p = pair_make(0);

        seal(&p.client, cases[i].type, cases[i].content, &p.wire);
        if (cases[i].content.len >= sizeof(key_update)) {
            update_keys(p.client.suite, &p.client.out);
        }
        tls_records_write(&p.client, BYTES_LITERAL("data"), &p.wire);
        assert_int_equal(deliver(&p), cases[i].rc);
        assert_string_equal(strbuf_cstr(&p.plain), cases[i].rc == 0 ? "data" : "");
    }
}

TEST(tls_record, key_updates_may_span_records_but_not_flood)
{
    _cleanup_pair_ struct pair p = pair_make(1);

    for (int n = 0; n <= TLS_KEY_UPDATES_MAX; n++) {
        for (size_t i = 0; i < sizeof(key_update); i++) {
            seal(&p.client, SSL3_RT_HANDSHAKE, bytes_make(key_update + i, 1), &p.wire);
        }
        update_keys(p.client.suite, &p.client.out);
        tls_records_write(&p.client, BYTES_LITERAL("x"), &p.wire);
    }
    assert_int_equal(deliver(&p), -EPROTO);
    assert_int_equal(p.plain.len, TLS_KEY_UPDATES_MAX);
}

TEST(tls_record, worn_keys_are_replaced)
{
    _cleanup_pair_ struct pair p = pair_make(0);

    p.client.out.sequence = p.server.in.sequence = TLS_RECORDS_PER_KEY_MAX;
    tls_records_write(&p.client, BYTES_LITERAL("x"), &p.wire);
    assert_int_equal(deliver(&p), 0);
    assert_int_equal(p.server.in.sequence, 1);
    assert_memory_not_equal(p.server.in.key, p.server.out.key, 16);
}

TEST_MAIN(UNIT(tls_record, any_changed_bit_ends_the_session_without_data),
    UNIT(tls_record, nothing_passes_after_a_replayed_record),
    UNIT(tls_record, each_content_has_its_outcome),
    UNIT(tls_record, key_updates_may_span_records_but_not_flood),
    UNIT(tls_record, worn_keys_are_replaced))
