/* Each reader gives the result of the clean file for its re-saved forms. In a pattern, \1 stands
 * for optional blanks, \2 for an optional comment, \3 for an optional quote, and \4 for a letter of
 * any case behind it. Seed 0 is the clean form. */
#include "unit.h"

#include <ctype.h>
#include <iconv.h>

#include "ini_file.h"
#include "saved_text.h"
#include "splitmix.h"
#include "toml.h"
#include "tree_text.h"
#include "tree_yaml.h"
#include "txn_text.h"

typedef int reader(struct bytes text, struct strbuf *out, struct err *reterr);
static reader read_txn;

#define PICK(state, ...) pick(state, (const char *[4]){__VA_ARGS__})
static const char *pick(uint64_t *state, const char *const *four)
{
    return four[*state == 0 ? 0 : splitmix_next(state) % 4];
}

static void encode(struct strbuf *text, const char *encoding, struct strbuf *out)
{
    iconv_t converter = iconv_open(encoding, "UTF-8");
    size_t left = text->len, room = 2 * left;
    char *from = (char *)text->data, *to = (char *)strbuf_reserve(out, room);

    assert_int_equal(iconv(converter, &from, &left, &to, &room), 0);
    out->len = 2 * text->len - room;
    iconv_close(converter);
}

static void resave(const char *pattern, uint64_t seed, bool has_utf16, struct strbuf *out)
{
    const char *newline = PICK(&seed, "\n", "\r\n", "\r", "\r\r\n");
    const char *quote = PICK(&seed, "", "", "'", "\"");
    _cleanup_free_ char *long_comment = xasprintf(" # %9000s", "a = b");
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_append_str(&text, PICK(&seed, "", "", "\xef\xbb\xbf", "\xef\xbb\xbf"));
    for (const char *c = pattern; *c != '\0'; c++) {
        char same[] = {*c, 0}, lower[] = {c[1], 0}, upper[] = {(char)toupper(c[1]), 0};

        strbuf_append_str(&text,
            *c == '\n'    ? newline
                : *c == 1 ? PICK(&seed, "", " ", "\t", "    ")
                : *c == 2 ? PICK(&seed, "", " ", " # it's", long_comment)
                : *c == 3 ? quote
                : *c == 4 ? PICK(&seed, lower, lower, upper, upper)
                          : same);
        c += *c == 4;
    }
    encode(&text, has_utf16 ? PICK(&seed, "UTF-8", "UTF-8", "UTF-16LE", "UTF-16BE") : "UTF-8", out);
}

/* A refusal has to begin with `wanted`. */
static void expect(reader *read_text, const char *pattern, const char *wanted)
{
    for (uint64_t seed = 0; seed < 40; seed++) {
        _cleanup_strbuf_ struct strbuf saved = {0}, out = {0};
        _cleanup_err_ struct err e = {0};
        int rc;

        resave(pattern, seed, read_text != read_txn, &saved);
        rc = read_text(strbuf_bytes(&saved), &out, &e);
        if (rc < 0 ? strncmp(e.text, wanted, strlen(wanted)) != 0
                   : !bytes_is(strbuf_bytes(&out), wanted)) {
            fail_msg("seed %d: %s, not %s", (int)seed, rc < 0 ? e.text : strbuf_cstr(&out), wanted);
        }
    }
}

static int read_ini(struct bytes text, struct strbuf *out, struct err *reterr)
{
    _cleanup_ini_ struct ini ini;
    struct ini_value v;
    int rc = ini_init(&ini, "f", text, reterr);

    while (rc >= 0 && (rc = ini_next(&ini, reterr)) > 0) {
        if (rc == INI_SECTION) {
            strbuf_printf(out, "[%s]", ini.name);
        } else if (ini_name_is(&ini, "run-it")) {
            strbuf_printf(out, "%s|", ini_command(&ini));
        } else if ((rc = ini_value(&ini, &v, reterr)) == 0) {
            strbuf_printf(out, "%s|", v.text);
            rc = ini_check_comment(&ini, v, '#', reterr);
        }
    }
    return rc;
}

TEST(saved_forms, of_ini)
{
    expect(read_ini,
        "\1[\1\4file A\1]\2\n\2\n\1a\1=\1\3/Ä€😀 b#c;d\3\2\nb: \3x\3, \3y\3 ; z\n"
        "\1\4run_\4it = a ; 'b # c'\2\nc = bob's\2\nd = ' # '\2",
        "[file A]/Ä€😀 b#c;d|x, y|a ; 'b # c'|bob's| # |");
    expect(read_ini, "\2\na = rack #2", "f:2: the # may begin a comment");
    expect(read_ini, "a = http://a,\n\1http://b", "f:2: this is neither");
    expect(read_ini, "a = 'x' 'y'", "f:1: a quote is not closed");
    expect(read_ini, "a = “x”", "f:1: the value has typographic quotes");
}

static int read_toml(struct bytes text, struct strbuf *out, struct err *reterr)
{
    struct toml *root = NULL;
    int rc = toml_parse("f", text, &root, reterr);

    if (rc == 0) {
        const struct toml *t = toml_get(root, "t");

        strbuf_printf(out, "%s|%d", toml_get(t, "a")->text, (int)toml_get(t, "b")->number);
    }
    toml_free(root);
    return rc;
}

TEST(saved_forms, of_toml)
{
    expect(read_toml, "\1[\4t]\2\n\1\4a\1=\1'''Ä\n;'''\2\nb = \4true\2", "Ä\n;|1");
    expect(read_toml, "; x\n[t]\na = 'x' ; y\nb = \4yes", "x|1");
}

static int show_tree(struct tree *t, int rc, struct strbuf *out)
{
    (void)tree_sort(t);
    for (size_t i = 0; i < t->n; i++) {
        strbuf_printf(out, "%s=%s|", t->entries[i].key.data, t->entries[i].value.data);
    }
    return rc;
}

static int read_import(struct bytes text, struct strbuf *out, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};

    return show_tree(&t, tree_text_read(&t, text, "f", reterr), out);
}

static int read_values(struct bytes text, struct strbuf *out, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};

    return show_tree(&t, tree_yaml_read(&t, text, "f", TREE_YAML_CONFD, reterr), out);
}

TEST(saved_forms, of_imports)
{
    char deep[2000] = {0};

    expect(read_import, "\3A\3: &x \3Ä\3\2\nb: [*x, 010, ~]\2\nc: |\n x\n y\nd:\n---\n",
        "A=Ä|b/0=Ä|b/1=010|c=x\ny\n|d=|");
    expect(read_import, "a: !!str null\nb: ! ~\nc: !!null ''\n!!str <<: 1", "<<=1|a=null|b=~|");
    expect(read_import, "{\n\1\"a\":\1\"\\ud83d\\ude00\\r\"\n}", "a=😀\r|");
    expect(read_import, "// c\n{/* d */ \"a\": 1 // e\n, \"b\": \"// f\"}", "a=1|b=// f|");
    expect(read_import, "{/* d */ a: 1}", "f:1: this comment would be");
    expect(read_import, "a:\n\xc2\xa0x: 1", "f:2: the name begins with a no-break");
    expect(read_import, "a: 1\na: 2", "f:2: \"a\": the key appears twice; keep only one of both");
    expect(read_import, "a: &a [*a]", "f:1: no anchor ends");
    /* The lists never end: a reader that tests the depth afterwards reports the syntax. */
    expect(read_import, memset(deep, '[', sizeof(deep) - 1), "f:1: maps and lists nest too deeply");
}

TEST(saved_forms, of_confds_values)
{
    expect(read_values,
        "d: &d {p: 1, m: {x: 1}}\2\nw:\n  <<: [*d, {p: 2, q: 3}]\n  m: {z: \4yes}\n",
        "/d/m/x=1|/d/p=1|/w/m/z=true|/w/p=1|/w/q=3|");
    expect(read_values, "[010, -0x1F, 1e3, 1.10, 1_0, -.05, '010', 1.2.3, 08, !!str on]",
        "/0=8|/1=-31|/2=1000|/3=1.1|/4=10|/5=-0.05|/6=010|/7=1.2.3|/8=8|/9=on|");
    expect(read_values, "a:\2\nb: ''", "/b=|");
    expect(read_values, "A=1\nB=2", "f:1: this is a .env file");
    expect(read_values, "just words", "f:1: this is a value without a name");
    expect(read_values, "<<: 1", "f:1: << needs a map");
}

static int read_txn(struct bytes text, struct strbuf *out, struct err *reterr)
{
    json_auto_t *txn = json_object();
    int rc = txn_text_read(txn, text, reterr);
    const char *compared, *put, *end = "";

    if (rc == 0) {
        assert_int_equal(json_unpack(txn, "{s:[{s:s}!], s:[{s:{s:s}}!], s:[{s:{s?s}}!]}", "compare",
                             "value", &compared, "success", "request_put", "value", &put, "failure",
                             "request_range", "range_end", &end),
            0);
        strbuf_printf(out, "%s|%s|%s", compared, put, end);
    }
    return rc;
}

TEST(saved_forms, of_transactions)
{
    expect(read_txn,
        "\2\n\1\4value(\3a\3) = \3x\3\2\n\1\n# c\n\1\4put a \3#ff\3\2\n\nget a #c\n\n\n",
        "eA==|I2Zm|");
    expect(
        read_txn, "\nput a 1\n\nput b 1", "standard input, line 4: this request could never run");
    expect(read_txn, "mod(a) = 1\n\n\n\ndel b", "standard input, line 5: this request could never");
    expect(read_txn, "put a 1", "standard input, line 1: an empty line is missing");
    expect(read_txn, "mod(a) = 1\n\nmod(b) = 1", "standard input, line 3: all compares");
}

TEST(saved_forms, that_are_no_text_are_refused)
{
    static const struct bytes wrong[] = {BYTES_INIT("\xff\xfex"), BYTES_INIT("\xff\xfe\0\xd8"),
        BYTES_INIT("\xff\xfe\0\0x\0\0\0"), BYTES_INIT("put a b\0c")};

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        _cleanup_strbuf_ struct strbuf text = {0};

        assert_true(saved_text_decode(wrong[i], "f", &text, NULL) < 0);
    }
}

TEST(saved_forms, in_utf16_may_end_with_any_character)
{
    static const char *const texts[] = {"", "a", "aÄ", "a€", "a€€€", "a😀", "😀€\n"};

    for (size_t i = 0; i < 2 * ARRAY_SIZE(texts); i++) {
        _cleanup_strbuf_ struct strbuf plain = {0}, saved = {0}, text = {0};

        strbuf_printf(&plain, "\xef\xbb\xbf%s", texts[i / 2]);
        encode(&plain, i % 2 == 0 ? "UTF-16LE" : "UTF-16BE", &saved);
        assert_int_equal(saved_text_decode(strbuf_bytes(&saved), "f", &text, NULL), 0);
        assert_string_equal(strbuf_cstr(&text), texts[i / 2]);
    }
}

TEST(saved_forms, of_other_inputs_are_utf8_or_name_their_encoding)
{
    static const struct {
        struct bytes saved;
        const char *wanted;
    } rows[] = {{BYTES_INIT("\xef\xbb\xbf"
                            "gr\xc3\xbcn\r\n"),
                    "gr\xc3\xbcn\n"},
        {BYTES_INIT("\xff\xfex\0"), "f:1: this text is UTF-16; save it as UTF-8"},
        {BYTES_INIT("a\ngr\xfcn"),
            "f:2: this line has another encoding, such as Latin-1; save it as UTF-8"}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        _cleanup_err_ struct err e = {0};
        const int rc = saved_text_read_utf8(rows[i].saved, "f", &text, &e);

        assert_string_equal(rc < 0 ? e.text : strbuf_cstr(&text), rows[i].wanted);
    }
}

TEST_MAIN(UNIT(saved_forms, in_utf16_may_end_with_any_character),
    UNIT(saved_forms, of_other_inputs_are_utf8_or_name_their_encoding), UNIT(saved_forms, of_ini),
    UNIT(saved_forms, of_toml), UNIT(saved_forms, of_imports), UNIT(saved_forms, of_confds_values),
    UNIT(saved_forms, of_transactions), UNIT(saved_forms, that_are_no_text_are_refused))
