/* A value with !template refers to other values. `value` renders it within the render of the file,
 * so it has the layers, the keys and the limits of this file.
 *
 * A render keeps a reference for each such key. It finds circles, and holds the result: each value
 * is rendered once, however many values refer to it. Lists and maps are rendered anew, since
 * functions such as `reverse` change them. */
#include "eval.h"
#include "function.h"
#include "gotext.h"

enum { CHAIN_MAX = 32 }; /* real chains have up to five values */

struct reference {
    struct hmap_node node;
    const char *place;         /* "FILE:LINE", as its shape stores it */
    char *key;                 /* owned */
    struct template *template; /* owned; the result may point into it */
    struct reference *outer;   /* refers to it, while it is being rendered */
    unsigned depth;            /* its position in the chain, from 1; 0: it is not being rendered */
    unsigned height;           /* the longest chain below it */
    struct value result;       /* VALUE_NONE: not kept */
};

void references_deinit(struct render *r)
{
    for (struct hmap_node *n; (n = hmap_pop(&r->references)) != NULL;) {
        struct reference *x = container_of(n, struct reference, node);

        (void)template_free(x->template);
        free(x->key);
        free(x);
    }
    hmap_deinit(&r->references);
}

void reference_locate(const struct reference *x, unsigned line, struct diagnostic *d)
{
    const char *colon = strrchr(x->place, ':');

    diagnostic_locate(d, AT_LINE(x->key, line));
    if (colon != nullptr) {
        _cleanup_free_ char *file = xstrndup(x->place, (size_t)(colon - x->place));

        diagnostic_relocate(d, AT_LINE(file, strtoul(colon + 1, nullptr, 10)));
    }
}

bool reference_check_key(struct render *r, struct bytes key)
{
    if (r->reference == NULL || r->env->may_read == NULL || r->env->may_read(r->env->data, key)) {
        return true;
    }
    return call_fail(r, "this key lies outside the keys of the file; add it to 'keys'");
}

/* Returns NULL after call_fail. */
static struct reference *find_reference(
    struct render *r, const char *place, struct value_pair value)
{
    const uint64_t hash = bytes_hash(value.key);
    _cleanup_free_ char *name = NULL;
    _cleanup_err_ struct err e = {0};
    struct template *t;
    struct reference *x;

    for (struct hmap_node *n = hmap_first(&r->references, hash); n != NULL; n = hmap_next_same(n)) {
        x = container_of(n, struct reference, node);
        if (bytes_is(value.key, x->key)) {
            return x;
        }
    }
    if (!render_steps_left(r, value.value.len)) {
        return NULL;
    }
    name = xasprintf("%s: %.*s", place, TEXT_ARG(value.key));
    if (template_parse_value(name, value.value, &t, &e) < 0) {
        (void)call_fail_with(r, &e);
        return NULL;
    }
    x = xmalloc(sizeof(*x));
    *x = (struct reference){.place = place,
        .key = xstrndup((const char *)value.key.data, value.key.len),
        .template = t};
    hmap_insert(&r->references, &x->node, hash);
    return x;
}

static void append_chain(
    struct strbuf *out, const struct reference *x, const struct reference *first)
{
    if (x != first) {
        append_chain(out, x->outer, first);
    }
    strbuf_printf(out, "%s -> ", x->key);
}

static bool fail_circle(struct render *r, const struct reference *x)
{
    _cleanup_strbuf_ struct strbuf chain = {0};

    append_chain(&chain, r->reference, x);
    return call_fail(r, "the values refer to each other in a circle: %s%s. Change one of them",
        strbuf_cstr(&chain), x->key);
}

/* The only field of a value's template is {{.host}}. */
static bool make_dot(struct render *r, const struct template *t, struct value *ret)
{
    *ret = value_none();
    if (bytes_find(t->source, BYTES_LITERAL(".host"), 0) == t->source.len) {
        return true; /* a render that asks for the host proves nothing for other hosts */
    }
    return return_map(r, VALUE_NONE, ret) &&
        map_put(r, ret->u.map, BYTES_LITERAL("host"), value_string(bytes_str(render_host(r).name)));
}

/* The message of the innermost value has the place and the cause. */
static bool evaluate(struct render *r, const struct reference *x, struct value *ret)
{
    _cleanup_err_ struct err e = {0};
    struct err *outer_err = r->err;
    struct value dot;
    bool ok;

    if (!make_dot(r, x->template, &dot)) {
        return false;
    }
    if (x->outer != NULL) {
        return eval_value(r, x->template, &dot, ret);
    }
    r->err = &e;
    ok = eval_value(r, x->template, &dot, ret);
    r->err = outer_err;
    r->has_failed = false;
    return ok || (e.text != NULL && call_fail_with(r, &e));
}

static bool render_once(struct render *r, struct reference *x, unsigned depth, struct value *ret)
{
    bool ok;

    x->outer = r->reference;
    x->depth = depth;
    r->reference = x;
    ok = evaluate(r, x, ret);
    r->reference = x->outer;
    x->depth = 0;
    if (!ok) {
        return false;
    }
    ret->type = ret->type == VALUE_NONE ? VALUE_NIL : ret->type;
    ret->is_stand_in = false;
    x->result = value_kind(ret) < KIND_LIST ? *ret : value_none();
    observe_derived(r, value_string(x->template->source), ret);
    return true;
}

bool reference_render(
    struct render *r, const char *place, struct value_pair value, struct value *ret)
{
    struct reference *outer = r->reference, *x = find_reference(r, place, value);
    const unsigned depth = outer != NULL ? outer->depth + 1 : 1;

    if (x == NULL) {
        return false;
    }
    if (x->depth > 0) {
        return fail_circle(r, x);
    }
    if (depth + x->height > CHAIN_MAX) {
        return call_fail(
            r, "more than %d values refer to each other in a chain; shorten it", CHAIN_MAX);
    }
    *ret = x->result;
    if (ret->type == VALUE_NONE && !render_once(r, x, depth, ret)) {
        return false;
    }
    if (outer != NULL) {
        outer->height = MAX(outer->height, x->height + 1);
    }
    return true;
}
