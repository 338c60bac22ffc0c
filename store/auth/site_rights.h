/* What the roles of groups and deployers mean beyond their ranges of keys (site_keys.h). */
#ifndef DECREE_STORE_AUTH_SITE_RIGHTS_H
#define DECREE_STORE_AUTH_SITE_RIGHTS_H

#include "arena.h"
#include "auth.h"

/* Returns the name of the group, or NULL for another role. */
const char *site_group_of_role(const char *role);
/* Has the cluster ever had a group? Until then the keys of the site are ordinary keys. */
bool site_is_guarded(const struct auth *a);

/* Both questions come on top of the ranges, for a user other than root. user is NULL for a guest.
 */
bool site_may_write(const struct auth *a, const char *user, const struct span *keys);
/* Does the user need the right to read all values? */
bool site_hides(const struct auth *a, const char *user, const struct span *keys);

/* Returns the permissions of the groups among these roles that have SITE_HOST_WORD, filled in for
 * each role host:NAME among them. They are sorted, and belong to the arena. */
struct auth_role site_fill_in_hosts(
    const struct auth *a, char *const *roles, size_t n_roles, struct arena *arena);

#endif
