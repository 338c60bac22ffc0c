/* A walk over the syntax tree. It knows whether the dot is still the template's own data, and which
 * read has last been given to a variable. Each included file is visited at most twice: with that
 * data, and with other data. */
#include "survey.h"

#include "function.h"
#include "gotext.h"

struct visited {
    const struct template *t;
    bool has_own_data;
};

struct walk {
    const struct template_survey *survey;
    struct visited *visited; /* owned */
    size_t n_visited;
    struct arena memory;
};

struct variable_read {
    struct bytes name;
    const struct node *command;
    const struct variable_read *older;
};

struct scope {
    struct walk *w;
    const struct template *t;
    bool is_dot_own, is_dollar_own;
    const struct variable_read *variables;
};

static void walk_template(struct walk *w, const struct template *t, bool has_own_data);
static void walk_list(struct scope s, const struct node_list *list);
static void walk_pipe(struct scope *s, const struct node *pipe, bool is_condition);

static struct source_place place_of(const struct scope *s, const struct node *n)
{
    return AT_LINE(s->t->name, n->line);
}

static bool calls(const struct node *command, const char *name)
{
    const struct node *first = command->u.args.first;

    return first->kind == NODE_IDENTIFIER && bytes_is(first->u.ident.name, name);
}

/* The name after the dot or the dollar, if the node is a field of the template's own data. */
static struct bytes own_field(const struct scope *s, const struct node *n)
{
    if (n->kind == NODE_FIELD && s->is_dot_own) {
        return n->u.path.names[0];
    }
    return n->kind == NODE_VARIABLE && s->is_dollar_own && n->u.path.n_names > 1 &&
            bytes_is(n->u.path.names[0], "$")
        ? n->u.path.names[1]
        : (struct bytes){0};
}

/* ---- keys ---- */

static void append_pattern(const struct scope *s, const struct node *n, struct strbuf *out);

static void append_format(const struct scope *s, const struct node *format, struct strbuf *out)
{
    const struct node *arg = format->next;

    for (struct bytes rest = format->u.string; rest.len > 0;) {
        const size_t len = rest.len;
        const struct bytes text = bytes_cut(&rest, '%');

        strbuf_append_bytes(out, text);
        if (text.len < len && rest.len > 0 && arg != NULL) {
            append_pattern(s, arg, out);
            arg = arg->next;
            rest = bytes_skip(rest, 1);
        }
    }
}

static void append_pattern(const struct scope *s, const struct node *n, struct strbuf *out)
{
    const struct node *command =
        n->kind == NODE_PIPE && n->u.pipeline.commands.n == 1 ? n->u.pipeline.commands.first : NULL;
    const struct node *arg = command != NULL ? command->u.args.first->next : NULL;

    if (n->kind == NODE_STRING) {
        strbuf_append_bytes(out, n->u.string);
    } else if (s->w->survey->member_key != NULL && bytes_is(own_field(s, n), "key")) {
        strbuf_append_str(out, s->w->survey->member_key);
    } else if (arg != NULL && calls(command, "printf") && arg->kind == NODE_STRING) {
        append_format(s, arg, out);
    } else if (arg != NULL && calls(command, "print")) {
        for (; arg != NULL; arg = arg->next) {
            append_pattern(s, arg, out);
        }
    } else {
        strbuf_append_char(out, '*');
    }
}

static bool is_read(const struct scope *s, const struct node *command)
{
    const struct node *first = command->u.args.first;

    return first->kind == NODE_IDENTIFIER &&
        (calls(command, "groupHosts") || calls(command, "hostLabel") ||
            calls(command, "hostFact") ||
            (s->t->syntax.dialect == TEMPLATE_DECREE &&
                function_find_in(functions_keys, first->u.ident.name) != NULL));
}

static bool is_required(const struct node *command)
{
    static const char *const single[] = {"value", "get", "getv", "setting"};
    const char *name = command->u.args.first->u.ident.function->name;

    return command->u.args.n == 2 && names_find(single, ARRAY_SIZE(single), name) >= 0;
}

static void report_read(
    const struct scope *s, const struct node *command, const struct node *at, bool is_condition)
{
    const struct template_survey *survey = s->w->survey;
    const struct node *first = command->u.args.first;
    _cleanup_strbuf_ struct strbuf pattern = {0};

    if (first->next != NULL) {
        append_pattern(s, first->next, &pattern);
    }
    if (survey->on_read != NULL) {
        survey->on_read(survey->data,
            &(struct template_read){place_of(s, at), first->u.ident.function->name,
                pattern.len > 0 && pattern.data[0] != '*' ? strbuf_cstr(&pattern) : NULL,
                is_condition, is_required(command)});
    }
}

/* ---- pipelines ---- */

static void report_habit(const struct scope *s, struct source_place at, const char *text)
{
    if (s->w->survey->on_habit != NULL) {
        s->w->survey->on_habit(s->w->survey->data, at, text);
    }
}

static void report_names(const struct template_survey *survey, const struct node *n)
{
    if (n->kind != NODE_FIELD && n->kind != NODE_VARIABLE && n->kind != NODE_CHAIN) {
        return;
    }
    for (size_t i = n->kind == NODE_VARIABLE ? 1 : 0; i < n->u.path.n_names; i++) {
        survey->on_name(survey->data, n->u.path.names[i]);
    }
}

static void walk_operand(struct scope *s, const struct node *n, bool is_condition)
{
    const struct template_survey *survey = s->w->survey;
    const struct variable_read *v = s->variables;

    if (own_field(s, n).len > 0 && survey->on_field != NULL) {
        survey->on_field(survey->data, place_of(s, n), own_field(s, n));
    }
    if (survey->on_name != NULL) {
        report_names(survey, n);
    }
    if (n->kind == NODE_PIPE) {
        walk_pipe(s, n, is_condition);
    } else if (n->kind == NODE_CHAIN) {
        walk_operand(s, n->u.path.base, false);
    } else if (n->kind == NODE_VARIABLE && n->u.path.n_names == 1 && is_condition) {
        while (v != NULL && !bytes_eq(v->name, n->u.path.names[0])) {
            v = v->older;
        }
        if (v != NULL && v->command != NULL) {
            report_read(s, v->command, n, true);
        }
    }
}

static void walk_include(const struct scope *s, const struct node *command, bool is_piped)
{
    const struct node *name = command->u.args.first->next, *dot = name != NULL ? name->next : NULL;
    const struct template *file =
        name != NULL && name->kind == NODE_STRING ? template_included(s->t, name->u.string) : NULL;

    if (file != NULL) {
        walk_template(s->w, file,
            dot != NULL ? dot->kind == NODE_DOT && s->is_dot_own : !is_piped && s->is_dollar_own);
    }
}

/* A pipe fills the last argument. In Helm and in Jinja, it is the text. */
static void check_pipe_into(const struct scope *s, const struct node *command)
{
    static const struct {
        const char *name, *form;
        size_t n_words;
    } rows[] = {{"trimPrefix", "TEXT \"part\"", 2}, {"trimSuffix", "TEXT \"part\"", 2},
        {"hasPrefix", "TEXT \"part\"", 2}, {"hasSuffix", "TEXT \"part\"", 2},
        {"regexReplaceAll", "\"pattern\" TEXT \"new\"", 3}, {"split", "TEXT \",\"", 2},
        {"contains", "TEXT \"part\"", 2}, {"trim", "TEXT \"characters\"", 2},
        {"trimLeft", "TEXT \"characters\"", 2}, {"trimRight", "TEXT \"characters\"", 2},
        {"versionAtLeast", "VERSION \"minimum\"", 2}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if (calls(command, rows[i].name) && command->u.args.n == rows[i].n_words &&
            command->u.args.last->kind == NODE_STRING) {
            _cleanup_free_ char *text =
                xasprintf("the text is not the last argument here: write %s %s without a pipe",
                    rows[i].name, rows[i].form);

            report_habit(s, place_of(s, command->u.args.first), text);
        }
    }
}

/* `defined "/key"` would be true for each key. */
static void check_question(const struct scope *s, const struct node *command, bool is_piped)
{
    const struct node *last = command->u.args.last;

    if (is_piped || last->kind != NODE_STRING ||
        !bytes_starts_with(last->u.string, BYTES_LITERAL("/"))) {
        return;
    }
    if (calls(command, "defined") || calls(command, "fallback") || calls(command, "kindOf")) {
        report_habit(s, place_of(s, last),
            "this asks about a text, and not about the key. In its place write (value \"/key\" "
            "nil)");
    }
}

static bool is_kind_of(const struct node *n)
{
    return n->kind == NODE_PIPE && calls(n->u.pipeline.commands.last, "kindOf");
}

/* Helm and Jinja have other names for the kinds. */
static void check_kinds(const struct scope *s, const struct node *command)
{
    static const char *const kinds[] = {"nil", "bool", "number", "string", "list", "map"};
    const struct node *first = command->u.args.first->next;

    if (first == NULL || (!is_kind_of(first) && !is_kind_of(command->u.args.last))) {
        return;
    }
    for (const struct node *n = first; n != NULL; n = n->next) {
        if (n->kind == NODE_STRING &&
            names_find(kinds, ARRAY_SIZE(kinds), (const char *)n->u.string.data) < 0) {
            report_habit(
                s, place_of(s, n), "kindOf gives only nil, bool, number, string, list and map");
        }
    }
}

static void walk_command(
    struct scope *s, const struct node *command, bool is_piped, bool is_condition)
{
    const struct node *first = command->u.args.first;
    const bool is_logic = calls(command, "and") || calls(command, "or");

    check_question(s, command, is_piped);
    if (calls(command, "eq") || calls(command, "ne")) {
        check_kinds(s, command);
    }
    if (is_read(s, command)) {
        report_read(s, command, first, is_condition);
    } else if (calls(command, "include")) {
        walk_include(s, command, is_piped);
    } else if (is_piped && s->t->syntax.dialect == TEMPLATE_DECREE) {
        check_pipe_into(s, command);
    }
    for (const struct node *arg = first; arg != NULL; arg = arg->next) {
        walk_operand(s, arg,
            calls(command, "not") || (is_condition && (is_logic || command->u.args.n == 1)));
    }
}

static void walk_pipe(struct scope *s, const struct node *pipe, bool is_condition)
{
    const struct node_list *commands = &pipe->u.pipeline.commands;
    const struct node *variable = pipe->u.pipeline.decl.last;

    for (const struct node *c = commands->first; c != NULL; c = c->next) {
        walk_command(
            s, c, c != commands->first, c->next != NULL ? calls(c->next, "not") : is_condition);
    }
    if (variable != NULL) {
        struct variable_read *v = arena_alloc(&s->w->memory, sizeof(*v));

        *v = (struct variable_read){variable->u.path.names[0],
            is_read(s, commands->last) ? commands->last : NULL, s->variables};
        s->variables = v;
    }
}

/* ---- lists ---- */

static void walk_text(const struct scope *s, const struct node *n)
{
    static const char *const words[] = {"if ", "for ", "set ", "include ", "macro ", "raw ", "end"};
    const struct bytes source = s->t->source, text = n->u.text;

    for (size_t at = 0; (at = bytes_find(text, BYTES_LITERAL("{%"), at)) < text.len; at += 2) {
        struct bytes rest = bytes_skip(text, at + 2);

        while (rest.len > 0 && (rest.data[0] == ' ' || rest.data[0] == '-')) {
            rest = bytes_skip(rest, 1);
        }
        for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
            if (bytes_starts_with(rest, bytes_str(words[i]))) {
                size_t pos = bytes_find(source, bytes_skip(text, at), n->pos);

                report_habit(s,
                    AT_LINE(s->t->name, 1 + bytes_count_byte(bytes_make(source.data, pos), '\n')),
                    "{% … %} is Jinja, and would reach the file as it is. Write {{if …}} or "
                    "{{range …}} with {{end}}; or ship the file with copy = NAME");
                return;
            }
        }
    }
}

static void walk_branch(struct scope s, const struct node *n)
{
    for (;; n = n->u.branch.else_list.first) {
        struct scope inner;

        walk_pipe(&s, n->u.branch.pipe, n->kind != NODE_RANGE);
        inner = s;
        inner.is_dot_own = s.is_dot_own && n->kind == NODE_IF;
        walk_list(inner, &n->u.branch.list);
        if (!n->u.branch.else_chained) {
            walk_list(s, &n->u.branch.else_list);
            return;
        }
    }
}

static void walk_list(struct scope s, const struct node_list *list)
{
    for (const struct node *n = list->first; n != NULL; n = n->next) {
        /* With other delimiters, the braces belong to the file. */
        if (n->kind == NODE_TEXT && strcmp(s.t->syntax.left_delimiter, "{{") == 0) {
            walk_text(&s, n);
        } else if (n->kind == NODE_ACTION) {
            walk_pipe(&s, n->u.pipe, false);
        } else if (n->kind == NODE_IF || n->kind == NODE_WITH || n->kind == NODE_RANGE) {
            walk_branch(s, n);
        } else if (n->kind == NODE_TEMPLATE && n->u.call.pipe != NULL) {
            walk_pipe(&s, n->u.call.pipe, false);
        }
    }
}

static void check_line_ends(const struct scope *s)
{
    const struct bytes source = s->t->source;
    const size_t at = bytes_find(source, BYTES_LITERAL("\r\n"), 0);

    if (at < source.len) {
        report_habit(s,
            AT_LINE(s->t->name, 1 + bytes_count_byte(bytes_make(source.data, at), '\n')),
            "this line ends with CRLF, and so will the line in the file. Save the template with "
            "LF; "
            "for a carriage return that you mean, write {{\"\\r\"}}");
    }
}

static void walk_template(struct walk *w, const struct template *t, bool has_own_data)
{
    for (size_t i = 0; i < w->n_visited; i++) {
        if (w->visited[i].t == t && w->visited[i].has_own_data == has_own_data) {
            return;
        }
    }
    LIST_ADD(w->visited, w->n_visited) = (struct visited){t, has_own_data};
    check_line_ends(&(struct scope){.w = w, .t = t});
    for (const struct definition *d = t->first; d != NULL; d = d->next) {
        const bool is_own = has_own_data && d == t->root;

        walk_list((struct scope){w, t, is_own, is_own, NULL}, &d->body);
    }
}

void template_survey(const struct template *t, const struct template_survey *survey)
{
    struct walk w = {.survey = survey};

    walk_template(&w, t, true);
    free(w.visited);
    arena_deinit(&w.memory);
}
