/* Users and roles are arrays in the order of their names: there are few of them, and they change
 * rarely. */
#include "auth.h"

#include "codec.h"
#include "trust.h"

enum { SECRET_BYTES_MAX = 64 };

struct table {
    struct auth_record *records; /* owned */
    size_t n;
};

struct auth {
    bool is_enabled;
    uint64_t revision;
    uint8_t secret[SECRET_BYTES_MAX];
    size_t secret_len;       /* 0: none */
    struct auth_user *users; /* owned, with all that they contain */
    size_t n_users;
    struct auth_role *roles; /* likewise */
    size_t n_roles;
    struct table tables[AUTH_TABLE_END];
};

/* A state without records keeps the first format. */
enum { FORMAT_USERS = 1, FORMAT_RECORDS = 2 };

/* ---- sorted arrays ---- */

/* Returns the index of the name among n items of a size, each of which begins with its name, or
 * where the name belongs. */
static size_t find(const void *items, size_t n, size_t size, const char *name, bool *ret_found)
{
    size_t low = 0, high = n;

    *ret_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(*(char *const *)((const char *)items + middle * size), name);

        if (order == 0) {
            *ret_found = true;
            return middle;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    return low;
}

/* Makes room for an item at index i. */
static void *insert(void *items, size_t n, size_t size, size_t i)
{
    char *list = xreallocarray(items, n + 1, size);

    decree_assert(i <= n);
    memmove(list + (i + 1) * size, list + i * size, (n - i) * size);
    return list;
}

static void take_out(void *items, size_t n, size_t size, size_t i)
{
    char *list = items;

    decree_assert(i < n);
    memmove(list + i * size, list + (i + 1) * size, (n - i - 1) * size);
}

static struct auth_user *user_named(const struct auth *a, const char *name)
{
    bool found;
    size_t i = find(a->users, a->n_users, sizeof(*a->users), name, &found);

    return found ? &a->users[i] : NULL;
}

static struct auth_role *role_named(const struct auth *a, const char *name)
{
    bool found;
    size_t i = find(a->roles, a->n_roles, sizeof(*a->roles), name, &found);

    return found ? &a->roles[i] : NULL;
}

/* ---- life ---- */

struct auth *auth_new(void)
{
    struct auth *a = xcalloc(1, sizeof(*a));

    a->revision = 1;
    return a;
}

static void forget_rights(struct auth_user *u)
{
    if (u->rights_ != NULL) {
        spans_deinit(&u->rights_->read);
        spans_deinit(&u->rights_->write);
        free(u->rights_);
        u->rights_ = NULL;
    }
}

static void user_deinit(struct auth_user *u)
{
    forget_rights(u);
    for (size_t i = 0; i < u->n_roles; i++) {
        free(u->roles[i]);
    }
    free(u->roles);
    free(u->name);
    free(u->hash);
}

static void permission_deinit(struct auth_permission *p)
{
    free((void *)(uintptr_t)p->key.data);
    free((void *)(uintptr_t)p->range_end.data);
}

static void role_deinit(struct auth_role *r)
{
    for (size_t i = 0; i < r->n_permissions; i++) {
        permission_deinit(&r->permissions[i]);
    }
    free(r->permissions);
    free(r->name);
}

static void record_deinit(struct auth_record *r)
{
    free(r->name);
    free((void *)(uintptr_t)r->value.data);
}

struct auth *auth_free(struct auth *a)
{
    if (a != NULL) {
        for (size_t i = 0; i < a->n_users; i++) {
            user_deinit(&a->users[i]);
        }
        for (size_t i = 0; i < a->n_roles; i++) {
            role_deinit(&a->roles[i]);
        }
        for (struct table *t = a->tables; t < a->tables + AUTH_TABLE_END; t++) {
            for (size_t i = 0; i < t->n; i++) {
                record_deinit(&t->records[i]);
            }
            free(t->records);
        }
        free(a->users);
        free(a->roles);
        explicit_bzero(a->secret, sizeof(a->secret));
        free(a);
    }
    return NULL;
}

bool auth_is_enabled(const struct auth *a)
{
    return a->is_enabled;
}

uint64_t auth_revision(const struct auth *a)
{
    return a->revision;
}

/* While authentication is on, the user root keeps its role: nobody else could switch it off. */
static bool is_manageable(const struct auth *a)
{
    return !a->is_enabled || auth_is_root(a, AUTH_ROOT);
}

static int changed(struct auth *a)
{
    decree_assert(is_manageable(a));
    for (size_t i = 0; i < a->n_users; i++) {
        forget_rights(&a->users[i]);
    }
    a->revision++;
    return 0;
}

/* ---- on and off ---- */

int auth_enable(struct auth *a)
{
    if (auth_find_user(a, AUTH_ROOT) == NULL) {
        return DECREE_EROOT_USER_MISSING;
    }
    if (!auth_is_root(a, AUTH_ROOT)) {
        return DECREE_EROOT_ROLE_MISSING;
    }
    a->is_enabled = true; /* etcd keeps the revision here */
    return 0;
}

int auth_disable(struct auth *a)
{
    if (!a->is_enabled) {
        return 0;
    }
    if (a->tables[AUTH_CA].n > 0) {
        return DECREE_EALWAYS_SECURE; /* anybody could make a token, and become a member */
    }
    a->is_enabled = false;
    auth_forget_secret(a);
    return changed(a);
}

void auth_forget_secret(struct auth *a)
{
    explicit_bzero(a->secret, sizeof(a->secret));
    a->secret_len = 0;
}

int auth_set_secret(struct auth *a, struct bytes secret)
{
    decree_assert(a->secret_len <= sizeof(a->secret));
    if (secret.len == 0 || secret.len > sizeof(a->secret)) {
        return DECREE_EBAD_REQUEST;
    }
    if (a->secret_len == 0) {
        memcpy(a->secret, secret.data, secret.len);
        a->secret_len = secret.len;
    }
    return 0;
}

struct bytes auth_secret(const struct auth *a)
{
    return bytes_make(a->secret, a->secret_len);
}

/* ---- users ---- */

int auth_user_add(struct auth *a, const char *name, const char *hash)
{
    bool found;
    size_t i = find(a->users, a->n_users, sizeof(*a->users), name, &found);

    if (name[0] == '\0') {
        return DECREE_EUSER_EMPTY;
    }
    if (found) {
        return DECREE_EUSER_EXISTS;
    }
    a->users = insert(a->users, a->n_users++, sizeof(*a->users), i);
    a->users[i] = (struct auth_user){.name = xstrdup(name), .hash = xstrdup(hash)};
    decree_assert(i == 0 || strcmp(a->users[i - 1].name, name) < 0);
    return changed(a);
}

int auth_user_delete(struct auth *a, const char *name)
{
    struct auth_user *u = user_named(a, name);

    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    if (join_member_id(name) == 0) {
        auth_record_set(a, AUTH_KEYS, name, (struct bytes){0});
    }
    user_deinit(u);
    take_out(a->users, a->n_users, sizeof(*a->users), (size_t)(u - a->users));
    a->n_users--;
    return changed(a);
}

int auth_user_set_hash(struct auth *a, const char *name, const char *hash)
{
    struct auth_user *u = user_named(a, name);

    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    free(u->hash);
    u->hash = xstrdup(hash);
    return changed(a);
}

int auth_user_grant(struct auth *a, const char *name, const char *role)
{
    struct auth_user *u = user_named(a, name);
    bool found;
    size_t i;

    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    if (strcmp(role, AUTH_ROOT) != 0 && role_named(a, role) == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    i = find(u->roles, u->n_roles, sizeof(*u->roles), role, &found);
    if (found) {
        return 0;
    }
    u->roles = insert(u->roles, u->n_roles++, sizeof(*u->roles), i);
    u->roles[i] = xstrdup(role);
    decree_assert(i == 0 || strcmp(u->roles[i - 1], role) < 0);
    return changed(a);
}

static bool drop_role(struct auth_user *u, const char *role)
{
    bool found;
    size_t i = find(u->roles, u->n_roles, sizeof(*u->roles), role, &found);

    if (found) {
        free(u->roles[i]);
        take_out(u->roles, u->n_roles, sizeof(*u->roles), i);
        u->n_roles--;
    }
    return found;
}

int auth_user_revoke(struct auth *a, const char *name, const char *role)
{
    struct auth_user *u = user_named(a, name);

    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0 && strcmp(role, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (u == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    return drop_role(u, role) ? changed(a) : DECREE_EROLE_NOT_GRANTED;
}

/* ---- roles ---- */

int auth_role_add(struct auth *a, const char *name)
{
    bool found;
    size_t i = find(a->roles, a->n_roles, sizeof(*a->roles), name, &found);

    if (name[0] == '\0') {
        return DECREE_EROLE_EMPTY;
    }
    if (found) {
        return DECREE_EROLE_EXISTS;
    }
    a->roles = insert(a->roles, a->n_roles++, sizeof(*a->roles), i);
    a->roles[i] = (struct auth_role){.name = xstrdup(name)};
    decree_assert(i == 0 || strcmp(a->roles[i - 1].name, name) < 0);
    return changed(a);
}

int auth_role_delete(struct auth *a, const char *name)
{
    struct auth_role *r = role_named(a, name);

    if (a->is_enabled && strcmp(name, AUTH_ROOT) == 0) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    for (size_t i = 0; i < a->n_users; i++) {
        (void)drop_role(&a->users[i], name);
    }
    role_deinit(r);
    take_out(a->roles, a->n_roles, sizeof(*a->roles), (size_t)(r - a->roles));
    a->n_roles--;
    return changed(a);
}

/* Returns the index of the permission for exactly this key and range_end, or where it belongs. */
static size_t find_permission(
    const struct auth_role *r, struct bytes key, struct bytes range_end, bool *ret_found)
{
    size_t i = 0;
    int order = -1;

    for (; i < r->n_permissions; i++) {
        order = bytes_cmp(r->permissions[i].key, key);
        order = order != 0 ? order : bytes_cmp(r->permissions[i].range_end, range_end);
        if (order >= 0) {
            break;
        }
    }
    *ret_found = i < r->n_permissions && order == 0;
    decree_assert(i <= r->n_permissions);
    return i;
}

/* Copies b, and adds a zero byte which its length does not count: a single key with this byte is
 * the end of its span. */
static struct bytes copy(struct bytes b)
{
    uint8_t *data = xmalloc(b.len + 1);

    if (b.len > 0) {
        memcpy(data, b.data, b.len);
    }
    data[b.len] = 0;
    return bytes_make(data, b.len);
}

static bool is_empty(const struct auth_permission *p)
{
    struct key_range range = key_range_parse(p->key, p->range_end);

    return key_range_is_empty(&range);
}

int auth_role_grant(struct auth *a, const char *name, const struct auth_permission *p)
{
    struct auth_role *r = role_named(a, name);
    bool found;
    size_t i;

    if (p->rights == 0) {
        return DECREE_EPERMISSION_NOT_GIVEN;
    }
    if (p->key.len == 0 || is_empty(p)) {
        return DECREE_EINVALID_AUTH_MANAGEMENT;
    }
    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    i = find_permission(r, p->key, p->range_end, &found);
    if (!found) {
        r->permissions = insert(r->permissions, r->n_permissions++, sizeof(*r->permissions), i);
        r->permissions[i] =
            (struct auth_permission){.key = copy(p->key), .range_end = copy(p->range_end)};
    }
    r->permissions[i].rights = p->rights;
    return changed(a);
}

int auth_role_revoke(struct auth *a, const char *name, struct bytes key, struct bytes range_end)
{
    struct auth_role *r = role_named(a, name);
    bool found;
    size_t i;

    if (r == NULL) {
        return DECREE_EROLE_NOT_FOUND;
    }
    i = find_permission(r, key, range_end, &found);
    if (!found) {
        return DECREE_EPERMISSION_NOT_GRANTED;
    }
    permission_deinit(&r->permissions[i]);
    take_out(r->permissions, r->n_permissions, sizeof(*r->permissions), i);
    r->n_permissions--;
    return changed(a);
}

/* ---- records ---- */

const struct auth_record *auth_records(const struct auth *a, enum auth_table table, size_t *ret_n)
{
    *ret_n = a->tables[table].n;
    return a->tables[table].records;
}

struct bytes auth_record(const struct auth *a, enum auth_table table, const char *name)
{
    const struct table *t = &a->tables[table];
    bool found;
    size_t i = find(t->records, t->n, sizeof(*t->records), name, &found);

    return found ? t->records[i].value : (struct bytes){0};
}

void auth_record_set(struct auth *a, enum auth_table table, const char *name, struct bytes value)
{
    struct table *t = &a->tables[table];
    bool found;
    size_t i = find(t->records, t->n, sizeof(*t->records), name, &found);

    if (found) {
        decree_assert(t->records[i].name != name);
        record_deinit(&t->records[i]);
        take_out(t->records, t->n--, sizeof(*t->records), i);
    }
    if (value.len > 0) {
        t->records = insert(t->records, t->n++, sizeof(*t->records), i);
        t->records[i] = (struct auth_record){.name = xstrdup(name), .value = copy(value)};
    }
}

void auth_set_revision(struct auth *a, uint64_t revision)
{
    a->revision = revision;
}

/* ---- log entries ---- */

static const char *text(const char *s)
{
    return s != NULL ? s : "";
}

static bool has_room(const struct auth *a, const struct auth_change *c)
{
    size_t more = strlen(text(c->name)) + strlen(text(c->role)) + strlen(text(c->hash)) +
        c->key.len + c->range_end.len + c->secret.len;
    _cleanup_strbuf_ struct strbuf state = {0};

    auth_save(a, &state);
    return state.len + more <= AUTH_BYTES_MAX;
}

static bool takes_room(enum auth_action action)
{
    return action == AUTH_USER_ADD || action == AUTH_USER_SET_HASH || action == AUTH_USER_GRANT ||
        action == AUTH_ROLE_ADD || action == AUTH_ROLE_GRANT || action == AUTH_TOKEN_ADD ||
        action == AUTH_REGISTER;
}

int auth_apply(struct auth *a, const struct auth_change *c)
{
    const char *name = text(c->name), *role = text(c->role);

    if (takes_room(c->action) && !has_room(a, c)) {
        return DECREE_ENO_SPACE;
    }
    switch (c->action) {
    case AUTH_ENABLE:
        return auth_enable(a);
    case AUTH_DISABLE:
        return auth_disable(a);
    case AUTH_SET_SECRET:
        return auth_set_secret(a, c->secret);
    case AUTH_USER_ADD:
        return auth_user_add(a, name, text(c->hash));
    case AUTH_USER_DELETE:
        return auth_user_delete(a, name);
    case AUTH_USER_SET_HASH:
        return auth_user_set_hash(a, name, text(c->hash));
    case AUTH_USER_GRANT:
        return auth_user_grant(a, name, role);
    case AUTH_USER_REVOKE:
        return auth_user_revoke(a, name, role);
    case AUTH_ROLE_ADD:
        return auth_role_add(a, role);
    case AUTH_ROLE_DELETE:
        return auth_role_delete(a, role);
    case AUTH_ROLE_GRANT:
        return auth_role_grant(a, role,
            &(struct auth_permission){
                .rights = c->rights, .key = c->key, .range_end = c->range_end});
    case AUTH_ROLE_REVOKE:
        return auth_role_revoke(a, role, c->key, c->range_end);
    case AUTH_CA_SET:
    case AUTH_TOKEN_ADD:
    case AUTH_TOKEN_DELETE:
    case AUTH_REGISTER:
        return trust_apply(a,
            &(struct auth_change){
                .action = c->action, .name = name, .hash = text(c->hash), .secret = c->secret});
    case AUTH_ACTION_END:
        break;
    }
    return DECREE_EBAD_REQUEST;
}

/* ---- questions ---- */

const struct auth_user *auth_users(const struct auth *a, size_t *ret_n)
{
    *ret_n = a->n_users;
    return a->users;
}

const struct auth_role *auth_roles(const struct auth *a, size_t *ret_n)
{
    *ret_n = a->n_roles;
    return a->roles;
}

const struct auth_user *auth_find_user(const struct auth *a, const char *name)
{
    return user_named(a, name);
}

const struct auth_role *auth_find_role(const struct auth *a, const char *name)
{
    return role_named(a, name);
}

bool auth_has_role(const struct auth *a, const char *user, const char *role)
{
    const struct auth_user *u = auth_find_user(a, user);

    for (size_t i = 0; u != NULL && i < u->n_roles; i++) {
        if (strcmp(u->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

bool auth_is_root(const struct auth *a, const char *user)
{
    return auth_has_role(a, user, AUTH_ROOT);
}

static struct span span_of_permission(const struct auth_permission *p)
{
    struct key_range r = key_range_parse(p->key, p->range_end);

    return (struct span){.start = p->key,
        .end = r.kind == KEY_SINGLE ? bytes_make(p->key.data, p->key.len + 1) : r.end,
        .is_open = r.kind == KEY_FROM};
}

const struct auth_rights *auth_rights(struct auth *a, const char *user)
{
    struct auth_user *u = user_named(a, user);

    if (u == NULL || u->rights_ != NULL) {
        return u != NULL ? u->rights_ : NULL;
    }
    u->rights_ = xcalloc(1, sizeof(*u->rights_));
    for (size_t i = 0; i < u->n_roles; i++) {
        const struct auth_role *r = role_named(a, u->roles[i]);

        for (size_t j = 0; r != NULL && j < r->n_permissions; j++) {
            struct span span = span_of_permission(&r->permissions[j]);

            if ((r->permissions[j].rights & AUTH_READ) != 0) {
                spans_add(&u->rights_->read, &span);
            }
            if ((r->permissions[j].rights & AUTH_WRITE) != 0) {
                spans_add(&u->rights_->write, &span);
            }
        }
    }
    spans_merge(&u->rights_->read);
    spans_merge(&u->rights_->write);
    return u->rights_;
}

/* ---- state ---- */

static bool is_new(const struct auth *a)
{
    return a->revision == 1 && !a->is_enabled && a->secret_len == 0;
}

static void save_table(const struct table *t, struct strbuf *out)
{
    enc_varint(out, t->n);
    for (size_t i = 0; i < t->n; i++) {
        enc_bytes(out, bytes_str(t->records[i].name));
        enc_bytes(out, t->records[i].value);
    }
}

static bool has_records(const struct auth *a)
{
    return a->tables[AUTH_KEYS].n + a->tables[AUTH_TOKENS].n + a->tables[AUTH_CA].n > 0;
}

void auth_save(const struct auth *a, struct strbuf *out)
{
    if (is_new(a)) {
        return;
    }
    enc_u8(out, has_records(a) ? FORMAT_RECORDS : FORMAT_USERS);
    enc_u8(out, a->is_enabled);
    enc_u64(out, a->revision);
    enc_bytes(out, auth_secret(a));
    enc_varint(out, a->n_users);
    for (size_t i = 0; i < a->n_users; i++) {
        const struct auth_user *u = &a->users[i];

        enc_bytes(out, bytes_str(u->name));
        enc_bytes(out, bytes_str(u->hash));
        enc_varint(out, u->n_roles);
        for (size_t j = 0; j < u->n_roles; j++) {
            enc_bytes(out, bytes_str(u->roles[j]));
        }
    }
    enc_varint(out, a->n_roles);
    for (size_t i = 0; i < a->n_roles; i++) {
        const struct auth_role *r = &a->roles[i];

        enc_bytes(out, bytes_str(r->name));
        enc_varint(out, r->n_permissions);
        for (size_t j = 0; j < r->n_permissions; j++) {
            enc_u8(out, (uint8_t)r->permissions[j].rights);
            enc_bytes(out, r->permissions[j].key);
            enc_bytes(out, r->permissions[j].range_end);
        }
    }
    for (size_t i = 0; has_records(a) && i < AUTH_TABLE_END; i++) {
        save_table(&a->tables[i], out);
    }
}

void auth_save_backup(const struct auth *a, struct strbuf *out)
{
    struct auth harmless = *a;

    auth_forget_secret(&harmless);
    harmless.tables[AUTH_TOKENS].n = harmless.tables[AUTH_CA].n = 0;
    auth_save(&harmless, out);
}

/* Yields a new string. NUL bytes are corrupt, and so is a name out of order. */
static char *load_name(struct dec *d, const char *last)
{
    struct bytes b = dec_bytes(d);
    char *name = xstrndup(b.len > 0 ? (const char *)b.data : "", b.len);

    d->bad = d->bad || strlen(name) != b.len || (last != NULL && strcmp(last, name) >= 0);
    return name;
}

static void load_user(struct dec *d, struct auth *a)
{
    const char *last = a->n_users > 0 ? a->users[a->n_users - 1].name : NULL;
    struct auth_user u = {.name = load_name(d, last), .hash = load_name(d, NULL)};
    uint64_t n = dec_varint(d);

    while (u.n_roles < n && !d->bad) {
        u.roles = xreallocarray(u.roles, u.n_roles + 1, sizeof(*u.roles));
        u.roles[u.n_roles] = load_name(d, u.n_roles > 0 ? u.roles[u.n_roles - 1] : NULL);
        u.n_roles++;
    }
    a->users = xreallocarray(a->users, a->n_users + 1, sizeof(*a->users));
    a->users[a->n_users++] = u;
}

static void load_role(struct dec *d, struct auth *a)
{
    const char *last = a->n_roles > 0 ? a->roles[a->n_roles - 1].name : NULL;
    struct auth_role r = {.name = load_name(d, last)};
    uint64_t n = dec_varint(d);

    while (r.n_permissions < n && !d->bad) {
        struct auth_permission p = {.rights = dec_u8(d)};
        bool found;

        p.key = dec_bytes(d);
        p.range_end = dec_bytes(d);
        d->bad = d->bad || p.rights == 0 || p.rights > (AUTH_READ | AUTH_WRITE) || p.key.len == 0 ||
            is_empty(&p) || find_permission(&r, p.key, p.range_end, &found) != r.n_permissions ||
            found;
        r.permissions = xreallocarray(r.permissions, r.n_permissions + 1, sizeof(*r.permissions));
        r.permissions[r.n_permissions++] = (struct auth_permission){
            .rights = p.rights, .key = copy(p.key), .range_end = copy(p.range_end)};
    }
    a->roles = xreallocarray(a->roles, a->n_roles + 1, sizeof(*a->roles));
    a->roles[a->n_roles++] = r;
}

static void load_table(struct dec *d, struct auth *a, enum auth_table table)
{
    const struct table *t = &a->tables[table];
    uint64_t n = dec_varint(d);

    while (t->n < n && !d->bad) {
        _cleanup_free_ char *name = load_name(d, t->n > 0 ? t->records[t->n - 1].name : NULL);
        struct bytes value = dec_bytes(d);

        d->bad = d->bad || value.len == 0;
        auth_record_set(a, table, name, value);
    }
}

struct auth *auth_load(struct bytes saved)
{
    struct auth *a = auth_new();
    struct dec d = dec_make(saved);
    uint8_t format = dec_u8(&d);
    struct bytes secret;
    uint64_t n;

    if (saved.len == 0) {
        return a;
    }
    d.bad = format != FORMAT_USERS && format != FORMAT_RECORDS;
    a->is_enabled = dec_u8(&d) != 0;
    a->revision = dec_u64(&d);
    secret = dec_bytes(&d);
    d.bad = d.bad || (secret.len != 0 && auth_set_secret(a, secret) < 0);
    n = dec_varint(&d);
    while (a->n_users < n && !d.bad) {
        load_user(&d, a);
    }
    n = dec_varint(&d);
    while (a->n_roles < n && !d.bad) {
        load_role(&d, a);
    }
    for (int i = 0; format == FORMAT_RECORDS && i < AUTH_TABLE_END; i++) {
        load_table(&d, a, (enum auth_table)i);
    }
    return dec_done(&d) && a->revision > 0 && is_manageable(a) ? a : auth_free(a);
}
