/* The keys of the catalog: instances of named services. catalog.h has the records.
 *
 *     CATALOG_SERVICES NAME/NODE/ID   an instance with its checks. NAME is in lower case
 *     CATALOG_NODES NODE              the address of a host, and checks for all its instances
 *     CATALOG_ALIVE NODE              has a lease, and exists while the host runs these checks
 *
 * An instance on a lease of its own needs neither of the last two keys.
 *
 * Each joined host reads the catalog. The user host:NODE writes the keys of NODE and no others, if
 * one of its roles has a permission for exactly one of these prefixes:
 *
 *     CATALOG_ANNOUNCE NAME/          the service NAME
 *     CATALOG_ANNOUNCE                all services
 *
 * No such keys exist. Other users need ordinary rights for the keys of the catalog. */
#ifndef DECREE_BASE_CATALOG_KEYS_H
#define DECREE_BASE_CATALOG_KEYS_H

#include "bytes.h"

#define CATALOG_KEYS "_decree/catalog/"
#define CATALOG_KEYS_END "_decree/catalog0"
#define CATALOG_ALIVE CATALOG_KEYS "alive/"
#define CATALOG_ALIVE_END CATALOG_KEYS "alive0"
#define CATALOG_NODES CATALOG_KEYS "nodes/"
#define CATALOG_NODES_END CATALOG_KEYS "nodes0"
#define CATALOG_SERVICES CATALOG_KEYS "services/"
#define CATALOG_SERVICES_END CATALOG_KEYS "services0"

#define CATALOG_ANNOUNCE "_decree/announce/"

enum { CATALOG_ALIVE_TTL_S = 10 };

/* The NODE of a key of the catalog; empty for any other key. */
static inline struct bytes catalog_key_node(struct bytes key)
{
    if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_SERVICES))) {
        key = bytes_skip(key, strlen(CATALOG_SERVICES));
        (void)bytes_cut(&key, '/');
        return bytes_cut(&key, '/');
    }
    if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_NODES))) {
        return bytes_skip(key, strlen(CATALOG_NODES));
    }
    return bytes_starts_with(key, BYTES_LITERAL(CATALOG_ALIVE))
        ? bytes_skip(key, strlen(CATALOG_ALIVE))
        : (struct bytes){0};
}

#endif
