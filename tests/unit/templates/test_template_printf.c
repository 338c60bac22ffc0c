#include "template_cases.h"

static const struct template_case directive_cases[] = {
    {"missing", "{{printf \"%d %s\"}}", "%!d(MISSING) %!s(MISSING)", ""},
    {"missing1", "{{printf \"%d %s\" 1}}", "1 %!s(MISSING)", ""},
    {"extra", "{{printf \"%d\" 1 2 \"a\" nil}}", "1%!(EXTRA int=2, string=a, <nil>)", ""},
    {"extra2", "{{printf \"x\" 1}}", "x%!(EXTRA int=1)", ""},
    {"pct", "{{printf \"100%%\"}}", "100%", ""},
    {"zeros", "{{printf \"%00005d\" 1}}", "00001", ""},
    {"prec_only", "{{printf \"%.d\" 0}}", "", ""},
    {"list_verb", "{{printf \"%02d %q %x\" (seq 1 3) (split \"a b\" \" \") (split \"a b\" \" \")}}",
        "[01 02 03] [\"a\" \"b\"] [61 62]", ""},
    {"map_verb", "{{printf \"%s %d\" (json `{\"a\":\"x\"}`) (json `{\"a\":1}`)}}",
        "map[a:x] map[%!d(string=a):%!d(float64=1)]", ""},
    {"bool_d", "{{printf \"%d\" true}}", "%!d(bool=true)", ""},
    {"nil_s", "{{printf \"%s %d %v %q\" nil nil nil nil}}",
        "%!s(<nil>) %!d(<nil>) <nil> %!q(<nil>)", ""},
    {"width_uni", "{{printf \"%5s|%-5s|\" \"é\" \"é\"}}", "    é|é    |", ""},
    {"inf", "{{printf \"%v\" 1e308}}", "1e+308", ""},
    {"f32", "{{printf \"%v %g %f %.17g\" 0.1 1e-10 1e20 0.1}}",
        "0.1 1e-10 100000000000000000000.000000 0.10000000000000001", ""},
    {"wide_zero_str", "{{printf \"%010s|%-010s|\" \"abc\" \"abc\"}}", "0000000abc|abc       |", ""},
    {"xb", "{{printf \"%x %.2x %x\" \"hello\" \"hello\" 255}}", "68656c6c6f 6865 ff", ""},
    {"prec_trunc", "{{printf \"%.3s|%.10s|%.0s|\" \"héllo\" \"héllo\" \"x\"}}", "hél|héllo||", ""},
    {"invalid_utf8", "{{printf \"%q %s\" \"\\xff\" \"ok\"}}", "\"\\xff\" ok", ""},
    {"q_special", "{{printf \"%q %q\" \"a\\tb\\\"c\" \"日本\"}}", "\"a\\tb\\\"c\" \"日本\"", ""},
    {"pad_bool", "{{printf \"%7t|%-7t|\" true false}}", "   true|false  |", ""},
};

static const struct template_case refused_cases[] = {
    {"verb", "{{printf `%T` 1}}", "",
        "t:1:3: in {{printf `%T` 1}}: printf: %T is not supported; use %v %s %d %q %x %t %f or %g, "
        "and %% for a percent sign"},
    {"exponent", "{{printf `%10.2e` 1.5}}", "",
        "t:1:3: in {{printf `%10.2e` 1.5}}: printf: %10.2e is not supported; use %v %s %d %q %x %t "
        "%f or %g, and %% for a percent sign"},
    {"flag", "{{printf `%#v` 1}}", "",
        "t:1:3: in {{printf `%#v` 1}}: printf: %# is not supported; use %v %s %d %q %x %t %f or "
        "%g, and %% for a percent sign"},
    {"plus_with_text", "{{printf `%+v` 1}}", "",
        "t:1:3: in {{printf `%+v` 1}}: printf: %+v is not supported; use %v %s %d %q %x %t %f or "
        "%g, and %% for a percent sign"},
    {"width_from_an_argument", "{{printf `%*d` 5 1}}", "",
        "t:1:3: in {{printf `%*d` 5 1}}: printf: %* is not supported; use %v %s %d %q %x %t %f or "
        "%g, and %% for a percent sign"},
    {"numbered_argument", "{{printf `%[2]d` 1 2}}", "",
        "t:1:3: in {{printf `%[2]d` 1 2}}: printf: %[ is not supported; use %v %s %d %q %x %t %f "
        "or %g, and %% for a percent sign"},
    {"hexadecimal_float", "{{printf `%x` 1.5}}", "",
        "t:1:3: in {{printf `%x` 1.5}}: printf: %x writes strings and int, not float64; use %f or "
        "%g"},
    {"quoted_number", "{{printf `%q` 65}}", "",
        "t:1:3: in {{printf `%q` 65}}: printf: %q writes strings, not numbers; use %v"},
    {"single_percent_sign", "{{printf `100%`}}", "",
        "t:1:3: in {{printf `100%`}}: printf: % is not supported; use %v %s %d %q %x %t %f or %g, "
        "and %% for a percent sign"},
    {"too_wide", "{{printf `%1000001d` 1}}", "",
        "t:1:3: in {{printf `%1000001d` 1}}: printf: %1000001d asks for more than 1000000 "
        "characters"},
};

/* Every kind of value under the common verbs, fitting or not. */
static const struct {
    const char *value;
    struct {
        const char *format, *output;
    } rows[14]; /* a shorter list ends with a row without a format */
} matrix[] = {
    {"42",
        {
            {"%v", "42"},
            {"%d", "42"},
            {"%x", "2a"},
            {"%s", "%!s(int=42)"},
            {"%t", "%!t(int=42)"},
            {"%5v", "   42"},
            {"%-6vx", "42    x"},
            {"%05d", "00042"},
            {"%+d", "+42"},
            {"%8.3f", "%!f(int=     042)"},
            {"%g", "%!g(int=42)"},
            {"%.2s", "%!s(int=42)"},
        }},
    {"-42",
        {
            {"%v", "-42"},
            {"%d", "-42"},
            {"%x", "-2a"},
            {"%s", "%!s(int=-42)"},
            {"%t", "%!t(int=-42)"},
            {"%5v", "  -42"},
            {"%-6vx", "-42   x"},
            {"%05d", "-0042"},
            {"%+d", "-42"},
            {"%8.3f", "%!f(int=    -042)"},
            {"%g", "%!g(int=-42)"},
            {"%.2s", "%!s(int=-42)"},
        }},
    {"0",
        {
            {"%v", "0"},
            {"%d", "0"},
            {"%x", "0"},
            {"%s", "%!s(int=0)"},
            {"%t", "%!t(int=0)"},
            {"%5v", "    0"},
            {"%-6vx", "0     x"},
            {"%05d", "00000"},
            {"%+d", "+0"},
            {"%8.3f", "%!f(int=     000)"},
            {"%g", "%!g(int=0)"},
            {"%.2s", "%!s(int=00)"},
        }},
    {"3.14159",
        {
            {"%v", "3.14159"},
            {"%d", "%!d(float64=3.14159)"},
            {"%q", "%!q(float64=3.14159)"},
            {"%s", "%!s(float64=3.14159)"},
            {"%t", "%!t(float64=3.14159)"},
            {"%5v", "3.14159"},
            {"%-6vx", "3.14159x"},
            {"%05d", "%!d(float64=3.14159)"},
            {"%+d", "%!d(float64=+3.14159)"},
            {"%8.3f", "   3.142"},
            {"%g", "3.14159"},
            {"%.2s", "%!s(float64=3.1)"},
            {"%10q", "%!q(float64=   3.14159)"},
        }},
    {"`héy`",
        {
            {"%v", "héy"},
            {"%d", "%!d(string=héy)"},
            {"%x", "68c3a979"},
            {"%q", "\"héy\""},
            {"%s", "héy"},
            {"%t", "%!t(string=héy)"},
            {"%5v", "  héy"},
            {"%-6vx", "héy   x"},
            {"%05d", "%!d(string=00héy)"},
            {"%+d", "%!d(string=héy)"},
            {"%8.3f", "%!f(string=     héy)"},
            {"%g", "%!g(string=héy)"},
            {"%.2s", "hé"},
            {"%10q", "     \"héy\""},
        }},
    {"true",
        {
            {"%v", "true"},
            {"%d", "%!d(bool=true)"},
            {"%x", "%!x(bool=true)"},
            {"%q", "%!q(bool=true)"},
            {"%s", "%!s(bool=true)"},
            {"%t", "true"},
            {"%5v", " true"},
            {"%-6vx", "true  x"},
            {"%05d", "%!d(bool=0true)"},
            {"%+d", "%!d(bool=true)"},
            {"%8.3f", "%!f(bool=    true)"},
            {"%g", "%!g(bool=true)"},
            {"%.2s", "%!s(bool=true)"},
            {"%10q", "%!q(bool=      true)"},
        }},
    {"(split `a,b` `,`)",
        {
            {"%v", "[a b]"},
            {"%d", "[%!d(string=a) %!d(string=b)]"},
            {"%x", "[61 62]"},
            {"%q", "[\"a\" \"b\"]"},
            {"%s", "[a b]"},
            {"%t", "[%!t(string=a) %!t(string=b)]"},
            {"%5v", "[    a     b]"},
            {"%-6vx", "[a      b     ]x"},
            {"%05d", "[%!d(string=0000a) %!d(string=0000b)]"},
            {"%+d", "[%!d(string=a) %!d(string=b)]"},
            {"%8.3f", "[%!f(string=       a) %!f(string=       b)]"},
            {"%g", "[%!g(string=a) %!g(string=b)]"},
            {"%.2s", "[a b]"},
            {"%10q", "[       \"a\"        \"b\"]"},
        }},
    {"(jsonArray `[1,\"a\",null,[true]]`)",
        {
            {"%v", "[1 a <nil> [true]]"},
            {"%d", "[%!d(float64=1) %!d(string=a) <nil> [%!d(bool=true)]]"},
            {"%q", "[%!q(float64=1) \"a\" <nil> [%!q(bool=true)]]"},
            {"%s", "[%!s(float64=1) a <nil> [%!s(bool=true)]]"},
            {"%t", "[%!t(float64=1) %!t(string=a) <nil> [true]]"},
            {"%5v", "[    1     a <nil> [ true]]"},
            {"%-6vx", "[1      a      <nil> [true  ]]x"},
            {"%05d", "[%!d(float64=00001) %!d(string=0000a) <nil> [%!d(bool=0true)]]"},
            {"%+d", "[%!d(float64=+1) %!d(string=a) <nil> [%!d(bool=true)]]"},
            {"%8.3f", "[   1.000 %!f(string=       a) <nil> [%!f(bool=    true)]]"},
            {"%g", "[1 %!g(string=a) <nil> [%!g(bool=true)]]"},
            {"%.2s", "[%!s(float64=1) a <nil> [%!s(bool=true)]]"},
            {"%10q", "[%!q(float64=         1)        \"a\" <nil> [%!q(bool=      true)]]"},
        }},
    {"(json `{\"a\":1,\"b\":\"x\"}`)",
        {
            {"%v", "map[a:1 b:x]"},
            {"%d", "map[%!d(string=a):%!d(float64=1) %!d(string=b):%!d(string=x)]"},
            {"%q", "map[\"a\":%!q(float64=1) \"b\":\"x\"]"},
            {"%s", "map[a:%!s(float64=1) b:x]"},
            {"%t", "map[%!t(string=a):%!t(float64=1) %!t(string=b):%!t(string=x)]"},
            {"%5v", "map[    a:    1     b:    x]"},
            {"%-6vx", "map[a     :1      b     :x     ]x"},
            {"%05d",
                "map[%!d(string=0000a):%!d(float64=00001) %!d(string=0000b):%!d(string=0000x)]"},
            {"%+d", "map[%!d(string=a):%!d(float64=+1) %!d(string=b):%!d(string=x)]"},
            {"%8.3f",
                "map[%!f(string=       a):   1.000 %!f(string=       b):%!f(string=       x)]"},
            {"%g", "map[%!g(string=a):1 %!g(string=b):%!g(string=x)]"},
            {"%.2s", "map[a:%!s(float64=1) b:x]"},
            {"%10q", "map[       \"a\":%!q(float64=         1)        \"b\":       \"x\"]"},
        }},
    {"(get `/top`)",
        {
            {"%v", "{/top t}"},
            {"%d", "{%!d(string=/top) %!d(string=t)}"},
            {"%x", "{2f746f70 74}"},
            {"%q", "{\"/top\" \"t\"}"},
            {"%s", "{/top t}"},
            {"%t", "{%!t(string=/top) %!t(string=t)}"},
            {"%5v", "{ /top     t}"},
            {"%-6vx", "{/top   t     }x"},
            {"%05d", "{%!d(string=0/top) %!d(string=0000t)}"},
            {"%+d", "{%!d(string=/top) %!d(string=t)}"},
            {"%8.3f", "{%!f(string=     /to) %!f(string=       t)}"},
            {"%g", "{%!g(string=/top) %!g(string=t)}"},
            {"%.2s", "{/t t}"},
            {"%10q", "{    \"/top\"        \"t\"}"},
        }},
    {"nil",
        {
            {"%v", "<nil>"},
            {"%d", "%!d(<nil>)"},
            {"%x", "%!x(<nil>)"},
            {"%q", "%!q(<nil>)"},
            {"%s", "%!s(<nil>)"},
            {"%t", "%!t(<nil>)"},
            {"%5v", "<nil>"},
            {"%-6vx", "<nil> x"},
            {"%05d", "%!d(<nil>)"},
            {"%+d", "%!d(<nil>)"},
            {"%8.3f", "%!f(<nil>)"},
            {"%g", "%!g(<nil>)"},
            {"%.2s", "%!s(<nil>)"},
            {"%10q", "%!q(<nil>)"},
        }},
    {"datetime.Month",
        {
            {"%v", "November"},
            {"%d", "11"},
            {"%x", "4e6f76656d626572"},
            {"%q", "\"November\""},
            {"%s", "November"},
            {"%5v", "November"},
            {"%-6vx", "Novemberx"},
            {"%05d", "00011"},
            {"%+d", "+11"},
            {"%.2s", "No"},
            {"%10q", "\"November\""},
        }},
};

TEST(template_printf, directives_follow_go)
{
    template_check(directive_cases, ARRAY_SIZE(directive_cases));
}

TEST(template_printf, directives_that_decree_lacks_say_what_to_use)
{
    template_check(refused_cases, ARRAY_SIZE(refused_cases));
}

TEST(template_printf, every_value_takes_every_verb_as_in_go)
{
    for (size_t i = 0; i < ARRAY_SIZE(matrix); i++) {
        for (size_t j = 0; j < ARRAY_SIZE(matrix[i].rows) && matrix[i].rows[j].format != NULL;
             j++) {
            _cleanup_free_ char *source =
                xasprintf("{{printf \"%s\" %s}}", matrix[i].rows[j].format, matrix[i].value);
            const struct template_case c = {"matrix", source, matrix[i].rows[j].output, ""};

            template_check(&c, 1);
        }
    }
}

TEST_MAIN(UNIT(template_printf, directives_follow_go),
    UNIT(template_printf, directives_that_decree_lacks_say_what_to_use),
    UNIT(template_printf, every_value_takes_every_verb_as_in_go))
