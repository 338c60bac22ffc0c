#include "template_cases.h"

static const struct template_case builtins_cases[] = {
    {"print",
        "{{print 1 2}}|{{print `a` `b`}}|{{print 1 `a` 2}}|{{print 1 2 `a`}}|{{print}}|{{print "
        "true 1.5}}",
        "1 2|ab|1a2|1 2a||true 1.5", ""},
    {"println", "{{println 1 `a`}}|{{println}}", "1 a\n|\n", ""},
    {"len", "{{len `abc`}} {{len (seq 1 4)}} {{len (json `{\"a\":1}`)}} {{`é` | len}}", "3 4 1 2",
        ""},
    {"len_int", "{{len 3}}", "",
        "t:1:3: in {{len 3}}: len: expected a string, a list or a map, got int"},
    {"len_nil", "{{len nil}}", "",
        "t:1:3: in {{len nil}}: len: expected a string, a list or a map, got nothing"},
    {"len_miss", "{{len .x}}", "",
        "t:1:3: in {{len .x}}: len: expected a string, a list or a map, got nothing"},
    {"len_jsonnull", "{{with json `{\"a\":null}`}}{{len .a}}{{end}}", "",
        "t:1:29: in {{len .a}}: len: expected a string, a list or a map, got null"},
    {"index",
        "{{index (seq 5 7) 1}} {{index (json `{\"a\":[1,2]}`) \"a\" 1}} {{index `abc` 1}} {{index "
        "(seq 1 2)}}",
        "6 2 98 [1 2]", ""},
    {"index_range", "{{index (seq 1 3) 3}}", "",
        "t:1:3: in {{index (seq 1 3) 3}}: index: there is no element 3; the list has 3, from 0 on"},
    {"index_range2", "{{index (seq 1 3) 4}}", "",
        "t:1:3: in {{index (seq 1 3) 4}}: index: there is no element 4; the list has 3, from 0 on"},
    {"index_neg", "{{index (seq 1 3) -1}}", "",
        "t:1:3: in {{index (seq 1 3) -1}}: index: there is no element -1; the list has 3, from 0 "
        "on"},
    {"index_nil", "{{index .x 1}}", "",
        "t:1:3: in {{index .x 1}}: index: expected a list or a map, got nothing"},
    {"index_type", "{{index 1 1}}", "",
        "t:1:3: in {{index 1 1}}: index: expected a list or a map, got int"},
    {"index_keytype", "{{index (json `{}`) 1}}", "",
        "t:1:3: in {{index (json `{}`) 1}}: index: the index of a map is a string, got int"},
    {"index_strtype", "{{index (seq 1 2) `a`}}", "",
        "t:1:3: in {{index (seq 1 2) `a`}}: index: the index of a list is an int, got string"},
    {"index_missing", "{{index (json `{}`) \"z\"}}|{{print (index (json `{}`) \"z\")}}",
        "<no value>|<nil>", ""},
    {"index_nilidx", "{{index (seq 1 2) nil}}", "",
        "t:1:3: in {{index (seq 1 2) nil}}: index: the index of a list is an int, got nothing"},
    {"index_mapnil", "{{index (json `{}`) nil}}", "",
        "t:1:3: in {{index (json `{}`) nil}}: index: the index of a map is a string, got nothing"},
    {"index_deepnil", "{{index (json `{}`) \"a\" \"b\"}}", "",
        "t:1:3: in {{index (json `{}`) \"a\" \"b\"}}: index: expected a list or a map, got null"},
    {"index_stroob", "{{index \"abc\" 3}}", "",
        "t:1:3: in {{index \"abc\" 3}}: index: there is no element 3; the string has 3, from 0 on"},
    {"index_float", "{{index (seq 1 2) 1.0}}", "",
        "t:1:3: in {{index (seq 1 2) 1.0}}: index: the index of a list is an int, got float64"},
    {"slice", "{{slice `abcdef` 1 3}} {{slice (seq 1 4) 2}} {{slice `ab`}}", "bc [3 4] ab", ""},
    {"html", "{{html `<a href=\"x\">'&` }} {{getv \"/html\" | html}} {{html 1 2}} {{html .x}}",
        "&lt;a href=&#34;x&#34;&gt;&#39;&amp; &lt;a href=&#39;x&#39;&gt;&#34;&amp;&lt;/a&gt; 1 2 "
        "&lt;no value&gt;",
        ""},
    {"html_nul", "{{html \"a\\x00b\"}}", "a�b", ""},
    {"js_is_refused", "{{js `a`}}", "", "t:1: the function js is not supported; use printf \"%q\""},
    {"urlquery", "{{urlquery `a b&c=d/é~-_.`}} {{urlquery 1 2}}", "a+b%26c%3Dd%2F%C3%A9~-_. 1+2",
        ""},
    {"call_is_refused", "{{call 1}}", "",
        "t:1: the function call is not supported; use the name of the function itself"},
    {"print_list",
        "{{seq 1 3}} {{split `a,b` `,`}} {{json `{\"b\":1,\"a\":[true,null,\"x\"]}`}} {{gets "
        "`/n/*`}} {{get `/top`}}",
        "[1 2 3] [a b] map[a:[true <nil> x] b:1] [{/n/1 10} {/n/10 1} {/n/2 9}] {/top t}", ""},
    {"args", "{{atoi}}", "", "t:1:3: in {{atoi}}: atoi takes 1 argument, got 0"},
    {"args2", "{{atoi `1` `2`}}", "", "t:1:3: in {{atoi `1` `2`}}: atoi takes 1 argument, got 2"},
    {"args3", "{{getv}}", "", "t:1:3: in {{getv}}: getv takes at least 1 argument, got 0"},
    {"args4", "{{`/top` | getv}}", "t", ""},
    {"args5", "{{toUpper `a` | toLower `b`}}", "",
        "t:1:17: in {{toUpper `a` | toLower `b`}}: toLower takes 1 argument, got 2"},
    {"index_none", "{{index}}", "", "t:1:3: in {{index}}: index takes at least 1 argument, got 0"},
    {"printf_none", "{{printf}}", "",
        "t:1:3: in {{printf}}: printf takes at least 1 argument, got 0"},
    {"printf_int", "{{printf 1}}", "", "t:1:10: in {{printf 1}}: expected string, got int"},
};

TEST(template_builtin, builtins_follow_go)
{
    template_check(builtins_cases, ARRAY_SIZE(builtins_cases));
}

static const struct template_case time_cases[] = {
    {"format",
        "{{datetime.Format \"2006-01-02T15:04:05Z07:00\"}} {{datetime.Format \"Mon Jan _2 15:04:05 "
        "2006\"}} {{datetime.Format \"Monday, 02-Jan-06 15:04:05 MST\"}} {{datetime.Format "
        "\"3:04PM 03:04:05 pm\"}} {{datetime.Format \"2006-002 __2\"}} {{datetime.Format \"05.000 "
        "05.999999999 05,000000 .00 .99\"}} {{datetime.Format \"-0700 -07:00 -07 Z0700 -07:00:00 "
        "Z07\"}} {{datetime.Format \"1/2/06 4 5 January Janus _2006 x\"}} {{datetime.Format "
        "\"\"}}|",
        "2023-11-14T22:13:20Z Tue Nov 14 22:13:20 2023 Tuesday, 14-Nov-23 22:13:20 UTC 10:13PM "
        "10:13:20 pm 2023-318 318 20.123 20.123456789 20,123456 .12 .12 +0000 +00:00 +00 Z "
        "+00:00:00 Z 11/14/23 13 20 November Janus _2023 x |",
        ""},
    {"parts",
        "{{datetime.Year}} {{datetime.Month}} {{datetime.Day}} {{datetime.Hour}} "
        "{{datetime.Minute}} {{datetime.Second}} {{datetime.Weekday}} {{datetime.YearDay}} "
        "{{datetime.Unix}}",
        "2023 November 14 22 13 20 Tuesday 318 1700000000", ""},
    {"part_in_sum", "{{add datetime.Unix 1}}", "1700000001", ""},
    {"other_methods_are_refused", "{{datetime.UTC}}", "",
        "t:1:11: in {{datetime.UTC}}: datetime has no .UTC; use Format, Unix, Year, Month, Day, "
        "Hour, Minute, Second, Weekday or YearDay"},
    {"args", "{{datetime.Format}}", "",
        "t:1:11: in {{datetime.Format}}: Format takes 1 argument, got 0"},
    {"args2", "{{datetime.Year 1}}", "",
        "t:1:11: in {{datetime.Year 1}}: Year takes 0 arguments, got 1"},
    {"argt", "{{datetime.Format 1}}", "",
        "t:1:19: in {{datetime.Format 1}}: expected string, got int"},
    {"month",
        "{{printf \"%d %s %v %02d\" datetime.Month datetime.Month datetime.Month datetime.Month}} "
        "{{if eq datetime.Month 11}}nov{{end}}",
        "11 November November 11 nov", ""},
    {"var", "{{$t := datetime}}{{$t.Year}}-{{$t.Format \"01\"}}", "2023-11", ""},
    {"pipe", "{{\"2006\" | datetime.Format}}", "2023", ""},
    {"utcprint", "{{printf \"%s\" datetime}}",
        "2023-11-14 22:13:20.123456789 +0000 UTC m=+0.000000000", ""},
};

TEST(template_builtin, times_follow_go)
{
    template_check(time_cases, ARRAY_SIZE(time_cases));
}

TEST_MAIN(UNIT(template_builtin, builtins_follow_go), UNIT(template_builtin, times_follow_go))
