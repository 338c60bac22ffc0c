/* The keys that some roles allow together: a merge of their sorted permissions. A user may have
 * tens of thousands, so the merge goes in steps. A step is a permission, and takes about
 * 0.1 microseconds. */
#ifndef DECREE_STORE_AUTH_RIGHTS_H
#define DECREE_STORE_AUTH_RIGHTS_H

#include "arena.h"
#include "auth.h"

struct cursor;

/* It points into the permissions of the roles: free it before one of them changes. */
struct rights {
    struct spans read, write; /* complete when the merge has ended */
    size_t n_roles, n_taken, n_permissions;
    struct cursor *heap; /* owned: what is left of each taken role, with the least key on top */
    size_t n_heap;
    struct arena derived; /* the permissions for rights_take_derived */
};

struct rights *rights_new(size_t n_roles);
/* NULL is accepted; returns NULL. */
struct rights *rights_free(struct rights *r);
/* Gives the next of the n_roles. NULL: a role without permissions. */
void rights_take(struct rights *r, const struct auth_role *role);
/* Once, after the last role: gives further permissions, which belong to no role. */
void rights_take_derived(struct rights *r, const struct auth_role *derived);
/* Once all roles are taken: merges, and takes the work off *steps. */
void rights_merge(struct rights *r, size_t *steps);
bool rights_are_merged(const struct rights *r);

#endif
