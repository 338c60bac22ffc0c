/* Hashes of the keyspace, by which members notice that they have drifted apart. The hash has no key
 * and does not resist attackers. Each word is mixed in by a multiplication with an odd constant and
 * a shift. Versions come from a scan, so a hash can be computed in slices. */
#include "alloc.h"
#include "codec.h"
#include "keyspace.h"

static uint64_t mix(uint64_t h, uint64_t word)
{
    h = (h ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    return h ^ (h >> 29);
}

static uint64_t mix_bytes(uint64_t h, struct bytes b)
{
    size_t i = 0;
    uint64_t tail = 0;

    h = mix(h, b.len);
    for (; i + 8 <= b.len; i += 8) {
        h = mix(h, get_u64(b.data + i));
    }
    for (; i < b.len; i++) {
        tail = tail << 8 | b.data[i];
    }
    decree_assert(i == b.len);
    return mix(h, tail);
}

static uint64_t mix_version(uint64_t h, const struct version *v)
{
    decree_assert(version_is_tombstone(v) == (v->version == 0));
    h = mix(h, (uint64_t)v->mod);
    h = mix(h, (uint64_t)v->sub << 32 | v->action);
    h = mix(h, (uint64_t)v->create);
    h = mix(h, (uint64_t)v->version);
    h = mix(h, (uint64_t)version_lease_id(v));
    return mix_bytes(h, version_value(v));
}

enum { LEASE_STEP_BYTES = 128 /* a step of the lister takes as long as hashing so many bytes */ };

struct mvcc_hasher {
    struct scan scan;
    struct mvcc_lister *leases; /* owned; NULL: no lease is left to hash */
    uint64_t value;
};

static void mix_leases(struct mvcc_hasher *h, size_t steps)
{
    struct lease_item l;

    decree_assert(!h->scan.ended);
    while (mvcc_lister_next(h->leases, &steps, &l)) {
        h->value = mix(mix(h->value, (uint64_t)l.id), (uint64_t)l.ttl_s);
    }
    if (mvcc_lister_left(h->leases) == 0) {
        h->leases = mvcc_lister_close(h->leases);
    }
}

int mvcc_hasher_open(
    struct mvcc *m, enum mvcc_hash_of of, int64_t revision, struct mvcc_hasher **ret)
{
    struct mvcc_hasher *h;

    decree_assert(of == MVCC_HASH_KEYS || of == MVCC_HASH_ALL);
    if (of == MVCC_HASH_ALL || revision == 0) {
        revision = m->revision;
    }
    if (revision > m->revision) {
        return DECREE_EFUTURE_REV;
    }
    if (revision < m->compacted) {
        return DECREE_ECOMPACTED;
    }
    h = xcalloc(1, sizeof(*h));
    scan_open(&h->scan, m, revision);
    h->value = mix(mix(0, (uint64_t)revision), (uint64_t)m->compacted);
    if (of == MVCC_HASH_ALL) {
        h->leases = mvcc_lister_open(m, MVCC_LEASES_BY_ID);
    }
    *ret = h;
    return 0;
}

struct mvcc_hasher *mvcc_hasher_close(struct mvcc_hasher *h)
{
    decree_assert(h == NULL || h->scan.m->scans > 0);
    if (h != NULL) {
        scan_close(&h->scan);
        mvcc_lister_close(h->leases);
        free(h);
    }
    return NULL;
}

bool mvcc_hasher_step(struct mvcc_hasher *h, size_t bytes)
{
    struct index_cursor c = scan_resume(&h->scan);
    size_t left = MAX(bytes, (size_t)1);

    decree_assert(h->scan.m->scans > 0);
    if (h->leases != NULL) {
        mix_leases(h, bytes / LEASE_STEP_BYTES + 1);
    }
    while (h->leases == NULL && !h->scan.ended && left > 0) {
        bool new_key;
        const struct version *v = scan_next(&h->scan, &c, &new_key);

        if (v != NULL) {
            h->value = mix_version(new_key ? mix_bytes(h->value, version_key(v)) : h->value, v);
        }
        left -= MIN(left, v != NULL ? version_size(v) : sizeof(*v));
    }
    return !h->scan.ended;
}

int64_t mvcc_hasher_revision(const struct mvcc_hasher *h)
{
    decree_assert(h->scan.revision <= h->scan.m->revision);
    return h->scan.revision;
}

int64_t mvcc_hasher_compacted(const struct mvcc_hasher *h)
{
    decree_assert(h->scan.compacted <= h->scan.revision);
    return h->scan.compacted;
}

uint64_t mvcc_hasher_value(const struct mvcc_hasher *h)
{
    decree_assert(h->scan.ended);
    return h->value;
}

uint64_t mvcc_hash(struct mvcc *m, enum mvcc_hash_of of)
{
    struct mvcc_hasher *h = NULL;
    int r = mvcc_hasher_open(m, of, 0, &h);
    uint64_t value;

    decree_assert(r == 0);
    while (mvcc_hasher_step(h, SIZE_MAX)) {}
    value = h->value;
    mvcc_hasher_close(h);
    return value;
}
