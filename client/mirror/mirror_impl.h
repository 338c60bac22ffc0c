/* The structures of the mirror, for its planning, its contents and its saved form. */
#ifndef DECREE_AGENT_MIRROR_IMPL_H
#define DECREE_AGENT_MIRROR_IMPL_H

#include "list.h"
#include "mirror.h"
#include "mirror_entries.h"

/* An event before its group has reached its revision. */
struct mirror_pending {
    struct list link;
    bool deleted;
    struct mirror_entry *e; /* owned; the value of a deletion is empty */
};

struct mirror_region {
    struct bytes start, end; /* owned by the mirror */
    char *below;             /* owned; the lowest scope_below of its scopes */
    size_t group;            /* the number of its first region */
    int64_t last_event;      /* see mirror_last_event; of a group, as the next member */
    int64_t group_revision;  /* of the group with this region's number; 0: not loaded */
    struct mirror_entries now;
    struct mirror_entries clean;    /* of `now` as templates see it, if that has unclean keys */
    struct mirror_entries incoming; /* of an unfinished load */
    struct list queue;              /* of struct mirror_pending, ascending by revision */
    int64_t received;
    int64_t pushing; /* revision of the batch that is being pushed */
};

struct mirror_service_plan {
    size_t n;
    char *const *scopes; /* borrowed until the build */
    size_t group;
};

struct mirror {
    mirror_changed_cb changed;
    mirror_reach_cb reach; /* or NULL */
    void *data;
    struct mirror_region *regions; /* owned, ascending by start, disjoint */
    size_t n_regions;
    struct mirror_service_plan *plans; /* owned */
    size_t n_plans;
    struct consul *consul; /* that fills it (consul_source.h); or NULL */
    bool is_foreign;       /* a Consul has filled it */
};

/* The number of the first region that ends after key; n_regions if there is none. */
size_t mirror_region_from(const struct mirror *m, struct bytes key);
/* The region that holds key, or NULL. */
struct mirror_region *mirror_region_of(const struct mirror *m, struct bytes key);
/* Lets go of regions' bounds and plans; the regions hold nothing any more. */
void mirror_free_plan(struct mirror *m);

#endif
