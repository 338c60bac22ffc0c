/* Decree's additions to confd's functions, the catalog, and the dialect of consul-template. */
#include "template_cases.h"

#include "catalog_keys.h"
#include "function.h"
#include "replace.h"
#include "splitmix.h"

/* A source and its output; or after "!" a part of its error. */
static const char *const own_cases[][2] = {
    {"{{\"\" | default \"d\"}} {{default 1 2}} {{(json \"{}\").x | default 3}}", "d 2 3"},
    {"{{trim \" a b\\n\"}}|{{trimLeft \"xxaxx\" \"x\"}}|{{trimRight \" a \"}}|{{trim \"  "
     "\"}}|{{trimPrefix \"ab\" \"a\"}}",
        "a b|axx| a||b"},
    {"{{hasPrefix \"ab\" \"a\"}} {{hasSuffix \"ab\" \"a\"}}{{\"a\\n\\nb\" | nindent 2}}",
        "true false\n  a\n\n  b"},
    {"{{sha256 \"abc\" | printf \"%.16s\"}}", "ba7816bf8f01cfea"},
    {"{{sha1sum \"abc\"}}", "a9993e364706816aba3e25717850c26c9cd0d89d"},
    {"{{md5sum \"abc\"}}", "900150983cd24fb0d6963f7d28e17f72"},
    {"{{list 1 1e6 1e21 1e-7 0.1 nil \"<\\n\\xff\" (get \"/top\") | toJson}}",
        "[1,1000000,1e+21,1e-7,0.1,null,\"<\\n\\ufffd\",{\"Key\":\"/top\",\"Value\":\"t\"}]"},
    {"{{map \"b\" list \"a\" (list true) | toPrettyJson}}",
        "{\n  \"a\": [\n    true\n  ],\n  \"b\": []\n}"},
    {"{{map \"a\" (list \"no\" \"80\" \"1:30\" \"a: b\" \"10.0.0.1\" 80) \"b\" \"x\\ny\" | "
     "toYaml}}",
        "a:\n- \"no\"\n- \"80\"\n- \"1:30\"\n- 'a: b'\n- 10.0.0.1\n- 80\nb: |-\n  x\n  y"},
    {"{{toYaml \"a\"}} {{toYaml map}}", "a {}"},
    {"{{regexMatch `^[\\w-.]+$` \"a-b.c\"}} {{regexMatch \"a$\" \"a\\n\"}} {{regexFind `\\d+` "
     "\"\\xffa12\"}}",
        "true false 12"},
    {"{{regexReplaceAll \"a*\" \"baac\" \"-\"}} {{regexReplaceAll \"\" \"é\" \"-\"}}", "-b-c- -é-"},
    {"{{regexReplaceAll \"(a)(?P<n>b)(c)?\" \"ab\" \"${1}x $1x $n$3$9 $$ $\"}}", "ax  b $ $"},
    {"{{regexMatch \"^(a+)+$\" \"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab\"}}", "false"},
    {"{{regexMatch \"(\" \"\"}}", "!malformed"},
    {"{{indent 9999999999 \"a\"}}", "!memory"},
    {"{{define \"d\"}}{{include \"d\"}}{{end}}{{include \"d\"}}", "!deep"},
    {"{{key \"a\"}}", "!dialect = consul-template"},
    {"{{defined false}} {{defined nil}} {{defined (json \"{}\").a.b}} {{defined hostLabels.none}}",
        "true false false false"},
    {"{{fallback 1 0}} {{fallback 1 false}} {{\"\" | fallback 1}} {{fallback 1 list}} {{fallback 1 "
     "nil}}",
        "0 false  [] 1"},
    {"{{has (list 1 \"a\") \"a\"}} {{list 1.0 | has 1}} {{has (map \"a\" 1) \"a\"}} {{has (list 0) "
     "false}} "
     "{{has nil 1}}",
        "true true true false false"},
    {"{{has \"ab\" \"a\"}}", "!use contains"},
    {"{{$l := list 10 9 1.5}}{{sort $l}} {{$l}} {{sort (split \"b C a\" \" \")}}",
        "[1.5 9 10] [10 9 1.5] [a b C]"},
    {"{{sort (list (map \"a\" 2) (map \"a\" 1)) \"a\"}}", "[map[a:1] map[a:2]]"},
    {"{{sort (list 1 \"a\")}}", "!both numbers and texts"},
    {"{{kindOf nil}} {{kindOf true}} {{kindOf 1.5}} {{kindOf \"\"}} {{kindOf list}} {{kindOf map}}",
        "nil bool number string list map"},
    {"{{versionAtLeast \"10.11.6-MariaDB\" \"8.0\"}} {{versionAtLeast \"12\" \"12.0\"}} "
     "{{versionAtLeast \"v1.9\" \"1.10\"}} {{versionAtLeast \"22.04\" \"22.4\"}} {{versionAtLeast "
     "\"8\" \"8.0.1\"}}",
        "true true false true false"},
    {"{{versionAtLeast \"\" \"1\"}}", "!must begin with a digit"},
};

static const char *const consul_cases[][2] = {
    {"{{key \"top\"}}{{key \"/top@dc1\"}}{{key \"\"}} {{keyOrDefault \"empty\" \"d\"}} {{keyExists "
     "\"empty\"}}",
        "tt d true"},
    {"{{key \"none\"}}", "!waits for the key /none"},
    {"{{safeLs \"none\"}}", "!waits for a key below /none/"},
    {"{{key \"top@far\"}}", "!own datacenter"},
    {"{{range ls \"dir\"}}{{.Path}} {{.Key}}={{.Value}}{{end}} {{ls \"\"}}", "dir/z z=3 []"},
    {"{{tree \"dir\" | explode | toJSON}} {{(tree \"dir\" | byKey).sub.x.Key}}",
        "{\"sub\":{\"x\":\"1\",\"y\":\"2\"},\"z\":\"3\"} x"},
    {"{{tree \"/\" | explode}}", "!both a value and keys"},
    {"{{\" a,b \" | split \",\" | join \"+\"}} {{len (split \",\" \"\")}} {{\"aXa\" | replaceAll "
     "\"a\" \"\" | toLower}}",
        "a+b 0 x"},
    {"{{subtract 2 5}} {{divide 2 5}} {{divide 2 5.0}} {{maximum 1 2}} {{loop \"1\" 3}}",
        "3 2 2.5 2 [1 2]"},
    {"{{parseBool \"\"}} {{parseInt \"\"}} {{parseJSON \"\"}} {{(parseJSON \"{}\").a}} "
     "{{parseFloat \"1.5\"}}",
        "false 0 map[] <no value> 1.5"},
    {"{{scratch.MapSet \"m\" \"b\" 2}}{{scratch.MapSet \"m\" \"a\" 1}}{{scratch.MapSetX \"m\" "
     "\"a\" 3}}{{scratch.MapValues \"m\"}}",
        "[1 2]"},
    {"{{scratch.Set \"a\" scratch}}{{toJSON scratch}}", "!nests"},
    {"{{mergeMap (parseJSON `{\"a\":{\"x\":1}}`) (parseJSON `{\"a\":{\"x\":2,\"y\":3}}`)}}",
        "map[a:map[x:1 y:3]]"},
    {"{{in \"abc\" \"b\"}} {{contains 1 (parseJSON \"[1]\")}} {{containsAll (loop 2) (loop 3)}}",
        "true false true"},
    {"{{timestamp}} {{envOrDefault \"EMPTY\" \"d\"}}{{env \"HOME\"}} {{toTitle \"a_b c-d\"}}",
        "2023-11-14T22:13:20Z /root A_b C-D"},
    {"{{range service \"web\"}}{{.ID}} {{.Address}} {{.Tags}}{{.ServiceMeta.x}},{{end}}",
        "w10 n1.test [a z],w2 own.test [],"},
    {"{{range service \"web\" \"any\"}}{{.Status}} {{end}}{{len (service \"z.web|passing\")}}",
        "passing passing critical 1"},
    {"{{range services}}{{.}} {{.Tags.Contains \"z\"}}{{end}} {{len (service \"web\" | "
     "byTag).none}}",
        "{web [a z]} true 0"},
    {"{{range nodes}}{{.Node}} {{end}}{{len (node \"n1\").Services}} {{service \"web.\"}}",
        "n1 n2 2 []"},
    {"{{range $k, $v := service \"web\" | byMeta \"v,n|int\"}}{{$k}}={{len $v}} {{end}}",
        "_no_v__00000=1 a_b_00007=1 "},
    {"{{service \"web\" | byMeta \"v|int\"}}", "!byMeta"},
    {"{{services | byPort}}", "!the result of service"},
    {"{{$m := service \"web\" | byPort}}{{range $p, $v := $m}}{{add 1 $p}} {{end}}{{len (index $m "
     "10)}} {{index $m 5}}",
        "3 11 1 []"},
    {"{{\"key\" | hmacSHA256Hex \"text\" | printf \"%.16s\"}}", "6afa9046a9579cad"},
    {"{{parseYAML `[yes, \"1\", 0x1e, 1.5, ~, 1.2.3]` | toJSON}} {{parseYAML \"\"}}",
        "[true,\"1\",30,1.5,null,\"1.2.3\"] map[]"},
    {"{{(parseYAML `{a: &a {p: 1, q: 2}, b: {<<: *a, q: 3000000}}`).b}}", "map[p:1 q:3000000]"},
    {"{{parseYAML \"a: b: c\"}}", "!text:1"},
    {"{{service \"a b\"}}", "!invalid format"},
    {"{{range service \"web\"}}{{.Host}}{{end}}", "!an instance has no .Host"},
    {"\n{{nomadVar \"a\"}}", "!t:2: the function nomadVar is not supported"},
};

static void read_catalog(void *data _unused_, struct bytes key, bool is_prefix,
    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    static const struct template_key all[] = {
        {CATALOG_ALIVE "n1", ""},
        {CATALOG_NODES "n1", "{\"address\":\"n1.test\"}"},
        {CATALOG_NODES "n2", "{\"address\":\"n2.test\"}"},
        {CATALOG_SERVICES "web/n1/bad", "{\"service\":\"web\",\"address\":\"a;\\nb\"}"},
        {CATALOG_SERVICES "web/n1/w10",
            "{\"service\":\"web\",\"port\":10,\"meta\":{\"n\":\"7\",\"v\":\"a.b\"},\"tags\":[\"z\","
            "\"a\"]}"},
        {CATALOG_SERVICES "web/n1/w2", "{\"service\":\"web\",\"port\":2,\"address\":\"own.test\"}"},
        {CATALOG_SERVICES "web/n2/dead", "{\"service\":\"web\",\"port\":3}"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        if ((is_prefix ? bytes_starts_with : bytes_eq)(bytes_str(all[i].key), key) &&
            !visit(arg, bytes_str(all[i].key), bytes_str(all[i].value))) {
            return;
        }
    }
}

/* The output, or "!" and the error. The caller's. */
static char *render(
    struct template_syntax syntax, const char *source, const struct template_limits *limits)
{
    struct template_env env = template_test_env;
    _cleanup_strbuf_ struct strbuf out = {0};
    _cleanup_err_ struct err e = {0};
    struct template *t = NULL;
    int rc = template_parse_as("t", bytes_str(source), &syntax, &t, &e);

    env.catalog = read_catalog;
    rc = rc == 0 ? template_render(t, &env, limits, &out, &e) : rc;
    template_free(t);
    assert_true((rc == 0) == (e.text == NULL));
    return rc == 0 ? strbuf_take_cstr(&out) : xasprintf("!%s", e.text);
}

static void check(struct template_syntax syntax, const char *source, const char *wanted)
{
    _cleanup_free_ char *got = render(syntax, source, NULL);

    if (wanted[0] == '!' ? got[0] != '!' || strstr(got, wanted + 1) == NULL
                         : strcmp(got, wanted) != 0) {
        fail_msg("%s\nexpected %s\ngot      %s", source, wanted, got);
    }
}

TEST(dialects, own_functions_give_their_results)
{
    for (size_t i = 0; i < ARRAY_SIZE(own_cases); i++) {
        check((struct template_syntax){0}, own_cases[i][0], own_cases[i][1]);
    }
}

TEST(dialects, functions_of_consul_template_give_their_results)
{
    for (size_t i = 0; i < ARRAY_SIZE(consul_cases); i++) {
        check((struct template_syntax){.dialect = TEMPLATE_CONSUL}, consul_cases[i][0],
            consul_cases[i][1]);
    }
    check((struct template_syntax){.fails_on_missing_field = true}, "{{map.a}}", "!no entry a");
}

TEST(dialects, delimiters_of_any_length_trim_and_comment)
{
    static const char *const pairs[][2] = {{"<", ">"}, {"[[", "]]"}, {"(((", ")))"}, {"%%", "%%"}};

    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        _cleanup_free_ char *half =
            text_replace("{{ L- 1 -R L/* x */R L- /* x */ -R LtrueR}}", "L", pairs[i][0]);
        _cleanup_free_ char *source = text_replace(half, "R", pairs[i][1]);

        check(
            (struct template_syntax){.left_delimiter = pairs[i][0], .right_delimiter = pairs[i][1]},
            source, "{{1true}}");
    }
}

TEST(dialects, trim_blocks_drops_the_line_breaks_that_ansible_drops)
{
    static const char *const rows[][2] = {
        {"{{if true}}\na\n{{else}}\nb\n{{end}}\nc", "a\nc"},
        {"  {{if true}}\n  a\n  {{end}}\n\nb", "    a\n  \nb"},
        {"{{if true}} \na{{end}}", " \na"},
        {"{{$x := 1}}\n{{$x = 2}}\n{{$x}}\n{{/* note */}}\na", "2\na"},
        {"{{print ($x := 1)}}\na", "1\na"},
        {"{{range seq 1 3}}\n{{if eq . 2}}\n{{continue}}\n{{end}}\n{{.}}\n{{end}}\n", "1\n3\n"},
        {"{{define `d`}}\na{{end}}\n{{template `d`}}\n{{block `b` 1}}\nb\n{{end}}\nc", "a\nb\nc"},
        {"{{if true}}a{{end}}{{``}}\nb", "a\nb"},
        {"{{if true -}}\n\n a\n{{- end}}\nb", "ab"},
        {"{{if true}}\r\na\r\n{{end}}\r\n", "a\r\n"},
        {"{{if true}}a{{end}}\r\n", "a\r\n"},
        {"{{if true}}a{{end}}\n\n", "a\n\n"},
        {"{{if false}}\na\n{{end}}\n", "\n"},
        {"{{\"a\\n\"}}\n", "a\n"},
        {"", ""},
        {"{{if true}}\n{{end}}\n{{len 1}}\n", "!:3:"},
        {"{{include \"a\n", "!quote is missing"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        check((struct template_syntax){.trims_blocks = true}, rows[i][0], rows[i][1]);
    }
}

static void append_call(struct strbuf *out, const struct function *f, uint64_t seed)
{
    static const char *const words[] = {"``", "`/`", "`a`", "`web`", "`@`", "`(.*)`", "`$1${`",
        "\"\\xff\\x00\"", "`n1`", "-9223372036854775808", "-1", "0", "3", "1e308", "nil", ".x",
        "nodes", "(ls `/dir`)", "(service `web`)", "(byTag services)", "hostLabels"};
    enum { N_TEXTS = 9 };

    strbuf_printf(out, "{{%s", f->name);
    for (const char *p = f->params; *p != 0 && (*p != '.' || seed % 2 == 0); p++) {
        seed = splitmix_mix(seed + 1);
        strbuf_printf(out, " %s", words[seed % (*p == 's' ? N_TEXTS : ARRAY_SIZE(words))]);
    }
    strbuf_append_str(out, "}}");
}

TEST(dialects, a_limit_gives_an_error_and_never_other_output)
{
    const struct function *const tables[] = {functions_text, functions_host, functions_catalog,
        functions_consul, functions_consul_keys, functions_consul_lists};

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        const struct template_syntax syntax = {
            .dialect = i > 0 ? TEMPLATE_CONSUL : TEMPLATE_DECREE};

        for (const struct function *f = tables[i]; f->name != NULL; f++) {
            for (uint64_t seed = 1; seed <= 100; seed++) {
                const struct template_limits tight = {.memory_bytes_max = (size_t)(seed * seed),
                    .steps_max = splitmix_mix(seed) % 600};
                _cleanup_strbuf_ struct strbuf source = {0};
                _cleanup_free_ char *whole = NULL, *limited = NULL;

                append_call(&source, f, seed);
                whole = render(syntax, strbuf_cstr(&source), NULL);
                limited = render(syntax, strbuf_cstr(&source), &tight);
                assert_true(limited[0] == '!' || strcmp(limited, whole) == 0);
            }
        }
    }
}

TEST_MAIN(UNIT(dialects, own_functions_give_their_results),
    UNIT(dialects, functions_of_consul_template_give_their_results),
    UNIT(dialects, delimiters_of_any_length_trim_and_comment),
    UNIT(dialects, trim_blocks_drops_the_line_breaks_that_ansible_drops),
    UNIT(dialects, a_limit_gives_an_error_and_never_other_output))
