/* The role of a joined host. Its permissions follow from its name and its token's prefixes. */
#ifndef DECREE_STORE_AUTH_HOST_ROLE_H
#define DECREE_STORE_AUTH_HOST_ROLE_H

#include "trust.h"

/* Gives a new user and its empty role, which share the name, the rights of the token. */
void host_role_fill(struct auth *a, const char *name, const struct trust_token *t);
/* Makes the permissions of a role with a profile, unless it has them. The saved state stays. */
void host_role_expand(const struct auth *a, struct auth_role *r);
/* Takes the profile from the role, and deletes a profile without roles. */
void host_role_drop_profile(struct auth *a, struct auth_role *r);
/* Finds a marker such as FLEET_FORGET_AFTER without expanding the role. Returns the least key from
 * `start` on, among the prefixes of its profile or else among its permissions; or nothing. */
struct bytes host_role_marker_from(
    const struct auth *a, const struct auth_role *r, struct bytes start);

#endif
