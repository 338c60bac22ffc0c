/* Users, roles and permissions as in etcd: the replicated part of authentication. A pure core: no
 * clock, no random numbers, no hashing of passwords. Each member applies the same changes in the
 * same order, and so has the same state; a snapshot contains it.
 *
 * A permission allows a role to read or write a range of keys. A user has the
 * permissions of all its roles. The role `root` allows everything.
 *
 * Each change increases the revision. A request is checked under some revision, and again when its
 * entry is applied; in between the answer may have changed. */
#ifndef DECREE_STORE_AUTH_AUTH_H
#define DECREE_STORE_AUTH_AUTH_H

#include "buf.h"
#include "err.h"
#include "spans.h"

#define AUTH_ROOT "root" /* the user, and the role, with all rights */

enum auth_right { AUTH_READ = 1, AUTH_WRITE = 2 }; /* a set of bits */

struct auth;

/* The state of a new cluster: no users, no roles, not enabled, revision 1. */
struct auth *auth_new(void);
/* NULL is accepted; returns NULL. */
struct auth *auth_free(struct auth *a);

bool auth_is_enabled(const struct auth *a);
uint64_t auth_revision(const struct auth *a);

/* ---- changes ----
 *
 * Return 0, or the error that etcd returns; nothing is changed then. Names and keys are copied. */

/* DECREE_EROOT_USER_MISSING or DECREE_EROOT_ROLE_MISSING: nobody could switch it off again. */
int auth_enable(struct auth *a);
int auth_disable(struct auth *a);

/* Members sign tokens with the secret. All members need the same; backups leave it out, so they
 * open no running cluster. Does nothing if there is a secret. auth_disable forgets the secret, and
 * so ends all tokens. Increases no revision: no user and no right changes. */
int auth_set_secret(struct auth *a, struct bytes secret);

/* hash: of the password, in crypt(3)'s form; "" for a user without a password, who can only use a
 * certificate. */
int auth_user_add(struct auth *a, const char *name, const char *hash);
int auth_user_delete(struct auth *a, const char *name);
int auth_user_set_hash(struct auth *a, const char *name, const char *hash);
int auth_user_grant(struct auth *a, const char *name, const char *role);
int auth_user_revoke(struct auth *a, const char *name, const char *role);

int auth_role_add(struct auth *a, const char *name);
int auth_role_delete(struct auth *a, const char *name);
/* Replaces the rights of a permission with the same key and range_end. */
int auth_role_grant(struct auth *a, const char *name, const struct auth_permission *p);
int auth_role_revoke(struct auth *a, const char *name, struct bytes key, struct bytes range_end);

/* All users, roles and records together. A snapshot sends them to a member in one frame,
 * with the members. A joined host takes 0.4 KB; with a long name and five prefixes, 1.1 KB. */
enum { AUTH_BYTES_MAX = 4 << 20, AUTH_LARGE_BYTES_MAX = 16 << 20 };
/* Does a host join a state that is nearly full, and not yet large? */
bool auth_needs_enlarging(const struct auth *a, const struct auth_change *c);
/* Makes the state large for good, which version 0.1.0 cannot load. The larger limit holds, and a
 * further host takes about 70 bytes and four times its name (host_role.c). */
void auth_enlarge(struct auth *a);
/* A change moves a list in one piece, and the JSON of a name is made in one piece. err.h repeats
 * these numbers. */
enum { AUTH_NAME_BYTES_MAX = 8192, AUTH_NAMES_MAX = 16384, AUTH_PERMISSIONS_MAX = 32768 };
/* Checks these limits: 0, DECREE_EAUTH_NAME_TOO_LONG or DECREE_ETOO_MANY_AUTH_ITEMS. That happens
 * before a change enters the log, since older members have no such limits. */
int auth_admit(const struct auth *a, const struct auth_change *c);
/* The change of a log entry: calls one of the functions above. DECREE_ENO_SPACE beyond
 * AUTH_BYTES_MAX. */
int auth_apply(struct auth *a, const struct auth_change *c);

/* ---- questions ---- */

/* Empty if there is none. Valid until the next change. */
struct bytes auth_secret(const struct auth *a);

struct auth_user {
    char *name;
    char *hash;   /* "": no password */
    char **roles; /* ascending */
    size_t n_roles;
    size_t roles_bytes_;    /* in the saved state */
    struct rights *rights_; /* of all its roles; NULL: nobody has asked yet */
};

struct auth_role {
    char *name;
    struct auth_permission *permissions; /* ascending by key and range_end */
    size_t n_permissions;
    size_t permissions_bytes_; /* in the saved state */
    struct rights *rights_;    /* of this role alone; NULL: nobody has asked yet */
    bool is_in_rights_;        /* the rights_ of a user may point into the permissions */
    uint32_t profile_;         /* host_role.c; 0: none */
};

/* All users and roles, ascending by name. Valid until the next change. The role of a host may lack
 * its permissions here; auth_find_role has them. */
const struct auth_user *auth_users(const struct auth *a, size_t *ret_n);
const struct auth_role *auth_roles(const struct auth *a, size_t *ret_n);
/* NULL if there is none. */
const struct auth_user *auth_find_user(const struct auth *a, const char *name);
const struct auth_role *auth_find_role(const struct auth *a, const char *name);
/* Returns the index of the permission for exactly this key and range_end, or where it belongs. */
size_t auth_permission_find(
    const struct auth_role *r, struct bytes key, struct bytes range_end, bool *ret_found);
bool auth_has_role(const struct auth *a, const char *user, const char *role);
/* Whether the user has the role `root`. */
bool auth_is_root(const struct auth *a, const char *user);

/* ---- for trust.h, which keeps its state here ---- */

enum auth_table {
    AUTH_KEYS, /* by common name; a user's record is deleted with the user */
    AUTH_TOKENS,
    AUTH_CA,       /* while it has a record, authentication stays on */
    AUTH_PROFILES, /* only in a large state */
    AUTH_TABLE_END,
};

struct auth_record {
    char *name;
    struct bytes value; /* never empty */
};

/* Ascending by name. Valid until the next change. */
const struct auth_record *auth_records(const struct auth *a, enum auth_table table, size_t *ret_n);
/* Empty if there is none. */
struct bytes auth_record(const struct auth *a, enum auth_table table, const char *name);
/* An empty value deletes the record. Neither function changes the revision. */
void auth_record_set(struct auth *a, enum auth_table table, const char *name, struct bytes value);
void auth_forget_secret(struct auth *a);

/* ---- state ---- */

/* Appends the complete state. Equal states have equal bytes, and the state of auth_new has none. */
void auth_save(const struct auth *a, struct strbuf *out);
/* The bytes that auth_save appends, in constant time. */
size_t auth_saved_bytes(const struct auth *a);

/* For a backup: without the secret, the tokens for joining and the CA. */
void auth_save_backup(const struct auth *a, struct strbuf *out);
/* The hash of the saved state, for comparisons between members; 0 for the state of auth_new. */
uint64_t auth_hash(const struct auth *a);
/* Both for the state as a relay has it (trust_ca_hide_key). */
void auth_save_keyless(const struct auth *a, struct strbuf *out);
uint64_t auth_hash_keyless(const struct auth *a);
typedef void auth_saver(const struct auth *a, struct strbuf *out);

/* Returns the state, or NULL if the bytes are corrupt. */
struct auth *auth_load(struct bytes saved);

#endif
