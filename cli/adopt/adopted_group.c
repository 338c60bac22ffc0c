#include "adopted_group.h"

#include <errno.h>

/* A host without a group says nothing. Returns whether any host has a group. */
static bool list_shared_groups(const struct adopt *a, struct str_list *ret)
{
    bool has_any = false;

    for (const struct server *s = a->x.servers; s < a->x.servers + a->x.n_servers; s++) {
        const struct texts own = snapshot_groups_of(&a->store, s->survey.host);
        struct str_list shared = {0};

        if (own.n == 0) {
            continue;
        }
        for (size_t i = 0; i < own.n; i++) {
            if (!has_any || str_list_has(ret, own.items[i])) {
                str_list_put(&shared, own.items[i]);
            }
        }
        str_list_deinit(ret);
        *ret = shared;
        has_any = true;
    }
    return has_any;
}

/* among: NULL for all groups. */
static struct str_list list_groups_with_path(const struct adopt *a, const struct str_list *among)
{
    const struct site *site = &a->x.whole;
    const bool is_directory = a->x.servers->survey.originals.top_dir != NULL;
    struct str_list found = {0};

    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        _cleanup_(site_owner_deinit) struct site_owner owner =
            site_owner_find(g, a->path, is_directory);

        if (owner.service != NULL && (among == NULL || str_list_has(among, g->name))) {
            str_list_put(&found, g->name);
        }
    }
    return found;
}

static bool has_members(const struct adopt *a, const char *group)
{
    snapshot_for_each_host (h, &a->store) {
        if (texts_have(snapshot_groups_of(&a->store, h->host), group)) {
            return true;
        }
    }
    return false;
}

static char *choose_among(const struct str_list *groups, struct err *reterr)
{
    _cleanup_free_ char *names =
        texts_brief((struct texts){(char *const *)groups->items, groups->n});

    if (groups->n == 1) {
        return xstrdup(groups->items[0]);
    }
    (void)err_set(reterr, -EINVAL,
        "the files could belong to each of the groups %s; name one with --group", names);
    return NULL;
}

char *adopted_group_choose(const struct adopt *a, bool has_cluster, struct err *reterr)
{
    _cleanup_str_list_ struct str_list shared = {0}, with_path = {0};
    const bool has_groups = list_shared_groups(a, &shared);

    with_path = list_groups_with_path(a, shared.n > 0 ? &shared : NULL);
    if (with_path.n > 0) {
        return choose_among(&with_path, reterr);
    }
    if (shared.n > 0) {
        return choose_among(&shared, reterr);
    }
    if (has_cluster && a->store_error.code != 0) {
        (void)err_set(reterr, -EINVAL,
            "cannot read the groups of the hosts (%s); name one with --group", a->store_error.text);
        return NULL;
    }
    if (!has_groups && !has_members(a, INIT_USUAL_GROUP)) {
        return xstrdup(INIT_USUAL_GROUP);
    }
    (void)err_set(reterr, -EINVAL,
        "no group has all the machines that these files come from, so name their group with "
        "--group; see decree hosts");
    return NULL;
}
