/* The decoded catalog, with the last good list of each service (catalog_memory.h). Each changed key
 * is decoded once, and a question decodes nothing. Pure, apart from its log. */
#ifndef DECREE_DNS_INDEX_H
#define DECREE_DNS_INDEX_H

#include "catalog_memory.h"
#include "dns_name.h"
#include "hmap.h"
#include "list.h"

struct dns_index_record {
    struct bytes key;
    const char *host, *host_address; /* of a node or a leased instance; else NULL */
    struct dns_address node_address; /* of a node with an IP address; else its length is 0 */

    /* Private. */
    struct hmap_node node_;
    struct list link_; /* in its service */
    struct dns_service *service_;
    union {
        struct catalog_instance instance;
        struct catalog_node node;
    } as_;
    struct arena arena_;
};

/* Begin with {0}, and set the first member. */
struct dns_index {
    bool keeps_silent;
    size_t n_remembered; /* services whose list has silent instances */

    struct hmap records_, services_;
    struct hmap changed_nodes_; /* since the last settle */
};

/* value is NULL if the key is gone. An invalid record counts as absent. */
void dns_index_put(struct dns_index *x, struct bytes key, const struct bytes *value);
/* Makes the lists after some puts. Call it also every few seconds: an hour may be over. Returns
 * whether a list with silent instances has begun, changed or ended. */
bool dns_index_settle(struct dns_index *x, uint64_t wall_ms);
void dns_index_deinit(struct dns_index *x);

/* The instances to name for a service, which is in lower case. Valid until the next settle. */
const struct catalog_instance *dns_index_instances(
    const struct dns_index *x, const char *service, size_t *ret_n);
/* All records in any order; begin with NULL. */
const struct dns_index_record *dns_index_next(
    const struct dns_index *x, const struct dns_index_record *after);

/* The lists with silent instances, for a restart. Restore them before the first settle. */
void dns_index_save(const struct dns_index *x, struct strbuf *out);
void dns_index_restore(struct dns_index *x, struct bytes saved);

#endif
