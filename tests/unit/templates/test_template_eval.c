#include "template_cases.h"

static const struct template_case logic_cases[] = {
    {"if_else", "{{if 0}}a{{else if ``}}b{{else if 1}}c{{else}}d{{end}}", "c", ""},
    {"truth",
        "{{range $x := jsonArray "
        "`[0,1,\"\",\"0\",\"false\",false,true,null,[],[0],{},{\"a\":1}]`}}{{if "
        "$x}}T{{else}}F{{end}}{{end}}",
        "FTFTTFTFFTFT", ""},
    {"pair_always_true", "{{if get \"/empty\"}}T{{else}}F{{end}}", "T", ""},
    {"and_or",
        "{{and 1 0 2}} {{and 1 2}} {{or 0 `` 3 4}} {{or 0 ``}} {{and 1}} {{not 0}} {{not `a`}}",
        "0 2 3  1 true false", ""},
    {"short_circuit", "{{or 1 (getv \"/no\")}} {{and 0 (getv \"/no\")}}", "1 0", ""},
    {"and_final", "{{1 | and 2}} {{0 | or 0}} {{0|and 1}}", "1 0 0", ""},
    {"and_none", "{{and}}", "", "t:1:3: in {{and}}: and takes at least 1 argument, got 0"},
    {"or_piped_only", "{{1|or}}", "1", ""},
    {"not_args", "{{not 1 2}}", "", "t:1:3: in {{not 1 2}}: not takes 1 argument, got 2"},
    {"with", "{{with 1}}{{.}}{{end}}{{with 0}}x{{else}}y{{end}}", "1y", ""},
    {"with_var", "{{with $x := 5}}{{$x}}{{.}}{{end}}", "55", ""},
    {"if_var_scope", "{{if $x := 1}}{{$x}}{{end}}{{$x}}", "", "t:1: undefined variable $x"},
    {"if_var_else", "{{if $x := 0}}a{{else}}{{$x}}{{end}}", "0", ""},
    {"else_else", "{{if 1}}{{else}}{{else}}{{end}}", "", "t:1: expected {{end}}, got else"},
    {"no_end", "{{if 1}}a", "", "t:1: {{if}} has no {{end}}"},
    {"stray_end", "a{{end}}", "", "t:1: {{end}} without {{if}}, {{range}} or {{with}}"},
    {"stray_else", "a{{else}}", "", "t:1: {{else}} without {{if}}, {{range}} or {{with}}"},
    {"if_empty", "{{if}}a{{end}}", "", "t:1: expected a value, got }}"},
    {"end_args", "{{if 1}}{{end 2}}", "", "t:1: expected }}, got 2"},
    {"break_outside", "{{break}}", "", "t:1: {{break}} outside of {{range}}"},
    {"continue_outside", "{{continue}}", "", "t:1: {{continue}} outside of {{range}}"},
    {"break_args", "{{range seq 1 2}}{{break 1}}{{end}}", "", "t:1: expected }}, got 1"},
    {"with_else_if", "{{with 1}}{{else if 2}}{{end}}", "", "t:1: expected }}, got if"},
    {"range_else_if", "{{range 1}}{{else if 2}}{{end}}", "", "t:1: expected }}, got if"},
    {"nested_if", "{{if 1}}{{if 0}}a{{else}}b{{end}}c{{end}}", "bc", ""},
    {"ifelse_err", "{{if 1}}{{else if}}{{end}}", "", "t:1: expected a value, got }}"},
    {"else_with_1_23", "{{with 0}}a{{else with 5}}{{.}}{{else}}c{{end}}", "5", ""},
    {"else_with_last", "{{with 0}}a{{else with ``}}{{.}}{{else}}c{{end}}", "c", ""},
    {"if_else_with", "{{if 0}}{{else with 1}}{{end}}", "", "t:1: expected }}, got with"},
};

TEST(template_eval, truth_and_branches_follow_go)
{
    template_check(logic_cases, ARRAY_SIZE(logic_cases));
}

static const struct template_case range_cases[] = {
    {"list", "{{range seq 1 3}}{{.}},{{end}}", "1,2,3,", ""},
    {"idx", "{{range $i,$e := seq 5 7}}{{$i}}={{$e} }{{end}}", "", "t:1: unexpected character: }"},
    {"idx2", "{{range $i,$e := seq 5 7}}{{$i}}={{$e}} {{end}}", "0=5 1=6 2=7 ", ""},
    {"one_var", "{{range $e := seq 5 7}}{{$e}}{{.}} {{end}}", "55 66 77 ", ""},
    {"map_sorted", "{{range $k,$v := json `{\"b\":1,\"a\":2,\"c\":3}`}}{{$k}}{{$v}} {{end}}",
        "a2 b1 c3 ", ""},
    {"map_one", "{{range $v := json `{\"b\":1,\"a\":2}`}}{{$v}} {{end}}", "2 1 ", ""},
    {"else", "{{range seq 2 1}}x{{else}}none{{end}}", "none", ""},
    {"else_map", "{{range json `{}`}}x{{else}}none{{end}}", "none", ""},
    {"nil", "{{range .}}x{{else}}none{{end}}", "none", ""},
    {"str", "{{range `abc`}}x{{end}}", "",
        "t:1:3: in {{range `abc`}}: range takes a list or a map, got string"},
    {"float", "{{range 1.5}}x{{end}}", "",
        "t:1:3: in {{range 1.5}}: range takes a list or a map, got float64"},
    {"bool", "{{range true}}x{{end}}", "",
        "t:1:3: in {{range true}}: range takes a list or a map, got bool"},
    {"pair", "{{range get \"/top\"}}x{{end}}", "",
        "t:1:3: in {{range get \"/top\"}}: range takes a list or a map, got pair"},
    {"break", "{{range seq 1 5}}{{if eq . 3}}{{break}}{{end}}{{.}}{{end}}", "12", ""},
    {"continue", "{{range seq 1 5}}{{if eq . 3}}{{continue}}{{end}}{{.}}{{end}}", "1245", ""},
    {"nested_break",
        "{{range seq 1 2}}{{range seq 1 3}}{{if eq . 2}}{{break}}{{end}}i{{.}}{{end}}o{{.}} "
        "{{end}}",
        "i1o1 i1o2 ", ""},
    {"break_else", "{{range seq 1 2}}{{else}}{{break}}{{end}}", "",
        "t:1: {{break}} outside of {{range}}"},
    {"scope", "{{$x := 1}}{{range seq 1 2}}{{$x := 5}}{{$x}}{{end}}{{$x}}", "551", ""},
    {"assign", "{{$x := 1}}{{range seq 1 2}}{{$x = .}}{{end}}{{$x}}", "2", ""},
    {"three", "{{range $a,$b,$c := seq 1 2}}{{end}}", "", "t:1: expected :=, got ,"},
    {"rv", "{{range $a,1 := seq 1 2}}{{end}}", "", "t:1: expected a second variable, got 1"},
    {"no_decl", "{{range $a, $b}}{{end}}", "", "t:1: expected :=, got }}"},
    {"undecl_after", "{{range $x := seq 1 1}}{{end}}{{$x}}", "", "t:1: undefined variable $x"},
    {"dot_field", "{{range gets \"/n/*\"}}{{.Key}}:{{.Value}} {{end}}", "/n/1:10 /n/10:1 /n/2:9 ",
        ""},
    {"pair_case", "{{range gets \"/n/*\"}}{{.key}}{{end}}", "",
        "t:1:24: in {{.key}}: a pair has .Key and .Value, but no .key"},
    {"elem_nil", "{{range jsonArray `[null,1]`}}[{{.}}]{{end}}", "[<no value>][1]", ""},
    {"elem_nil_field", "{{range jsonArray `[null]`}}{{.x}}{{end}}", "",
        "t:1:31: in {{.x}}: null has no .x"},
    {"elem_str_field", "{{range jsonArray `[\"a\"]`}}{{.x}}{{end}}", "",
        "t:1:30: in {{.x}}: string has no .x"},
    {"var_elem_field", "{{range $e := jsonArray `[\"a\"]`}}{{$e.x}}{{end}}", "",
        "t:1:36: in {{$e.x}}: string has no .x"},
    {"dollar", "{{range seq 1 1}}{{$}}{{end}}", "<no value>", ""},
    {"two_decl_if", "{{if $a, $b := 1}}{{end}}", "", "t:1: only {{range}} declares two variables"},
    {"empty_range", "{{range}}{{end}}", "", "t:1: expected a value, got }}"},
    {"continue_scope", "{{range seq 1 3}}{{$y := .}}{{if eq $y 2}}{{continue}}{{end}}{{$y}}{{end}}",
        "13", ""},
    {"int_1_24",
        "{{range 3}}{{.}}{{end}} {{range $i := 2}}{{$i}}{{end}} {{range 0}}x{{else}}none{{end}}",
        "012 01 none", ""},
    {"int_two_variables", "{{range $a, $b := 3}}{{end}}", "", ""},
    {"int_function", "{{range len `abc`}}{{.}}{{end}}", "012", ""},
};

TEST(template_eval, range_follows_go)
{
    template_check(range_cases, ARRAY_SIZE(range_cases));
}

static const struct template_case vars_cases[] = {
    {"decl", "{{$x := 1}}{{$x}}", "1", ""},
    {"undef", "{{$x}}", "", "t:1: undefined variable $x"},
    {"undef_line", "a\nb{{$x}}", "", "t:2: undefined variable $x"},
    {"assign_undef", "{{$x = 1}}", "", "t:1:8: in {{$x = 1}}: undefined variable $x"},
    {"assign_undef_used", "{{if 1}}{{$x = 1}}{{$x}}{{end}}", "",
        "t:1:16: in {{$x = 1}}: undefined variable $x"},
    {"shadow", "{{$x:=1}}{{if 1}}{{$x := 2}}{{$x}}{{end}}{{$x}}", "21", ""},
    {"outer", "{{$x:=1}}{{if 1}}{{$x = 2}}{{end}}{{$x}}", "2", ""},
    {"chain", "{{$j := json `{\"a\":{\"b\":{\"c\":5}}}`}}{{$j.a.b.c}} {{$j.a.zz}} {{$j.x.y.z}}",
        "5 <no value> <no value>", ""},
    {"var_args", "{{$x := 1}}{{$x 2}}", "",
        "t:1:14: in {{$x 2}}: the variable $x takes no arguments"},
    {"var_piped", "{{$x := 1}}{{2 | $x}}", "",
        "t:1:18: in {{2 | $x}}: the variable $x takes no arguments"},
    {"var_field_args", "{{$j := json `{\"a\":1}`}}{{$j.a 2}}", "",
        "t:1:27: in {{$j.a 2}}: .a takes no arguments"},
    {"dollar_root", "{{$}}", "<no value>", ""},
    {"dollar_decl", "{{$ := 1}}{{$}}", "1", ""},
    {"printed_decl", "[{{$x := print 1}}]", "[]", ""},
    {"pipe_decl", "{{$x := 1 | print}}{{$x}}", "1", ""},
    {"redeclare", "{{$x := 1}}{{$x := 2}}{{$x}}", "2", ""},
    {"assign_type", "{{$x := 1}}{{$x = `s`}}{{$x}}", "s", ""},
    {"two_decl", "{{$x, $y := 1}}", "", "t:1: only {{range}} declares two variables"},
    {"missing_value", "{{$x := }}", "", "t:1: expected a value, got }}"},
    {"var_dot_err", "{{$x := 1}}{{$x.y}}", "", "t:1:14: in {{$x.y}}: int has no .y"},
    {"declared_in_with", "{{with $x := 1}}{{end}}{{$x}}", "", "t:1: undefined variable $x"},
};

TEST(template_eval, variables_and_scopes_follow_go)
{
    template_check(vars_cases, ARRAY_SIZE(vars_cases));
}

static const struct template_case fields_cases[] = {
    {"dot_nil", "{{.}}", "<no value>", ""},
    {"dot_field_nil", "{{.a}} {{.a.b}}", "<no value> <no value>", ""},
    {"map_get",
        "{{with json `{\"a\":{\"b\":2},\"n\":null,\"s\":\"x\"}`}}{{.a.b}} {{.zz}} {{.zz.y}} "
        "{{.n}}{{end}}",
        "2 <no value> <no value> <no value>", ""},
    {"nil_field", "{{with json `{\"n\":null}`}}{{.n.x}}{{end}}", "",
        "t:1:29: in {{.n.x}}: null has no .x"},
    {"str_field", "{{with json `{\"s\":\"x\"}`}}{{.s.x}}{{end}}", "",
        "t:1:28: in {{.s.x}}: string has no .x"},
    {"paren_field", "{{(get \"/top\").Key}} {{(get \"/top\").Value}}", "/top t", ""},
    {"paren_bad", "{{(get \"/top\").nope}}", "",
        "t:1:15: in {{(get \"/top\").nope}}: a pair has .Key and .Value, but no .nope"},
    {"func_field", "{{datetime.Year}}", "2023", ""},
    {"args_on_map", "{{with json `{\"a\":1}`}}{{.a 1}}{{end}}", "",
        "t:1:26: in {{.a 1}}: .a takes no arguments"},
    {"args_on_struct", "{{(get \"/top\").Key 1}}", "",
        "t:1:15: in {{(get \"/top\").Key 1}}: .Key takes no arguments"},
    {"int_field", "{{(add 1 2).x}}", "", "t:1:12: in {{(add 1 2).x}}: int has no .x"},
    {"paren_args", "{{(print 1) 2}}", "",
        "t:1:4: in {{(print 1) 2}}: only a function takes arguments, and it stands first, as in "
        "{{eq .a .b}}"},
    {"nil_literal", "{{nil}}", "<no value>", ""},
    {"nil_arg", "{{print nil}}", "<nil>", ""},
    {"nil_str", "{{toUpper nil}}", "",
        "t:1:11: in {{toUpper nil}}: expected string, but there is no value"},
    {"nil_pipe", "{{1 | nil}}", "", "t:1: only a function or a method can stand behind |"},
    {"dot_piped", "{{1 | .}}", "", "t:1: only a function or a method can stand behind |"},
    {"dot_args", "{{. 1}}", "",
        "t:1:3: in {{. 1}}: only a function takes arguments, and it stands first, as in {{eq .a "
        ".b}}"},
    {"field_piped", "{{with json `{\"a\":1}`}}{{2 | .a}}{{end}}", "",
        "t:1:30: in {{2 | .a}}: .a takes no arguments"},
    {"chain_pos", "{{with json `{\"a\":{\"b\":\"s\"}}`}}\n  {{.a.b.c}}{{end}}", "\n  ",
        "t:2:5: in {{.a.b.c}}: string has no .c"},
    {"missing_to_typed", "{{toUpper .x}}", "",
        "t:1:11: in {{toUpper .x}}: expected string, but there is no value"},
    {"missing_to_any", "{{print .x}}|{{printf `%v` .x}}|{{len .x}}", "<nil>|<nil>|",
        "t:1:35: in {{len .x}}: len: expected a string, a list or a map, got nothing"},
    {"str_chain", "{{(print `a`).b}}", "", "t:1:14: in {{(print `a`).b}}: string has no .b"},
    {"nilchain", "{{nil.x}}", "", "t:1: expected a space or }}, got .x"},
    {"boolchain", "{{true.x}}", "", "t:1: expected a space or }}, got .x"},
    {"literal_stage", "{{1 | 2}}", "", "t:1: only a function or a method can stand behind |"},
    {"str_stage", "{{1 | `a`}}", "", "t:1: only a function or a method can stand behind |"},
    {"empty_stage", "{{1 | }}", "1", ""},
    {"pipe_first", "{{| 1}}", "", "t:1: expected a value, got |"},
    {"double_pipe", "{{1 || 2}}", "", "t:1: expected a value, got |"},
    {"comma", "{{print 1, 2}}", "", "t:1: expected a space or }}, got ,"},
    {"undefined_fn", "{{nope}}", "",
        "t:1: there is no function nope; for a variable as in Jinja, write {{value \"/path/name\"}}"},
    {"undefined_fn2", "a\nb\n  {{nope 1}}", "", "t:3: there is no function nope; did you mean node?"},
    {"cgetv", "{{cgetv `x`}}", "", "t:1: there is no function cgetv; write value, and keep the key as a secret of Decree"},
};

TEST(template_eval, fields_and_commands_follow_go)
{
    template_check(fields_cases, ARRAY_SIZE(fields_cases));
}

static const struct template_case compare_cases[] = {
    {"eq", "{{eq 1 1}} {{eq 1 2}} {{eq 1 2 1}} {{eq `a` `a`}} {{eq true true}} {{eq 1.5 1.5}}",
        "true false true true true true", ""},
    {"int_float", "{{eq 1 1.0}}", "",
        "t:1:3: in {{eq 1 1.0}}: eq: cannot compare int with float64; numbers from JSON are "
        "float64, so write 80.0 for 80"},
    {"json_int", "{{$j := json `{\"p\":8080}`}}{{eq $j.p 8080.0}} {{eq $j.p 8080}}", "true ",
        "t:1:49: in {{eq $j.p 8080}}: eq: cannot compare float64 with int; numbers from JSON are "
        "float64, so write 80.0 for 80"},
    {"str_int", "{{eq `1` 1}}", "", "t:1:3: in {{eq `1` 1}}: eq: cannot compare string with int"},
    {"eq_nil", "{{eq .x 1}} {{eq .x .y}} {{eq nil .x}} {{ne 1 nil}}", "false true true true", ""},
    {"eq_one", "{{eq 1}}", "", "t:1:3: in {{eq 1}}: eq: expected two values or more"},
    {"eq_none", "{{eq}}", "", "t:1:3: in {{eq}}: eq takes at least 1 argument, got 0"},
    {"ne", "{{ne 1 2}} {{ne `a` `a`}}", "true false", ""},
    {"ne3", "{{ne 1 2 3}}", "", "t:1:3: in {{ne 1 2 3}}: ne takes 2 arguments, got 3"},
    {"lt", "{{lt 1 2}} {{lt `a` `b`}} {{lt 1.5 2.5}} {{le 1 1}} {{gt 2 1}} {{ge 1 1}} {{ge 1 2}}",
        "true true true true true true false", ""},
    {"lt_mixed", "{{lt 1 1.5}}", "",
        "t:1:3: in {{lt 1 1.5}}: lt: cannot compare int with float64; numbers from JSON are "
        "float64, so write 80.0 for 80"},
    {"lt_bool", "{{lt true false}}", "",
        "t:1:3: in {{lt true false}}: lt: expected a string or a number, got bool"},
    {"lt_nil", "{{lt .x 1}}", "", "t:1:3: in {{lt .x 1}}: lt: cannot compare nothing with int"},
    {"lt_list", "{{lt (seq 1 2) 1}}", "",
        "t:1:3: in {{lt (seq 1 2) 1}}: lt: cannot compare list with int"},
    {"eq_list", "{{eq (seq 1 2) (seq 1 2)}}", "",
        "t:1:3: in {{eq (seq 1 2) (seq 1 2)}}: eq: expected strings, numbers, bools or pairs, got "
        "list"},
    {"uint",
        "{{eq (index `a` 0) 97}} {{lt (index `a` 0) 98}} {{lt -1 (index `a` 0)}} {{eq 97 (index "
        "`a` 0)}}",
        "true true true true", ""},
    {"eq_pair", "{{eq (get \"/top\") (get \"/top\")}} {{eq (get \"/top\") (get \"/dir\")}}",
        "true false", ""},
    {"eq_list_int", "{{eq (seq 1 2) 1}}", "",
        "t:1:3: in {{eq (seq 1 2) 1}}: eq: cannot compare list with int"},
    {"eq_piped", "{{1 | eq 1}}", "true", ""},
    {"lt_args", "{{lt 1}}", "", "t:1:3: in {{lt 1}}: lt takes 2 arguments, got 1"},
    {"nullnull", "{{with json `{\"a\":null}`}}{{eq .a nil}}{{eq .a .b}}{{end}}", "truetrue", ""},
    {"le_err", "{{le 1 `a`}}", "", "t:1:3: in {{le 1 `a`}}: le: cannot compare int with string"},
};

TEST(template_eval, comparisons_follow_go)
{
    template_check(compare_cases, ARRAY_SIZE(compare_cases));
}

TEST_MAIN(UNIT(template_eval, truth_and_branches_follow_go), UNIT(template_eval, range_follows_go),
    UNIT(template_eval, variables_and_scopes_follow_go),
    UNIT(template_eval, fields_and_commands_follow_go), UNIT(template_eval, comparisons_follow_go))
