#include "unit.h"

#include "mask.h"

TEST(mask, the_usual_forms_of_a_value_are_hidden)
{
    const char *const rows[][3] = {
        {"hunter2\n", "hunter2; open", "(secret); open"},
        {"4711", "pin 4711", "pin (secret)"},
        {"no", "notify", "notify"},
        {"false", "gzip false", "gzip false"},
        {"x7;0123456789", "near 12345678, 3456789", "near (secret), 3456789"},
        {"a         b", "c         d", "c         d"},
        {"first\r\n}\nsecond", "+  first\n+  }\n+  second\n", "+  (secret)\n+  }\n+  (secret)\n"},
        {"hunter2", "aHVudGVyMg==", "(secret)"},
        {"aHVudGVyMg==", "is hunter2", "is (secret)"},
        {"a\"<b", "a\\\"<b a\\\"\\u003cb", "(secret) (secret)"},
        {"{\"db\":[{\"pw\":\"hunter2\"}]}", "pw=hunter2", "pw=(secret)"},
        {"0123456789abcdef", "near 0123456789... 012", "near (secret)... 012"},
        {"# an unknown directive\npass hunter22\n", "unknown directive hunter22",
            "unknown directive(secret)"},
        {"; pw \"old\"\r\n; pw \"old\" too\r\n", "+; pw \"old\"!\n'; pw \\\"old\\\" too'",
            "+(secret)!\n'(secret)'"},
        {"a\n#define PASS \"hunter2x9\"", "define hunter2x9", "define (secret)"},
        {"#my long phrase\n", "a long phrase", "a(secret)"},
        {"ann\n#0123456789", "near 01234567", "near (secret)"},
        {"replication all", "authentication method", "authentication method"},
        {"replication all\ncation", "authentication method", "authenti(secret) method"},
        {"secret", "(secret) secret", "(secret) (secret)"},
        {"host all 127.0.0.1/32", "to 127.0.0.1 port 80", "to 127.0.0.1 port 80"},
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
            values[i] = bytes_make(text + i * 7, 4 + (size_t)rand_r(&seed) % 12);
            mask_add(&m, BYTES_LITERAL("/a"), values[i]);
        }
        mask_apply(&m, bytes_make(text, sizeof(text)), &out);
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
            const size_t len = MIN(values[i].len, (size_t)8);

            for (size_t at = 0; at + len <= values[i].len; at++) {
                assert_null(memmem(out.data, out.len, values[i].data + at, len));
            }
        }
    }
}

TEST_MAIN(
    UNIT(mask, the_usual_forms_of_a_value_are_hidden), UNIT(mask, no_value_survives_in_random_text))
