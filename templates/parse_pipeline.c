/* The inside of an action. A pipeline is a row of commands with | between them; a command is a
 * function or a value with its arguments; an operand is a literal, a path of names, or a
 * pipeline in parentheses. */
#include "function.h"
#include "gotext.h"
#include "parser.h"

/* ---- operands ---- */

static struct node *parse_number(struct parser *p, const struct token *t)
{
    struct node *n = parser_node(p, NODE_NUMBER, t);
    bool range;

    decree_assert(t->kind == TOKEN_NUMBER);
    if (num_parse_literal(t->text, &n->u.number, &range)) {
        return n;
    }
    return parser_fail(p, t->line, "%.*s %s", TEXT_ARG(t->text),
        range ? "does not fit a number of 64 bits" : "is not a number");
}

static struct node *parse_char(struct parser *p, const struct token *t)
{
    struct node *n = parser_node(p, NODE_NUMBER, t);
    struct bytes text;
    size_t width;

    decree_assert(t->kind == TOKEN_CHAR);
    if (!parser_unquote(p, t, &text)) {
        return NULL;
    }
    n->u.number = (struct num_literal){.is_int = true, .i = text_decode(text, &width)};
    if (width == 0 || width != text.len) {
        return parser_fail(p, t->line,
            "%.*s is not a character; strings stand in double quotes or backquotes",
            TEXT_ARG(t->text));
    }
    return n;
}

/* A field or a variable: a path with a single name. */
static struct node *new_path(struct parser *p, enum node_kind kind, const struct token *t)
{
    struct node *n = parser_node(p, kind, t);

    decree_assert(t->kind == TOKEN_FIELD || t->kind == TOKEN_VARIABLE);
    n->u.path.names = parser_alloc(p, 1, sizeof(struct bytes));
    n->u.path.names[0] = kind == NODE_FIELD ? bytes_from(t->text, 1) : t->text;
    n->u.path.n_names = 1;
    return n;
}

static struct node *parse_variable(struct parser *p, const struct token *t)
{
    decree_assert(p->vars_base < p->n_vars); /* $ itself is always there */
    for (size_t i = p->vars_base; i < p->n_vars; i++) {
        if (bytes_eq(p->vars[i], t->text)) {
            return new_path(p, NODE_VARIABLE, t);
        }
    }
    return parser_fail(p, t->line, "undefined variable %.*s", TEXT_ARG(t->text));
}

/* As in {{ name }} and {{name|filter}}. */
static bool is_like_jinja(const struct parser *p, const struct token *t)
{
    const struct bytes before = bytes_make(p->t->source.data, t->pos);
    struct bytes after = bytes_skip(p->t->source, t->pos + t->text.len);
    size_t start = before.len;

    while (start > 0 && before.data[start - 1] == ' ') {
        start--;
    }
    while (after.len > 0 && after.data[0] == ' ') {
        after = bytes_skip(after, 1);
    }
    if (start == 0 || before.data[start - 1] != '{') {
        return false;
    }
    return after.len > 0 && strchr("}|", after.data[0]) != NULL;
}

static struct node *fail_unknown_function(struct parser *p, const struct token *t)
{
    const bool is_own = p->find == function_find_confd || p->find == function_find_for_value;
    const bool follows_blank = t->pos >= 3 && memcmp(p->t->source.data + t->pos - 3, "{{ ", 3) == 0;
    _cleanup_free_ char *advice = function_advise(p->find, t->text);
    const char *remedy;

    if (advice != NULL) {
        remedy = advice;
    } else if (is_own && follows_blank) {
        remedy = "for a variable as in Jinja, write {{value \"/path/name\"}}";
    } else if (is_own) {
        remedy = "the reference of templates lists all functions";
    } else {
        return parser_fail(p, t->line, "there is no function %.*s", TEXT_ARG(t->text));
    }
    return parser_fail(p, t->line, "there is no function %.*s; %s", TEXT_ARG(t->text), remedy);
}

static struct node *parse_function(struct parser *p, const struct token *t)
{
    const char *substitute = function_substitute(p->t->syntax.dialect, t->text);
    struct node *n = parser_node(p, NODE_IDENTIFIER, t);

    decree_assert(t->kind == TOKEN_IDENTIFIER);
    n->u.ident.name = t->text;
    n->u.ident.function = p->find(t->text);
    if (n->u.ident.function != NULL) {
        n->u.ident.next_call = p->t->calls;
        p->t->calls = n;
        return n;
    }
    if (p->find == function_find_for_value && function_find_confd(t->text) != NULL) {
        return parser_fail(p, t->line,
            "a value cannot call %.*s; call it in the template of the file", TEXT_ARG(t->text));
    }
    if (function_keyword_for(t->text) != NULL) {
        return parser_fail(p, t->line, "there is no function %.*s; write %s", TEXT_ARG(t->text),
            function_keyword_for(t->text));
    }
    if (p->find == function_find_confd && is_like_jinja(p, t)) {
        return parser_fail(p, t->line,
            "there is no function %.*s; for a variable as in Jinja, write {{value \"/path/name\"}}",
            TEXT_ARG(t->text));
    }
    if (substitute == NULL && p->find == function_find_confd &&
        function_find_consul(t->text) != NULL) {
        return parser_fail(p, t->line,
            "there is no function %.*s; for a template of consul-template, set dialect = "
            "consul-template",
            TEXT_ARG(t->text));
    }
    if (substitute != NULL) {
        return parser_fail(p, t->line, "the function %.*s is not supported; use %s", TEXT_ARG(t->text), substitute);
    }
    return fail_unknown_function(p, t);
}

/* An operand that is a single token. The caller consumes the token. */
static struct node *parse_word(struct parser *p, const struct token *t)
{
    struct node *n;

    decree_assert(t->pos == p->token.pos && t->kind != TOKEN_LEFT_PAREN);
    switch (t->kind) {
    case TOKEN_VARIABLE:
        return parse_variable(p, t);
    case TOKEN_FIELD:
        return new_path(p, NODE_FIELD, t);
    case TOKEN_IDENTIFIER:
        return parse_function(p, t);
    case TOKEN_NUMBER:
        return parse_number(p, t);
    case TOKEN_CHAR:
        return parse_char(p, t);
    case TOKEN_STRING:
        n = parser_node(p, NODE_STRING, t);
        return parser_unquote(p, t, &n->u.string) ? n : NULL;
    case TOKEN_DOT:
        return parser_node(p, NODE_DOT, t);
    case TOKEN_NIL:
        return parser_node(p, NODE_NIL, t);
    case TOKEN_BOOL:
        n = parser_node(p, NODE_BOOL, t);
        n->u.truth = t->text.data[0] == 't';
        return n;
    default:
        return parser_fail_expected(p, "a value");
    }
}

/* An operand without the fields behind it. */
static struct node *parse_term(struct parser *p)
{
    const struct token t = p->token;
    struct node *n = NULL;

    decree_assert(p->depth > 0); /* inside an action */
    if (t.kind != TOKEN_LEFT_PAREN && (n = parse_word(p, &t)) == NULL) {
        return NULL;
    }
    (void)parser_next(p);
    if (t.kind == TOKEN_LEFT_PAREN && parser_enter(p)) {
        n = parse_pipeline(p, 1, TOKEN_RIGHT_PAREN);
        p->depth--;
    }
    return n;
}

/* Reads the fields that follow base without a space. They extend a field or a variable; behind
 * another operand they make a chain. */
static struct node *parse_fields(struct parser *p, struct node *base)
{
    bool is_path = base->kind == NODE_FIELD || base->kind == NODE_VARIABLE;
    struct lexer ahead = p->lexer;
    size_t i = is_path ? 1 : 0, len = i;
    struct node *n = base;
    struct bytes *names;

    for (struct token t = p->token; t.kind == TOKEN_FIELD && !t.spaced; t = lexer_next(&ahead)) {
        len++;
    }
    if (len == i) {
        return base;
    }
    names = parser_alloc(p, len, sizeof(*names));
    if (is_path) {
        names[0] = base->u.path.names[0];
    } else {
        n = parser_node(p, NODE_CHAIN, &p->token);
        n->u.path.base = base;
    }
    while (i < len) {
        decree_assert(p->token.kind == TOKEN_FIELD);
        names[i++] = bytes_from(parser_next(p).text, 1);
    }
    n->u.path.names = names;
    n->u.path.n_names = len;
    return n;
}

static bool is_literal(const struct node *n)
{
    decree_assert(n->kind >= NODE_PIPE && n->kind != NODE_COMMAND); /* an operand */
    return n->kind == NODE_BOOL || n->kind == NODE_STRING || n->kind == NODE_NUMBER ||
        n->kind == NODE_NIL || n->kind == NODE_DOT;
}

static struct node *parse_operand(struct parser *p)
{
    struct node *n = parse_term(p);

    decree_assert(n == NULL || n->next == NULL);
    return n != NULL && !is_literal(n) ? parse_fields(p, n) : n;
}

/* ---- pipelines ---- */

static bool at_command_end(const struct parser *p)
{
    decree_assert(p->token.kind != TOKEN_TEXT && p->token.kind != TOKEN_EOF);
    return p->token.kind == TOKEN_PIPE || p->token.kind == TOKEN_RIGHT_DELIM ||
        p->token.kind == TOKEN_RIGHT_PAREN;
}

/* A function or value, and its arguments. */
static struct node *parse_command(struct parser *p)
{
    struct node *cmd = parser_node(p, NODE_COMMAND, &p->token);

    do {
        struct node *operand = parse_operand(p);

        if (operand == NULL) {
            return NULL;
        }
        node_append(&cmd->u.args, operand);
        if (!at_command_end(p) && !p->token.spaced) {
            return parser_fail_expected(p, "a space or }}");
        }
    } while (!at_command_end(p));
    decree_assert(cmd->u.args.n > 0);
    return cmd;
}

static void add_decl(struct parser *p, struct node *pipe)
{
    const struct token t = parser_next(p);

    decree_assert(t.kind == TOKEN_VARIABLE && pipe->kind == NODE_PIPE);
    node_append(&pipe->u.pipeline.decl, new_path(p, NODE_VARIABLE, &t));
    parser_declare(p, t.text);
}

/* "$x :=", "$x =", or "$i, $x :=". A variable without these is the first operand. */
static bool parse_decls(struct parser *p, size_t n_max, struct node *pipe)
{
    struct lexer ahead = p->lexer;
    enum token_kind next = p->token.kind == TOKEN_VARIABLE ? lexer_next(&ahead).kind : TOKEN_EOF;

    decree_assert(pipe->u.pipeline.decl.n == 0 && n_max <= 2);
    if (next != TOKEN_ASSIGN && next != TOKEN_DECLARE && next != TOKEN_COMMA) {
        return true;
    }
    add_decl(p, pipe);
    if (next == TOKEN_COMMA) {
        if (n_max < 2) {
            (void)parser_fail(p, p->token.line, "only {{range}} declares two variables");
            return false;
        }
        (void)parser_next(p);
        if (p->token.kind != TOKEN_VARIABLE) {
            (void)parser_fail_expected(p, "a second variable");
            return false;
        }
        add_decl(p, pipe);
    }
    pipe->u.pipeline.is_assign = p->token.kind == TOKEN_ASSIGN;
    return pipe->u.pipeline.is_assign ? parser_expect(p, TOKEN_ASSIGN, "=")
                                      : parser_expect(p, TOKEN_DECLARE, ":=");
}

struct node *parse_pipeline(struct parser *p, size_t n_decl_max, enum token_kind end)
{
    struct node *pipe = parser_node(p, NODE_PIPE, &p->token);
    struct node_list *commands = &pipe->u.pipeline.commands;

    decree_assert(end == TOKEN_RIGHT_DELIM || end == TOKEN_RIGHT_PAREN);
    if (!parse_decls(p, n_decl_max, pipe)) {
        return NULL;
    }
    do {
        uint32_t line = p->token.line;
        struct node *cmd = parse_command(p);

        if (cmd == NULL) {
            return NULL;
        }
        if (commands->n > 0 && is_literal(cmd->u.args.first)) {
            return parser_fail(p, line, "only a function or a method can stand behind |");
        }
        node_append(commands, cmd);
        if (p->token.kind != TOKEN_PIPE) {
            return parser_expect(p, end, end == TOKEN_RIGHT_DELIM ? "}}" : ")") ? pipe : NULL;
        }
        (void)parser_next(p);
    } while (p->token.kind != end);
    (void)parser_next(p);
    return pipe;
}
