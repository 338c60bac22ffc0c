#include "unit.h"

#include <errno.h>

#include "buf.h"
#include "own_names.h"
#include "recipe.h"

TEST(recipe, each_program_has_a_check_and_explains_a_missing_reload)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct recipes all = recipes_built_in(&memory);

    assert_true(all.n > 20);
    for (const struct recipe *r = all.all; r < all.all + all.n; r++) {
        const char *reload = r->steps[RECIPE_RELOAD];

        if (r->lists[RECIPE_PATHS].n == 0) {
            continue;
        }
        assert_non_null(r->steps[RECIPE_CHECK]);
        assert_true(reload != NULL || r->notes.n > 0);
        assert_int_equal(
            reload != NULL && strstr(reload, "{unit}") != NULL, r->lists[RECIPE_UNITS].n > 0);
    }
}

TEST(recipe, a_mistake_is_named_with_its_line)
{
    const char *const texts[] = {
        "\nchek = a", "check = a\ncheck = b", "\nshell = bash", "\n[check]", "\ncheck"};

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        _cleanup_arena_ struct arena memory = {0};
        _cleanup_err_ struct err e = {0};
        struct recipe r;

        assert_int_equal(recipe_parse(&memory, "x", bytes_str(texts[i]), &r, &e), -EINVAL);
        assert_non_null(strstr(e.text, "x:2:"));
    }
}

TEST(recipe, lists_keep_their_words_in_any_layout)
{
    const char *const gaps[] = {" ", ", ", "\t", "\npaths=", " # why\r\n  paths = "};
    unsigned seed = 1;

    for (size_t n = 1; n < 100; n++) {
        _cleanup_arena_ struct arena memory = {0};
        _cleanup_strbuf_ struct strbuf text = {0};
        struct recipe r;

        strbuf_append_str(&text, n % 2 == 0 ? "paths = /0" : "\xef\xbb\xbfpaths = /0");
        for (size_t i = 1; i < n; i++) {
            strbuf_printf(&text, "%s/%zu", gaps[(size_t)rand_r(&seed) % ARRAY_SIZE(gaps)], i);
        }
        assert_int_equal(recipe_parse(&memory, "x", strbuf_bytes(&text), &r, NULL), 0);
        assert_int_equal(r.lists[RECIPE_PATHS].n, n);
        for (size_t i = 0; i < n; i++) {
            _cleanup_free_ char *word = xasprintf("/%zu", i);

            assert_string_equal(r.lists[RECIPE_PATHS].items[i], word);
        }
    }
}

TEST(recipe, the_name_of_a_host_counts_as_a_word_outside_comments)
{
    _cleanup_str_list_ struct str_list names = str_list_split("web1 10.0.0.1");

    assert_null(own_names_find(&names, BYTES_LITERAL(" # web1\nweb12 myweb1 10.0.0.12 110.0.0.1")));
    assert_string_equal(own_names_find(&names, BYTES_LITERAL("\nname=WEB1.example")), "web1");
    assert_string_equal(own_names_find(&names, BYTES_LITERAL("bind 10.0.0.1:80\r\n")), "10.0.0.1");
}

TEST_MAIN(UNIT(recipe, each_program_has_a_check_and_explains_a_missing_reload),
    UNIT(recipe, a_mistake_is_named_with_its_line),
    UNIT(recipe, lists_keep_their_words_in_any_layout),
    UNIT(recipe, the_name_of_a_host_counts_as_a_word_outside_comments))
