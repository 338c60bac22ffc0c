/* A hook reads its keys through the view of a template. So it gets the winning layer of each key,
 * and in a signed site only what has passed the gate.
 *
 * Mostly the stored bytes are the value. But a site's value may be a !template, and a list or a
 * null in one layer hides the keys of lower layers. For such keys, `value` decides. */
#include "hook_values.h"

#include "key_list.h"
#include "scope.h"
#include "shape.h"
#include "tree.h"

/* Prints nothing for a hidden key; else = and the value. */
static const char probe_source[] = "{{$v := value .key nil}}{{if defined $v}}="
                                   "{{if eq (kindOf $v) \"list\" \"map\"}}{{toJson $v}}"
                                   "{{else}}{{$v}}{{end}}{{end}}";

struct lister {
    const struct template_env *env;
    struct template *probe; /* owned; NULL until a key needs it */
    struct strbuf *out;
};

/* ---- the stored keys ---- */

static bool add_key(void *keys, struct bytes key, struct bytes value)
{
    tree_add(keys, (struct tree_entry){.key = key, .value = value});
    return true;
}

/* The winning layer comes last, since the last of equal keys stays in a sorted tree. */
static struct tree read_keys(const struct service_file *f, const struct template_env *env)
{
    struct tree keys = {0};

    for (size_t layer = env->layers.n; layer-- > 0;) {
        for (size_t i = 0; i < f->n_scopes; i++) {
            _cleanup_free_ char *below = scope_below(f->scopes[i]);
            const struct bytes top = bytes_str(f->scopes[i]);
            struct bytes value;

            if (env->layers.get(env->data, layer, top, &value)) {
                (void)add_key(&keys, top, value);
            }
            env->layers.walk(env->data, layer, bytes_str(below), add_key, &keys);
        }
    }
    (void)tree_sort(&keys);
    return keys;
}

/* ---- the values of a site ---- */

static bool is_template(const struct template_env *env, const struct tree_entry *e)
{
    for (size_t layer = 0; layer < env->layers.n; layer++) {
        const struct tree_entry *shape = tree_find(env->layers.shapes(env->data, layer), e->key);

        if (shape_template_place(shape, e->value) != NULL) {
            return true;
        }
    }
    return false;
}

static bool hides_lower_layers(struct shape s)
{
    return shape_is_list(s) || shape_is_keyless(s) || s.kind == SHAPE_TEMPLATE;
}

static bool may_be_hidden(const struct template_env *env, struct bytes key)
{
    for (size_t layer = 0; layer + 1 < env->layers.n; layer++) {
        const struct tree *shapes = env->layers.shapes(env->data, layer);

        for (size_t len = key.len; len > 0 && shapes->n > 0; len--) {
            const bool ends_name = len == key.len || key.data[len] == '/';

            if (ends_name && hides_lower_layers(shapes_find(shapes, bytes_make(key.data, len)))) {
                return true;
            }
        }
    }
    return false;
}

static int probe(struct lister *l, struct bytes key, struct strbuf *ret, struct err *reterr)
{
    static const char *const names[] = {"key"};
    const char *const values[] = {(const char *)key.data};
    struct template_env env = *l->env;

    if (l->probe == NULL) {
        (void)template_parse("keys", bytes_str(probe_source), &l->probe, NULL);
    }
    env.n_fields = ARRAY_SIZE(names);
    env.field_names = names;
    env.field_values = values;
    return template_render(l->probe, &env, &(struct template_limits){0}, ret, reterr);
}

/* ---- the list ---- */

/* A mask must also find a secret in its encoded form. */
static void add_entry(const struct lister *l, struct bytes key, struct bytes value)
{
    const struct bytes encoded = key_list_add(l->out, key, value);

    if (l->env->on_derived != NULL) {
        l->env->on_derived(l->env->data, value, encoded);
    }
}

static int add_value(struct lister *l, const struct tree_entry *e, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const bool is_rendered = is_template(l->env, e);
    int rc;

    if (!is_rendered && !may_be_hidden(l->env, e->key)) {
        add_entry(l, e->key, e->value);
        return 0;
    }
    rc = probe(l, e->key, &text, reterr);
    if (rc == 0 && text.len > 0) {
        add_entry(l, e->key, is_rendered ? bytes_skip(strbuf_bytes(&text), 1) : e->value);
    }
    return rc;
}

int hook_values_render(const struct service_file *f, const struct template_env *env,
    struct strbuf *ret, struct err *reterr)
{
    _cleanup_tree_ struct tree keys = read_keys(f, env);
    struct lister l = {.env = env, .out = ret};
    int rc = 0;

    for (size_t i = 0; i < keys.n && rc == 0; i++) {
        rc = add_value(&l, &keys.entries[i], reterr);
    }
    key_list_finish(ret);
    (void)template_free(l.probe);
    return rc;
}
