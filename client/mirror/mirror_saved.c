/* The mirror as bytes: magic, CRC-32C of the body, body. The body has the number of loaded regions;
 * start, end and revision of each; then all keys with their values and revisions. */
#include <errno.h>

#include "codec.h"
#include "crc32c.h"
#include "mirror_impl.h"

[[gnu::nonstring]] static const char magic[8] = "DECMIR01";
enum { SAVED_HEADER = sizeof(magic) + 4 };

void mirror_save(const struct mirror *m, struct strbuf *out)
{
    size_t head = out->len, n_loaded = 0;
    _cleanup_strbuf_ struct strbuf regions = {0}, keys = {0};

    for (size_t i = 0; i < m->n_regions; i++) {
        const struct mirror_region *r = &m->regions[i];

        if (m->regions[r->group].group_revision == 0) {
            continue;
        }
        n_loaded++;
        enc_bytes(&regions, r->start);
        enc_bytes(&regions, r->end);
        enc_u64(&regions, (uint64_t)m->regions[r->group].group_revision);
        for (size_t j = 0; j < r->now.n; j++) {
            enc_bytes(&keys, mirror_key(r->now.at[j]));
            enc_bytes(&keys, mirror_value(r->now.at[j]));
            enc_u64(&keys, (uint64_t)r->now.at[j]->mod_revision);
        }
    }
    strbuf_append(out, magic, sizeof(magic));
    enc_u32(out, 0);
    enc_varint(out, n_loaded);
    strbuf_append_bytes(out, strbuf_bytes(&regions));
    strbuf_append_bytes(out, strbuf_bytes(&keys));
    put_u32(out->data + head + sizeof(magic),
        crc32c(0, out->data + head + SAVED_HEADER, out->len - head - SAVED_HEADER));
}

/* Fills revisions[i] with the saved revision of region i, 0 if no saved region covers it. A new
 * agent does not know its reach yet, so the keys below a scope are enough. */
static int load_saved(struct mirror *m, struct bytes body, int64_t *revisions)
{
    struct dec d = dec_make(body);

    for (uint64_t n = dec_varint(&d); n > 0 && !d.bad; n--) {
        struct bytes start = dec_bytes(&d), end = dec_bytes(&d);
        int64_t revision = (int64_t)dec_u64(&d);

        for (size_t i = 0; i < m->n_regions && !d.bad; i++) {
            const struct mirror_region *r = &m->regions[i];

            if (bytes_cmp(start, bytes_str(r->below)) <= 0 && bytes_cmp(r->end, end) <= 0) {
                revisions[i] = revision;
            }
        }
    }
    while (dec_left(&d) > 0 && !d.bad) {
        struct bytes key = dec_bytes(&d), value = dec_bytes(&d);
        int64_t mod_revision = (int64_t)dec_u64(&d);

        if (!d.bad) {
            mirror_load_add(m, key, value, mod_revision);
        }
    }
    return d.bad ? -EBADMSG : 0;
}

static int commit_restored(struct mirror *m, const int64_t *revisions)
{
    int taken = 0;

    for (size_t g = 0; g < m->n_regions; g++) {
        int64_t revision = -1;

        for (size_t i = 0; i < m->n_regions; i++) {
            if (m->regions[i].group == g) {
                revision = revision < 0 || revision == revisions[i] ? revisions[i] : 0;
            }
        }
        if (revision > 0) {
            mirror_load_commit(m, g, revision);
            taken++;
        }
    }
    return taken;
}

int mirror_restore(struct mirror *m, struct bytes saved)
{
    _cleanup_free_ int64_t *revisions = xcalloc(m->n_regions + 1, sizeof(int64_t));
    struct bytes body;

    if (saved.len < SAVED_HEADER || memcmp(saved.data, magic, sizeof(magic)) != 0) {
        return -EBADMSG;
    }
    body = bytes_make(saved.data + SAVED_HEADER, saved.len - SAVED_HEADER);
    if (get_u32(saved.data + sizeof(magic)) != crc32c(0, body.data, body.len)) {
        return -EBADMSG;
    }
    mirror_load_begin(m);
    if (load_saved(m, body, revisions) < 0) {
        mirror_load_begin(m);
        return -EBADMSG;
    }
    return commit_restored(m, revisions);
}
