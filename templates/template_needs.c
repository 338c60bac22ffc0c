/* What a template needs from outside: included files, keys and the catalog. The parser lists all
 * calls, and their arguments in quotes tell the names. Files are included by such names only, so a
 * rollout knows all its templates before a render. */
#include <errno.h>
#include <fnmatch.h>

#include "catalog_keys.h"
#include "eval.h"
#include "function.h"
#include "query.h"

/* ---- includes ---- */

const struct template *template_included(const struct template *t, struct bytes name)
{
    for (size_t i = 0; i < t->n_includes; i++) {
        if (bytes_eq(t->includes[i].name, name)) {
            return t->includes[i].template;
        }
    }
    return NULL;
}

static void reach(struct template *t, const struct template *other)
{
    for (size_t i = 0; i < t->n_reached; i++) {
        if (t->reached[i] == other) {
            return;
        }
    }
    LIST_ADD(t->reached, t->n_reached) = other;
}

static bool is_known(const struct template *t, struct bytes name)
{
    const struct definition *d = template_lookup(t, name);

    return (d != NULL && d != t->root) || template_included(t, name) != NULL;
}

int template_load_includes(struct template *t,
    int (*load)(void *data, const char *name, struct template **ret, struct err *reterr),
    void *data, struct err *reterr)
{
    for (const struct node *n = t->calls; n != NULL; n = n->u.ident.next_call) {
        const struct bytes *name = query_literal(n);
        struct template *other;
        int rc;

        if (!bytes_is(n->u.ident.name, "include") || (name != NULL && is_known(t, *name))) {
            continue;
        }
        if (name == NULL) {
            return err_at(reterr, -EINVAL, AT_LINE(t->name, n->line),
                "include takes the name of a file in quotes; choose between files with "
                "{{if}}");
        }
        rc = load(data, (const char *)name->data, &other, reterr);
        if (rc < 0) {
            err_locate(reterr, AT_LINE(t->name, n->line));
            return rc;
        }
        LIST_ADD(t->includes, t->n_includes) = (struct include){*name, template_ref(other)};
        reach(t, other);
        for (size_t i = 0; i < other->n_reached; i++) {
            reach(t, other->reached[i]);
        }
    }
    return 0;
}

/* Yields the output of a file or of a definition. Variant: true if its dot is the caller's $ by
 * default. */
bool function_include(struct render *r, const struct call *c, struct value *ret)
{
    const struct template *file = template_included(r->t, c->args[0].u.s);
    const struct definition *d = file != NULL ? file->root : template_lookup(r->t, c->args[0].u.s);
    struct value dot = c->variant ? r->vars[r->vars_base].value : value_none();
    _cleanup_strbuf_ struct strbuf text = {0};
    struct strbuf *out = r->out;
    bool ok;

    if (d == NULL) {
        return call_fail(r, "there is no template with this name");
    }
    if (c->n > 2) {
        return call_fail(r, "expected a name and at most one value");
    }
    r->out = &text;
    r->out_bytes_max -= out->len;
    ok = eval_definition(r, file != NULL ? file : r->t, d, c->n > 1 ? &c->args[1] : &dot);
    r->out = out;
    r->out_bytes_max += out->len;
    return ok && return_copy(r, strbuf_bytes(&text), ret);
}

/* ---- keys and the catalog ---- */

struct visitor {
    void (*visit)(void *data, enum template_need need, const char *name);
    void *data;
};

static void visit_catalog(const struct visitor *v, const struct node *n)
{
    const struct bytes *text = query_literal(n);
    struct query q;

    v->visit(v->data, TEMPLATE_NEEDS_CATALOG, CATALOG_NODES);
    v->visit(v->data, TEMPLATE_NEEDS_CATALOG, CATALOG_ALIVE);
    if (!bytes_is(n->u.ident.name, "service") || text == NULL) {
        v->visit(v->data, TEMPLATE_NEEDS_CATALOG, CATALOG_SERVICES);
    } else if (query_parse_service(*text, &q)) {
        _cleanup_free_ char *prefix = query_service_prefix(&q);

        v->visit(v->data, TEMPLATE_NEEDS_CATALOG, prefix);
    }
}

static void visit_key(const struct visitor *v, const struct node *n, struct bytes text)
{
    struct bytes name = query_parse_name(text).name;
    bool is_list = !bytes_starts_with(n->u.ident.name, BYTES_LITERAL("key"));

    if (name.len > 0) {
        _cleanup_free_ char *key = xasprintf("/%.*s%s", (int)name.len, (const char *)name.data,
            is_list && name.data[name.len - 1] != '/' ? "/" : "");

        v->visit(v->data, TEMPLATE_NEEDS_KEY, key);
    }
}

static void visit_calls(const struct visitor *v, const struct template *t)
{
    bool is_consul = t->syntax.dialect == TEMPLATE_CONSUL;

    for (const struct node *n = t->calls; n != NULL; n = n->u.ident.next_call) {
        const struct bytes *text = query_literal(n);

        if (function_find_in(functions_catalog, n->u.ident.name) != NULL) {
            visit_catalog(v, n);
        } else if (function_find_in(is_consul ? functions_consul_keys : functions_keys,
                       n->u.ident.name) != NULL) {
            v->visit(v->data, TEMPLATE_NEEDS_KEYS, "");
            if (is_consul && text != NULL) {
                visit_key(v, n, *text);
            }
        }
    }
}

void template_each_need(const struct template *t,
    void (*visit)(void *data, enum template_need need, const char *name), void *data)
{
    const struct visitor v = {visit, data};

    visit_calls(&v, t);
    for (size_t i = 0; i < t->n_reached; i++) {
        visit_calls(&v, t->reached[i]);
    }
}

bool template_calls(const struct template *t, const char *pattern)
{
    for (size_t i = 0; i <= t->n_reached; i++) {
        const struct template *file = i < t->n_reached ? t->reached[i] : t;

        for (const struct node *n = file->calls; n != NULL; n = n->u.ident.next_call) {
            if (fnmatch(pattern, n->u.ident.function->name, 0) == 0) {
                return true;
            }
        }
    }
    return false;
}
