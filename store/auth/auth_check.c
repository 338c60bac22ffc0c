#include "auth_check.h"

#include "plan_keys.h"
#include "scope.h"

struct check {
    const struct auth_rights *rights; /* NULL: everything is allowed */
    const struct auth_keyspace *keyspace;
    bool is_denied;
    int64_t *leases; /* owned; named by the puts of the request, with repetitions */
    size_t n_leases, cap_leases;
};

static const struct auth_rights no_rights;

static struct check begin(struct auth *a, const char *user, const struct auth_keyspace *keyspace)
{
    const struct auth_rights *rights = &no_rights;

    decree_assert(user != NULL || !auth_is_enabled(a));
    if (!auth_is_enabled(a) || auth_is_root(a, user)) {
        rights = NULL;
    } else if (auth_rights(a, user) != NULL) {
        rights = auth_rights(a, user);
    }
    return (struct check){.rights = rights, .keyspace = keyspace};
}

static int end(const struct check *c)
{
    decree_assert(c->rights != NULL || !c->is_denied);
    return c->is_denied ? DECREE_EPERMISSION_DENIED : 0;
}

/* ---- the secrets of plans (plan_keys.h) ---- */

static void need_range(struct check *c, unsigned rights, struct bytes key, struct bytes range_end);

static bool is_proposed(struct bytes key, struct bytes range_end)
{
    decree_assert(key.len != 0);
    return bytes_starts_with(key, BYTES_LITERAL(PLAN_VALUES "/")) &&
        (range_end.len == 0 || bytes_starts_with(range_end, BYTES_LITERAL(PLAN_VALUES "/")) ||
            bytes_eq(range_end, BYTES_LITERAL(PLAN_VALUES "0")));
}

static struct bytes real_key(struct bytes proposed)
{
    const size_t n = strlen(PLAN_VALUES);

    decree_assert(proposed.len == 0 || bytes_starts_with(proposed, bytes_str(PLAN_VALUES)));
    return proposed.len > n ? bytes_make(proposed.data + n, proposed.len - n) : proposed;
}

/* The key of a diff names the keys that the diff may show. */
static void need_sources(struct check *c, struct bytes key)
{
    const uint8_t *stop = key.data + key.len, *nul;

    decree_assert(bytes_starts_with(key, BYTES_LITERAL(PLAN_DIFFS)));
    while (!c->is_denied && (nul = memrchr(key.data, 0, (size_t)(stop - key.data))) != NULL) {
        struct bytes source = bytes_make(nul + 1, (size_t)(stop - nul - 1));
        _cleanup_strbuf_ struct strbuf source_end = {0};

        if (stop[-1] == '/') {
            scope_end(source, &source_end);
        }
        c->is_denied = !bytes_starts_with(source, BYTES_LITERAL("/"));
        need_range(c, AUTH_READ, source, strbuf_bytes(&source_end));
        stop = nul;
    }
}

/* A right for the prefix _decree/ must not show the values of other keys. */
static void need_secrets(struct check *c, const struct key_range *r, struct bytes key)
{
    decree_assert(c->rights != NULL);
    if (r->kind == KEY_SINGLE && bytes_starts_with(key, BYTES_LITERAL(PLAN_DIFFS))) {
        need_sources(c, key);
    } else if (bytes_starts_with(key, BYTES_LITERAL(PLAN_SECRETS)) ||
        key_range_contains(r, BYTES_LITERAL(PLAN_SECRETS))) {
        need_range(c, AUTH_READ, BYTES_LITERAL("/"), BYTES_LITERAL("0"));
    }
}

/* ---- the visitor ---- */

static bool overlaps_markers(const struct span *s)
{
    decree_assert(s->start.len != 0);
    return bytes_cmp(s->start, BYTES_LITERAL(V2_MARKERS_END)) < 0 &&
        span_goes_on_to(s, BYTES_LITERAL(V2_MARKERS));
}

static void need_range(struct check *c, unsigned rights, struct bytes key, struct bytes range_end)
{
    struct key_range range;
    struct span span;

    decree_assert(rights != 0 && (rights & ~(unsigned)(AUTH_READ | AUTH_WRITE)) == 0);
    if (c->rights == NULL || c->is_denied) {
        return;
    }
    if (is_proposed(key, range_end)) {
        key = real_key(key);
        range_end = real_key(range_end);
    }
    range = key_range_parse(key, range_end);
    span = span_of(&range);
    c->is_denied = ((rights & AUTH_READ) != 0 && !spans_cover(&c->rights->read, &span)) ||
        ((rights & AUTH_WRITE) != 0 && !spans_cover(&c->rights->write, &span));
    if ((rights & AUTH_READ) != 0) {
        need_secrets(c, &range, key);
    }
    if ((rights & AUTH_WRITE) != 0 && overlaps_markers(&span)) {
        /* A new marker can give any directory a TTL, and so delete its keys. A deleted marker takes
         * an empty directory or a TTL with it. */
        need_range(c, AUTH_WRITE, BYTES_LITERAL("/"), BYTES_LITERAL("0"));
    }
}

/* ---- leases ---- */

/* The key has passed need_range, and so would all keys from there up to *ret_next. False: so would
 * all later keys. */
static bool next_in_doubt(
    const struct check *c, unsigned rights, struct bytes key, struct strbuf *ret_next)
{
    const struct spans *spans = rights == AUTH_READ ? &c->rights->read : &c->rights->write;
    /* Keys with this prefix need the rights of other keys. */
    struct bytes special = bytes_str(rights == AUTH_READ ? PLAN_SECRETS : PLAN_VALUES "/");
    struct bytes prefix = {0}, limit = {0};
    struct span span;

    decree_assert(!c->is_denied);
    if (is_proposed(key, (struct bytes){0})) {
        prefix = BYTES_LITERAL(PLAN_VALUES);
        key = real_key(key);
        limit = BYTES_LITERAL("0");
    } else if (bytes_starts_with(key, special)) {
        strbuf_append_bytes(ret_next, key);
        strbuf_append_char(ret_next, '\0');
        return true;
    } else if (bytes_cmp(key, special) < 0) {
        limit = special;
    }
    span = spans_around(spans, key);
    if (!span.is_open && (limit.len == 0 || bytes_cmp(span.end, limit) < 0)) {
        limit = span.end;
    }
    strbuf_append_bytes(ret_next, prefix);
    strbuf_append_bytes(ret_next, limit);
    return limit.len != 0;
}

/* Looks at a single key in each span of the user's rights, however many keys the lease has. */
static void need_lease(struct check *c, unsigned rights, int64_t lease)
{
    _cleanup_strbuf_ struct strbuf from = {0};
    bool more = c->rights != NULL && lease != 0;

    decree_assert(lease == 0 || c->keyspace != NULL);
    while (more && !c->is_denied) {
        struct bytes key =
            c->keyspace->lease_key_from(c->keyspace->data, lease, strbuf_bytes(&from));

        strbuf_clear(&from);
        if (key.len == 0) {
            more = false;
        } else if (rights == AUTH_WRITE && bytes_starts_with(key, BYTES_LITERAL(V2_MARKERS))) {
            /* The marker of a file shares the file's lease, and may end with it. */
            strbuf_append_str(&from, V2_MARKERS_END);
        } else {
            need_range(c, rights, key, (struct bytes){0});
            more = !c->is_denied && next_in_doubt(c, rights, key, &from);
        }
    }
}

static void note_lease(struct check *c, int64_t lease)
{
    decree_assert(c->n_leases <= c->cap_leases);
    if (c->rights != NULL && lease != 0) {
        c->leases = xgrow(c->leases, c->n_leases, &c->cap_leases, sizeof(*c->leases));
        c->leases[c->n_leases++] = lease;
    }
}

static int by_id(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;

    decree_assert(*x != 0 && *y != 0);
    return (*x > *y) - (*x < *y);
}

/* Checks each lease once: nested txns may name it thousands of times. */
static void need_noted_leases(struct check *c)
{
    decree_assert(c->n_leases == 0 || c->rights != NULL);
    if (c->n_leases > 1) {
        qsort(c->leases, c->n_leases, sizeof(*c->leases), by_id);
    }
    for (size_t i = 0; i < c->n_leases; i++) {
        if (i == 0 || c->leases[i] != c->leases[i - 1]) {
            need_lease(c, AUTH_WRITE, c->leases[i]);
        }
    }
    free(TAKE_PTR(c->leases));
}

/* ---- requests ---- */

/* The depth is limited by txn_request_check, which also refuses OP_NONE. */
static void need_ops(struct check *c, const struct txn_op *ops, size_t n)
{
    decree_assert(ops != NULL || n == 0);
    for (size_t i = 0; i < n && !c->is_denied; i++) {
        const struct txn_op *op = &ops[i];

        switch (op->kind) {
        case OP_NONE:
            break;
        case OP_RANGE:
            need_range(c, AUTH_READ, op->range.key, op->range.range_end);
            break;
        case OP_PUT:
            need_range(
                c, AUTH_WRITE | (op->put.prev_kv ? AUTH_READ : 0), op->put.key, (struct bytes){0});
            note_lease(c, op->put.lease);
            break;
        case OP_DELETE:
            need_range(
                c, AUTH_WRITE | (op->del.prev_kv ? AUTH_READ : 0), op->del.key, op->del.range_end);
            break;
        case OP_TXN:
            for (size_t j = 0; j < op->txn->n_compares; j++) {
                need_range(c, AUTH_READ, op->txn->compares[j].key, op->txn->compares[j].range_end);
            }
            need_ops(c, op->txn->success, op->txn->n_success);
            need_ops(c, op->txn->failure, op->txn->n_failure);
            break;
        }
    }
}

int auth_check_keys(
    struct auth *a, const char *user, unsigned rights, struct bytes key, struct bytes range_end)
{
    struct check c = begin(a, user, NULL);

    decree_assert(rights != 0); /* else everybody would pass */
    need_range(&c, rights, key, range_end);
    return end(&c);
}

int auth_check_role(const struct auth *a, const char *role, unsigned rights, struct bytes key,
    struct bytes range_end)
{
    const struct auth_role *r = auth_find_role(a, role);
    struct key_range wanted = key_range_parse(key, range_end);

    decree_assert(rights != 0); /* else every permission would do */
    for (size_t i = 0; r != NULL && i < r->n_permissions; i++) {
        struct key_range has = key_range_parse(r->permissions[i].key, r->permissions[i].range_end);
        bool has_end = wanted.kind == KEY_SINGLE || has.kind == KEY_FROM ||
            (wanted.kind == has.kind && bytes_cmp(wanted.end, has.end) <= 0);

        if ((r->permissions[i].rights & rights) == rights && key_range_contains(&has, key) &&
            has_end) {
            return 0;
        }
    }
    return DECREE_EPERMISSION_DENIED;
}

int auth_check_op(
    struct auth *a, const char *user, struct txn_op op, const struct auth_keyspace *keyspace)
{
    struct check c = begin(a, user, keyspace);

    decree_assert(op.kind != OP_NONE);
    need_ops(&c, &op, 1);
    need_noted_leases(&c);
    return end(&c);
}

int auth_check_lease(struct auth *a, const char *user, unsigned rights, int64_t lease,
    const struct auth_keyspace *keyspace)
{
    struct check c = begin(a, user, keyspace);

    decree_assert(rights == AUTH_READ || rights == AUTH_WRITE);
    need_lease(&c, rights, lease);
    return end(&c);
}
