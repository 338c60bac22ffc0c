#include "unit.h"

#include "mask.h"
#include "secret_keys.h"

TEST(mask, a_mark_covers_each_layer)
{
    const char *const keys[][2] = {{"/db/pw", "/dbx"}, {"/db", "/d"},
        {"/_group/web/db/pw", "/_group/db/pw"}, {"/_host/h1/key2", "/_host/h1"},
        {"/key", "/_host/"}, {SITE_VERSIONS "1", SECRET_MARKS}};

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        assert_true(secret_is_hidden(BYTES_LITERAL("/db/\n\n/key"), bytes_str(keys[i][0])));
        assert_false(secret_is_hidden(BYTES_LITERAL("/db/\n\n/key"), bytes_str(keys[i][1])));
    }
}

TEST(mask, the_usual_forms_of_a_value_are_hidden)
{
    const char *const rows[][3] = {
        {"hunter2\n", "hunter2; open", "(secret); open"},
        {"42", "pin 42", "pin (secret)"},
        {"first\r\n}\nsecond", "+  first\n+  }\n+  second\n", "+  (secret)\n+  }\n+  (secret)\n"},
        {"hunter2", "aHVudGVyMg==", "(secret)"},
        {"aHVudGVyMg==", "is hunter2", "is (secret)"},
        {"a\"<b", "a\\\"<b a\\\"\\u003cb", "(secret) (secret)"},
        {"{\"db\":[{\"pw\":\"hunter2\"}]}", "pw=hunter2", "pw=(secret)"},
        {"0123456789abcdef", "near 0123456789... 012", "near (secret)... 012"},
        {"", "text", "text"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_mask_ struct mask m = {.marks = BYTES_LITERAL("/s")};
        _cleanup_strbuf_ struct strbuf out = {0};

        mask_add(&m, BYTES_LITERAL("/s"), bytes_str(rows[i][0]));
        mask_add(&m, BYTES_LITERAL("/t"), BYTES_LITERAL("open"));
        mask_apply(&m, bytes_str(rows[i][1]), &out);
        assert_string_equal(strbuf_cstr(&out), rows[i][2]);
    }
}

TEST(mask, no_value_survives_in_random_text)
{
    unsigned seed = 1;

    for (int round = 0; round < 1000; round++) {
        _cleanup_mask_ struct mask m = {.marks = BYTES_LITERAL("/")};
        _cleanup_strbuf_ struct strbuf out = {0};
        struct bytes values[5];
        char text[80];

        for (size_t i = 0; i < sizeof(text); i++) {
            text[i] = "XYZ"[rand_r(&seed) % 3];
        }
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
            values[i] = bytes_make(text + i * 7, 1 + (size_t)rand_r(&seed) % 12);
            mask_add(&m, BYTES_LITERAL("/a"), values[i]);
        }
        mask_apply(&m, bytes_make(text, sizeof(text)), &out);
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
            assert_null(memmem(out.data, out.len, values[i].data, values[i].len));
        }
    }
}

TEST_MAIN(UNIT(mask, a_mark_covers_each_layer), UNIT(mask, the_usual_forms_of_a_value_are_hidden),
    UNIT(mask, no_value_survives_in_random_text))
