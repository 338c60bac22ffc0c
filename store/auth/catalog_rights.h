/* What hosts may do in the catalog beyond their ranges of keys (catalog_keys.h), and the protection
 * of Consul's side keys. A host is a user with a role host:NAME. user is NULL for a guest. */
#ifndef DECREE_STORE_AUTH_CATALOG_RIGHTS_H
#define DECREE_STORE_AUTH_CATALOG_RIGHTS_H

#include "auth.h"

/* Does the change let hosts announce a service? Its entry needs format 2. */
bool catalog_is_opened_by(const struct auth_change *c);
/* Call it after such an entry. */
void catalog_open(struct auth *a);

/* is_entry: the answer decides the effect of an entry of the log. */
bool catalog_host_may_read(
    const struct auth *a, const char *user, const struct span *keys, bool is_entry);
bool catalog_host_may_write(const struct auth *a, const char *user, const struct span *keys);

/* Members end sessions with all rights, so a forged side key could delete any key. Only root may
 * put side keys. The rule holds before the log, and so leaves old entries alone. */
bool consul_side_key_is_put(const struct txn_op *op);

#endif
