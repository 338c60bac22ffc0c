/* The list of services needs only the name and the tags of each instance, and Prometheus and
 * Traefik ask for it after each change of the catalog. Decoding thousands of records each time
 * would be dear. So a member remembers these texts for each key, until the key changes. */
#ifndef DECREE_STORE_API_CONSUL_TAGS_H
#define DECREE_STORE_API_CONSUL_TAGS_H

#include "arena.h"
#include "hmap.h"
#include "store.h"

/* What the list of services takes from the record of an instance. */
struct consul_tags {
    /* The name of the service, and then each tag, each with a NUL at its end. It is empty if the
     * record is invalid, or if the instance has left. */
    struct bytes texts;
    bool is_leased; /* as in struct catalog_instance */
};

/* Begin with {0}. */
struct consul_tag_cache {
    struct hmap by_key;
    struct arena memory;
};

/* Returns the tags of this key below CATALOG_SERVICES. They are valid until the next call. */
struct consul_tags consul_tags_of(struct consul_tag_cache *cache, const struct kv *instance);
void consul_tag_cache_deinit(struct consul_tag_cache *cache);

#endif
