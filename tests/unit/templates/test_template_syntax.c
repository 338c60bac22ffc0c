#include "template_cases.h"

static const struct template_case text_cases[] = {
    {"text_is_copied_byte_for_byte", "a\r\n\tb", "a\r\n\tb", ""},
    {"trim_left", "a  \n\t{{- 1}}", "a1", ""},
    {"trim_right", "{{1 -}} \r\n b", "1b", ""},
    {"trim_both", "a {{- 1 -}} b", "a1b", ""},
    {"no_trim_without_space", "a {{-3}} b", "a -3 b", ""},
    {"comment", "a{{/* x */}}b", "ab", ""},
    {"comment_trim", "a {{- /* x */ -}} b", "ab", ""},
    {"comment_multi", "a{{/* x\ny */}}b{{nosuch 1}}", "", "t:2: there is no function nosuch; the reference of templates lists all functions"},
    {"comment_space_is_error", "{{ /* x */ }}", "",
        "t:1: a comment begins with {{/* or {{- /*, without another space: /* x */ }}"},
    {"comment_unclosed", "{{/* x }}", "", "t:1: the comment has no end */}}: {{/* x }}"},
    {"comment_tail", "{{/* x */ }}", "", "t:1: the comment has no end */}}: {{/* x */ }}"},
    {"empty_action", "{{}}", "", "t:1: expected a value, got }}"},
    {"empty_action_sp", "a\n{{  }}", "", "t:2: expected a value, got }}"},
    {"unclosed", "a\n{{1", "", "t:2: the action has no end }}: {{1"},
    {"unclosed_lines", "a\n{{1\n\n", "", "t:2: the action has no end }}: {{1"},
    {"unclosed_quote", "{{\"a}}", "", "t:1: the closing quote is missing: \"a}}"},
    {"unclosed_quote_nl", "{{\"a\n\"}}", "", "t:1: the closing quote is missing: \"a"},
    {"raw_lines", "{{`a\nb`}}", "a\nb", ""},
    {"raw_unclosed", "{{`a}}", "", "t:1: the closing backquote is missing: `a}}"},
    {"char_unclosed", "{{'a}}", "", "t:1: the closing quote is missing: 'a}}"},
    {"newline_in_action", "{{print\n1\n2}}", "1 2", ""},
    {"right_paren", "{{)}}", "", "t:1: expected a value, got )"},
    {"left_paren", "{{(1}}", "", "t:1: expected ), got }}"},
    {"bad_char", "{{1 # 2}}", "", "t:1: unexpected character: #"},
    {"bad_char2", "{{\001}}", "", "t:1: unexpected character: \001"},
    {"unicode_ident", "{{é 1}}", "", "t:1: there is no function é; the reference of templates lists all functions"},
    {"unicode_bad", "{{“x”}}", "", "t:1: unexpected character: “"},
    {"brace", "{{1}}}", "1}", ""},
    {"brace2", "{{{1}}}", "", "t:1: unexpected character: {"},
    {"trim_line_count", "a\n\n {{- /* c */ -}} \n\n{{nosuch 1}}", "",
        "t:5: there is no function nosuch; the reference of templates lists all functions"},
    {"trimmed_right_err", "{{1 -}}\n\n\n{{nosuch 1}}", "", "t:4: there is no function nosuch; the reference of templates lists all functions"},
    {"only_ws", "  \n", "  \n", ""},
    {"text_dollar", "$x $$", "$x $$", ""},
    {"colon", "{{:}}", "", "t:1: expected :=: :"},
    {"sep", "{{$x:=1}}{{$x}}", "1", ""},
    {"paren_dot", "{{(print `a`).x}}", "", "t:1:14: in {{(print `a`).x}}: string has no .x"},
    {"bad_ident", "{{$x&}}", "", "t:1: unexpected character: &"},
    {"kw_str", "{{true}} {{false}}", "true false", ""},
    {"long_token", "{{1}}{{end \"abcdefghijklmnop\"}}", "",
        "t:1: {{end}} without {{if}}, {{range}} or {{with}}"},
};

TEST(template_syntax, text_and_delimiters_follow_go)
{
    template_check(text_cases, ARRAY_SIZE(text_cases));
}

static const struct template_case numbers_cases[] = {
    {"int", "{{12}}", "12", ""},
    {"types", "{{1}} {{1.0}} {{add 1e3 1}} {{'a'}} {{0x10}} {{1_000}}", "1 1 1001 97 16 1000", ""},
    {"forms",
        "{{0x1F}} {{0o17}} {{017}} {{0b101}} {{1_000}} {{+5}} {{-1}} {{.5}} {{5.}} {{'a'}} "
        "{{'\\n'}} {{'\\''}} {{1e3}} {{0x1p4}} {{1E2}} {{-0}}",
        "31 15 15 5 1000 5 -1 0.5 5 97 10 39 1000 16 100 0", ""},
    {"typed_int_from_float_form", "{{add 1e3 1}}", "1001", ""},
    {"overflow", "{{9223372036854775808}}", "",
        "t:1: 9223372036854775808 does not fit a number of 64 bits"},
    {"overflow2", "{{18446744073709551616}}", "",
        "t:1: 18446744073709551616 does not fit a number of 64 bits"},
    {"overflow_max", "{{9223372036854775807}}", "9223372036854775807", ""},
    {"min", "{{-9223372036854775808}}", "-9223372036854775808", ""},
    {"bad", "{{1a}}", "", "t:1: 1a is not a number"},
    {"bad2", "{{08}}", "", "t:1: 08 is not a number"},
    {"bad4", "{{0x}}", "", "t:1: 0x is not a number"},
    {"bad5", "{{1..2}}", "", "t:1: 1..2 is not a number"},
    {"bad6", "{{1.2.3}}", "", "t:1: 1.2.3 is not a number"},
    {"badchar", "{{'ab'}}", "",
        "t:1: 'ab' is not a character; strings stand in double quotes or backquotes"},
    {"badchar2", "{{''}}", "",
        "t:1: '' is not a character; strings stand in double quotes or backquotes"},
    {"float_out",
        "{{1.5}} {{100000.0}} {{999999.0}} {{1000000.0}} {{1234567.0}} {{0.0001}} {{0.00001}} "
        "{{1e20}} {{1e21}} {{1e-7}} {{123456789.0}} {{0.1}} {{3.0}} {{1e100}}",
        "1.5 100000 999999 1e+06 1.234567e+06 0.0001 1e-05 1e+20 1e+21 1e-07 1.23456789e+08 0.1 3 "
        "1e+100",
        ""},
    {"arg_float", "{{add 1.5 1}}", "",
        "t:1:7: in {{add 1.5 1}}: expected int, got float64; use atoi (printf \"%.0f\" …)"},
    {"str_num", "{{add `1` 1}}", "", "t:1:7: in {{add `1` 1}}: expected int, got string; use atoi"},
    {"dot_digit", "{{.1}}", "0.1", ""},
    {"us", "{{1_000.5}}", "1000.5", ""},
    {"hexfloat", "{{0x1.8p1}}", "3", ""},
    {"i64", "{{printf \"%d\" 0x7fffffffffffffff}}", "9223372036854775807", ""},
    {"badhex", "{{0xg}}", "", "t:1: 0xg is not a number"},
    {"bad8", "{{0b12}}", "", "t:1: 0b12 is not a number"},
    {"bade", "{{1e}}", "", "t:1: 1e is not a number"},
    {"plusplus", "{{1+2}}", "", "t:1: expected a space or }}, got +2"},
};

TEST(template_syntax, number_literals_follow_go)
{
    template_check(numbers_cases, ARRAY_SIZE(numbers_cases));
}

static const struct template_case strings_cases[] = {
    {"escapes", "{{\"a\\n\\t\\\"\\\\\\x41\\101\\u00e9\\U0001F600\\a\\b\\f\\r\\v\"}}",
        "a\n\t\"\\AAé😀\007\010\014\r\013", ""},
    {"bad_escape", "{{\"\\q\"}}", "",
        "t:1: malformed escape in the string \"\\q\"; \\\\ is a backslash"},
    {"sq_escape", "{{\"\\'\"}}", "",
        "t:1: malformed escape in the string \"\\'\"; \\\\ is a backslash"},
    {"raw_cr", "{{`a\r\nb`}}", "a\nb", ""},
    {"quote_in_raw", "{{`\"`}}", "\"", ""},
    {"empty", "{{\"\"}}", "", ""},
    {"pipe_str", "{{\"a\" | print \"b\"}}", "ba", ""},
    {"str_field", "{{\"a\".x}}", "", "t:1: expected a space or }}, got .x"},
    {"num_field", "{{1 .x}}", "",
        "t:1:3: in {{1 .x}}: only a function takes arguments, and it stands first, as in {{eq .a "
        ".b}}"},
    {"surrogate", "{{\"\\ud800\"}}", "",
        "t:1: malformed escape in the string \"\\ud800\"; \\\\ is a backslash"},
    {"x1", "{{\"\\x4\"}}", "", "t:1: malformed escape in the string \"\\x4\"; \\\\ is a backslash"},
    {"o1", "{{\"\\400\"}}", "",
        "t:1: malformed escape in the string \"\\400\"; \\\\ is a backslash"},
};

TEST(template_syntax, string_literals_follow_go)
{
    template_check(strings_cases, ARRAY_SIZE(strings_cases));
}

static const struct template_case templates_cases[] = {
    {"define", "{{define \"x\"}}[{{.}}]{{end}}{{template \"x\" 5}}", "[5]", ""},
    {"no_dot", "{{define \"x\"}}[{{.}}]{{end}}{{template \"x\"}}", "[<no value>]", ""},
    {"no_vars", "{{$v := 1}}{{define \"x\"}}{{$v}}{{end}}{{template \"x\"}}", "",
        "t:1: undefined variable $v"},
    {"dollar", "{{define \"x\"}}{{$}}{{end}}{{template \"x\" 7}}", "7", ""},
    {"block", "{{block \"x\" 3}}<{{.}}>{{end}}", "<3>", ""},
    {"undefined", "{{template \"nope\"}}", "",
        "t:1:12: in {{template \"nope\"}}: this file defines no template with this name"},
    {"undefined2", "a\n{{if 1}}  {{template \"nope\" .}}{{end}}", "a\n  ",
        "t:2:22: in {{template \"nope\" .}}: this file defines no template with this name"},
    {"dup", "{{define \"x\"}}a{{end}}{{define \"x\"}}b{{end}}", "",
        "t:1: the template \"x\" is defined twice"},
    {"dup_ws", "{{define \"x\"}}a{{end}}{{define \"x\"}} \n {{end}}{{template \"x\"}}", "a", ""},
    {"ws_first", "{{define \"x\"}} {{end}}{{define \"x\"}}b{{end}}{{template \"x\"}}", "b", ""},
    {"define_nested", "{{if 1}}{{define \"x\"}}{{end}}{{end}}", "",
        "t:1: {{define}} cannot stand inside another action"},
    {"define_noname", "{{define}}{{end}}", "", "t:1: expected a name in quotes, got }}"},
    {"define_ident", "{{define x}}{{end}}", "", "t:1: expected a name in quotes, got x"},
    {"define_noend", "{{define \"x\"}}a", "", "t:1: {{define}} has no {{end}}"},
    {"define_else", "{{define \"x\"}}{{else}}{{end}}", "", "t:1: expected {{end}}, got else"},
    {"template_var", "{{$n := \"x\"}}{{template $n}}", "",
        "t:1: expected a name in quotes, got $n"},
    {"error_inside", "{{define \"x\"}}\n  {{getv \"/no\"}}{{end}}ab{{template \"x\"}}", "ab\n  ",
        "t:2:5: in {{getv \"/no\"}}: getv: key does not exist: /no"},
    {"recursive_count",
        "{{define \"x\"}}{{if gt . 0}}{{.}}{{template \"x\" (sub . 1)}}{{end}}{{end}}{{template "
        "\"x\" 5}}",
        "54321", ""},
    {"template_pipe", "{{define \"x\"}}{{.}}{{end}}{{template \"x\" 1 | add 2}}", "3", ""},
    {"tmpl_decl", "{{define \"x\"}}{{.}}{{end}}{{template \"x\" $y := 3}}{{$y}}", "33", ""},
    {"block_nodot", "{{block \"x\"}}a{{end}}", "", "t:1: expected a value, got }}"},
    {"raw_name", "{{define `x y`}}a{{end}}{{template \"x y\"}}", "a", ""},
    {"define_extra", "{{define \"x\" 1}}{{end}}", "", "t:1: expected }}, got 1"},
    {"block_range_break", "{{range seq 1 2}}{{block \"x\" .}}{{break}}{{end}}{{end}}", "",
        "t:1: {{break}} outside of {{range}}"},
    {"define_line", "{{define \"x\"}}\n\n{{nope 1}}{{end}}", "", "t:3: there is no function nope; did you mean node?"},
    {"after_define_line", "{{define \"x\"}}\n\n{{end}}\n{{nope 1}}", "",
        "t:4: there is no function nope; did you mean node?"},
    {"self", "a{{define \"t\"}}b{{end}}", "", "t:1: the template \"t\" is defined twice"},
    {"empty_self", "{{define \"t\"}}b{{end}}", "b", ""},
    {"quote_name", "{{template \"a\\\"b\"}}", "",
        "t:1:12: in {{template \"a\\\"b\"}}: this file defines no template with this name"},
};

TEST(template_syntax, definitions_and_calls_follow_go)
{
    template_check(templates_cases, ARRAY_SIZE(templates_cases));
}

TEST_MAIN(UNIT(template_syntax, text_and_delimiters_follow_go),
    UNIT(template_syntax, number_literals_follow_go),
    UNIT(template_syntax, string_literals_follow_go),
    UNIT(template_syntax, definitions_and_calls_follow_go))
