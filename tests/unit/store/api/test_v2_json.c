/* A large value of v2 is measured first and escaped later. Both must agree with json_text_string.
 */
#include "unit.h"

#include "splitmix.h"
#include "v2_node.h"

/* The first and the last byte of each class that JSON or UTF-8 knows. */
static const uint8_t edges[] = {0, '\t', '\n', '\r', 0x1f, ' ', '"', '&', '<', '>', '\\', 0x7f,
    0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xa7, 0xa8, 0xa9, 0xaa, 0xbf, 0xc0, 0xc1, 0xc2, 0xdf, 0xe0, 0xe1,
    0xe2, 0xed, 0xef, 0xf0, 0xf1, 0xf4, 0xf5, 0xff};

TEST(v2_json, the_length_is_that_of_the_escaped_text)
{
    const size_t n = ARRAY_SIZE(edges);
    _cleanup_strbuf_ struct strbuf json = {0};

    for (size_t i = 0; i < n * n * n * n; i++) {
        uint8_t text[40];
        size_t at = i % 19, len = at + 4 + i % 17; /* also across blocks, and at the end */

        memset(text, 'x', sizeof(text));
        text[0] = '\n';
        for (size_t k = 0, rest = i; k < 4; k++, rest /= n) {
            text[at + k] = edges[rest % n];
        }
        strbuf_clear(&json);
        json_text_string(&json, bytes_make(text, len));
        assert_int_equal(json_text_len(bytes_make(text, len)), json.len - 2);
    }
}

TEST(v2_json, no_piece_ends_within_a_character)
{
    static const char *const parts[] = {
        "a", "\n", "\x01", "é", "€", "\u2028", "😀", "\x80", "\xf0\x9f", "\xe2\x80"};

    for (uint64_t seed = 0; seed < 400; seed++) {
        _cleanup_strbuf_ struct strbuf value = {0}, want = {0}, got = {0};
        struct v2_event e = {.node = {.kind = V2_FILE, .path = BYTES_LITERAL("/a")}};
        struct segq event = {0}, socket = {0};
        uint64_t r = seed;

        /* Shorter values are escaped at once, all of them or their first part. */
        while (value.len < (seed < 200 ? 90 * seed : SHARED_VALUE_BYTES + seed)) {
            strbuf_append_str(&value, parts[splitmix_next(&r) % ARRAY_SIZE(parts)]);
        }
        e.node.value = strbuf_bytes(&value);
        strbuf_append_str(&want, "{\"action\":\"get\",\"node\":{\"key\":\"/a\",\"value\":");
        json_text_string(&want, e.node.value);
        strbuf_append_str(&want, "}}\n");
        v2_json_event(&event, &e, 0);
        assert_int_equal(event.bytes, want.len);
        segq_move(&socket, &event, event.bytes);
        for (uv_buf_t view; segq_views(&socket, &view, 1) != 0; segq_consume(&socket, view.len)) {
            strbuf_append(&got, view.base, view.len);
        }
        assert_true(bytes_eq(strbuf_bytes(&want), strbuf_bytes(&got)));
        segq_deinit(&event);
        segq_deinit(&socket);
    }
}

TEST(v2_json, a_value_with_many_escapes_leaves_most_of_them_for_later)
{
    static uint8_t value[16384];
    struct v2_event e = {.node = {.kind = V2_FILE, .path = BYTES_LITERAL("/a")}};
    struct segq event = {0};

    e.node.value = bytes_make(value, sizeof(value));
    v2_json_event(&event, &e, 0);
    assert_in_range(event.held, sizeof(value), 3 * sizeof(value));
    segq_deinit(&event);
}

TEST(v2_path, a_hash_is_the_same_by_way_of_the_parents)
{
    const char *const parents[] = {"/a", "/a/bc", "/a/bc/a"};
    struct bytes path = BYTES_LITERAL("/a/bc/a"), p = {0};
    struct v2_path_hash h = {0};

    for (size_t i = 0; i < ARRAY_SIZE(parents); i++) {
        p = v2_next_parent(path, p);
        assert_true(bytes_eq(p, bytes_str(parents[i])));
        assert_int_equal(v2_hash_path(&h, p), v2_hash_path(&(struct v2_path_hash){0}, p));
    }
    assert_int_not_equal(
        h.value, v2_hash_path(&(struct v2_path_hash){0}, BYTES_LITERAL("/bc/a/a")));
}

TEST_MAIN(UNIT(v2_path, a_hash_is_the_same_by_way_of_the_parents),
    UNIT(v2_json, the_length_is_that_of_the_escaped_text),
    UNIT(v2_json, a_value_with_many_escapes_leaves_most_of_them_for_later),
    UNIT(v2_json, no_piece_ends_within_a_character))
