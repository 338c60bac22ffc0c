/* The life of a keyspace, its compaction, and the invariants of the whole. */
#include "mvcc.h"

#include "alloc.h"
#include "err.h"
#include "keyspace.h"

struct mvcc *mvcc_new(void)
{
    struct mvcc *m = xcalloc(1, sizeof(*m));

    m->revision = 1;
    list_init(&m->readers);
    lease_table_init(&m->leases);
    watch_hub_init(&m->hub);
    decree_assert(mvcc_compact_done(m) == 0 && mvcc_bytes(m) == 0);
    return m;
}

/* Frees a version or a lease. False: none was left. */
static bool free_record(struct mvcc *m)
{
    struct version *v = m->unfreed != NULL ? m->unfreed : index_dismantle(&m->index);

    if (v == NULL) {
        return lease_table_dismantle(&m->leases);
    }
    decree_assert(v->prev == NULL || v->prev->superseded);
    m->unfreed = v->prev;
    version_free(v);
    return true;
}

struct mvcc *mvcc_free_step(struct mvcc *m, size_t records)
{
    decree_assert(m->scans == 0 && list_empty(&m->readers));
    for (; records > 0; records--) {
        if (m->history.begin < m->history.end) {
            history_pop(&m->history);
        }
        if (!free_record(m)) {
            watch_hub_deinit(&m->hub);
            history_deinit(&m->history);
            lease_table_deinit(&m->leases);
            free(m);
            return NULL;
        }
    }
    return m;
}

struct mvcc *mvcc_free(struct mvcc *m)
{
    m = m != NULL ? mvcc_free_step(m, SIZE_MAX) : NULL;
    decree_assert(m == NULL);
    return NULL;
}

void keyspace_check(const struct mvcc *m)
{
    const struct history *h = &m->history;
    const struct lease_table *t = &m->leases;

    decree_assert(m->revision >= 1 && m->compacted <= m->revision);
    decree_assert(h->begin <= m->compact_next && m->compact_next <= h->end);
    decree_assert(h->begin == h->end || history_at(h, h->end - 1)->mod <= m->revision);
    decree_assert(m->index.live <= m->index.keys && m->live_bytes <= m->bytes);
    decree_assert(m->hub.matched <= h->end && m->hub.n_slow <= m->hub.n_watchers);
    decree_assert(t->unarmed != NULL || t->n_heap == (t->leading ? t->by_id.count : 0));
}

int64_t mvcc_revision(const struct mvcc *m)
{
    decree_assert(m->revision >= 1);
    return m->revision;
}

int64_t mvcc_compacted(const struct mvcc *m)
{
    decree_assert(m->compacted >= 0 && m->compacted <= m->revision);
    return m->compacted;
}

uint64_t mvcc_bytes(const struct mvcc *m)
{
    decree_assert(m->live_bytes <= m->bytes);
    return m->bytes + lease_bytes(&m->leases);
}

uint64_t mvcc_live_bytes(const struct mvcc *m)
{
    decree_assert(m->live_bytes <= m->bytes);
    return m->live_bytes + lease_bytes(&m->leases);
}

struct mvcc_counts mvcc_counts(const struct mvcc *m)
{
    decree_assert(m->counts.txns <= m->counts.ranges + m->counts.puts + m->counts.deletes);
    return m->counts;
}

void mvcc_reset_counts(struct mvcc *m)
{
    decree_assert(m->counts.txns <= m->counts.ranges + m->counts.puts + m->counts.deletes);
    m->counts = (struct mvcc_counts){0};
}

uint64_t mvcc_keys(const struct mvcc *m)
{
    decree_assert(m->index.live <= m->index.keys);
    return m->index.live;
}

size_t mvcc_value_bytes(const struct mvcc *m, struct bytes key)
{
    const struct version *v = find_live(m, key);

    decree_assert(v == NULL || m->index.live > 0);
    return v != NULL ? version_value(v).len : 0;
}

/* ---- compaction ---- The history up to the compacted revision is walked once, from its front. At
 * each change the older versions of the same key are freed: their changes were walked over before,
 * and nothing points to them. If the change itself is below the compacted revision, it leaves the
 * history. If it is a tombstone and still the newest version of its key, the key leaves the index
 * and the tombstone is freed. (A tombstone with a newer version stays until that version is walked
 * over.) Changes of the compacted revision itself stay in the history, because watchers may start
 * there. */

int mvcc_compact(struct mvcc *m, int64_t revision)
{
    decree_assert(!m->working);
    if (revision <= m->compacted) {
        return DECREE_ECOMPACTED;
    }
    if (revision > m->revision) {
        return DECREE_EFUTURE_REV;
    }
    m->compacted = revision;
    m->compact_next = m->history.begin;
    keyspace_check(m);
    return 0;
}

static void free_version(struct mvcc *m, struct version *v)
{
    decree_assert(m->scans == 0 && m->bytes >= version_cost(v));
    m->bytes -= version_cost(v);
    version_free(v);
}

/* If v is a change of the compacted revision, other versions of the same revision stay. Returns the
 * number of freed versions. */
static size_t free_older(struct mvcc *m, struct version *v)
{
    size_t n = 0;

    decree_assert(v->mod <= m->compacted);
    while (v->prev != NULL && v->prev->mod < m->compacted) {
        struct version *old = v->prev;

        v->prev = old->prev;
        n++;
        free_version(m, old);
    }
    return n;
}

bool mvcc_compact_step(struct mvcc *m, size_t records)
{
    struct history *h = &m->history;
    int64_t watched = watch_hub_floor(m);
    int64_t floor = range_readers_floor(m); /* versions hidden at that revision may go */

    decree_assert(!m->working);
    if (m->scans > 0) {
        return false;
    }
    while (m->compact_next < h->end && records > 0) {
        struct version *v = history_at(h, m->compact_next);

        if (v->mod > m->compacted || v->mod >= watched) {
            break;
        }
        if (v->mod > floor) {
            return false;
        }
        size_t n =
            free_older(m, v) + 1 + version_key(v).len / 128; /* a removal compares it often */

        records -= MIN(records, n);
        m->compact_next++;
        if (v->mod < m->compacted) {
            decree_assert(m->compact_next == h->begin + 1);
            history_pop(h);
            if (version_is_tombstone(v) && !v->superseded) {
                index_remove(&m->index, version_key(v));
                free_version(m, v);
            }
        }
    }
    keyspace_check(m);
    return mvcc_compact_done(m) < m->compacted;
}

int64_t mvcc_compact_done(const struct mvcc *m)
{
    const struct history *h = &m->history;

    decree_assert(m->compact_next >= h->begin);
    if (m->compact_next >= h->end || history_at(h, m->compact_next)->mod > m->compacted) {
        return m->compacted;
    }
    return history_at(h, m->compact_next)->mod - 1;
}

int64_t mvcc_compact_goal(const struct mvcc *m, uint64_t bytes)
{
    const struct history *h = &m->history;
    uint64_t changes = h->end - h->begin;
    uint64_t each = (m->bytes - m->live_bytes) / MAX(changes, UINT64_C(1)) + 1;
    uint64_t at = h->begin + MIN(bytes / each, changes);

    decree_assert(!m->working);
    if (m->compacted == m->revision) {
        return 0;
    }
    /* Changes of the compacted revision are still here. */
    return at < h->end ? MAX(history_at(h, at)->mod, m->compacted + 1) : m->revision;
}

int mvcc_raise(struct mvcc *m, int64_t revision)
{
    if (revision <= m->revision) {
        return DECREE_ECOMPACTED;
    }
    if (revision > MVCC_RAISE_MAX) {
        return DECREE_EFUTURE_REV;
    }
    watch_hub_before_jump(m, revision);
    m->revision = revision;
    return mvcc_compact(m, revision);
}

int mvcc_advance(struct mvcc *m, int64_t by)
{
    decree_assert(by > 0 && m->scans == 0 && mvcc_watch_count(m) == 0);
    if (m->revision > MVCC_REVISION_MAX - by) {
        return DECREE_EFUTURE_REV;
    }
    m->revision += by;
    (void)mvcc_compact(m, m->revision);
    while (mvcc_compact_step(m, SIZE_MAX)) {}
    return 0;
}
