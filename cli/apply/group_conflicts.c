/* If several groups of a host have a value for a key, the host's first group wins. But the order of
 * its groups comes from past commands, and git does not show it. So two hosts with the same groups
 * may get different values. */
#include "group_conflicts.h"

#include "progress.h"
#include "site_layers.h"

enum { WARNINGS_MAX = 20 };

struct search {
    const struct changeset *c;
    const char *groups[2];
    /* The settings with a warning for this pair of groups; a list counts as one. */
    struct str_list named;
    size_t n_warnings;
    struct diagnostics *out;
};

static bool is_in_both(const struct search *x, const struct membership *h)
{
    return texts_have(h->groups, x->groups[0]) && texts_have(h->groups, x->groups[1]);
}

static bool share_host(const struct search *x)
{
    snapshot_for_each_host (h, x->c->store) {
        if (is_in_both(x, h)) {
            return true;
        }
    }
    return false;
}

/* Returns the hosts in both groups that read this setting from `a` or from `b`. The caller owns
 * the array. */
static json_t *list_hosts(const struct search *x, struct bytes setting, const struct tree_entry *a,
    const struct tree_entry *b)
{
    const struct site *s = &x->c->site;
    json_t *names = json_array();

    snapshot_for_each_host (h, x->c->store) {
        const struct tree_entry *winner =
            is_in_both(x, h) ? site_layers_winner(s, h->host, h->groups, setting) : NULL;

        if ((winner == a || winner == b) && site_layers_is_read(s, h->groups, setting)) {
            (void)json_array_append_new(names, text_json(h->host));
        }
    }
    return names;
}

static void compare_value(struct search *x, const struct tree_entry *e, const char *other_group)
{
    const struct site *s = &x->c->site;
    const struct bytes setting = layered_key_parse(e->key).setting,
                       list = shapes_list_around(&s->shapes, e->key);
    const struct tree_entry *other = site_layer_find(s, SITE_GROUP_VALUES, other_group, setting);
    _cleanup_free_ char *name = NULL, *names = NULL;
    json_auto_t *hosts = NULL;

    if (other == NULL ||
        (other == tree_find(&s->values, other->key) && bytes_eq(other->value, e->value))) {
        return;
    }
    name = xstrndup((const char *)setting.data,
        list.len > 0 ? setting.len - (e->key.len - list.len) : setting.len);
    hosts = str_list_has(&x->named, name) ? NULL : list_hosts(x, setting, e, other);
    if (json_array_size(hosts) == 0) {
        return;
    }
    names = names_brief(hosts);
    str_list_put(&x->named, name);
    x->n_warnings++;
    (void)diagnostics_add(x->out, AT_LINE(e->source, e->line),
        "%s:%u has another value for %s, so the order of the groups decides on %s; decree "
        "why %s shows the winner. Set it in only one group, or in hosts/NAME.yaml",
        other->source, other->line, name, names, name);
}

static void compare_groups(struct search *x)
{
    for (size_t i = 0; i < ARRAY_SIZE(x->groups); i++) {
        _cleanup_free_ char *layer = xasprintf(SITE_GROUP_VALUES "%s", x->groups[i]);
        const struct tree_span values = tree_below(&x->c->site.values, bytes_str(layer));

        for (const struct tree_entry *e = values.first;
            e != values.end && x->n_warnings < WARNINGS_MAX; e++) {
            compare_value(x, e, x->groups[1 - i]);
        }
    }
    str_list_deinit(&x->named);
    x->named = (struct str_list){0};
}

void group_conflicts_find(const struct changeset *c, struct diagnostics *out)
{
    _cleanup_str_list_ struct str_list groups = {0};
    struct search x = {.c = c, .out = out};

    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        _cleanup_free_ char *layer = xasprintf(SITE_GROUP_VALUES "%s", g->name);

        if (tree_has_at_or_below(&c->site.values, bytes_str(layer))) {
            str_list_put(&groups, g->name);
        }
    }
    for (size_t a = 0; a < groups.n; a++) {
        for (size_t b = a + 1; b < groups.n; b++) {
            x.groups[0] = groups.items[a];
            x.groups[1] = groups.items[b];
            if (share_host(&x)) {
                compare_groups(&x);
            }
        }
    }
}
