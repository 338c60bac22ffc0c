#include "unit.h"

#include <errno.h>

#include "buf.h"
#include "toml.h"

/* The tree as text: {name=value ...}, [value ...]; strings in quotes, other texts in <>. */
static void dump(const struct toml *t, struct strbuf *out)
{
    bool is_table = t->type == TOML_TABLE;

    switch (t->type) {
    case TOML_STRING:
        strbuf_printf(out, "'%s'", t->text);
        return;
    case TOML_INTEGER:
        strbuf_printf(out, "%lld", (long long)t->number);
        return;
    case TOML_BOOL:
        strbuf_append_str(out, t->number != 0 ? "true" : "false");
        return;
    case TOML_OTHER:
        strbuf_printf(out, "<%s>", t->text);
        return;
    case TOML_LIST:
    case TOML_TABLE:
        strbuf_append_char(out, is_table ? '{' : '[');
        for (size_t i = 0; i < t->n; i++) {
            strbuf_append_str(out, i > 0 ? " " : "");
            if (is_table) {
                strbuf_printf(out, "%s=", t->at[i]->name);
            }
            dump(t->at[i], out);
        }
        strbuf_append_char(out, is_table ? '}' : ']');
    }
}

static void expect(const char *text, const char *tree)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_strbuf_ struct strbuf out = {0};
    struct toml *t = NULL;

    if (toml_parse("f", bytes_str(text), &t, &e) < 0) {
        fail_msg("%s\nis refused: %s", text, e.text);
    }
    dump(t, &out);
    assert_string_equal(strbuf_cstr(&out), tree);
    toml_free(t);
}

static void expect_refused(const char *text, const char *error)
{
    _cleanup_err_ struct err e = {0};
    struct toml *t = NULL;

    if (toml_parse("f", bytes_str(text), &t, &e) == 0) {
        fail_msg("%s\nis accepted", text);
    }
    assert_null(t);
    if (strncmp(e.text, error, strlen(error)) != 0) {
        fail_msg("%s\ngives: %s\nexpected: %s", text, e.text, error);
    }
}

TEST(toml, blanks_comments_and_line_ends_do_not_matter)
{
    expect("", "{}");
    expect("\n\r\n# a\n \t# b", "{}");
    expect("a=1", "{a=1}");
    expect("\xef\xbb\xbf  a\t=  1\t# c\r\n\r\nb = 2 \n", "{a=1 b=2}");
    expect(" [ t ] # c\n  a = 1\n", "{t={a=1}}");
    expect("a = 1 # \"[x\nb = 2", "{a=1 b=2}");
}

TEST(toml, strings_have_four_forms)
{
    expect("a = \"x#y ' \\\" \\\\ \\t\\n\\r\\b\\f\"", "{a='x#y ' \" \\ \t\n\r\b\f'}");
    expect(
        "a = \"\\u0061\\u00e9\\u20AC\\U0001F600\"", "{a='a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80'}");
    expect("a = 'C:\\n \"x\"'", "{a='C:\\n \"x\"'}");
    expect("a = ''\nb = \"\"\nc = \"\"\"\"\"\"\nd = ''''''", "{a='' b='' c='' d=''}");
    expect("a = \"\"\"\nx\ny\"\"\"", "{a='x\ny'}");
    expect("a = \"\"\"\r\nx\r\ny\"\"\"", "{a='x\ny'}");
    expect("a = \"\"\"x \\\n\n   y\"\"\"", "{a='x y'}");
    expect("a = \"\"\"x \\ \t\r\n y\"\"\"", "{a='x y'}");
    expect("a = \"\"\"\"x\"\" \"\"\"\"\"", "{a='\"x\"\" \"\"'}");
    expect("a = '''\n'x' \\\n '''''", "{a=''x' \\\n '''}");
    expect("a = \"\ttab\"", "{a='\ttab'}");
}

TEST(toml, strings_that_are_wrong_name_their_line)
{
    expect_refused("\na = \"x\nb = 1", "f:2: the string has no \" at its end");
    expect_refused("a = 'x", "f:1: the string has no ' at its end");
    expect_refused("a = \"x\r\n\"", "f:1: the string has no \" at its end");
    expect_refused("a = \"\"\"x\n\ny\"\"", "f:1: the string has no \"\"\" at its end");
    expect_refused("a = \"\\.\"", "f:1: \\. means nothing in \"...\"; write \\\\ for a backslash");
    expect_refused("a = \"x\\", "f:1: \\  means nothing");
    expect_refused("a = \"x\\\n\"", "f:1: \\  means nothing");
    expect_refused("a = \"\\u12\"", "f:1: \\u needs 4 hexadecimal digits");
    expect_refused("a = \"\\U0010000\"", "f:1: \\U needs 8 hexadecimal digits");
    expect_refused("a = \"\\u0000\"", "f:1: U+0000 is no character");
    expect_refused("a = \"\\ud800\"", "f:1: U+D800 is no character");
    expect_refused("a = \"\\U00110000\"", "f:1: U+110000 is no character");
}

TEST(toml, numbers_and_truth)
{
    expect("a = [0, +7, -7, 1_000, 0xfF, 0o17, 0b101, 0xdead_beef]",
        "{a=[0 7 -7 1000 255 15 5 3735928559]}");
    expect("a = [9223372036854775807, -9223372036854775808, -0]",
        "{a=[9223372036854775807 -9223372036854775808 0]}");
    expect("a = [true, false]", "{a=[true false]}");
    expect("a = [1.5, -0.1, 1e6, 6.02E+2_3, 5e-22, inf, -inf, +nan, 9_2.0_1]",
        "{a=[<1.5> <-0.1> <1e6> <6.02E+2_3> <5e-22> <inf> <-inf> <+nan> <9_2.0_1>]}");
    expect("a = 1979-05-27T07:32:00Z\nb = 1979-05-27 07:32:00.99-07:00 # c\nc = 1979-05-27\n"
           "d = 07:32:00\ne = [1979-05-27t00:00:00, 1979-05-27 ]",
        "{a=<1979-05-27T07:32:00Z> b=<1979-05-27 07:32:00.99-07:00> c=<1979-05-27> d=<07:32:00> "
        "e=[<1979-05-27t00:00:00> <1979-05-27>]}");
}

/* A mode needs quotes. A number beyond 64 bits is not cut. */
TEST(toml, words_that_begin_as_numbers_are_kept_as_texts)
{
    expect("a = [0644, 9223372036854775808, 0x, 0o8, 1x]",
        "{a=[<0644> <9223372036854775808> <0x> <0o8> <1x>]}");
}

TEST(toml, texts_without_quotes_are_refused)
{
    static const char *const words[] = {
        "/etc/x", "Sure", "_1", ".5", "-x", "infinity", "yeah", "-", "$HOME"};

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        _cleanup_free_ char *text = xasprintf("a = 1\nb = %s # c\n", words[i]);
        _cleanup_free_ char *error = xasprintf("f:2: a text needs quotes: \"%s\"", words[i]);

        expect_refused(text, error);
    }
}

TEST(toml, lists_go_over_lines)
{
    expect("a = []\nb = [ ]\nc = [1,]\nd = [[1, 2], ['x'], {y = 1}]",
        "{a=[] b=[] c=[1] d=[[1 2] ['x'] {y=1}]}");
    expect("a = [ # c\n\n  '/a', # ]\n\t'/b'\n  , # d\n]\nb = 1", "{a=['/a' '/b'] b=1}");
    expect_refused("\na = [1, 2\n\n", "f:2: the list has no ] at its end");
    expect_refused("a = [", "f:1: the list has no ] at its end");
    expect_refused("a = [\n1 2]", "f:2: the values of a list have commas between them");
    expect_refused("a = [,]", "f:1: a value is missing");
    expect_refused("a = [1,,2]", "f:1: a value is missing");
}

TEST(toml, names_may_have_quotes_and_dots)
{
    expect("\"a b\" = 1\n'c.d' = 2\ne-f_1 = 3\n1 = 4\n\"\" = 5", "{a b=1 c.d=2 e-f_1=3 1=4 =5}");
    expect("a.b = 1\na . \"c\" .d = 2\na.c.e = 3", "{a={b=1 c={d=2 e=3}}}");
    expect("a = {}\nb = { c = 1, d.e = 'x', d.f = [1] }", "{a={} b={c=1 d={e='x' f=[1]}}}");
    expect_refused("a", "f:1: there is no = behind 'a'");
    expect_refused("a b = 1", "f:1: there is no = behind 'a'");
    expect_refused("= 1", "f:1: a name consists of letters");
    expect_refused("a. = 1", "f:1: a name consists of letters");
    expect_refused("a\xc3\xa9 = 1", "f:1: there is no = behind 'a'");
    expect_refused("a = ", "f:1: a value is missing");
    expect_refused("a = 1 b = 2", "f:1: a line holds one name and its value; 'b' is too much");
    expect_refused("a = 'x' y", "f:1: a line holds one name and its value; 'y' is too much");
    expect_refused("a = { b = 1\n}", "f:1: the table has no } at the end of its line");
    expect_refused("a = { b = 1, }", "f:1: a name consists of letters");
    expect_refused("a = { b = 1 c = 2 }", "f:1: the table has no }");
}

TEST(toml, headers_make_tables)
{
    expect("[a.b]\nx = 1\n[a]\ny = 2\n[a.b.c]\n[\"d e\" . f]\nz = 3",
        "{a={b={x=1 c={}} y=2} d e={f={z=3}}}");
    expect("[[a]]\nx = 1\n[a.t]\ny = 1\n[[a]]\n[[a.s]]\nz = 1\n[[a.s]]",
        "{a=[{x=1 t={y=1}} {s=[{z=1} {}]}]}");
    expect("[a]\nb.c = 1\n[a.b.d]\ne = 1", "{a={b={c=1 d={e=1}}}}");
    expect_refused("[a", "f:1: [a has no ] at its end");
    expect_refused("[[a]", "f:1: [a has no ]] at its end");
    expect_refused("[a]]", "f:1: a line holds one name");
    expect_refused("[]", "f:1: a name consists of letters");
    expect_refused("[a] b = 1", "f:1: a line holds one name");
}

TEST(toml, each_name_has_one_value)
{
    static const char *const texts[] = {"a = 1\na = 2", "a = 1\n\"a\" = 2", "[a]\n[a]",
        "a = 1\n[a]", "[[a]]\n[a]", "[a]\n[[a]]", "a = []\n[[a]]", "a = 1\na.b = 2", "a = 1\n[a.b]",
        "a = [1]\n[a.b]", "a = []\na.b = 1", "a.b = 1\na = 2"};

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        expect_refused(texts[i], "f:2: 'a' is defined in line 1 already");
    }
    expect_refused("a = { b.c = 1, b = 2 }", "f:1: 'b' is defined in line 1 already");
}

TEST(toml, no_text_exhausts_the_stack_or_the_time)
{
    _cleanup_strbuf_ struct strbuf lists = {0}, dots = {0}, names = {0}, bytes = {0};
    _cleanup_err_ struct err e = {0};
    struct toml *t = NULL;

    strbuf_append_str(&lists, "a = ");
    strbuf_append_str(&dots, "a");
    for (int i = 0; i < 100000; i++) {
        strbuf_append_str(&lists, i % 2 == 0 ? "[" : "{a=");
        strbuf_append_str(&dots, ".a");
    }
    for (int i = 0; i <= TOML_NAMES_MAX; i++) {
        strbuf_printf(&names, "n%d = 1\n", i);
    }
    expect_refused(strbuf_cstr(&lists), "f:1: more than 32 lists and tables within each other");
    expect_refused(strbuf_cstr(&dots), "f:1: more than 32 tables within each other");
    expect_refused(strbuf_cstr(&names), "f:1001: a table with more than 1000 names");
    assert_int_equal(toml_parse("f", BYTES_LITERAL("a = 1\0"), &t, &e), -EINVAL);
    assert_non_null(strstr(e.text, "NUL bytes"));
    err_clear(&e);
    memset(strbuf_reserve(&bytes, TOML_TEXT_MAX + 1), '\n', TOML_TEXT_MAX + 1);
    bytes.len = TOML_TEXT_MAX + 1;
    assert_int_equal(toml_parse("f", strbuf_bytes(&bytes), &t, &e), -EINVAL);
    assert_non_null(strstr(e.text, "too large"));
}

TEST(toml, names_are_found_in_any_case)
{
    struct toml *t = NULL;

    assert_int_equal(
        toml_parse("f", BYTES_LITERAL("Src = 1\nsrc = 2\nDEST = 3\n\n[Template]"), &t, NULL), 0);
    assert_int_equal(toml_get(t, "src")->number, 2);
    assert_int_equal(toml_get(t, "dest")->number, 3);
    assert_int_equal(toml_get(t, "template")->line, 5);
    assert_null(toml_get(t, "keys"));
    assert_null(toml_get(toml_get(t, "src"), "x"));
    assert_null(toml_get(NULL, "x"));
    toml_free(t);
}

TEST_MAIN(UNIT(toml, blanks_comments_and_line_ends_do_not_matter),
    UNIT(toml, strings_have_four_forms), UNIT(toml, strings_that_are_wrong_name_their_line),
    UNIT(toml, numbers_and_truth), UNIT(toml, words_that_begin_as_numbers_are_kept_as_texts),
    UNIT(toml, texts_without_quotes_are_refused), UNIT(toml, lists_go_over_lines),
    UNIT(toml, names_may_have_quotes_and_dots), UNIT(toml, headers_make_tables),
    UNIT(toml, each_name_has_one_value), UNIT(toml, no_text_exhausts_the_stack_or_the_time),
    UNIT(toml, names_are_found_in_any_case))
