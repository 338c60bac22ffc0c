/* The state as bytes, for snapshots, backups and the comparison of members:
 *
 *     u8 format | u8 enabled | u64 revision | secret | users | roles | tables of records
 *
 * Each list begins with its length and ascends, so equal states have equal bytes. Loaded bytes are
 * untrusted: a list out of order is corrupt. */
#include "auth_internal.h"
#include "codec.h"
#include "crc32c.h"
#include "trust.h"

/* A state without records keeps the first format. */
enum { FORMAT_USERS = 1, FORMAT_RECORDS = 2, FORMAT_LARGE = 3 };
/* In place of a number of permissions, which is never so high: a u32 with the profile follows. */
enum { HAS_PROFILE = AUTH_LARGE_BYTES_MAX };

/* ---- saving ---- */

static bool has_records(const struct auth *a)
{
    size_t n = a->tables[AUTH_KEYS].n + a->tables[AUTH_TOKENS].n + a->tables[AUTH_CA].n;

    decree_assert(n <= a->items_bytes);
    return n > 0;
}

static uint8_t format_of(const struct auth *a)
{
    return a->is_large ? FORMAT_LARGE : has_records(a) ? FORMAT_RECORDS : FORMAT_USERS;
}

static size_t tables_in(uint8_t format)
{
    return format == FORMAT_LARGE ? AUTH_TABLE_END : format == FORMAT_RECORDS ? AUTH_PROFILES : 0;
}

static void save_user(const struct auth_user *u, struct strbuf *out)
{
    enc_bytes(out, bytes_str(u->name));
    enc_bytes(out, bytes_str(u->hash));
    enc_varint(out, u->n_roles);
    for (size_t i = 0; i < u->n_roles; i++) {
        enc_bytes(out, bytes_str(u->roles[i]));
    }
}

static void save_role(const struct auth_role *r, struct strbuf *out)
{
    enc_bytes(out, bytes_str(r->name));
    if (r->profile_ != 0) {
        enc_varint(out, HAS_PROFILE);
        enc_u32(out, r->profile_);
        return;
    }
    enc_varint(out, r->n_permissions);
    for (size_t i = 0; i < r->n_permissions; i++) {
        enc_u8(out, (uint8_t)r->permissions[i].rights);
        enc_bytes(out, r->permissions[i].key);
        enc_bytes(out, r->permissions[i].range_end);
    }
}

static void save_table(const struct table *t, struct strbuf *out)
{
    enc_varint(out, t->n);
    for (size_t i = 0; i < t->n; i++) {
        enc_bytes(out, bytes_str(t->records[i].name));
        enc_bytes(out, t->records[i].value);
    }
}

void auth_save(const struct auth *a, struct strbuf *out)
{
    size_t bytes = auth_saved_bytes(a), end = out->len + bytes;

    decree_assert(auth_is_manageable(a)); /* else auth_load refuses the bytes */
    if (bytes == 0) {
        return; /* the state of auth_new */
    }
    (void)strbuf_reserve(out, bytes);
    enc_u8(out, format_of(a));
    enc_u8(out, a->is_enabled);
    enc_u64(out, a->revision);
    enc_bytes(out, auth_secret(a));
    enc_varint(out, a->n_users);
    for (size_t i = 0; i < a->n_users; i++) {
        save_user(&a->users[i], out);
    }
    enc_varint(out, a->n_roles);
    for (size_t i = 0; i < a->n_roles; i++) {
        save_role(&a->roles[i], out);
    }
    for (size_t i = 0; i < tables_in(format_of(a)); i++) {
        save_table(&a->tables[i], out);
    }
    decree_assert(out->len == end); /* else members could differ about AUTH_BYTES_MAX */
}

void auth_save_keyless(const struct auth *a, struct strbuf *out)
{
    _cleanup_buf_ struct buf *ca = buf_copy(auth_record(a, AUTH_CA, ""));
    struct auth_record record = {.name = (char[]){""}, .value = buf_bytes(ca)};
    struct auth keyless = *a; /* a view, which owns nothing */

    if (ca->len > 0 && a->tables[AUTH_CA].n == 1) {
        trust_ca_hide_key(ca->data, ca->len);
        keyless.tables[AUTH_CA].records = &record;
    }
    auth_save(&keyless, out);
}

/* Two CRCs of all bytes. The second begins with the result of the first. */
static uint64_t hash_saved(const struct auth *a, auth_saver *save)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    uint32_t low;

    save(a, &saved);
    low = crc32c(0, saved.data, saved.len);
    return (uint64_t)crc32c(low, saved.data, saved.len) << 32 | low;
}

uint64_t auth_hash(const struct auth *a)
{
    return hash_saved(a, auth_save);
}

uint64_t auth_hash_keyless(const struct auth *a)
{
    return hash_saved(a, auth_save_keyless);
}

static void omit_table(struct auth *copy, enum auth_table table)
{
    for (struct table *t = &copy->tables[table]; t->n > 0; t->n--) {
        copy->items_bytes -= auth_record_bytes(&t->records[t->n - 1]);
    }
    decree_assert(copy->items_bytes >= copy->n_users + copy->n_roles);
}

void auth_save_backup(const struct auth *a, struct strbuf *out)
{
    struct auth harmless = *a; /* a view, which owns nothing */
    struct auth_record roots = {
        .name = (char[]){TRUST_SAVED_CA}, .value = bytes_str(trust_ca(a).roots)};

    auth_forget_secret(&harmless);
    omit_table(&harmless, AUTH_TOKENS);
    omit_table(&harmless, AUTH_CA);
    if (roots.value.len > 0) {
        harmless.tables[AUTH_TOKENS].records = &roots;
        harmless.tables[AUTH_TOKENS].n = 1;
        harmless.items_bytes += auth_record_bytes(&roots);
    }
    decree_assert(harmless.items_bytes <= a->items_bytes);
    auth_save(&harmless, out);
}

/* ---- sizes ---- */

static size_t varint_bytes(size_t v)
{
    decree_assert(v <= UINT32_MAX);
    return v < 0x80 ? 1 : 1 + varint_bytes(v >> 7);
}

static size_t field_bytes(size_t len)
{
    decree_assert(len <= UINT32_MAX); /* so sums cannot overflow */
    return varint_bytes(len) + len;
}

size_t auth_name_bytes(const char *name)
{
    decree_assert(name != NULL);
    return field_bytes(strlen(name));
}

size_t auth_user_bytes(const struct auth_user *u)
{
    decree_assert(u->roles_bytes_ >= u->n_roles);
    return auth_name_bytes(u->name) + auth_name_bytes(u->hash) + auth_grants_bytes(u);
}

size_t auth_grants_bytes(const struct auth_user *u)
{
    decree_assert(u->roles != NULL || u->n_roles == 0);
    return varint_bytes(u->n_roles) + u->roles_bytes_;
}

size_t auth_permission_bytes(const struct auth_permission *p)
{
    decree_assert(p->key.len > 0);
    return 1 + field_bytes(p->key.len) + field_bytes(p->range_end.len);
}

size_t auth_role_bytes(const struct auth_role *r)
{
    decree_assert(r->permissions != NULL || r->n_permissions == 0);
    return field_bytes(strlen(r->name)) +
        (r->profile_ != 0 ? varint_bytes(HAS_PROFILE) + sizeof(r->profile_)
                          : varint_bytes(r->n_permissions) + r->permissions_bytes_);
}

size_t auth_record_bytes(const struct auth_record *r)
{
    decree_assert(r->name != NULL);
    return field_bytes(strlen(r->name)) + field_bytes(r->value.len);
}

size_t auth_saved_bytes(const struct auth *a)
{
    size_t n = 2 + sizeof(a->revision) + field_bytes(a->secret_len) + varint_bytes(a->n_users) +
        varint_bytes(a->n_roles);

    decree_assert(a->items_bytes >= a->n_users + a->n_roles);
    for (size_t i = 0; i < tables_in(format_of(a)); i++) {
        n += varint_bytes(a->tables[i].n);
    }
    return a->revision == 1 && !a->is_enabled && a->secret_len == 0 ? 0 : n + a->items_bytes;
}

/* ---- loading ---- */

/* Yields a new string. NUL bytes are corrupt, and so is a name out of order. */
static char *load_name(struct dec *d, const char *last)
{
    struct bytes b = dec_bytes(d);
    char *name = xstrndup(b.len > 0 ? (const char *)b.data : "", b.len);

    decree_assert(strlen(name) <= b.len);
    d->bad = d->bad || strlen(name) != b.len || (last != NULL && strcmp(last, name) >= 0);
    return name;
}

static void load_user(struct dec *d, struct auth *a)
{
    const char *last = a->n_users > 0 ? a->users[a->n_users - 1].name : NULL;
    struct auth_user u = {.name = load_name(d, last), .hash = load_name(d, NULL)};
    uint64_t n = dec_varint(d);

    while (u.n_roles < n && !d->bad) {
        u.roles = xgrow_list(u.roles, u.n_roles, sizeof(*u.roles));
        u.roles[u.n_roles] = load_name(d, u.n_roles > 0 ? u.roles[u.n_roles - 1] : NULL);
        u.roles_bytes_ += auth_name_bytes(u.roles[u.n_roles++]);
    }
    decree_assert(d->bad || u.n_roles == n);
    LIST_ADD(a->users, a->n_users) = u;
    a->items_bytes += auth_user_bytes(&u);
}

static void load_role(struct dec *d, struct auth *a)
{
    const char *last = a->n_roles > 0 ? a->roles[a->n_roles - 1].name : NULL;
    struct auth_role r = {.name = load_name(d, last)};
    uint64_t n = dec_varint(d);

    if (a->is_large && n == HAS_PROFILE) {
        r.profile_ = dec_u32(d);
        d->bad = d->bad || r.profile_ == 0;
        n = 0;
    }
    while (r.n_permissions < n && !d->bad) {
        struct auth_permission p = {.rights = dec_u8(d)};
        bool found;

        p.key = dec_bytes(d);
        p.range_end = dec_bytes(d);
        d->bad = d->bad || p.rights == 0 || p.rights > (AUTH_READ | AUTH_WRITE) || p.key.len == 0 ||
            auth_permission_is_empty(&p) ||
            auth_permission_find(&r, p.key, p.range_end, &found) != r.n_permissions || found;
        LIST_ADD(r.permissions, r.n_permissions) = (struct auth_permission){.rights = p.rights,
            .key = auth_bytes_copy(p.key),
            .range_end = auth_bytes_copy(p.range_end)};
    }
    decree_assert(d->bad || r.n_permissions == n);
    for (size_t i = 0; i < r.n_permissions && !d->bad; i++) {
        r.permissions_bytes_ += auth_permission_bytes(&r.permissions[i]);
    }
    LIST_ADD(a->roles, a->n_roles) = r;
    a->items_bytes += auth_role_bytes(&r);
}

static void load_table(struct dec *d, struct auth *a, enum auth_table table)
{
    struct table *t = &a->tables[table];
    uint64_t n = dec_varint(d);

    decree_assert(t->n == 0);
    while (t->n < n && !d->bad) {
        _cleanup_free_ char *name = load_name(d, t->n > 0 ? t->records[t->n - 1].name : NULL);
        struct bytes value = dec_bytes(d);

        d->bad = d->bad || value.len == 0;
        if (!d->bad) {
            LIST_ADD(t->records, t->n) =
                (struct auth_record){TAKE_PTR(name), auth_bytes_copy(value)};
            a->items_bytes += auth_record_bytes(&t->records[t->n - 1]);
        }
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
    d.bad = format < FORMAT_USERS || format > FORMAT_LARGE;
    a->is_large = format == FORMAT_LARGE;
    a->is_enabled = dec_u8(&d) != 0;
    a->revision = dec_u64(&d);
    secret = dec_bytes(&d);
    d.bad = d.bad || (secret.len != 0 && auth_set_secret(a, secret) < 0);
    decree_assert(d.bad || a->secret_len == secret.len);
    n = dec_varint(&d);
    while (a->n_users < n && !d.bad) {
        load_user(&d, a);
    }
    n = dec_varint(&d);
    while (a->n_roles < n && !d.bad) {
        load_role(&d, a);
    }
    for (size_t i = 0; i < tables_in(format); i++) {
        load_table(&d, a, (enum auth_table)i);
    }
    return dec_done(&d) && a->revision > 0 && auth_is_manageable(a) ? a : auth_free(a);
}
