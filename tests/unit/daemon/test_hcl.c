#include "unit.h"

#include "buf.h"
#include "hcl.h"
#include "splitmix.h"

static void dump(const struct hcl *h, struct strbuf *out)
{
    if (h->name != NULL) {
        strbuf_printf(out, "%s=", h->name);
    }
    if (h->text != NULL) {
        strbuf_printf(out, "<%s>", h->text);
        return;
    }
    strbuf_append_char(out, h->type == HCL_LIST ? '[' : '{');
    for (size_t i = 0; i < h->n; i++) {
        dump(&h->at[i], out);
    }
    strbuf_append_char(out, h->type == HCL_LIST ? ']' : '}');
}

/* `wanted` is the tree, or the beginning of the error. */
static void expect(const char *text, const char *wanted)
{
    _cleanup_(hcl_deinit) struct hcl h = {0};
    _cleanup_strbuf_ struct strbuf out = {0};
    _cleanup_err_ struct err e = {0};

    if (hcl_parse("f", bytes_str(text), &h, &e) == 0) {
        dump(&h, &out);
        assert_string_equal(strbuf_cstr(&out), wanted);
    } else if (strncmp(e.text, wanted, strlen(wanted)) != 0) {
        fail_msg("%.200s\ngives: %s", text, e.text);
    }
}

TEST(hcl, all_forms_are_read)
{
    expect("", "{}");
    expect("a { b = 0644 } a = { c = true, }", "{a={b=<0644>}a={c=<true>}}");
    expect("a \"b\" { c = [1, \"#\",] }", "{a={b={c=[<1><#>]}}}");
    expect("a = \"${x(\"\\n\")}\\x41\"", "{a=<${x(\"\\n\")}A>}");
    expect("{\"a\": \"${\\/\\ud83d\\ude00\"}", "{a=<${/\xf0\x9f\x98\x80>}");
}

TEST(hcl, heredocs_keep_the_bytes_of_hcl_1)
{
    expect("a = <<E\n x\nEx\nE\nb = 1", "{a=< x\nEx\n>b=<1>}");
    expect("a = <<E\n x\n  E", "{a=< x\n  >}");
    expect("a = <<-E\n   x\n  y\n  E\n", "{a=< x\ny\n>}");
    expect("a = <<-E\n  x\n y\n  E\n", "{a=<  x\n y\n>}");
    expect("\xef\xbb\xbfz = <<E \r\nx\r\nE \r\n", "{z=<x\n>}");
}

TEST(hcl, a_mistake_has_line_and_cause)
{
    expect("\na {\nb = 1\n", "f:2: the block has no end");
    expect("a = 1\n}", "f:2: this } closes no block");
    expect("a = \"x\nb = \"y\"", "f:1: the string does not end");
    expect("a = 'x'", "f:1: expected a value");
    expect("a = 5s", "f:1: expected a value");
    expect("a \"x\"\nb = 1", "f:1: expected = or {");
    expect("a = \"C:\\dir\"", "f:1: the string has an unknown escape");
    expect("a = \"\\x00\"", "f:1: the string has a zero byte");
    expect("a = [1\n2]", "f:2: expected a comma");
    expect("\na = <<E\nx", "f:2: the text after << has no end");
    expect("/* x", "f:1: the comment has no end");
}

static void expect_repeated(const char *piece, size_t n, const char *wanted)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    while (n-- > 0) {
        strbuf_append_str(&text, piece);
    }
    expect(strbuf_cstr(&text), wanted);
}

TEST(hcl, input_past_a_limit_is_refused)
{
    expect_repeated("a{", 10000, "f:1: a file may have at most 32 levels");
    expect_repeated("a ", 10000, "f:1: a file may have at most 32 levels");
    expect_repeated("a{}", HCL_VALUES_MAX + 1, "f:1: a file may have at most 32 levels and 200000");
    expect_repeated("        ", HCL_TEXT_MAX / 8 + 1, "f:1: a file may have at most 4194304 bytes");
}

struct sample {
    uint64_t chance;
    struct strbuf hcl, json, tree;
};

static size_t below(struct sample *s, size_t n)
{
    return (size_t)(splitmix_next(&s->chance) % n);
}

static void put(struct sample *s, const char *hcl, const char *json, const char *tree)
{
    strbuf_append_str(&s->hcl, hcl);
    strbuf_append_str(&s->json, json);
    strbuf_append_str(&s->tree, tree);
}

static void put_string(struct sample *s)
{
    static const char *const pieces[][2] = {{"\\\"", "\""}, {"\\\\", "\\"}, {"\\n", "\n"},
        {"/*", "/*"}, {"#", "#"}, {"${a}", "${a}"}, {"}", "}"}, {"\\u00e9", "\xc3\xa9"}};

    put(s, "\"", "\"", "<");
    for (size_t n = below(s, 5); n > 0; n--) {
        const char *const *piece = pieces[below(s, ARRAY_SIZE(pieces))];

        put(s, piece[0], piece[0], piece[1]);
    }
    put(s, "\"", "\"", ">");
}

static void put_items(struct sample *s, bool has_names, int depth)
{
    static const char *const gaps[] = {" ", "\r\n", "\t# \"\n", "/* } */", "// {\n"};

    for (size_t n = below(s, 4); n > 0; n--) {
        size_t kind = depth < 4 ? below(s, 3) : 0;
        const char *open = kind == 1 ? "{" : "[", *close = kind == 1 ? "}" : "]";

        if (has_names) {
            put(s, kind == 1 && below(s, 2) == 0 ? "a" : "a =", "\"a\":", "a=");
        }
        put(s, gaps[below(s, ARRAY_SIZE(gaps))], "", "");
        if (kind == 0) {
            put_string(s);
        } else {
            put(s, open, open, open);
            put_items(s, kind == 1, depth + 1);
            put(s, close, close, close);
        }
        put(s, has_names ? "\n" : ",", n > 1 ? "," : "", "");
    }
}

TEST(hcl, a_random_tree_comes_back_from_hcl_and_from_json)
{
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct sample s = {.chance = seed};

        put(&s, "", "{", "{");
        put_items(&s, true, 0);
        put(&s, "", "}", "}");
        expect(strbuf_cstr(&s.hcl), strbuf_cstr(&s.tree));
        expect(strbuf_cstr(&s.json), strbuf_cstr(&s.tree));
        strbuf_deinit(&s.hcl);
        strbuf_deinit(&s.json);
        strbuf_deinit(&s.tree);
    }
}

TEST_MAIN(UNIT(hcl, all_forms_are_read), UNIT(hcl, heredocs_keep_the_bytes_of_hcl_1),
    UNIT(hcl, a_mistake_has_line_and_cause), UNIT(hcl, input_past_a_limit_is_refused),
    UNIT(hcl, a_random_tree_comes_back_from_hcl_and_from_json))
