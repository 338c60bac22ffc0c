/* The defaults lie below the values for all hosts, and share their keys. So the command merges
 * both, by the rule of the layers: maps merge, and anything else hides the default. Hosts never
 * learn which values were defaults.
 *
 * A secret hides a default as a value does. The values of a cluster hide the values for all hosts
 * in the same way. */
#include "shape.h"
#include "site.h"

/* The values or the secrets. */
struct upper {
    const struct tree *values, *shapes;
};

bool site_is_default(const struct tree_entry *e)
{
    return e != NULL && e->source != NULL &&
        bytes_starts_with(bytes_str(e->source), BYTES_LITERAL(SITE_DEFAULTS_DIRECTORY "/"));
}

const struct tree_entry *site_find_given(const struct site *s, struct bytes key)
{
    const struct tree_entry *e = tree_find(&s->values, key);

    return site_is_default(e) ? NULL : e;
}

/* The name "/api/v1" of a map is no child of its name "/api". */
static bool has_children(struct upper upper, struct bytes key)
{
    const struct tree_span below = tree_below(upper.values, key);

    for (const struct tree_entry *e = below.first; e != below.end; e++) {
        struct bytes above = e->key;

        while (above.len > key.len) {
            above = shapes_parent(upper.shapes, above);
        }
        if (above.len == key.len) {
            return true;
        }
    }
    return false;
}

static bool is_in_item(const struct tree_entry *e, struct bytes list)
{
    struct bytes rest = bytes_skip(e->key, list.len + 1);
    size_t unused;

    return shape_is_index(bytes_cut(&rest, '/'), &unused);
}

/* Keys without a shape above them change the items of a list, unless they have other names. */
static bool has_names_below(const struct tree *t, struct bytes list)
{
    const struct tree_span below = tree_below(t, list);

    if (below.first == below.end) {
        return false;
    }
    return !is_in_item(below.first, list) || !is_in_item(below.end - 1, list);
}

/* Whether the upper layer replaces the default with this key, and all defaults below it. */
static bool replaces(struct upper upper, const struct tree *default_shapes, struct bytes key)
{
    const struct tree_entry *shape = tree_find(upper.shapes, key);

    if (tree_find(upper.values, key) != NULL) {
        return true;
    }
    if (!shape_is_list(shapes_find(default_shapes, key))) {
        return shape != NULL && !shape_is_map(shape_of(shape));
    }
    return shape != NULL || has_names_below(upper.values, key) ||
        has_names_below(upper.shapes, key);
}

static bool hides(struct upper upper, const struct tree *default_shapes, struct bytes key)
{
    const struct shape own = shapes_find(default_shapes, key);

    if (tree_find(upper.shapes, key) != NULL) {
        return true;
    }
    if (!shape_is_map(own) && !shape_is_list(own) && has_children(upper, key)) {
        return true;
    }
    for (; key.len > 0; key = shapes_parent(default_shapes, key)) {
        if (replaces(upper, default_shapes, key)) {
            return true;
        }
    }
    return false;
}

static void list_visible(const struct site *s, const struct tree *defaults, struct tree *ret)
{
    const struct upper values = {&s->values, &s->shapes};
    const struct upper secrets = {&s->secrets.values, &s->secrets.shapes};

    for (size_t i = 0; i < defaults->n; i++) {
        const struct bytes key = defaults->entries[i].key;

        if (!hides(values, &s->defaults.shapes, key) && !hides(secrets, &s->defaults.shapes, key)) {
            tree_add(ret, defaults->entries[i]);
        }
    }
}

/* A host takes a map for deleted when its keys are gone, unless its shape says that it has none. */
static void add_shapes(struct site *s, const struct tree *visible)
{
    for (size_t i = 0; i < visible->n; i++) {
        const struct tree_entry *e = &visible->entries[i];
        const struct shape shape = shape_of(e);

        if (shape.kind == SHAPE_MAP && !tree_has_at_or_below(&s->values, e->key) &&
            !tree_has_at_or_below(&s->secrets.values, e->key)) {
            shapes_add(&s->shapes, *e, (struct shape){SHAPE_BARE_MAP, shape.n_slashes});
        } else {
            tree_add(&s->shapes, *e);
        }
    }
    (void)tree_sort(&s->shapes);
}

void site_defaults_merge(struct site *s)
{
    _cleanup_shaped_ struct shaped visible = {0};

    if (s->defaults.values.n + s->defaults.shapes.n == 0) {
        return;
    }
    list_visible(s, &s->defaults.values, &visible.values);
    list_visible(s, &s->defaults.shapes, &visible.shapes);
    tree_add_all(&s->values, &visible.values);
    add_shapes(s, &visible.shapes);
}

static void override_entries(const struct shaped *upper, const struct tree *lower_shapes,
    const struct tree *lower, struct tree *ret)
{
    for (size_t i = 0; i < lower->n; i++) {
        if (!hides((struct upper){&upper->values, &upper->shapes}, lower_shapes,
                lower->entries[i].key)) {
            tree_add(ret, lower->entries[i]);
        }
    }
}

void shaped_override(struct shaped *lower, const struct shaped *upper)
{
    _cleanup_tree_ struct tree shapes = {0};
    struct site merged = {0};

    if (upper->values.n + upper->shapes.n == 0) {
        return;
    }
    override_entries(upper, &lower->shapes, &lower->values, &merged.values);
    override_entries(upper, &lower->shapes, &lower->shapes, &shapes);
    tree_add_all(&merged.values, &upper->values);
    tree_add_all(&merged.shapes, &upper->shapes);
    add_shapes(&merged, &shapes);
    shaped_deinit(lower);
    *lower = (struct shaped){merged.values, merged.shapes};
}

static void drop_defaults(struct tree *t)
{
    const size_t n = t->n;

    t->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (!site_is_default(&t->entries[i])) {
            t->entries[t->n++] = t->entries[i];
        }
    }
}

void site_set_secrets(struct site *s, const struct shaped *secrets)
{
    shaped_deinit(&s->secrets);
    for (size_t i = 0; i < secrets->values.n; i++) {
        tree_add(&s->secrets.values, (struct tree_entry){.key = secrets->values.entries[i].key});
    }
    tree_add_all(&s->secrets.shapes, &secrets->shapes);
    drop_defaults(&s->values);
    drop_defaults(&s->shapes);
    site_defaults_merge(s);
}
