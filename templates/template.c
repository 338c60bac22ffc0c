/* The public calls: a template owns an arena with its source and its tree; a render owns an arena
 * with its values. Each arena is freed as a whole. */
#include "template.h"

#include <errno.h>
#include <stdio.h>

#include "eval.h"
#include "function.h"
#include "line_origins.h"
#include "parse.h"
#include "shape.h"

enum {
    OUTPUT_BYTES_MAX = 64 << 20,
    MEMORY_BYTES_MAX = 256 << 20,
    STEPS_MAX = 100000000,
};

static const char *copy_delimiter(struct template *t, const char *given, const char *usual)
{
    return given != NULL && given[0] != 0
        ? (const char *)arena_copy(&t->arena, bytes_str(given)).data
        : usual;
}

static int parse(const char *name, struct bytes source, const struct template_syntax *syntax,
    parse_find_function find, struct template **ret, struct err *reterr)
{
    struct template *t = xcalloc(1, sizeof(*t));
    int rc;

    t->refs = 1;
    arena_init(&t->arena, 0);
    t->name = (const char *)arena_copy(&t->arena, bytes_str(name)).data;
    t->source = arena_copy(&t->arena, source);
    t->syntax = *syntax;
    t->syntax.left_delimiter = copy_delimiter(t, syntax->left_delimiter, "{{");
    t->syntax.right_delimiter = copy_delimiter(t, syntax->right_delimiter, "}}");
    rc = parse_template(t, find, reterr);
    if (rc < 0) {
        template_free(t);
        return rc;
    }
    *ret = t;
    decree_assert(t->root != NULL);
    return 0;
}

int template_parse(const char *name, struct bytes source, struct template **ret, struct err *reterr)
{
    decree_assert(source.data != NULL || source.len == 0);
    return template_parse_as(name, source, &(struct template_syntax){0}, ret, reterr);
}

int template_parse_as(const char *name, struct bytes source, const struct template_syntax *syntax,
    struct template **ret, struct err *reterr)
{
    return parse(name, source, syntax,
        syntax->dialect == TEMPLATE_CONSUL ? function_find_consul : function_find_confd, ret,
        reterr);
}

int template_parse_value(
    const char *name, struct bytes source, struct template **ret, struct err *reterr)
{
    return parse(name, source, &(struct template_syntax){0}, function_find_for_value, ret, reterr);
}

enum template_dialect template_dialect(const struct template *t)
{
    return t->syntax.dialect;
}

struct template *template_ref(struct template *t)
{
    decree_assert(t->refs > 0);
    t->refs++;
    return t;
}

struct template *template_free(struct template *t)
{
    decree_assert(t == NULL || t->refs > 0);
    if (t != NULL && --t->refs == 0) {
        for (size_t i = 0; i < t->n_includes; i++) {
            template_free(t->includes[i].template);
        }
        free(t->includes);
        free(t->reached);
        hmap_deinit(&t->definitions);
        arena_deinit(&t->arena);
        free(t);
    }
    return NULL;
}

struct definition *template_lookup(const struct template *t, struct bytes name)
{
    struct hmap_node *n = hmap_first(&t->definitions, bytes_hash(name));

    decree_assert(n == NULL || t->first != NULL);
    for (; n != NULL; n = hmap_next_same(n)) {
        struct definition *d = container_of(n, struct definition, by_name);

        if (bytes_eq(d->name, name)) {
            return d;
        }
    }
    return NULL;
}

static struct template_limits full_limits(const struct template_limits *given)
{
    struct template_limits l = given != NULL ? *given : (struct template_limits){0};

    l.output_bytes_max = l.output_bytes_max != 0 ? l.output_bytes_max : OUTPUT_BYTES_MAX;
    l.steps_max = l.steps_max != 0 ? l.steps_max : STEPS_MAX;
    l.memory_bytes_max = l.memory_bytes_max != 0 ? l.memory_bytes_max : MEMORY_BYTES_MAX;
    decree_assert(l.memory_bytes_max != 0); /* an arena takes 0 as no limit */
    return l;
}

/* Makes a map of strings, which lives as long as the arena. */
static struct value make_fields(
    struct arena *arena, size_t n, const char *const *names, const char *const *values)
{
    struct value_map_entry *entries = arena_calloc(arena, n, sizeof(*entries));

    decree_assert(entries != NULL); /* the arena has no ceiling */
    for (size_t i = 0; i < n; i++) {
        entries[i] =
            (struct value_map_entry){bytes_str(names[i]), value_string(bytes_str(values[i])), i};
    }
    return (struct value){.type = VALUE_MAP, .u.map = value_map_new(arena, entries, n)};
}

static struct render render_make(
    const struct template_env *env, const struct template_limits *limits)
{
    struct render r = {.env = env, .limits = full_limits(limits), .failure = -EINVAL};

    r.call_error = diagnostic_fixed(NOWHERE, "");
    arena_init(&r.arena, r.limits.memory_bytes_max);
    return r;
}

static void render_deinit(struct render *r)
{
    references_deinit(r);
    arena_deinit(&r->arena);
    strbuf_deinit(&r->scratch);
    diagnostic_deinit(&r->call_error);
    free(r->vars);
}

static int report_call_error(const struct render *r, struct err *reterr)
{
    return err_take(reterr, -EINVAL, diagnostic_copy(&r->call_error));
}

static bool add_value_field(struct render *r, struct value *dot)
{
    struct value v;

    return value_read(r, bytes_str(r->env->value_key), &v) &&
        (v.type == VALUE_NONE || map_put(r, dot->u.map, BYTES_LITERAL("value"), v));
}

int template_render(const struct template *t, const struct template_env *env,
    const struct template_limits *limits, struct strbuf *out, struct err *reterr)
{
    _cleanup_arena_ struct arena arena = {0};
    struct value dot = env->n_fields > 0
        ? make_fields(&arena, env->n_fields, env->field_names, env->field_values)
        : value_none();
    _cleanup_(render_deinit) struct render r = render_make(env, limits);

    decree_assert(t->root != NULL && (env->value_key == NULL || env->n_fields > 0));
    r.t = t;
    r.out = out;
    r.origins = env->origins;
    r.err = reterr;
    r.out_bytes_max = out->len + MIN(r.limits.output_bytes_max, SIZE_MAX - out->len);
    if (r.origins != NULL) {
        r.origins->out = out;
    }
    if (env->value_key != NULL && !add_value_field(&r, &dot)) {
        diagnostic_add_context(&r.call_error, ".value");
        diagnostic_locate(&r.call_error, AT_FILE(t->name));
        return report_call_error(&r, reterr);
    }
    return eval_template(&r, &dot) ? 0 : r.failure;
}

int template_list_members(
    const struct template_env *env, const struct template_set *set, struct err *reterr)
{
    _cleanup_(render_deinit) struct render r = render_make(env, NULL);

    return value_members(&r, set) ? 0 : report_call_error(&r, reterr);
}

int template_test_key(
    const struct template_env *env, const char *key, bool *ret, struct err *reterr)
{
    _cleanup_(render_deinit) struct render r = render_make(env, NULL);
    struct value v;

    if (!value_read(&r, bytes_str(key), &v)) {
        return report_call_error(&r, reterr);
    }
    *ret = value_switches_on(&v);
    return 0;
}

int template_expand(const char *name, struct bytes source, size_t n, const char *const *names,
    const char *const *values, struct strbuf *out, struct err *reterr)
{
    /* The functions of the language use no callback. */
    const struct template_env env = {.n_fields = n, .field_names = names, .field_values = values};
    struct template *t;
    int rc = parse(name, source, &(struct template_syntax){0}, function_find_builtin, &t, reterr);

    decree_assert(n == 0 || (names != NULL && values != NULL));
    if (rc == 0) {
        rc = template_render(t, &env, NULL, out, reterr);
        template_free(t);
    }
    return rc;
}
