/* Text, actions and control structures, by recursive descent. A list of nodes ends before the
 * word `end` or `else`, or at the end of the file; the caller checks for the right end. */
#include "parse.h"

#include <errno.h>

#include "final_breaks.h"
#include "gotext.h"
#include "parser.h"

static const char close_delim[] = "}}";

static bool parse_list(struct parser *p, struct node_list *list);

/* ---- ends ---- */

/* Consumes the {{end}} that belongs to the word `opener`. */
static bool parse_end(struct parser *p, const struct token *opener)
{
    decree_assert(p->depth > 0);
    if (p->token.kind == TOKEN_EOF) {
        (void)parser_fail(p, opener->line, "{{%.*s}} has no {{end}}", TEXT_ARG(opener->text));
        return false;
    }
    return parser_expect(p, TOKEN_END, "{{end}}") &&
        parser_expect(p, TOKEN_RIGHT_DELIM, close_delim);
}

/* ---- definitions ---- */

/* A body of white space alone is empty: it may be defined again, and replaces no other body. */
static bool list_is_empty(const struct node_list *list)
{
    decree_assert((list->first == NULL) == (list->n == 0));
    for (const struct node *n = list->first; n != NULL; n = n->next) {
        for (size_t i = 0; n->kind == NODE_TEXT && i < n->u.text.len; i++) {
            if (strchr(" \t\r\n\v\f", n->u.text.data[i]) == NULL) {
                return false;
            }
        }
        if (n->kind != NODE_TEXT) {
            return false;
        }
    }
    return true;
}

static bool add_definition(
    struct parser *p, struct bytes name, const struct node_list *body, uint32_t line)
{
    struct definition *d = template_lookup(p->t, name);

    decree_assert(*p->definitions_end == NULL);
    if (d == NULL) {
        d = parser_alloc(p, 1, sizeof(*d));
        d->name = name;
        hmap_insert(&p->t->definitions, &d->by_name, bytes_hash(name));
        *p->definitions_end = d;
        p->definitions_end = &d->next;
    } else if (!list_is_empty(&d->body)) {
        if (list_is_empty(body)) {
            return true;
        }
        (void)parser_fail(p, line, "the template \"%.*s\" is defined twice", TEXT_ARG(name));
        return false;
    }
    d->body = *body;
    return true;
}

/* Parses the body of a {{define}} or {{block}}. It sees none of the variables around it, and a
 * {{range}} around it does not count. */
static bool parse_body(struct parser *p, struct bytes name, const struct token *opener)
{
    size_t base = p->vars_base, scope = p->n_vars;
    uint32_t range_depth = p->range_depth;
    struct node_list list = {0};
    bool ok;

    p->vars_base = scope;
    p->range_depth = 0;
    parser_declare(p, BYTES_LITERAL("$"));
    ok = parse_list(p, &list) && parse_end(p, opener) &&
        add_definition(p, name, &list, opener->line);
    decree_assert(!ok || (p->vars_base == scope && p->n_vars > scope));
    p->n_vars = scope;
    p->vars_base = base;
    p->range_depth = range_depth;
    return ok;
}

static bool parse_name(struct parser *p, struct bytes *ret)
{
    const struct token t = p->token;

    decree_assert(p->depth > 0); /* inside an action */
    return parser_expect(p, TOKEN_STRING, "a name in quotes") && parser_unquote(p, &t, ret);
}

static bool parse_define(struct parser *p, const struct token *opener)
{
    struct bytes name;

    decree_assert(opener->kind == TOKEN_DEFINE);
    return parse_name(p, &name) && parser_expect(p, TOKEN_RIGHT_DELIM, close_delim) &&
        parse_body(p, name, opener);
}

/* {{template "name" pipeline}}, and {{block "name" pipeline}}, which also defines the template. */
static struct node *parse_call(struct parser *p, const struct token *opener)
{
    struct node *n = parser_node(p, NODE_TEMPLATE, &p->token);
    bool is_block = opener->kind == TOKEN_BLOCK;

    decree_assert(opener->kind == TOKEN_TEMPLATE || opener->kind == TOKEN_BLOCK);
    if (!parse_name(p, &n->u.call.name)) {
        return NULL;
    }
    if (is_block || p->token.kind != TOKEN_RIGHT_DELIM) {
        n->u.call.pipe = parse_pipeline(p, 1, TOKEN_RIGHT_DELIM);
        return n->u.call.pipe != NULL && (!is_block || parse_body(p, n->u.call.name, opener))
            ? n
            : NULL;
    }
    (void)parser_next(p);
    return n;
}

/* ---- branches ---- */

/* if, with and range. `{{else if}}` is a branch in the else list of the branch before and shares
 * its
 * {{end}}. The chain is a loop, here and in the evaluator, so its length takes no stack. */
static struct node *parse_branch(struct parser *p, enum node_kind kind, const struct token *opener)
{
    struct node *first = parser_node(p, kind, opener), *n = first;
    size_t scope = p->n_vars;

    for (;;) {
        struct node_branch *b = &n->u.branch;

        b->pipe = parse_pipeline(p, kind == NODE_RANGE ? 2 : 1, TOKEN_RIGHT_DELIM);
        if (b->pipe == NULL) {
            return NULL;
        }
        p->range_depth += kind == NODE_RANGE;
        if (!parse_list(p, &b->list)) {
            return NULL;
        }
        decree_assert(kind != NODE_RANGE || p->range_depth > 0);
        p->range_depth -= kind == NODE_RANGE;
        if (p->token.kind != TOKEN_ELSE) {
            break;
        }
        (void)parser_next(p);
        if (kind != NODE_RANGE && p->token.kind == opener->kind) {
            n = parser_node(p, kind, &p->token);
            node_append(&b->else_list, n);
            b->else_chained = true;
            (void)parser_next(p);
            continue;
        }
        if (!parser_expect(p, TOKEN_RIGHT_DELIM, close_delim) || !parse_list(p, &b->else_list)) {
            return NULL;
        }
        break;
    }
    decree_assert(p->n_vars >= scope);
    p->n_vars = scope;
    return parse_end(p, opener) ? first : NULL;
}

/* ---- actions ---- */

static struct node *parse_loop_exit(struct parser *p, const struct token *word)
{
    decree_assert(word->kind == TOKEN_BREAK || word->kind == TOKEN_CONTINUE);
    if (p->range_depth == 0) {
        return parser_fail(p, word->line, "{{%.*s}} outside of {{range}}", TEXT_ARG(word->text));
    }
    return parser_expect(p, TOKEN_RIGHT_DELIM, close_delim)
        ? parser_node(p, word->kind == TOKEN_BREAK ? NODE_BREAK : NODE_CONTINUE, word)
        : NULL;
}

/* The left delimiter has been read. */
static struct node *parse_action(struct parser *p)
{
    const struct token word = p->token;
    struct node *n;

    decree_assert(p->depth > 0);
    switch (word.kind) {
    case TOKEN_BLOCK:
    case TOKEN_TEMPLATE:
        (void)parser_next(p);
        return parse_call(p, &word);
    case TOKEN_BREAK:
    case TOKEN_CONTINUE:
        (void)parser_next(p);
        return parse_loop_exit(p, &word);
    case TOKEN_IF:
        (void)parser_next(p);
        return parse_branch(p, NODE_IF, &word);
    case TOKEN_RANGE:
        (void)parser_next(p);
        return parse_branch(p, NODE_RANGE, &word);
    case TOKEN_WITH:
        (void)parser_next(p);
        return parse_branch(p, NODE_WITH, &word);
    case TOKEN_DEFINE:
        return parser_fail(p, word.line, "{{define}} cannot stand inside another action");
    default:
        n = parser_node(p, NODE_ACTION, &word);
        n->u.pipe = parse_pipeline(p, 1, TOKEN_RIGHT_DELIM);
        return n->u.pipe != NULL ? n : NULL;
    }
}

/* Fills list up to {{end}}, {{else}} or the end of the file. For {{end}} and {{else}} the next
 * token is the word. */
static bool parse_list(struct parser *p, struct node_list *list)
{
    bool is_file = p->depth == 0;

    while (p->token.kind != TOKEN_EOF) {
        struct token word;
        struct node *n;

        if (p->token.kind == TOKEN_TEXT) {
            n = parser_node(p, NODE_TEXT, &p->token);
            n->u.text = parser_next(p).text;
            node_append(list, n);
            continue;
        }
        if (!parser_expect(p, TOKEN_LEFT_DELIM, "text or an action")) {
            return false;
        }
        word = p->token;
        if (word.kind == TOKEN_END || word.kind == TOKEN_ELSE) {
            return true;
        }
        if (!parser_enter(p)) {
            return false;
        }
        if (is_file && word.kind == TOKEN_DEFINE) {
            (void)parser_next(p);
            if (!parse_define(p, &word)) {
                return false;
            }
        } else {
            n = parse_action(p);
            if (n == NULL) {
                return false;
            }
            node_append(list, n);
        }
        decree_assert(p->depth > 0);
        p->depth--;
    }
    return true;
}

static bool parse_file(struct parser *p)
{
    struct node_list list = {0};

    decree_assert(p->depth == 0 && p->n_vars == 0);
    parser_declare(p, BYTES_LITERAL("$"));
    if (!parse_list(p, &list)) {
        return false;
    }
    if (p->token.kind != TOKEN_EOF) {
        (void)parser_fail(p, p->token.line, "{{%.*s}} without {{if}}, {{range}} or {{with}}",
            TEXT_ARG(p->token.text));
        return false;
    }
    return add_definition(p, bytes_str(p->t->name), &list, p->token.line);
}

int parse_template(struct template *t, parse_find_function find, struct err *reterr)
{
    struct parser p = {.t = t, .find = find, .definitions_end = &t->first, .err = reterr};
    bool ok;

    if (t->source.len > SOURCE_BYTES_MAX) {
        return err_at(reterr, -EINVAL, AT_FILE(t->name), "the template is larger than %d bytes",
            SOURCE_BYTES_MAX);
    }
    p.lexer = (struct lexer){
        .input = t->syntax.trims_blocks ? final_break_drop(t->source) : t->source,
        .left = bytes_str(t->syntax.left_delimiter),
        .right = bytes_str(t->syntax.right_delimiter),
        .trims_blocks = t->syntax.trims_blocks,
        .line = 1};
    p.token = lexer_next(&p.lexer);
    ok = parse_file(&p);
    free(p.vars);
    if (!ok) {
        return -EINVAL;
    }
    t->root = template_lookup(t, bytes_str(t->name));
    decree_assert(t->root != NULL && p.depth == 0);
    return 0;
}
