/* An apply takes the groups from the store. For a look at the files, the records will do. */
#include "fleet_facts.h"

#include "site_derived.h"

void roster_add_fleet(struct tree *roster, const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_head *h = &fleet->hosts[i]->head;

        for (size_t k = 0; k < h->groups.n; k++) {
            roster_add(
                roster, h->groups.items[k], (struct roster_host){h->name, h->address, h->labels});
        }
    }
    (void)tree_sort(roster);
}

struct host_facts roster_facts_of(const struct host_record *host)
{
    const struct host_head *h = &host->head;

    return (struct host_facts){.name = h->name,
        .address = h->address,
        .labels = h->labels,
        .groups = (const char *const *)h->groups.items,
        .n_groups = MIN(h->groups.n, (size_t)SITE_HOST_GROUPS_MAX)};
}
