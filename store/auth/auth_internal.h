/* The state behind auth.h. auth.c changes it; auth_codec.c saves and loads it. */
#ifndef DECREE_STORE_AUTH_INTERNAL_H
#define DECREE_STORE_AUTH_INTERNAL_H

#include "rights.h"

enum { SECRET_BYTES_MAX = 64 };

struct table {
    struct auth_record *records; /* owned */
    size_t n;
};

struct auth {
    bool is_enabled;
    bool is_large; /* auth_enlarge */
    uint64_t revision;
    uint8_t secret[SECRET_BYTES_MAX];
    size_t secret_len;       /* 0: none */
    struct auth_user *users; /* owned, with all that they contain */
    size_t n_users;
    struct auth_role *roles; /* likewise */
    size_t n_roles;
    struct table tables[AUTH_TABLE_END];
    size_t items_bytes; /* of all users, roles and records in the saved state */
};

/* The bytes of an item in the saved state. */
size_t auth_user_bytes(const struct auth_user *u);
size_t auth_permission_bytes(const struct auth_permission *p);
size_t auth_role_bytes(const struct auth_role *r);
size_t auth_record_bytes(const struct auth_record *r);
size_t auth_grants_bytes(const struct auth_user *u); /* its list of roles */
size_t auth_name_bytes(const char *name);

/* Merge the rights of a user, or of a single role, as far as *steps reach, and take the work off
 * them. Return the rights, which are valid until the next change, or NULL if more steps are needed.
 * An unknown name has no rights. */
const struct rights *auth_user_rights(struct auth *a, const char *user, size_t *steps);
const struct rights *auth_role_rights(struct auth *a, const char *role, size_t *steps);

/* While authentication is on, the user root keeps its role: nobody else could switch it off. */
bool auth_is_manageable(const struct auth *a);
bool auth_permission_is_empty(const struct auth_permission *p);
/* Copies b, and adds a zero byte which its length does not count: a single key with this byte is
 * the end of its span. */
struct bytes auth_bytes_copy(struct bytes b);

#endif
