/* The small parts of base/, a test or two for each. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "arena.h"
#include "backoff.h"
#include "base64.h"
#include "codec.h"
#include "crc32c.h"
#include "err.h"
#include "file.h"
#include "grpc.h"
#include "hmap.h"
#include "list.h"

TEST(crc32c, matches_the_check_value_and_continues)
{
    uint32_t whole = crc32c(0, "123456789", 9);

    assert_int_equal(whole, 0xe3069283);
    assert_int_equal(crc32c(crc32c(0, "12345", 5), "6789", 4), whole);
}

TEST(crc32c, combines_pieces)
{
    enum { BYTES = 70000 };
    static uint8_t b[BYTES];

    for (size_t i = 0; i < BYTES; i++) {
        b[i] = (uint8_t)(i * i >> 3);
    }
    for (size_t n = 0; n <= BYTES; n += n / 8 + 1) {
        assert_int_equal(crc32c_combine(crc32c(0, b, BYTES - n), crc32c(0, b + BYTES - n, n), n),
            crc32c(0, b, BYTES));
    }
}

TEST(buf, parts_keep_their_whole_and_waste_little)
{
    struct buf *whole = buf_copy(BYTES_LITERAL("0123456789")), *part, *inner;

    assert_null(buf_main_part(whole, bytes_skip(buf_bytes(whole), 2)));
    part = buf_main_part(whole, bytes_skip(buf_bytes(whole), 1));
    assert_ptr_equal(part->data, whole->data + 1);
    assert_null(buf_main_part(part, bytes_skip(buf_bytes(part), 1))); /* the whole counts */
    inner = buf_part(part, bytes_skip(buf_bytes(part), 6));
    buf_unref(whole);
    buf_unref(part);
    assert_true(bytes_is(buf_bytes(inner), "789"));
    buf_unref(inner);
}

TEST(alloc, an_array_keeps_its_elements_while_it_grows_large)
{
    _cleanup_free_ size_t *list = NULL;
    size_t n = 0;

    for (size_t i = 0; i < 300000; i++) {
        LIST_ADD(list, n) = i;
    }
    while (n > 0 && list[n - 1] == n - 1) {
        n--;
    }
    assert_int_equal(n, 0);
}

TEST(bytes, a_prefix_comes_before_longer_bytes)
{
    assert_true(bytes_cmp(BYTES_LITERAL("a"), BYTES_LITERAL("ab")) < 0);
    assert_true(bytes_cmp(BYTES_LITERAL("b"), BYTES_LITERAL("ab")) > 0);
    assert_true(bytes_cmp(BYTES_LITERAL("a\xff"), BYTES_LITERAL("ab")) > 0);
    assert_true(bytes_eq((struct bytes){0}, BYTES_LITERAL("")));
}

TEST(codec, round_trip_and_short_input_is_bad)
{
    static const uint64_t values[] = {0, 1, 127, 128, 300, UINT32_MAX, UINT64_MAX};
    _cleanup_strbuf_ struct strbuf s = {0};
    struct dec d;

    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        enc_varint(&s, values[i]);
    }
    enc_u8(&s, 7);
    enc_u32(&s, 0xdeadbeef);
    enc_u64(&s, 0x0123456789abcdefULL);
    enc_bytes(&s, BYTES_LITERAL("key"));
    d = dec_make(strbuf_bytes(&s));
    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        assert_true(dec_varint(&d) == values[i]);
    }
    assert_int_equal(dec_u8(&d), 7);
    assert_int_equal(dec_u32(&d), 0xdeadbeef);
    assert_true(dec_u64(&d) == 0x0123456789abcdefULL);
    assert_true(bytes_eq(dec_bytes(&d), BYTES_LITERAL("key")));
    assert_true(dec_done(&d));
    for (size_t cut = 0; cut < s.len; cut++) {
        d = dec_make(bytes_make(s.data, cut));
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
            (void)dec_varint(&d);
        }
        (void)dec_u8(&d);
        (void)dec_u32(&d);
        (void)dec_u64(&d);
        (void)dec_bytes(&d);
        assert_true(d.bad);
    }
}

TEST(codec, varint_longer_than_64_bits_is_bad)
{
    struct dec d = dec_make(BYTES_LITERAL("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"));

    (void)dec_varint(&d);
    assert_true(d.bad);
}

struct item {
    struct hmap_node node;
    uint64_t id;
};

TEST(hmap, finds_removes_iterates_and_empties)
{
    struct item items[1000];
    struct hmap m = {0};
    size_t seen = 0;

    for (uint64_t i = 0; i < 1000; i++) {
        items[i].id = i;
        hmap_insert(&m, &items[i].node, hmap_hash_u64(i));
    }
    for (uint64_t i = 0; i < 1000; i += 2) {
        hmap_remove(&m, &items[i].node);
    }
    for (uint64_t i = 0; i < 1000; i++) {
        struct hmap_node *n = hmap_first(&m, hmap_hash_u64(i));

        while (n != NULL && container_of(n, struct item, node)->id != i) {
            n = hmap_next_same(n);
        }
        assert_int_equal(n != NULL, i % 2);
    }
    for (struct hmap_node *n = hmap_iter(&m, NULL); n != NULL; n = hmap_iter(&m, n)) {
        seen++;
    }
    assert_int_equal(seen, 500);
    while (hmap_pop(&m) != NULL) {
        seen--;
    }
    assert_int_equal(seen, 0);
    assert_int_equal(m.count, 0);
    hmap_deinit(&m);
}

TEST(hmap, shrinks_with_its_nodes_and_grows_again)
{
    struct item items[1000];
    struct hmap m = {0};

    for (size_t kept = 0; kept < 300; kept = 2 * kept + 1) {
        for (uint64_t i = m.count; i < 1000; i++) {
            hmap_insert(&m, &items[i].node, hmap_hash_u64(i));
        }
        while (m.count > kept) {
            hmap_remove(&m, &items[m.count - 1].node); /* it asserts that the node is found */
            hmap_shrink(&m);
            assert_true(m.cap <= 8 * MAX(m.count, (size_t)1));
            assert_true((hmap_any(&m) != NULL) == (m.count > 0));
        }
    }
    hmap_deinit(&m);
}

TEST(list, splice_keeps_order)
{
    struct list a, b, n[4];
    size_t i = 0;

    list_init(&a);
    list_init(&b);
    list_add_tail(&a, &n[0]);
    list_add_tail(&a, &n[1]);
    list_add_tail(&b, &n[2]);
    list_add_tail(&b, &n[3]);
    list_splice_tail(&a, &b);
    assert_true(list_empty(&b));
    list_for_each_safe (it, &a) {
        assert_ptr_equal(it, &n[i++]);
        list_del(it);
    }
    assert_int_equal(i, 4);
    assert_true(list_empty(&a));
}

TEST(arena, recycles_only_small_memory)
{
    _cleanup_arena_ struct arena a = {0};
    uint8_t *first;

    (void)arena_alloc(&a, 496);
    (void)arena_alloc(&a, 496);
    arena_recycle(&a, 1024);
    first = arena_alloc(&a, 496);
    assert_ptr_equal(arena_alloc(&a, 496), first + 496); /* in a single block now */
    (void)arena_alloc(&a, 496);
    arena_recycle(&a, 1024);
    assert_null(a.blocks);
    assert_int_equal(a.used, 0);
}

TEST(strbuf, becomes_a_buf_whatever_size_was_expected)
{
    for (size_t expected = 0; expected < 400; expected++) {
        struct strbuf s = strbuf_begin_buf(expected);
        _cleanup_buf_ struct buf *b = NULL;

        strbuf_append_str(&s, "some text");
        b = strbuf_take_buf(&s);
        assert_true(bytes_eq(buf_bytes(b), BYTES_LITERAL("some text")));
        assert_null(s.data);
    }
}

TEST(arena, refuses_beyond_its_limit)
{
    _cleanup_arena_ struct arena a;

    arena_init(&a, 10000);
    assert_non_null(arena_alloc(&a, 9000));
    assert_null(arena_alloc(&a, 2000));
    assert_null(arena_alloc(&a, SIZE_MAX));
    assert_non_null(arena_alloc(&a, 100));
    arena_reset(&a);
    assert_non_null(arena_alloc(&a, 9000));
}

TEST(err, codes_have_the_texts_and_statuses_of_etcd)
{
    assert_string_equal(err_text(DECREE_ENO_LEADER), "etcdserver: no leader");
    assert_int_equal(err_grpc_status(DECREE_ENO_LEADER), 14);
    for (int code = 0; code < GRPC_CODES; code++) {
        assert_int_equal(strtol(grpc_statuses[code].number, NULL, 10), code);
    }
    assert_int_equal(grpc_statuses[GRPC_UNAVAILABLE].http, 503);
    assert_int_equal(err_grpc_status(-EIO), 13);
}

TEST(err, prefix_puts_context_in_front)
{
    _cleanup_err_ struct err e = {0};

    assert_int_equal(err_set(&e, -EINVAL, "bad %s", "mode"), -EINVAL);
    err_prefix(&e, "line %d", 3);
    assert_string_equal(e.text, "line 3: bad mode");
}

TEST(file, replace_sets_mode_and_leaves_no_stage)
{
    char folder[] = "/tmp/decree-test-XXXXXX";
    _cleanup_close_ int dir = -1;
    _cleanup_strbuf_ struct strbuf read_back = {0};
    struct file_attrs attrs = {.mode = 0640, .uid = (uid_t)-1, .gid = (gid_t)-1};
    struct stat st;

    assert_non_null(mkdtemp(folder));
    dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* the remains of a crash */
    assert_int_equal(close(openat(dir, ".f.decree-stage", O_CREAT | O_WRONLY, 0600)), 0);
    assert_int_equal(file_replace_at(dir, "f", BYTES_LITERAL("one"), &attrs, NULL), 0);
    assert_int_equal(file_replace_at(dir, "f", BYTES_LITERAL("two"), &attrs, NULL), 0);
    assert_int_equal(file_read_at(dir, "f", 100, &read_back, NULL), 0);
    assert_true(bytes_eq(strbuf_bytes(&read_back), BYTES_LITERAL("two")));
    assert_int_equal(fstatat(dir, "f", &st, 0), 0);
    assert_int_equal(st.st_mode & 07777, 0640);
    assert_int_equal(faccessat(dir, ".f.decree-stage", F_OK, 0), -1);
    assert_int_equal(file_read_at(dir, "f", 2, &read_back, NULL), -EFBIG);
    assert_int_equal(unlinkat(dir, "f", 0), 0);
    assert_int_equal(rmdir(folder), 0);
}

TEST(file, failure_names_the_file)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_strbuf_ struct strbuf s = {0};

    assert_int_equal(file_read("/nonexistent/x", 1, &s, &e), -ENOENT);
    assert_string_equal(e.text, "cannot open /nonexistent/x: No such file or directory");
}

TEST(base64, long_bytes_come_back_with_each_rest)
{
    static uint8_t data[40000];

    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)(i * i * 2654435761u >> 13);
    }
    for (size_t skip = 0; skip < 12; skip++) {
        _cleanup_strbuf_ struct strbuf text = {0}, back = {0};
        struct bytes b = bytes_make(data + skip, sizeof(data) - skip);

        base64_encode(&text, b);
        assert_int_equal(base64_decode(&back, strbuf_bytes(&text)), 0);
        assert_true(bytes_eq(strbuf_bytes(&back), b));
    }
}

TEST(base64, round_trip_and_strict_decoding)
{
    static const char *const pairs[][2] = {{"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"},
        {"foob", "Zm9vYg=="}, {"\xff\xfe", "//4="}, {"\xfb\xef\xbe", "++++"}};
    static const char *const bad[] = {
        "Z", "Zg", "Zg=", "Zg==Zg==", "Z===", "====", "Zg= ", "Zh==", "Zm9=", "Zm\n9v"};
    _cleanup_strbuf_ struct strbuf s = {0};

    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        strbuf_clear(&s);
        base64_encode(&s, bytes_str(pairs[i][0]));
        assert_string_equal(strbuf_cstr(&s), pairs[i][1]);
        strbuf_clear(&s);
        assert_int_equal(base64_decode(&s, bytes_str(pairs[i][1])), 0);
        assert_string_equal(strbuf_cstr(&s), pairs[i][0]);
    }
    strbuf_clear(&s);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_int_equal(base64_decode(&s, bytes_str(bad[i])), -EINVAL);
        assert_int_equal(s.len, 0);
    }
}

TEST(backoff, doubles_up_to_the_maximum_and_varies_at_random)
{
    static const struct backoff b = {.min_ms = 1000, .max_ms = 6000};
    static const uint64_t full_ms[] = {1000, 2000, 4000, 6000, 6000};
    uint64_t least = UINT64_MAX, most = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(full_ms); i++) {
        assert_in_range(backoff_ms(&b, i + 1), full_ms[i] / 2, full_ms[i]);
    }
    for (int i = 0; i < 100; i++) {
        uint64_t ms = backoff_ms(&b, UINT_MAX);

        least = MIN(least, ms);
        most = MAX(most, ms);
    }
    assert_in_range(least, 3000, 4000);
    assert_in_range(most, 5000, 6000);
}

TEST_MAIN(UNIT(alloc, an_array_keeps_its_elements_while_it_grows_large),
    UNIT(crc32c, combines_pieces), UNIT(buf, parts_keep_their_whole_and_waste_little),
    UNIT(crc32c, matches_the_check_value_and_continues),
    UNIT(bytes, a_prefix_comes_before_longer_bytes), UNIT(codec, round_trip_and_short_input_is_bad),
    UNIT(codec, varint_longer_than_64_bits_is_bad), UNIT(hmap, finds_removes_iterates_and_empties),
    UNIT(hmap, shrinks_with_its_nodes_and_grows_again), UNIT(list, splice_keeps_order),
    UNIT(arena, recycles_only_small_memory), UNIT(strbuf, becomes_a_buf_whatever_size_was_expected),
    UNIT(arena, refuses_beyond_its_limit), UNIT(err, codes_have_the_texts_and_statuses_of_etcd),
    UNIT(err, prefix_puts_context_in_front), UNIT(file, replace_sets_mode_and_leaves_no_stage),
    UNIT(file, failure_names_the_file), UNIT(base64, long_bytes_come_back_with_each_rest),
    UNIT(base64, round_trip_and_strict_decoding),
    UNIT(backoff, doubles_up_to_the_maximum_and_varies_at_random))
