/* Turns the bytes of a snapshot back into a keyspace. The bytes come from a disk or another member.
 * Everything that an intact keyspace could not have written is refused, so no later code has to
 * doubt an index, a count or a revision. Keys arrive sorted, so the index is built without
 * searching. */
#include "keyspace.h"

#include "alloc.h"
#include "codec.h"
#include "err.h"
#include "snapshot_format.h"

enum stage { STAGE_HEAD, STAGE_LEASES, STAGE_KEYS, STAGE_DONE };
enum pass { PASS_BEGIN, PASS_CLEAR, PASS_COUNT, PASS_SUM, PASS_PLACE, PASS_PUSH, PASS_DONE };

enum { RECORD_MAX = 2 * REQUEST_BYTES_CEILING + 128 /* a key, a value and the integers */ };

#define NUMBER_MAX ((uint64_t)MVCC_REVISION_MAX)

struct mvcc_loader {
    struct mvcc *m; /* owned; its index is in `builder` until the end */
    enum stage stage;
    int err; /* sticky */
    struct index_builder builder;
    struct strbuf rest;   /* the beginning of an incomplete record */
    struct version *head; /* newest version of the current key */
    struct version *last; /* oldest version of the current key so far */
    struct version **log; /* owned array: versions for the history, in any order */
    size_t n_log;
    int64_t last_lease;
    uint64_t n_leases, n_keys, n_versions;

    /* ---- the sort of `log` ---- */
    enum pass pass;
    uint64_t at;             /* in the pass */
    const char *wrong;       /* what the sort has found; NULL: nothing */
    uint64_t *begin;         /* owned array: for each revision, the place of its first change */
    struct version **sorted; /* owned array */
};

struct mvcc_loader *mvcc_loader_new(void)
{
    struct mvcc_loader *l = xcalloc(1, sizeof(*l));

    l->m = mvcc_new();
    decree_assert(l->stage == STAGE_HEAD);
    return l;
}

struct mvcc *mvcc_loader_abandon(struct mvcc_loader *l_consume)
{
    struct mvcc_loader *l = l_consume;
    struct mvcc *m = l->m;

    decree_assert(m != NULL || l->builder.keys == 0); /* or its versions would leak */
    if (m != NULL) {
        m->index = index_builder_finish(&l->builder);
    }
    strbuf_deinit(&l->rest);
    free(l->log);
    free(l->begin);
    free(l->sorted);
    free(l);
    return m;
}

struct mvcc_loader *mvcc_loader_free(struct mvcc_loader *l)
{
    decree_assert(l == NULL || l->pass <= PASS_DONE);
    mvcc_free(l != NULL ? mvcc_loader_abandon(l) : NULL);
    return NULL;
}

static int corrupt(struct mvcc_loader *l, struct err *reterr, const char *what)
{
    decree_assert(what != NULL && l->n_keys <= l->n_versions);
    l->err = DECREE_ECORRUPT;
    return err_set(reterr, DECREE_ECORRUPT, "snapshot is corrupt: %s (after %llu keys)", what,
        (unsigned long long)l->n_keys);
}

/* ---- records: each function returns 1 for a complete record, 0 if bytes are missing ---- */

static int read_head(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    struct bytes magic = dec_raw(d, sizeof(SNAPSHOT_MAGIC) - 1);
    uint64_t revision = dec_varint(d), compacted = dec_varint(d);

    decree_assert(l->n_leases == 0 && l->n_keys == 0);
    if (d->bad) {
        return 0;
    }
    if (!bytes_eq(magic, BYTES_LITERAL(SNAPSHOT_MAGIC))) {
        return corrupt(l, reterr,
            "its format is unknown; if a newer version of Decree wrote it, use that version");
    }
    if (revision < 1 || revision > NUMBER_MAX || compacted > revision) {
        return corrupt(l, reterr, "its revisions are out of range");
    }
    l->m->revision = (int64_t)revision;
    l->m->compacted = (int64_t)compacted;
    l->stage = STAGE_LEASES;
    return 1;
}

static int read_lease(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    int64_t id = (int64_t)dec_u64(d), ttl = (int64_t)dec_u64(d);

    decree_assert(l->stage == STAGE_LEASES);
    if (d->bad) {
        return 0;
    }
    if (id == 0 || ttl > LEASE_TTL_MAX_S || (l->n_leases > 0 && id <= l->last_lease)) {
        return corrupt(l, reterr, "a lease is out of order, or its id or ttl is out of range");
    }
    (void)lease_add(&l->m->leases, id, ttl, 0);
    l->last_lease = id;
    l->n_leases++;
    return 1;
}

/* A version as read, not yet checked. */
struct record {
    uint64_t mod, sub, create, version;
    int64_t lease;
    uint8_t flags;
    struct bytes value;
};

static struct record read_version(struct dec *d)
{
    struct record r = {0};

    r.mod = dec_varint(d);
    r.sub = dec_varint(d);
    r.flags = dec_u8(d);
    if (!action_is_delete((enum mvcc_action)(r.flags & SNAPSHOT_ACTION))) {
        r.create = dec_varint(d);
        r.version = dec_varint(d);
        r.lease = (r.flags & SNAPSHOT_LEASED) != 0 ? (int64_t)dec_u64(d) : 0;
        r.value = dec_bytes(d);
    }
    decree_assert(d->p <= d->end);
    return r;
}

/* The error in r by itself, or NULL. */
static const char *check_record(const struct mvcc_loader *l, const struct record *r)
{
    uint8_t action = r->flags & SNAPSHOT_ACTION;
    bool leased = (r->flags & SNAPSHOT_LEASED) != 0;
    bool is_delete = action_is_delete((enum mvcc_action)action);

    decree_assert(l->stage == STAGE_LEASES || l->stage == STAGE_KEYS);
    if (action < MVCC_ACTION_PUT || action > MVCC_ACTION_REVOKE ||
        (r->flags & ~(SNAPSHOT_ACTION | SNAPSHOT_LEASED)) != 0 || (is_delete && leased)) {
        return "a change is of an unknown kind";
    }
    if (r->mod < 2 || r->mod > (uint64_t)l->m->revision || r->sub > UINT32_MAX) {
        return "the revision of a change is out of range";
    }
    if (!is_delete &&
        (r->create < 2 || r->create > r->mod || r->version < 1 || r->version > NUMBER_MAX)) {
        return "the version of a key is out of range";
    }
    if (r->value.len > REQUEST_BYTES_CEILING || (leased && r->lease == 0)) {
        return "a value is too long, or a lease has no id";
    }
    return NULL;
}

/* The error in v as the successor of `older` (NULL: of no kept version), or NULL. */
static const char *check_succession(
    const struct mvcc_loader *l, const struct version *v, const struct version *older)
{
    bool is_delete = version_is_tombstone(v);
    bool follows_put = older != NULL && !version_is_tombstone(older);

    decree_assert(v != older && v->mod <= l->m->revision);
    if (older != NULL && (older->mod > v->mod || (older->mod == v->mod && older->sub >= v->sub))) {
        return "versions of a key are out of order";
    }
    if (older == NULL && v->mod <= l->m->compacted) {
        return is_delete && v->mod < l->m->compacted
            ? "it holds a deletion from before the compaction"
            : NULL;
    }
    if (older != NULL && older->mod < l->m->compacted && v->mod <= l->m->compacted) {
        return "it holds a version from before the compaction";
    }
    if (is_delete) {
        return follows_put ? NULL : "a deletion has no key to delete";
    }
    if (follows_put ? v->create != older->create || v->version != older->version + 1
                    : v->create != v->mod || v->version != 1) {
        return "a version does not continue the previous version";
    }
    return NULL;
}

static struct version *add_version(struct mvcc_loader *l, struct bytes key, const struct record *r)
{
    struct mvcc *m = l->m;
    struct version *v =
        version_new(key, r->value, NULL, r->lease, (enum mvcc_action)(r->flags & SNAPSHOT_ACTION));

    decree_assert(r->mod <= (uint64_t)m->revision && r->sub <= UINT32_MAX);
    v->mod = (int64_t)r->mod;
    v->sub = (uint32_t)r->sub;
    v->create = (int64_t)r->create;
    v->version = (int64_t)r->version;
    m->bytes += version_cost(v);
    l->n_versions++;
    if (v->mod >= m->compacted) {
        LIST_ADD(l->log, l->n_log) = v;
    }
    return v;
}

/* Ends the current key: it has no more versions. */
static int close_key(struct mvcc_loader *l, struct err *reterr)
{
    const char *wrong = l->last != NULL ? check_succession(l, l->last, NULL) : NULL;

    decree_assert((l->head == NULL) == (l->last == NULL));
    l->head = l->last = NULL;
    return wrong != NULL ? corrupt(l, reterr, wrong) : 1;
}

static int read_key(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    struct bytes key = dec_bytes(d);
    struct record r = read_version(d);
    const char *wrong = d->bad ? NULL : check_record(l, &r);
    bool in_order = l->head == NULL || bytes_cmp(version_key(l->head), key) < 0;

    if (d->bad) {
        return 0;
    }
    if (key.len == 0 || key.len > REQUEST_BYTES_CEILING || !in_order) {
        wrong = "keys are out of order, empty or too long";
    }
    if (wrong == NULL && r.lease != 0 && lease_find(&l->m->leases, r.lease) == NULL) {
        wrong = "a key has an unknown lease";
    }
    if (wrong != NULL) {
        return corrupt(l, reterr, wrong);
    }
    if (close_key(l, reterr) < 0) {
        return l->err;
    }
    l->head = l->last = add_version(l, key, &r);
    index_builder_add(&l->builder, l->head);
    lease_attach(&l->m->leases, l->head);
    if (!version_is_tombstone(l->head)) {
        l->m->live_bytes += version_cost(l->head);
    }
    l->stage = STAGE_KEYS;
    l->n_keys++;
    decree_assert(l->head->prev == NULL);
    return 1;
}

static int read_older(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    struct record r = read_version(d);
    const char *wrong = d->bad ? NULL : check_record(l, &r);
    struct version *v;

    if (d->bad) {
        return 0;
    }
    if (l->head == NULL || wrong != NULL) {
        return corrupt(l, reterr, wrong != NULL ? wrong : "a version has no key");
    }
    decree_assert(l->last != NULL);
    v = add_version(l, version_key(l->head), &r);
    v->superseded = 1;
    wrong = check_succession(l, l->last, v);
    l->last->prev = v; /* even if wrong: it is freed with its key */
    l->last = v;
    return wrong != NULL ? corrupt(l, reterr, wrong) : 1;
}

static int read_end(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    uint64_t leases = dec_varint(d), keys = dec_varint(d), versions = dec_varint(d);

    decree_assert(l->stage != STAGE_DONE);
    if (d->bad) {
        return 0;
    }
    if (leases != l->n_leases || keys != l->n_keys || versions != l->n_versions) {
        return corrupt(l, reterr, "its counts of leases, keys or versions are wrong");
    }
    l->stage = STAGE_DONE;
    return close_key(l, reterr);
}

static int read_record(struct mvcc_loader *l, struct dec *d, struct err *reterr)
{
    uint8_t tag = dec_u8(d);
    bool open = l->stage == STAGE_LEASES || l->stage == STAGE_KEYS;

    decree_assert(l->err == 0);
    if (tag == SNAPSHOT_HEAD && l->stage == STAGE_HEAD) {
        return read_head(l, d, reterr);
    }
    if (tag == SNAPSHOT_LEASE && l->stage == STAGE_LEASES) {
        return read_lease(l, d, reterr);
    }
    if (tag == SNAPSHOT_KEY && open) {
        return read_key(l, d, reterr);
    }
    if (tag == SNAPSHOT_OLDER && open) {
        return read_older(l, d, reterr);
    }
    if (tag == SNAPSHOT_END && open) {
        return read_end(l, d, reterr);
    }
    return corrupt(l, reterr, "a record is unknown or misplaced");
}

/* Reads all complete records of b. Returns the number of bytes read, or an error. */
static int64_t read_all(struct mvcc_loader *l, struct bytes b, struct err *reterr)
{
    size_t at = 0;

    while (at < b.len) {
        struct dec d = dec_make(bytes_make(b.data + at, b.len - at));
        int r = read_record(l, &d, reterr);

        if (r < 0) {
            return r;
        }
        if (r == 0) {
            break;
        }
        decree_assert(dec_left(&d) < b.len - at); /* so the loop ends */
        at = b.len - dec_left(&d);
    }
    return (int64_t)at;
}

int mvcc_loader_feed(struct mvcc_loader *l, struct bytes piece, struct err *reterr)
{
    bool direct = l->rest.len == 0;
    struct bytes b = piece;
    int64_t n;

    if (l->err < 0) {
        return corrupt(l, reterr, "an earlier part was refused");
    }
    if (!direct) {
        strbuf_append_bytes(&l->rest, piece);
        b = strbuf_bytes(&l->rest);
    }
    n = read_all(l, b, reterr);
    if (n < 0) {
        return (int)n;
    }
    decree_assert((size_t)n <= b.len);
    if (direct) {
        strbuf_append_bytes(&l->rest, bytes_make(b.data + n, b.len - (size_t)n));
    } else if (n > 0) {
        l->rest.len -= (size_t)n;
        memmove(l->rest.data, l->rest.data + n, l->rest.len);
    }
    return l->rest.len > RECORD_MAX ? corrupt(l, reterr, "a record is too long") : 0;
}

/* ---- the end ----
 *
 * A counting sort puts the changes into the history. Every revision from the first kept one on has
 * changes numbered from 0, so the place of each change is known, and gaps and duplicates show. Only
 * the compacted revision itself may lack changes: a restored backup continues from there
 * (mvcc_advance). */

static int64_t first_revision(const struct mvcc *m)
{
    decree_assert(m->compacted <= m->revision);
    return MAX(m->compacted, (int64_t)2);
}

static uint64_t pass_length(const struct mvcc_loader *l, enum pass pass)
{
    decree_assert(pass < PASS_DONE);
    if (pass == PASS_SUM) {
        return (uint64_t)(l->m->revision - first_revision(l->m) + 1);
    }
    return pass == PASS_BEGIN ? 1 : l->n_log;
}

static const char *begin_sort(struct mvcc_loader *l)
{
    uint64_t n_revisions = pass_length(l, PASS_SUM), empty_max = l->m->compacted >= 2;

    decree_assert(l->m->history.begin == l->m->history.end);
    if (n_revisions == 0 ? l->n_log != 0 : n_revisions > l->n_log + empty_max) {
        return "revisions are missing";
    }
    l->begin = xreallocarray(NULL, (size_t)n_revisions + 1, sizeof(*l->begin));
    l->begin[0] = l->begin[n_revisions] = 0;
    l->sorted = xreallocarray(NULL, l->n_log + 1, sizeof(struct version *));
    return NULL;
}

static const char *place(struct mvcc_loader *l, struct version *v)
{
    const uint64_t *begin = &l->begin[v->mod - first_revision(l->m)];
    uint64_t at = begin[0] + v->sub;

    decree_assert(begin[1] <= l->n_log);
    if (at >= begin[1] || l->sorted[at] != NULL) {
        return "the changes of a revision are not numbered in order";
    }
    l->sorted[at] = v;
    return NULL;
}

/* Does step i of the pass. Returns what is wrong, or NULL. */
static const char *sort_step(struct mvcc_loader *l, uint64_t i)
{
    int64_t first = first_revision(l->m);

    decree_assert(i < pass_length(l, l->pass));
    switch (l->pass) {
    case PASS_CLEAR: /* in order: a slice with random places would wait for thousands of new pages
                      */
        l->begin[MIN(i + 1, pass_length(l, PASS_SUM))] = 0;
        l->sorted[i] = NULL;
        return NULL;
    case PASS_COUNT:
        l->begin[l->log[i]->mod - first + 1]++;
        return NULL;
    case PASS_SUM:
        if (l->begin[i + 1] == 0 && first + (int64_t)i != l->m->compacted) {
            return "a revision is missing";
        }
        l->begin[i + 1] += l->begin[i];
        return NULL;
    case PASS_PLACE:
        return place(l, l->log[i]);
    case PASS_PUSH:
        history_push(&l->m->history, l->sorted[i]);
        return NULL;
    default:
        return begin_sort(l);
    }
}

bool mvcc_loader_sort(struct mvcc_loader *l, size_t steps)
{
    decree_assert(steps > 0);
    while (l->err == 0 && l->stage == STAGE_DONE && l->wrong == NULL && l->pass != PASS_DONE) {
        if (l->at == pass_length(l, l->pass)) {
            l->pass++;
            l->at = 0;
        } else if (steps-- == 0) {
            return true;
        } else {
            l->wrong = sort_step(l, l->at++);
        }
    }
    return false;
}

int mvcc_loader_finish(struct mvcc_loader *l, struct mvcc **ret, struct err *reterr)
{
    struct mvcc *m = l->m;

    if (l->err < 0) {
        return corrupt(l, reterr, "an earlier part was refused");
    }
    if (l->stage != STAGE_DONE || l->rest.len != 0) {
        return corrupt(
            l, reterr, l->stage != STAGE_DONE ? "it ends too early" : "it goes on after its end");
    }
    (void)mvcc_loader_sort(l, SIZE_MAX);
    if (l->wrong != NULL) {
        return corrupt(l, reterr, l->wrong);
    }
    m->index = index_builder_finish(&l->builder);
    decree_assert(m->index.keys == l->n_keys && m->leases.by_id.count == l->n_leases);
    m->compact_next = history_find(&m->history, m->compacted + 1);
    m->hub.matched = m->history.end;
    keyspace_check(m);
    *ret = TAKE_PTR(l->m);
    l->err = DECREE_ECORRUPT; /* later calls are refused */
    return 0;
}
