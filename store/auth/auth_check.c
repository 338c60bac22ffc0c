#include "auth_check.h"

#include "auth_internal.h"
#include "catalog_keys.h"
#include "catalog_rights.h"
#include "plan_keys.h"
#include "scope.h"
#include "site_keys.h"
#include "site_rights.h"
#include "why_keys.h"

enum {
    PREPARE_STEPS = 250,
    RANGE_STEPS = 2,      /* a search in the rights */
    LEASE_KEY_STEPS = 4,  /* a search among the keys of a lease, and the end of a span */
    KEY_STEP_BYTES = 256, /* a search compares a key many times */
    SOURCES_MAX = 128,    /* a diff with more sources needs the right for all keys */
};

struct check {
    const struct auth *auth;
    const char *user;            /* NULL for a guest */
    const struct rights *rights; /* NULL: everything is allowed, or status is AUTH_LATER */
    const struct auth_keyspace *keyspace;
    struct auth_progress *progress; /* NULL for a single range */
    int status;                     /* the visitor goes on while it is 0 */
};

static struct check begin(struct auth *a, const char *user, size_t *steps)
{
    struct check c = {.auth = a, .user = user};

    decree_assert(user != NULL || !auth_is_enabled(a));
    if (auth_is_enabled(a) && !auth_is_root(a, user)) {
        c.rights = auth_user_rights(a, user, steps);
        c.status = c.rights != NULL ? 0 : AUTH_LATER;
    }
    return c;
}

static void spend(struct check *c, size_t steps)
{
    decree_assert(c->rights != NULL);
    if (c->progress != NULL) {
        c->progress->steps -= MIN(c->progress->steps, steps);
    }
}

/* Call it only where the check can begin again. */
static bool goes_on(struct check *c)
{
    decree_assert(c->rights != NULL);
    if (c->status == 0 && c->progress->steps == 0) {
        c->status = AUTH_LATER;
    }
    return c->status == 0;
}

/* ---- the secrets of plans (plan_keys.h) ---- */

static void need_range(struct check *c, unsigned rights, struct bytes key, struct bytes range_end);

bool auth_is_proposed(struct bytes key, struct bytes range_end)
{
    return bytes_starts_with(key, BYTES_LITERAL(PLAN_VALUES "/")) &&
        (range_end.len == 0 || bytes_starts_with(range_end, BYTES_LITERAL(PLAN_VALUES "/")) ||
            bytes_eq(range_end, BYTES_LITERAL(PLAN_VALUES "0")));
}

/* It lies among the proposed values only to get their rights, and is none itself. */
static bool is_proof_of_why(const struct range_request *r)
{
    const struct bytes name = BYTES_LITERAL("/" WHY_PROOF);

    if (r->range_end.len > 0 || r->key.len < name.len) {
        return false;
    }
    return bytes_eq(bytes_skip(r->key, r->key.len - name.len), name);
}

bool auth_reads_past_proposal(const struct txn_op *op)
{
    const struct txn_request *t = op->kind == OP_TXN ? op->txn : NULL;

    for (size_t i = 0; t != NULL && i < t->n_success + t->n_failure; i++) {
        if (auth_reads_past_proposal(
                i < t->n_success ? &t->success[i] : &t->failure[i - t->n_success])) {
            return true;
        }
    }
    return op->kind == OP_RANGE && op->range.revision > 0 && !is_proof_of_why(&op->range) &&
        auth_is_proposed(op->range.key, op->range.range_end);
}

static struct bytes real_key(struct bytes proposed)
{
    const size_t n = strlen(PLAN_VALUES);

    decree_assert(proposed.len == 0 || bytes_starts_with(proposed, bytes_str(PLAN_VALUES)));
    return proposed.len > n ? bytes_make(proposed.data + n, proposed.len - n) : proposed;
}

/* Version 0.1.0 refuses the catalog here, and an entry must have the same effect on all members. */
static bool is_source(const struct check *c, struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL("/")) ||
        (bytes_starts_with(key, BYTES_LITERAL(CATALOG_KEYS)) &&
            (c->progress == NULL || !c->progress->is_entry));
}

/* The key of a diff names the keys that the diff may show. */
static void need_sources(struct check *c, struct bytes key)
{
    const uint8_t *stop = key.data + key.len, *nul;

    decree_assert(bytes_starts_with(key, BYTES_LITERAL(PLAN_DIFFS)));
    for (size_t n = 0;
         c->status == 0 && (nul = memrchr(key.data, 0, (size_t)(stop - key.data))) != NULL; n++) {
        struct bytes source = bytes_make(nul + 1, (size_t)(stop - nul - 1));
        _cleanup_strbuf_ struct strbuf source_end = {0};

        if (n == SOURCES_MAX) {
            need_range(c, AUTH_READ, BYTES_LITERAL("/"), BYTES_LITERAL("0"));
            return;
        }
        if (stop[-1] == '/') {
            scope_end(source, &source_end);
        }
        c->status = is_source(c, source) ? 0 : DECREE_EPERMISSION_DENIED;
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
    if (c->rights == NULL || c->status < 0) {
        return;
    }
    spend(c, RANGE_STEPS + key.len / KEY_STEP_BYTES);
    if (auth_is_proposed(key, range_end)) {
        key = real_key(key);
        range_end = real_key(range_end);
    }
    range = key_range_parse(key, range_end);
    span = span_of(&range);
    if (((rights & AUTH_READ) != 0 && !spans_cover(&c->rights->read, &span) &&
            !catalog_host_may_read(
                c->auth, c->user, &span, c->progress != NULL && c->progress->is_entry)) ||
        ((rights & AUTH_WRITE) != 0 && !spans_cover(&c->rights->write, &span) &&
            !catalog_host_may_write(c->auth, c->user, &span))) {
        c->status = DECREE_EPERMISSION_DENIED;
    }
    if ((rights & AUTH_READ) != 0) {
        need_secrets(c, &range, key);
    }
    if ((rights & AUTH_READ) != 0 && site_hides(c->auth, c->user, &span)) {
        need_range(c, AUTH_READ, BYTES_LITERAL("/"), BYTES_LITERAL("0"));
    }
    if ((rights & AUTH_WRITE) != 0 && !site_may_write(c->auth, c->user, &span)) {
        c->status = DECREE_EPERMISSION_DENIED;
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

    decree_assert(c->status == 0);
    if (auth_is_proposed(key, (struct bytes){0})) {
        prefix = BYTES_LITERAL(PLAN_VALUES);
        key = real_key(key);
        limit = BYTES_LITERAL("0");
    } else if (bytes_starts_with(key, special) ||
        bytes_starts_with(key, BYTES_LITERAL(CATALOG_KEYS)) ||
        bytes_starts_with(key, BYTES_LITERAL(SITE_KEYS))) {
        strbuf_append_bytes(ret_next, key);
        strbuf_append_char(ret_next, '\0');
        return true;
    } else if (bytes_cmp(key, special) < 0) {
        limit = special;
    } else if (bytes_cmp(key, BYTES_LITERAL(SITE_KEYS)) < 0) {
        limit = BYTES_LITERAL(SITE_KEYS);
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
    struct strbuf *from = &c->progress->lease_from_;
    bool more = lease != 0;

    decree_assert(lease == 0 || c->keyspace != NULL);
    while (more && goes_on(c)) {
        struct bytes key =
            c->keyspace->lease_key_from(c->keyspace->data, lease, strbuf_bytes(from));

        spend(c, LEASE_KEY_STEPS + key.len / KEY_STEP_BYTES);
        strbuf_clear(from);
        if (key.len == 0) {
            more = false;
        } else if (rights == AUTH_WRITE && bytes_starts_with(key, BYTES_LITERAL(V2_MARKERS))) {
            /* The marker of a file shares the file's lease, and may end with it. */
            strbuf_append_str(from, V2_MARKERS_END);
        } else {
            need_range(c, rights, key, (struct bytes){0});
            more = c->status == 0 && next_in_doubt(c, rights, key, from);
        }
    }
    if (!more) {
        strbuf_clear(from);
    }
}

struct passed_lease {
    struct hmap_node node;
    int64_t id;
};

static bool has_passed(const struct auth_progress *p, int64_t lease)
{
    struct hmap_node *n = hmap_first(&p->leases_, hmap_hash_u64((uint64_t)lease));

    decree_assert(lease != 0);
    while (n != NULL && container_of(n, struct passed_lease, node)->id != lease) {
        n = hmap_next_same(n);
    }
    return n != NULL || lease == p->last_lease_;
}

/* Checks each lease once: nested txns may name it thousands of times. */
static void need_lease_of_put(struct check *c, int64_t lease)
{
    struct auth_progress *p = c->progress;

    decree_assert(c->status == 0);
    if (lease == 0 || has_passed(p, lease)) {
        return;
    }
    need_lease(c, AUTH_WRITE, lease);
    if (c->status < 0) {
        return;
    }
    if (p->last_lease_ != 0) { /* most requests have a single lease, and need no table */
        struct passed_lease *last = arena_alloc(&p->arena_, sizeof(*last));

        last->id = p->last_lease_;
        hmap_insert(&p->leases_, &last->node, hmap_hash_u64((uint64_t)last->id));
    }
    p->last_lease_ = lease;
}

/* ---- requests ---- */

static void need_op(struct check *c, const struct txn_op *op, size_t depth);

static void need_txn(struct check *c, const struct txn_request *t, size_t depth)
{
    size_t *done = &c->progress->done_[depth], ops_end = t->n_compares + t->n_success;

    decree_assert(depth <= TXN_DEPTH_MAX); /* by txn_request_check, or by the entry's decoder */
    for (; *done < ops_end + t->n_failure; ++*done) {
        size_t i = *done;

        if (!goes_on(c)) {
            return;
        }
        if (i < t->n_compares) {
            need_range(c, AUTH_READ, t->compares[i].key, t->compares[i].range_end);
        } else {
            need_op(c, i < ops_end ? &t->success[i - t->n_compares] : &t->failure[i - ops_end],
                depth + 1);
        }
        if (c->status < 0) {
            return;
        }
    }
    spend(c, 1); /* the txn may be empty */
    *done = 0;
}

static void need_op(struct check *c, const struct txn_op *op, size_t depth)
{
    decree_assert(c->status == 0 && c->rights != NULL);
    switch (op->kind) {
    case OP_NONE:
        break;
    case OP_RANGE:
        need_range(c, AUTH_READ, op->range.key, op->range.range_end);
        break;
    case OP_PUT: /* the lease first: only that part can stop halfway */
        need_lease_of_put(c, op->put.lease);
        need_range(
            c, AUTH_WRITE | (op->put.prev_kv ? AUTH_READ : 0), op->put.key, (struct bytes){0});
        break;
    case OP_DELETE:
        need_range(
            c, AUTH_WRITE | (op->del.prev_kv ? AUTH_READ : 0), op->del.key, op->del.range_end);
        break;
    case OP_TXN:
        need_txn(c, op->txn, depth);
        break;
    }
}

void auth_progress_deinit(struct auth_progress *p)
{
    decree_assert(p->leases_.count == 0 || p->last_lease_ != 0);
    strbuf_deinit(&p->lease_from_);
    hmap_deinit(&p->leases_);
    arena_deinit(&p->arena_);
    *p = (struct auth_progress){0};
}

int auth_check_op(struct auth *a, const char *user, struct txn_op op,
    const struct auth_keyspace *keyspace, struct auth_progress *p)
{
    struct check c = begin(a, user, &p->steps);

    decree_assert(op.kind != OP_NONE);
    c.keyspace = keyspace;
    c.progress = p;
    if (c.rights != NULL) {
        need_op(&c, &op, 0);
    }
    return c.status;
}

int auth_check_lease(struct auth *a, const char *user, unsigned rights, int64_t lease,
    const struct auth_keyspace *keyspace, struct auth_progress *p)
{
    struct check c = begin(a, user, &p->steps);

    decree_assert(rights == AUTH_READ || rights == AUTH_WRITE);
    c.keyspace = keyspace;
    c.progress = p;
    if (c.rights != NULL) {
        need_lease(&c, rights, lease);
    }
    return c.status;
}

/* ---- single ranges ---- */

bool auth_prepare(struct auth *a, const char *user)
{
    decree_assert(user != NULL || !auth_is_enabled(a));
    return begin(a, user, &(size_t){PREPARE_STEPS}).status == 0;
}

int auth_check_keys(
    struct auth *a, const char *user, unsigned rights, struct bytes key, struct bytes range_end)
{
    struct check c = begin(a, user, &(size_t){0});

    decree_assert(rights != 0); /* else everybody would pass */
    need_range(&c, rights, key, range_end);
    return c.status;
}

bool auth_prepare_role(struct auth *a, const char *role)
{
    decree_assert(role != NULL);
    return auth_role_rights(a, role, &(size_t){PREPARE_STEPS}) != NULL;
}

int auth_check_role(
    struct auth *a, const char *role, unsigned rights, struct bytes key, struct bytes range_end)
{
    struct check c = {.auth = a, .rights = auth_role_rights(a, role, &(size_t){0})};

    decree_assert(rights != 0); /* else everybody would pass */
    c.status = c.rights != NULL ? 0 : AUTH_LATER;
    need_range(&c, rights, key, range_end);
    return c.status;
}
