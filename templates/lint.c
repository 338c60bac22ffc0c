/* Warnings about calls whose result surprises people although confd gives the same. The lint reads
 * the source without running it, so it sees literal arguments and direct nesting only. */
#include "function.h"
#include "template.h"

struct lint {
    const struct template *t;
    void (*warn)(void *data, const struct diagnostic *warning);
    void *data;
    bool minds_time;
};

static const char datetime_text[] = "datetime changes with each render, and the file with it: each "
                                    "SIGHUP reloads the service";

static void lint_list(const struct lint *l, const struct node_list *list);

_printf_(3, 4) static void warn(const struct lint *l, const struct node *n, const char *fmt, ...)
{
    va_list ap;

    decree_assert(n->line > 0);
    va_start(ap, fmt);
    _cleanup_diagnostic_ struct diagnostic warning =
        diagnostic_vmake(AT_LINE(l->t->name, n->line), fmt, ap);
    va_end(ap);
    l->warn(l->data, &warning);
}

static bool is_function(const struct node *n, const char *name)
{
    decree_assert(n->kind != NODE_IDENTIFIER || n->u.ident.function != NULL);
    return n->kind == NODE_IDENTIFIER && bytes_eq(n->u.ident.name, bytes_str(name));
}

static bool calls(const struct node *cmd, const char *name)
{
    decree_assert(cmd->kind == NODE_COMMAND && cmd->u.args.n > 0);
    return is_function(cmd->u.args.first, name);
}

static void lint_command(const struct lint *l, const struct node *cmd, const struct node *before)
{
    const struct node *arg = cmd->u.args.first->next;
    const struct node *inner =
        arg != NULL && arg->kind == NODE_PIPE ? arg->u.pipeline.commands.last : NULL;
    bool literal = arg != NULL && arg->kind == NODE_STRING;
    struct bytes text = literal ? arg->u.string : (struct bytes){0};

    decree_assert(cmd->kind == NODE_COMMAND && cmd->u.args.n > 0);
    if (l->t->syntax.dialect != TEMPLATE_DECREE) {
        return;
    }
    if (calls(cmd, "ls") && literal && bytes_eq(text, BYTES_LITERAL("/"))) {
        warn(l, arg, "ls \"/\" lists the keys directly under the root, but no directories");
    }
    if (calls(cmd, "lsdir") && literal && bytes_eq(text, BYTES_LITERAL("/"))) {
        warn(l, arg, "lsdir \"/\" is always empty");
    }
    if (calls(cmd, "getvs")) {
        warn(l, cmd->u.args.first, "getvs sorts by value as text, not by key: 10 comes before 9");
    }
    if (calls(cmd, "reverse") &&
        ((inner != NULL && calls(inner, "gets")) || (before != NULL && calls(before, "gets")))) {
        warn(l, cmd->u.args.first, "reverse does not change the result of gets");
    }
    if (literal && text.len > 0 && text.data[0] != '/' &&
        (calls(cmd, "get") || calls(cmd, "gets") || calls(cmd, "getv") || calls(cmd, "getvs") ||
            calls(cmd, "exists") || calls(cmd, "value") || calls(cmd, "ls") ||
            calls(cmd, "lsdir"))) {
        warn(l, arg, "no key matches: keys begin with a slash");
    }
    if (l->minds_time && calls(cmd, "datetime")) {
        warn(l, cmd->u.args.first, "%s", datetime_text);
    }
}

static void lint_pipe(const struct lint *l, const struct node *pipe)
{
    const struct node *before = NULL;

    decree_assert(pipe->kind == NODE_PIPE);
    for (const struct node *c = pipe->u.pipeline.commands.first; c != NULL; c = c->next) {
        lint_command(l, c, before);
        before = c;
        for (const struct node *arg = c->u.args.first; arg != NULL; arg = arg->next) {
            if (arg->kind == NODE_PIPE) {
                lint_pipe(l, arg);
            } else if (arg->kind == NODE_CHAIN && arg->u.path.base->kind == NODE_PIPE) {
                lint_pipe(l, arg->u.path.base);
            } else if (l->minds_time && arg->kind == NODE_CHAIN &&
                is_function(arg->u.path.base, "datetime")) {
                warn(l, arg, "%s", datetime_text);
            }
        }
    }
}

static void lint_branch(const struct lint *l, const struct node *n)
{
    decree_assert(n->kind == NODE_IF || n->kind == NODE_WITH || n->kind == NODE_RANGE);
    for (;; n = n->u.branch.else_list.first) {
        lint_pipe(l, n->u.branch.pipe);
        lint_list(l, &n->u.branch.list);
        if (!n->u.branch.else_chained) {
            lint_list(l, &n->u.branch.else_list);
            return;
        }
    }
}

static void lint_list(const struct lint *l, const struct node_list *list)
{
    decree_assert((list->first == NULL) == (list->n == 0));
    for (const struct node *n = list->first; n != NULL; n = n->next) {
        switch (n->kind) {
        case NODE_ACTION:
            lint_pipe(l, n->u.pipe);
            break;
        case NODE_IF:
        case NODE_WITH:
        case NODE_RANGE:
            lint_branch(l, n);
            break;
        case NODE_TEMPLATE:
            if (template_lookup(l->t, n->u.call.name) == NULL) {
                warn(l, n, "this file defines no template with this name");
            }
            if (n->u.call.pipe != NULL) {
                lint_pipe(l, n->u.call.pipe);
            }
            break;
        default:
            break;
        }
    }
}

void template_lint(const struct template *t, bool minds_time,
    void (*warn_cb)(void *data, const struct diagnostic *warning), void *data)
{
    struct lint l = {.t = t, .warn = warn_cb, .data = data, .minds_time = minds_time};

    decree_assert(t->refs > 0 && t->root != NULL);
    for (const struct definition *d = t->first; d != NULL; d = d->next) {
        lint_list(&l, &d->body);
    }
}
