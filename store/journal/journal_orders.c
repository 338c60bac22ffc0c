/* A copy has the place of its original, so the place tells whether the original is overwritten. */
#include "journal_orders.h"

#include "version_keys.h"

/* In a cursor: the rest of it belongs to the file with the copies. */
#define IN_COPIES (UINT64_C(1) << 52)

static bool is_for_host(struct bytes key)
{
    if (!bytes_starts_with(key, BYTES_LITERAL(SITE_GROUPS))) {
        return false;
    }
    key = bytes_skip(key, strlen(SITE_GROUPS));
    (void)bytes_cut(&key, '/');
    return bytes_starts_with(key, bytes_skip(BYTES_LITERAL(SITE_PAUSE), 1)) ||
        bytes_starts_with(key, bytes_skip(BYTES_LITERAL(SITE_REBOOT), 1));
}

bool journal_is_order(struct bytes key)
{
    static const char *const prefixes[] = {VERSIONS_HEAD, VERSIONS_LOG, VERSIONS_RESTARTS,
        SITE_FREEZE, HISTORY_LOG, HISTORY_UNWRITTEN, HISTORY_RESTARTS};

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        if (bytes_starts_with(key, bytes_str(prefixes[i]))) {
            return true;
        }
    }
    return is_for_host(key);
}

/* The index is 0 if the file has all its pages, or if the oldest page is unreadable. */
static struct journal_place first_kept_place(const struct journal_ring *ring)
{
    _cleanup_strbuf_ struct strbuf records = {0};
    struct journal_place place = {0};
    struct journal_record unused;
    uint64_t oldest = ring->newest;
    struct dec d;

    for (size_t i = 0; i < ring->n_slots; i++) {
        oldest = ring->numbers[i] != 0 ? MIN(oldest, ring->numbers[i]) : oldest;
    }
    if (oldest <= 1) {
        return place;
    }
    (void)journal_ring_read(ring, oldest, &records);
    d = dec_make(strbuf_bytes(&records));
    for (const uint8_t *at = d.p; place.index == 0 && journal_record_decode(&d, &unused);
        at = d.p) {
        place = journal_record_place(at);
    }
    return place;
}

uint64_t journal_search_with_orders(const struct journal_ring *status,
    const struct journal_ring *admin, const struct journal_filter *filter, struct strbuf *out)
{
    struct journal_filter copies = *filter;
    uint64_t cursor;

    if ((filter->cursor & IN_COPIES) == 0) {
        cursor = journal_search(status, filter, out);
        return cursor == 0 && first_kept_place(status).index != 0 ? IN_COPIES : cursor;
    }
    copies.cursor &= ~IN_COPIES;
    copies.copies_before = first_kept_place(status);
    cursor = copies.copies_before.index != 0 ? journal_search(admin, &copies, out) : 0;
    return cursor != 0 ? cursor | IN_COPIES : 0;
}
