/* The single layers of a service, for `value`, and the keys that an apply derives for it
 * (SITE_DERIVED). Names such as "/" and "a//b" are usual in YAML, so no key is cleaned here. */
#include "scope.h"
#include "shape.h"
#include "site_keys.h"
#include "view.h"

struct walk {
    struct view *v;
    size_t layer_len;
    bool (*visit)(void *arg, struct bytes key, struct bytes value);
    void *arg;
};

static bool is_visible(const struct view *v, struct bytes setting)
{
    return scopes_cover(v->settings.scopes.scopes, v->settings.scopes.n, setting);
}

static const struct mirror_entry *read_key(struct view *v, size_t layer, struct bytes setting)
{
    const struct bytes key = settings_key(v->s, layer, setting, &v->layered);

    view_note_read(v, key, false);
    return mirror_get_exact(v->m, key);
}

static bool layer_get(void *data, size_t layer, struct bytes setting, struct bytes *ret_value)
{
    struct view *v = data;
    const struct mirror_entry *e = is_visible(v, setting) ? read_key(v, layer, setting) : NULL;

    if (e != NULL) {
        *ret_value = mirror_value(e);
        view_note_found(v, e);
    }
    v->n_missed += e == NULL;
    return e != NULL;
}

static bool visit_entry(void *arg, const struct mirror_entry *e)
{
    const struct walk *w = arg;
    const struct bytes setting = bytes_skip(mirror_key(e), w->layer_len);

    if (!is_visible(w->v, setting)) {
        return true;
    }
    view_note_found(w->v, e);
    return w->visit(w->arg, setting, mirror_value(e));
}

static void layer_walk(void *data, size_t layer, struct bytes prefix,
    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct view *v = data;
    _cleanup_strbuf_ struct strbuf start = {0}, end = {0};

    view_note_read(v, settings_key(v->s, layer, prefix, &start), true);
    v->begins_list = false;
    scope_end(strbuf_bytes(&start), &end);
    mirror_walk_as(v->m, true, strbuf_bytes(&start), strbuf_bytes(&end), visit_entry,
        &(struct walk){v, start.len - prefix.len, visit, arg});
}

/* ---- shapes ---- */

void layer_shapes_deinit(struct layer_shapes *all)
{
    for (size_t i = 0; i < ARRAY_SIZE(all->trees); i++) {
        tree_deinit(&all->trees[i]);
    }
}

/* Their entries have whole keys. Shared values have their shapes beside the values of their
 * readers. */
static void read_shapes(struct view *v)
{
    _cleanup_tree_ struct tree all = {0};
    const struct service *s = v->s;

    for (size_t i = 0; i < s->layers.n; i++) {
        const struct mirror_entry *e = read_key(v, i, BYTES_LITERAL(SITE_SHAPES));

        if (e != NULL) {
            (void)shapes_unpack(&all, mirror_value(e), s->parts.values.scopes, s->parts.values.n);
        }
    }
    for (size_t i = 0; i < all.n; i++) {
        struct tree_entry e = all.entries[i];

        e.key = service_setting_of(s, e.key);
        tree_add(&v->shapes->trees[service_layer_of(s, all.entries[i].key)], e);
    }
    for (size_t i = 0; i <= s->layers.n; i++) {
        (void)tree_sort(&v->shapes->trees[i]);
    }
    v->shapes->is_read = true;
}

static const struct tree *layer_shapes(void *data, size_t layer)
{
    struct view *v = data;

    if (!v->shapes->is_read) {
        read_shapes(v);
    }
    return &v->shapes->trees[layer];
}

/* ---- the hosts of a group ---- */

static bool roster(void *data, const char *group, struct bytes *ret)
{
    struct view *v = data;
    _cleanup_free_ char *key = NULL;
    const struct mirror_entry *e;

    if (v->s->group == NULL) {
        return false;
    }
    key = xasprintf(SITE_GROUP_VALUES "%s" SITE_ROSTERS "%s", v->s->group, group);
    view_note_read(v, bytes_str(key), false);
    e = mirror_get_exact(v->m, bytes_str(key));
    if (e != NULL) {
        *ret = mirror_value(e);
        view_note_found(v, e);
    }
    return e != NULL;
}

void view_add_layers(struct view *v, struct template_env *env)
{
    static_assert(
        SITE_HOST_GROUPS_MAX + 3 <= TEMPLATE_LAYERS_MAX, "the host, a foreign group, all hosts");
    env->layers = (struct template_layers){
        v->s->layers.n + 1, v->f->prefix, layer_get, layer_walk, layer_shapes};
    env->roster = roster;
}
