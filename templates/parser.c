/* Tokens, errors, nodes and variables of a parse. The parser has read one token ahead, p->token,
 * and decides by its kind. */
#include "parser.h"

#include <errno.h>
#include <stdarg.h>

#include "gotext.h"

/* ---- errors ---- */

struct node *parser_fail(struct parser *p, uint32_t line, const char *fmt, ...)
{
    va_list ap;

    decree_assert(line > 0);
    va_start(ap, fmt);
    (void)err_take(p->err, -EINVAL, diagnostic_vmake(AT_LINE(p->t->name, line), fmt, ap));
    va_end(ap);
    return NULL;
}

static struct node *fail_lexing(struct parser *p, const struct token *t)
{
    struct diagnostic d = diagnostic_fixed(AT_LINE(p->t->name, t->line), t->error);
    _cleanup_free_ char *cause = xasprintf("%s: %.*s", d.cause, TEXT_ARG(t->text));

    diagnostic_set(&d.cause, cause);
    (void)err_take(p->err, -EINVAL, d);
    return NULL;
}

struct node *parser_fail_expected(struct parser *p, const char *expected)
{
    const struct token *t = &p->token;

    decree_assert((t->kind == TOKEN_ERROR) == (t->error != NULL));
    if (t->kind == TOKEN_ERROR) {
        return fail_lexing(p, t);
    }
    if (t->kind == TOKEN_ASSIGN) {
        return parser_fail(p, t->line, "expected %s, got =; to compare, write eq A B, ne, lt or gt", expected);
    }
    if (t->kind == TOKEN_EOF) {
        return parser_fail(p, t->line, "expected %s, but the file ends", expected);
    }
    return parser_fail(p, t->line, "expected %s, got %.*s", expected, TEXT_ARG(t->text));
}

/* ---- tokens ---- */

struct token parser_next(struct parser *p)
{
    struct token t = p->token;

    decree_assert(t.kind != TOKEN_ERROR);
    p->token = lexer_next(&p->lexer);
    return t;
}

bool parser_expect(struct parser *p, enum token_kind kind, const char *expected)
{
    decree_assert(kind != TOKEN_ERROR && kind != TOKEN_EOF);
    if (p->token.kind != kind) {
        (void)parser_fail_expected(p, expected);
        return false;
    }
    (void)parser_next(p);
    return true;
}

bool parser_unquote(struct parser *p, const struct token *t, struct bytes *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    decree_assert(t->text.len >= 2); /* with its quotes */
    if (!text_unquote(t->text, &text)) {
        (void)parser_fail(p, t->line, "malformed escape in the string %.*s; \\\\ is a backslash",
            TEXT_ARG(t->text));
        return false;
    }
    *ret = arena_copy(&p->t->arena, strbuf_bytes(&text));
    return true;
}

bool parser_enter(struct parser *p)
{
    decree_assert(p->depth <= PARSE_DEPTH_MAX);
    if (p->depth == PARSE_DEPTH_MAX) {
        (void)parser_fail(
            p, p->token.line, "actions and parentheses nest more than %d deep", PARSE_DEPTH_MAX);
        return false;
    }
    p->depth++;
    return true;
}

/* ---- nodes ---- */

void *parser_alloc(struct parser *p, size_t n, size_t size)
{
    void *ptr = arena_calloc(&p->t->arena, n, size);

    decree_assert(ptr != NULL); /* a template's arena has no ceiling; SOURCE_BYTES_MAX bounds it */
    return ptr;
}

struct node *parser_node(struct parser *p, enum node_kind kind, const struct token *token)
{
    struct node *n = parser_alloc(p, 1, sizeof(*n));

    decree_assert(token->pos <= p->t->source.len);
    n->kind = kind;
    n->pos = token->pos;
    n->line = token->line;
    return n;
}

void node_append(struct node_list *list, struct node *n)
{
    decree_assert(n->next == NULL && (list->first == NULL) == (list->last == NULL));
    if (list->last != NULL) {
        list->last->next = n;
    } else {
        list->first = n;
    }
    list->last = n;
    list->n++;
}

/* ---- variables ---- */

void parser_declare(struct parser *p, struct bytes name)
{
    decree_assert(name.len > 0 && name.data[0] == '$');
    p->vars = xgrow(p->vars, p->n_vars, &p->cap_vars, sizeof(*p->vars));
    p->vars[p->n_vars++] = name;
}
