#include "template_cases.h"

static const struct template_case confd_cases[] = {
    {"getv",
        "{{getv \"/top\"}} {{getv \"/no\" \"d\"}} {{getv \"/empty\" \"d\"}}| {{getv \"/no\" \"d\" "
        "\"e\"}} {{getv \"/no\" \"\"}}|",
        "t d | d |", ""},
    {"getv_missing", "a\n {{getv \"/no\"}}", "a\n ",
        "t:2:4: in {{getv \"/no\"}}: getv: key does not exist: /no"},
    {"getv_noslash", "{{getv \"top\"}}", "",
        "t:1:3: in {{getv \"top\"}}: getv: key does not exist: top (keys begin with a slash)"},
    {"getv_type", "{{getv 1}}", "", "t:1:8: in {{getv 1}}: expected string, got int"},
    {"getv_var_missing", "{{$k := \"/no\"}}{{getv $k}}", "",
        "t:1:18: in {{getv $k}}: getv: key does not exist: /no"},
    {"getv_printf", "{{getv (printf \"/%s\" \"no\")}}", "",
        "t:1:3: in {{getv (printf \"/%s\" \"no\")}}: getv: key does not exist: /no"},
    {"get_missing", "{{get \"/no\"}}", "",
        "t:1:3: in {{get \"/no\"}}: get: key does not exist: /no"},
    {"getv_nilkey", "{{getv .x}}", "",
        "t:1:8: in {{getv .x}}: expected string, but there is no value"},
    {"exists", "{{exists \"/top\"}} {{exists \"/no\"}} {{exists \"/dir/sub\"}} {{exists \"/dir\"}}",
        "true false false true", ""},
    {"gets",
        "{{range gets \"/dir/*\"}}{{.Key}} {{end}}|{{range gets \"/dir/*/*\"}}{{.Key}} "
        "{{end}}|{{gets \"*\"}}|{{gets \"/no*\"}}|{{gets \"/top\"}}",
        "/dir/z |/dir/sub/x /dir/sub/y |[]|[]|[{/top t}]", ""},
    {"gets_class",
        "{{gets \"/n/[0-9]\"}} {{gets \"/n/?\"}} {{gets \"/n/[^1]\"}} {{gets \"/n/1*\"}} {{gets "
        "\"/?op\"}} {{gets \"/*/*\"}}",
        "[{/n/1 10} {/n/2 9}] [{/n/1 10} {/n/2 9}] [{/n/2 9}] [{/n/1 10} {/n/10 1}] [{/top t}] "
        "[{/a/b y} {/a/long x} {/ab/x 1} {/app/name web} {/app/port 8080} {/dir/z 3} {/n/1 10} "
        "{/n/10 1} {/n/2 9}]",
        ""},
    {"gets_esc", "{{gets \"/\\\\top\"}} {{gets \"/t[o-p]p\"}} {{gets \"/*p\"}}",
        "[{/top t}] [{/top t}] [{/top t}]", ""},
    {"gets_bad", "{{gets \"/[a\"}}", "",
        "t:1:3: in {{gets \"/[a\"}}: gets: the pattern is malformed: a [ needs its ], a \\ needs a "
        "character"},
    {"gets_bad2", "{{gets \"/n/[]\"}}", "",
        "t:1:3: in {{gets \"/n/[]\"}}: gets: the pattern is malformed: a [ needs its ], a \\ needs "
        "a character"},
    {"gets_bad3", "{{gets \"/n\\\\\"}}", "",
        "t:1:3: in {{gets \"/n\\\\\"}}: gets: the pattern is malformed: a [ needs its ], a \\ "
        "needs a character"},
    {"getvs_by_value", "{{getvs \"/n/*\"}}", "[1 10 9]", ""},
    {"getvs_bad", "{{getvs \"[\"}}", "",
        "t:1:3: in {{getvs \"[\"}}: getvs: the pattern is malformed: a [ needs its ], a \\ needs a "
        "character"},
    {"ls",
        "{{ls \"/app\"}} {{ls \"/app/\"}} {{ls \"/dir\"}} {{ls \"/dir/\"}} {{ls \"/no\"}} {{ls "
        "\"/a\"}} {{ls \"/\"}} {{ls \"/dir/sub\"}} {{ls \"/top\"}} {{ls \"/top/\"}} {{ls \"\"}} "
        "{{ls \"app\"}} {{ls \"/app/../dir\"}} {{ls \"//dir\"}} {{ls \"/dir//\"}} {{ls "
        "\"/dir/./sub\"}}",
        "[name port upstreams] [name port upstreams] [dir sub z] [sub z] [] [b long] [dir empty "
        "html top] [x y] [top] [] [] [] [dir] [dir] [dir] [dir]",
        ""},
    {"lsdir",
        "{{lsdir \"/app\"}} {{lsdir \"/\"}} {{lsdir \"/dir\"}} {{lsdir \"/dir/\"}} {{lsdir "
        "\"/dir/sub\"}} {{lsdir \"/no\"}} {{lsdir \"\"}} {{lsdir \"/a\"}} {{lsdir "
        "\"/app/../dir\"}} {{lsdir \"/di\"}}",
        "[upstreams] [] [sub] [sub] [] [] [] [] [] []", ""},
    {"base_dir",
        "{{base \"\"}} {{base \"/a/b/\"}} {{base \"/\"}} {{base \"///\"}} {{base \"a\"}} {{dir "
        "\"/a/b/\"}} {{dir \"a\"}} {{dir \"\"}} {{dir \"/\"}} {{dir \"/a\"}} {{dir "
        "\"a/../../b/c\"}} {{dir \"/../a/b\"}} {{dir \"a//b/./c\"}}",
        ". b / / a /a/b . . / / ../b /a a/b", ""},
    {"split",
        "{{len (split \"\" \",\")}} {{split \"a,b,c\" \",\"}} {{split \"aéb\" \"\"}} {{split "
        "\"a--b\" \"--\"}} {{len (split \"\" \"\")}} {{split \",a,\" \",\"}} {{split \"abc\" "
        "\"x\"}}",
        "1 [a b c] [a é b] [a b] 0 [ a ] [abc]", ""},
    {"join", "{{join (split \"a b c\" \" \") \"-\"}} {{join (split \"\" \"\") \",\"}}", "a-b-c ",
        ""},
    {"join_type", "{{join \"a\" \",\"}}", "",
        "t:1:8: in {{join \"a\" \",\"}}: expected list, got string"},
    {"join_nil", "{{join nil \",\"}}|", "|", ""},
    {"json",
        "{{$j := json (getv \"/app/upstreams/web1\")}}{{$j.host}}:{{$j.port}} {{$j.tags}} "
        "{{$j.up}} {{$j.w}} {{range $j.tags}}<{{.}}>{{end}}",
        "10.0.0.1:8080 [a b] true <no value> <a><b>", ""},
    {"json_big2",
        "{{$j := json "
        "`{\"a\":1000000,\"b\":123456789,\"c\":999999,\"d\":1e-5,\"e\":12345678901234567890,\"f\":-"
        "0.0}`}}{{$j}} {{printf \"%.0f\" $j.a}}",
        "map[a:1e+06 b:1.23456789e+08 c:999999 d:1e-05 e:1.2345678901234567e+19 f:-0] 1000000", ""},
    {"json_dup", "{{json `{\"a\":1,\"a\":2}`}}", "map[a:2]", ""},
    {"json_kind", "{{json `[]`}}", "",
        "t:1:3: in {{json `[]`}}: json: expected a JSON object {…}; jsonArray reads an array"},
    {"json_kind2", "{{json `\"a\"`}}", "",
        "t:1:3: in {{json `\"a\"`}}: json: expected a JSON object {…}; jsonArray reads an array"},
    {"json_kind3", "{{jsonArray `{}`}}", "",
        "t:1:3: in {{jsonArray `{}`}}: jsonArray: expected a JSON array […]; json reads an object"},
    {"json_kind4", "{{json `1`}}", "",
        "t:1:3: in {{json `1`}}: json: expected a JSON object {…}; jsonArray reads an array"},
    {"json_kind5", "{{json `true`}}", "",
        "t:1:3: in {{json `true`}}: json: expected a JSON object {…}; jsonArray reads an array"},
    {"json_null", "{{json `null`}} {{len (jsonArray `null`)}}", "map[] 0", ""},
    {"json_empty", "{{json ``}}", "",
        "t:1:3: in {{json ``}}: json: invalid JSON in line 1, column 0: unexpected token"},
    {"json_esc", "{{(json `{\"a\":\"\\u00e9\\n\\\"<\"}`).a}}", "é\n\"<", ""},
    {"json_nested",
        "{{$j := json `{\"a\":[{\"b\":[1,2]}]}`}}{{range $j.a}}{{range .b}}{{.}} {{end}}{{end}} "
        "{{index $j \"a\" 0 \"b\" 1}}",
        "1 2  2", ""},
    {"jsonArray", "{{range $i, $x := jsonArray `[1,\"a\",true]`}}{{$i}}{{$x}} {{end}}",
        "01 1a 2true ", ""},
    {"map",
        "{{$m := map \"b\" 1 \"a\" \"x\"}}{{$m}} {{$m.a}} {{index $m \"b\"}} {{map}} {{map \"a\" 1 "
        "\"a\" 2}} {{map \"n\" nil}}",
        "map[a:x b:1] x 1 map[] map[a:2] map[n:<nil>]", ""},
    {"map_odd", "{{map \"a\"}}", "",
        "t:1:3: in {{map \"a\"}}: map: expected pairs of a key and a value, got 1 arguments"},
    {"map_key", "{{map 1 2}}", "",
        "t:1:3: in {{map 1 2}}: map: expected a string as the key, got int"},
    {"getenv",
        "{{getenv \"HOME\"}} {{getenv \"NO\"}}| {{getenv \"NO\" \"d\"}} {{getenv \"EMPTY\" \"d\"}} "
        "{{getenv \"HOME\" \"d\"}}",
        "/root | d d /root", ""},
    {"case", "{{toUpper \"abcéß\"}} {{toLower \"ABCÉ\"}}", "ABCÉß abcé", ""},
    {"contains",
        "{{contains \"abc\" \"b\"}} {{contains \"abc\" \"x\"}} {{contains \"abc\" \"\"}} "
        "{{contains \"\" \"a\"}}",
        "true false true false", ""},
    {"replace",
        "{{replace \"aaa\" \"a\" \"b\" -1}} {{replace \"aaa\" \"a\" \"b\" 2}} {{replace \"aaa\" "
        "\"a\" \"b\" 0}} {{replace \"abé\" \"\" \"-\" -1}} {{replace \"ab\" \"\" \"-\" 2}} "
        "{{replace \"abc\" \"x\" \"y\" -1}} {{replace \"\" \"\" \"x\" -1}} {{replace \"aXbX\" "
        "\"X\" \"\" -1}}",
        "bbb bba aaa -a-b-é- -a-b abc x ab", ""},
    {"trimSuffix",
        "{{trimSuffix \"a.conf\" \".conf\"}} {{trimSuffix \"a\" \"b\"}} {{trimSuffix \"a\" \"\"}}",
        "a a a", ""},
    {"fileExists", "{{fileExists \"/exists\"}} {{fileExists \"/no\"}}", "true false", ""},
    {"base64",
        "{{base64Encode \"hello\"}} {{base64Encode \"\"}} {{base64Encode \"a\"}} {{base64Encode "
        "\"ab\"}} {{base64Decode \"aGVsbG8=\"}} {{base64Decode \"YQ==\"}} {{base64Decode "
        "\"YWJj\"}} {{base64Decode \"\"}}",
        "aGVsbG8=  YQ== YWI= hello a abc ", ""},
    {"b64bad1", "{{base64Decode \"a\"}}", "",
        "t:1:3: in {{base64Decode \"a\"}}: base64Decode: the text is not base64 (standard "
        "alphabet, with padding)"},
    {"b64bad3", "{{base64Decode \"YQ=\"}}", "",
        "t:1:3: in {{base64Decode \"YQ=\"}}: base64Decode: the text is not base64 (standard "
        "alphabet, with padding)"},
    {"b64nl", "{{base64Decode \"YW\\nJj\\n\"}}", "abc", ""},
    {"parseBool",
        "{{parseBool \"1\"}} {{parseBool \"TRUE\"}} {{parseBool \"f\"}} {{parseBool \"False\"}}",
        "true true false false", ""},
    {"parseBool_bad", "{{parseBool \"yes\"}}", "",
        "t:1:3: in {{parseBool \"yes\"}}: parseBool: the text is no bool; expected true, false, 1 "
        "or 0"},
    {"parseBool_empty", "{{parseBool \"\"}}", "",
        "t:1:3: in {{parseBool \"\"}}: parseBool: the text is no bool; expected true, false, 1 or "
        "0"},
    {"reverse",
        "{{reverse (split \"a b c\" \" \")}} {{reverse (gets \"/n/*\")}} {{reverse (sortKVByLength "
        "(gets \"/n/*\"))}} {{reverse (seq 1 3)}} {{reverse 5}}",
        "[c b a] [{/n/1 10} {/n/10 1} {/n/2 9}] [{/n/10 1} {/n/2 9} {/n/1 10}] [1 2 3] 5", ""},
    {"reverse_shared", "{{$x := split \"a b c\" \" \"}}{{$y := reverse $x}}{{$x}} {{$y}}",
        "[c b a] [c b a]", ""},
    {"sortByLength",
        "{{sortByLength (split \"ccc a bb\" \" \")}} {{sortKVByLength (gets \"/n/*\")}}",
        "[a bb ccc] [{/n/1 10} {/n/2 9} {/n/10 1}]", ""},
    {"sort_shared", "{{$x := split \"ccc a bb\" \" \"}}{{$_ := sortByLength $x}}{{$x}}",
        "[a bb ccc]", ""},
    {"sort_type", "{{sortByLength (seq 1 3)}}", "",
        "t:1:17: in {{sortByLength (seq 1 3)}}: expected list of strings, got list"},
    {"sort_type2", "{{sortByLength (jsonArray `[\"a\"]`)}}", "",
        "t:1:17: in {{sortByLength (jsonArray `[\"a\"]`)}}: expected list of strings, got list"},
    {"arith",
        "{{add 1 2}} {{sub 5 3}} {{mul 4 5}} {{div 7 2}} {{mod 7 3}} {{div -7 2}} {{mod -7 3}} "
        "{{add 9223372036854775807 1}} {{3 | sub 10}}",
        "3 2 20 3 1 -3 -1 -9223372036854775808 7", ""},
    {"div0", "{{div 1 0}}", "", "t:1:3: in {{div 1 0}}: div: division by zero"},
    {"mod0", "{{mod 1 0}}", "", "t:1:3: in {{mod 1 0}}: mod: division by zero"},
    {"div_min",
        "{{div -9223372036854775808 -1}} {{mod -9223372036854775808 -1}} {{mul "
        "-9223372036854775808 -1}}",
        "-9223372036854775808 0 -9223372036854775808", ""},
    {"arith_float", "{{add 1.5 2}}", "",
        "t:1:7: in {{add 1.5 2}}: expected int, got float64; use atoi (printf \"%.0f\" …)"},
    {"arith_json", "{{$j := json `{\"a\":1}`}}{{add $j.a 1}}", "",
        "t:1:31: in {{add $j.a 1}}: expected int, got float64; use atoi (printf \"%.0f\" …)"},
    {"arith_str", "{{add \"1\" 2}}", "",
        "t:1:7: in {{add \"1\" 2}}: expected int, got string; use atoi"},
    {"seq", "{{seq 1 5}} {{seq 3 1}} {{seq -1 1}} {{len (seq 1 1)}}", "[1 2 3 4 5] [] [-1 0 1] 1",
        ""},
    {"atoi", "{{atoi \"42\"}} {{atoi \"-7\"}} {{atoi \"+7\"}} {{add (atoi \"1\") 1}}", "42 -7 7 2",
        ""},
    {"atoi_bad", "{{atoi \"x\"}}", "",
        "t:1:3: in {{atoi \"x\"}}: atoi: the text is no decimal integer"},
    {"atoi_empty", "{{atoi \"\"}}", "",
        "t:1:3: in {{atoi \"\"}}: atoi: the text is no decimal integer"},
    {"atoi_range", "{{atoi \"9223372036854775808\"}}", "",
        "t:1:3: in {{atoi \"9223372036854775808\"}}: atoi: the text does not fit an "
        "int of 64 bits"},
    {"atoi_us", "{{atoi \"1_000\"}}", "",
        "t:1:3: in {{atoi \"1_000\"}}: atoi: the text is no decimal integer"},
    {"atoi_hex", "{{atoi \"0x10\"}}", "",
        "t:1:3: in {{atoi \"0x10\"}}: atoi: the text is no decimal integer"},
    {"atoi_lead0", "{{atoi \"010\"}}", "10", ""},
    {"atoi_q", "{{atoi \"a\\nb\"}}", "",
        "t:1:3: in {{atoi \"a\\nb\"}}: atoi: the text is no decimal integer"},
    {"join_accepts_any_list",
        "{{join (jsonArray `[\"a\",1,true]`) \"-\"}} {{join (seq 1 3) \",\"}}", "a-1-true 1,2,3",
        ""},
    {"unknown_names_give_empty_lists", "{{lookupSRV \"a\" \"b\" \"c\"}}{{lookupIP `a`}}", "[][]",
        ""},
};

TEST(template_confd, functions_follow_the_dialect)
{
    template_check(confd_cases, ARRAY_SIZE(confd_cases));
}

TEST_MAIN(UNIT(template_confd, functions_follow_the_dialect))
