/* Tells the user about names in GROUP/hosts/ or in only_on that belong to no host of the group.
 * After a typing error, the real host would get the shared files. But a team may also adopt a
 * server before it joins the group, so this is a notice and no error. */
#include "services_config.h"
#include "stages.h"

static void add_absent(
    struct changeset *c, const char *group, const struct str_list *names, struct str_list *absent)
{
    for (size_t i = 0; i < names->n; i++) {
        if (!texts_have(snapshot_groups_of(c->store, names->items[i]), group)) {
            str_list_put(absent, names->items[i]);
        }
    }
}

static void name_in_group(struct changeset *c, const struct site_group *g)
{
    _cleanup_str_list_ struct str_list absent = {0};
    _cleanup_free_ char *names = NULL, *escaped = NULL;

    for (size_t i = 0; i < g->config->n; i++) {
        const struct service *s = g->config->services[i];

        for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
            add_absent(c, g->name, &f->hosts.with_copy, &absent);
            add_absent(c, g->name, &f->hosts.only_on, &absent);
        }
    }
    if (absent.n == 0) {
        return;
    }
    names = texts_brief((struct texts){(char *const *)absent.items, absent.n});
    escaped = text_escaped(bytes_str(names));
    notice_news(c,
        "The group %s has own files or sections for %s, but no such host. Check the spelling, "
        "unless it will join.\n",
        g->name, escaped);
}

void unknown_hosts_name(struct changeset *c)
{
    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        if (changeset_changes_group(c, g) && !c->policy.goes_back) {
            name_in_group(c, g);
        }
    }
}
