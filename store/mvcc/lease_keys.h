/* The keys of a lease, in their order. The set borrows the newest version of each key, and needs no
 * memory besides their struct version_lease. Adding, removing and finding take logarithmic time. */
#ifndef DECREE_STORE_MVCC_LEASE_KEYS_H
#define DECREE_STORE_MVCC_LEASE_KEYS_H

#include "version.h"

struct lease_keys {
    struct version *root;
    size_t n;
};

/* The set must not have another version of the same key. */
void lease_keys_add(struct lease_keys *s, struct version *v);
void lease_keys_remove(struct lease_keys *s, struct version *v);
/* The first key that is not before `from`; empty if there is none. */
struct bytes lease_keys_from(const struct lease_keys *s, struct bytes from);
/* Writes all s->n keys to ret_keys. */
void lease_keys_list(const struct lease_keys *s, struct bytes *ret_keys);

#endif
