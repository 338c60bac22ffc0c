/* Writes the keyspace as bytes (snapshot_format.h), piece by piece, as it was when the snapshot was
 * opened. Versions come from a scan, and leases from a lister. */
#include "keyspace.h"

#include "alloc.h"
#include "codec.h"
#include "snapshot_format.h"

enum {
    VISIT_BYTES = 128,      /* least cost of a version, in bytes: it is rarely in the cache */
    LEASE_STEP_BYTES = 128, /* cost of a step of the lister */
};

enum stage { STAGE_HEAD, STAGE_LEASES, STAGE_KEYS, STAGE_DONE };

struct mvcc_snapshot {
    struct scan scan;
    uint64_t size;
    enum stage stage;
    struct mvcc_lister *leases; /* owned; NULL from STAGE_KEYS on */
    uint64_t n_leases, n_keys, n_versions;
};

struct mvcc_snapshot *mvcc_snapshot_open(struct mvcc *m)
{
    struct mvcc_snapshot *s = xcalloc(1, sizeof(*s));

    scan_open(&s->scan, m, m->revision);
    s->n_leases = m->leases.by_id.count;
    s->size = m->bytes + s->n_leases * 17;
    s->leases = mvcc_lister_open(m, MVCC_LEASES_BY_ID); /* the loader checks the order */
    decree_assert(mvcc_lister_left(s->leases) == s->n_leases);
    return s;
}

struct mvcc_snapshot *mvcc_snapshot_close(struct mvcc_snapshot *s)
{
    decree_assert(s == NULL || s->scan.m->scans > 0);
    if (s != NULL) {
        scan_close(&s->scan);
        mvcc_lister_close(s->leases);
        free(s);
    }
    return NULL;
}

uint64_t mvcc_snapshot_size(const struct mvcc_snapshot *s)
{
    decree_assert(s->scan.m->scans > 0);
    return s->size;
}

static void put_head(const struct mvcc_snapshot *s, struct strbuf *out)
{
    decree_assert(s->stage == STAGE_HEAD);
    enc_u8(out, SNAPSHOT_HEAD);
    strbuf_append_str(out, SNAPSHOT_MAGIC);
    enc_varint(out, (uint64_t)s->scan.revision);
    enc_varint(out, (uint64_t)s->scan.compacted);
}

/* False: the piece is full, or the steps are used up. */
static bool put_leases(struct mvcc_snapshot *s, size_t until, size_t steps, struct strbuf *out)
{
    struct lease_item l;

    decree_assert(s->stage == STAGE_LEASES);
    while (out->len < until && mvcc_lister_next(s->leases, &steps, &l)) {
        enc_u8(out, SNAPSHOT_LEASE);
        enc_u64(out, (uint64_t)l.id);
        enc_u64(out, (uint64_t)l.ttl_s);
    }
    return mvcc_lister_left(s->leases) == 0;
}

static void put_version(const struct version *v, struct strbuf *out)
{
    decree_assert(v->mod > 1 && version_is_tombstone(v) == (v->version == 0));
    enc_varint(out, (uint64_t)v->mod);
    enc_varint(out, v->sub);
    enc_u8(out, (uint8_t)(v->action | (v->leased ? SNAPSHOT_LEASED : 0u)));
    if (!version_is_tombstone(v)) {
        enc_varint(out, (uint64_t)v->create);
        enc_varint(out, (uint64_t)v->version);
        if (v->leased) {
            enc_u64(out, (uint64_t)version_lease_id(v));
        }
        enc_bytes(out, version_value(v));
    }
}

/* Looks at `visits` versions at most: small and skipped ones add few bytes or none, but take
 * time. False: the piece is full, or the visits are used up. */
static bool put_keys(struct mvcc_snapshot *s, size_t until, size_t visits, struct strbuf *out)
{
    struct index_cursor c = scan_resume(&s->scan);

    decree_assert(s->stage == STAGE_KEYS);
    while (!s->scan.ended && out->len < until && visits > 0) {
        bool new_key;
        const struct version *v = scan_next(&s->scan, &c, &new_key);

        visits -= new_key || v != NULL;
        if (v == NULL) {
            continue;
        }
        __builtin_prefetch(v->prev); /* comes next, and is rarely in the cache */
        enc_u8(out, new_key ? SNAPSHOT_KEY : SNAPSHOT_OLDER);
        if (new_key) {
            enc_bytes(out, version_key(v));
            s->n_keys++;
        }
        put_version(v, out);
        s->n_versions++;
    }
    return s->scan.ended;
}

static void put_end(const struct mvcc_snapshot *s, struct strbuf *out)
{
    decree_assert(s->leases == NULL && s->n_keys <= s->n_versions);
    enc_u8(out, SNAPSHOT_END);
    enc_varint(out, s->n_leases);
    enc_varint(out, s->n_keys);
    enc_varint(out, s->n_versions);
}

bool mvcc_snapshot_next(struct mvcc_snapshot *s, size_t bytes, struct strbuf *out)
{
    size_t until = out->len + MAX(bytes, (size_t)1);

    decree_assert(s->scan.m->scans > 0); /* so no version is freed */
    if (s->stage == STAGE_DONE) {
        return false;
    }
    if (s->stage == STAGE_HEAD) {
        put_head(s, out);
        s->stage = STAGE_LEASES;
    }
    if (s->stage == STAGE_LEASES && put_leases(s, until, bytes / LEASE_STEP_BYTES + 1, out)) {
        s->leases = mvcc_lister_close(s->leases);
        s->stage = STAGE_KEYS;
    }
    if (s->stage == STAGE_KEYS && put_keys(s, until, bytes / VISIT_BYTES + 1, out)) {
        put_end(s, out);
        s->stage = STAGE_DONE;
    }
    return true;
}
