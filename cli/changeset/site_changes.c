/* Compares the files of the new site with those of the live version. */
#include "stages.h"

static bool has_all_of(const struct tree *t, const struct tree *part)
{
    for (const struct tree_entry *e = part->entries; e < part->entries + part->n; e++) {
        if (!site_is_own_file((const char *)e->key.data) && !same_value(e, tree_find(t, e->key))) {
            return false;
        }
    }
    return true;
}

bool changes_site(const struct changeset *c)
{
    const struct tree *live = &c->store->last.files, *wanted = &c->site.files;

    return !has_all_of(live, wanted) || !has_all_of(wanted, live);
}
