/* The keys below SITE_DERIVED. A site without `value` and groupHosts has none.
 *
 * A shape has the readers of its key. So the shapes of a group's or a host's values lie among these
 * values. Shapes of shared values go to each group whose services name them, or with
 * SITE_HOST_WORD to the single host that may read them. */
#include "site_derived.h"

#include <ctype.h>

#include "joining.h"
#include "replace.h"
#include "scope.h"
#include "set_names.h"
#include "shape.h"

/* ---- shapes ---- */

/* The keys of `all` are the key of the shape's holder, a NUL, and the shape's own key. */
static void add_shape(
    struct tree *all, const char *top, struct bytes name, const struct tree_entry *shape)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_printf(
        &key, "%s%.*s" SITE_SHAPES "%c", top, (int)name.len, (const char *)name.data, '\0');
    strbuf_append_bytes(&key, shape->key);
    tree_add(all, (struct tree_entry){.key = strbuf_bytes(&key), .value = shape->value});
}

char *site_host_of_key(const char *scope, const char *key)
{
    _cleanup_free_ char *pattern = text_replace(scope, SITE_HOST_WORD, SERVICE_SET_NAME);
    _cleanup_free_ char *path = NULL, *name = NULL;
    size_t len = 0;

    for (const char *slash = scope; (slash = strchr(slash, '/')) != NULL && key[len] != '\0';
        slash++) {
        len += 1 + strcspn(key + len + 1, "/");
    }
    path = xstrndup(key, len);
    name = set_name_in(pattern, path);
    return name != NULL && join_name_is_valid(name) ? TAKE_PTR(name) : NULL;
}

static void add_shared(
    struct tree *all, const struct tree *shapes, const char *group, const char *scope)
{
    const char *word = strstr(scope, SITE_HOST_WORD);
    const struct bytes start =
        bytes_make(scope, word != NULL ? (size_t)(word - scope) : strlen(scope));

    for (size_t end = 1; end < start.len; end++) { /* a list above the scope hides other layers */
        const struct tree_entry *above =
            scope[end] == '/' ? tree_find(shapes, bytes_make(scope, end)) : NULL;

        if (above != NULL) {
            add_shape(all, SITE_GROUP_VALUES, bytes_str(group), above);
        }
    }
    for (size_t i = tree_seek(shapes, start);
        i < shapes->n && bytes_starts_with(shapes->entries[i].key, start); i++) {
        const struct tree_entry *e = &shapes->entries[i];
        _cleanup_free_ char *host =
            word != NULL ? site_host_of_key(scope, (const char *)e->key.data) : NULL;

        if (layered_key_parse(e->key).setting.len < e->key.len) {
            continue;
        }
        if (host != NULL) {
            add_shape(all, SITE_HOST_VALUES, bytes_str(host), e);
        } else if (word == NULL && scope_covers(start, e->key)) {
            add_shape(all, SITE_GROUP_VALUES, bytes_str(group), e);
        }
    }
}

static void pack_shapes(const struct tree *all, struct tree *ret)
{
    for (size_t i = 0; i < all->n;) {
        const struct bytes holder = bytes_str((const char *)all->entries[i].key.data);
        _cleanup_tree_ struct tree shapes = {0};
        _cleanup_strbuf_ struct strbuf packed = {0};

        for (; i < all->n && bytes_is(holder, (const char *)all->entries[i].key.data); i++) {
            tree_add(&shapes,
                (struct tree_entry){.key = bytes_skip(all->entries[i].key, holder.len + 1),
                    .value = all->entries[i].value});
        }
        shapes_pack(&shapes, &packed);
        tree_add(ret, (struct tree_entry){.key = holder, .value = strbuf_bytes(&packed)});
    }
}

static void derive_shapes(const struct site *s, struct tree *ret)
{
    _cleanup_tree_ struct tree shapes = {0}, all = {0};
    bool is_used = false;
    const json_t *unused;
    const char *scope;

    tree_add_all(&shapes, &s->shapes);
    tree_add_all(&shapes, &s->secrets.shapes);
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        json_object_foreach(g->shaped, scope, unused)
        {
            add_shared(&all, &shapes, g->name, scope);
            is_used = true;
        }
    }
    for (size_t i = 0; is_used && i < shapes.n; i++) {
        const struct tree_entry *e = &shapes.entries[i];
        const struct layered_key k = layered_key_parse(e->key);

        if (k.host.len > 0 || k.group.len > 0) {
            add_shape(&all, k.host.len > 0 ? SITE_HOST_VALUES : SITE_GROUP_VALUES,
                k.host.len > 0 ? k.host : k.group, e);
        }
    }
    (void)tree_sort(&all);
    pack_shapes(&all, ret);
}

/* ---- the hosts of groups ---- */

/* A host writes its own record, and must not write lines into the files of other hosts. */
static const char *plain_or(const char *text, const char *signs, const char *otherwise)
{
    enum { BYTES_MAX = 1024 };
    size_t len = 0;

    while (text[len] != '\0' &&
        (isalnum((unsigned char)text[len]) || strchr(signs, text[len]) != NULL)) {
        len++;
    }
    return text[len] == '\0' && len > 0 && len <= BYTES_MAX ? text : otherwise;
}

void roster_add(struct tree *roster, const char *group, struct roster_host h)
{
    _cleanup_free_ char *key = xasprintf("%s/%s", group, h.name);
    _cleanup_free_ char *line = xasprintf("%s %s %s\n", h.name, plain_or(h.address, ".:_-", h.name),
        plain_or(h.labels, ".:_-/=, ", ""));

    if (join_name_is_valid(h.name)) {
        tree_add(roster, (struct tree_entry){.key = bytes_str(key), .value = bytes_str(line)});
    }
}

static void derive_roster(
    const struct tree *roster, const char *reader, const char *group, struct tree *ret)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUP_VALUES "%s" SITE_ROSTERS "%s", reader, group);
    _cleanup_free_ char *prefix = xasprintf("%s/", group);
    _cleanup_strbuf_ struct strbuf lines = {0};

    for (size_t i = tree_seek(roster, bytes_str(prefix));
        i < roster->n && bytes_starts_with(roster->entries[i].key, bytes_str(prefix)); i++) {
        strbuf_append_bytes(&lines, roster->entries[i].value);
    }
    tree_add(ret, (struct tree_entry){.key = bytes_str(key), .value = strbuf_bytes(&lines)});
}

void site_derive(const struct site *s, const struct tree *roster, struct tree *ret)
{
    const json_t *unused;
    const char *group;

    derive_shapes(s, ret);
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        json_object_foreach(g->listed, group, unused)
        {
            derive_roster(roster, g->name, group, ret);
        }
    }
    (void)tree_sort(ret);
}

bool site_is_derived(struct bytes key)
{
    const struct bytes setting = layered_key_parse(key).setting;

    return setting.len < key.len && scope_covers(BYTES_LITERAL(SITE_DERIVED), setting);
}
