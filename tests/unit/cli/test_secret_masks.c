/* The commands and the status page hide secrets in two languages. Both are tested with
 * secret_masks.json; the page's test is tests/integration/groups/page_masks.py. */
#include "unit.h"

#include "secret_keys.h"
#include "site_diff.h"
#include "v3.h"

/* Returns the rows of this table, which the caller owns. */
static json_t *read_rows(const char *table)
{
    json_auto_t *all = json_load_file("secret_masks.json", 0, nullptr);

    assert_true(json_array_size(json_object_get(all, table)) > 0);
    return json_incref(json_object_get(all, table));
}

/* Returns the mark of the row among other lines. The caller frees the text. */
static char *marks_of(const json_t *row)
{
    return xasprintf("/other/\n\n%s", v3_text(row, "mark"));
}

/* Returns the lines as a text, which the caller frees. */
static char *join_lines(const json_t *lines)
{
    struct strbuf text = {};

    v3_for_each (line, lines) {
        strbuf_printf(&text, "%s\n", json_string_value(line));
    }
    return strbuf_take_cstr(&text);
}

TEST(secret_masks, a_mark_covers_each_layer)
{
    json_auto_t *rows = read_rows("keys");

    v3_for_each (row, rows) {
        _cleanup_free_ char *marks = marks_of(row);
        const char *key = v3_text(row, "key");

        if (secret_is_hidden(bytes_str(marks), bytes_str(key)) != v3_bool(row, "hidden")) {
            fail_msg("the mark %s and the key %s", v3_text(row, "mark"), key);
        }
    }
}

TEST(secret_masks, a_private_key_needs_no_mark)
{
    json_auto_t *rows = read_rows("private_keys");

    v3_for_each (row, rows) {
        if (secret_has_private_key(bytes_str(v3_text(row, "text"))) != v3_bool(row, "hidden")) {
            fail_msg("%s", v3_text(row, "text"));
        }
    }
}

TEST(secret_masks, a_later_mark_hides_the_lines_of_an_apply)
{
    json_auto_t *rows = read_rows("diffs");

    v3_for_each (row, rows) {
        _cleanup_free_ char *marks = marks_of(row);
        _cleanup_free_ char *diff = join_lines(json_object_get(row, "diff"));
        _cleanup_free_ char *expected = join_lines(json_object_get(row, "masked"));
        _cleanup_strbuf_ struct strbuf masked = {};

        site_diff_mask(bytes_str(diff), bytes_str(marks), &masked);
        assert_string_equal(strbuf_cstr(&masked), expected);
    }
}

TEST_MAIN(UNIT(secret_masks, a_mark_covers_each_layer),
    UNIT(secret_masks, a_private_key_needs_no_mark),
    UNIT(secret_masks, a_later_mark_hides_the_lines_of_an_apply))
