/* There is no index: writes are many and searches are rare. A search reads pages backwards, and
 * stops early, so that writes and other searches get their turn.
 *
 * A cursor is the number of a page times JOURNAL_PAGE_BYTES, plus the number of its records that
 * are still to be read. Later writes do not move it. */
#include "journal_search.h"

enum {
    PAGES_MAX = 32, /* of a search: a few milliseconds */
    /* The loop makes a reply from the result in less than a millisecond. */
    RESULT_RECORDS_MAX = 200,
    RESULT_BYTES = 32 * 1024,
    ALL = JOURNAL_PAGE_BYTES - 1, /* in a cursor: all records of the page */
};

static bool matches(const struct journal_filter *filter, const struct journal_record *r)
{
    struct bytes key = r->fields[JOURNAL_KEY];
    struct key_range range;

    if (filter->key.len == 0 || !journal_record_has(r, JOURNAL_ACTION)) {
        return true;
    }
    range = key_range_parse(filter->key, filter->range_end);
    /* A cut key must be in the range with any ending: the reader has rights only for the range. */
    if (key.len < r->sizes[JOURNAL_KEY] &&
        (range.kind == KEY_SINGLE || bytes_starts_with(filter->range_end, key))) {
        return false;
    }
    return key_range_contains(&range, key);
}

/* Of the records in JOURNAL_ADMIN, only a copy has both a revision and one of Decree's own keys. */
static bool is_of_section(
    const struct journal_filter *filter, const struct journal_record *r, struct journal_place place)
{
    const bool is_status = r->revision != 0 && journal_record_has(r, JOURNAL_KEY) &&
        journal_section_of(r->fields[JOURNAL_KEY]) == JOURNAL_STATUS;

    if (filter->copies_before.index != 0) {
        return is_status && journal_place_is_after(filter->copies_before, place);
    }
    return filter->section != JOURNAL_ADMIN || !is_status;
}

struct search {
    const struct journal_ring *ring;
    const struct journal_filter *filter;
    size_t wanted; /* records */
    struct strbuf *out;
};

static void add_gap(const struct search *s, const char *why)
{
    journal_gap_encode(why, (struct journal_place){0}, s->out);
}

/* Searches the first `count` records of a page. Returns the number of records left. */
static size_t search_page(struct search *s, uint64_t number, size_t count)
{
    _cleanup_strbuf_ struct strbuf records = {0};
    const uint8_t *hits[JOURNAL_PAGE_BYTES / JOURNAL_RECORD_BYTES_MIN + 1];
    bool is_intact = journal_ring_read(s->ring, number, &records);
    struct dec d = dec_make(strbuf_bytes(&records));
    size_t n = 0;

    while (n < count && dec_left(&d) != 0) {
        const uint8_t *start = d.p;
        struct journal_record r;
        bool is_hit;

        if (!journal_record_decode(&d, &r)) {
            is_intact = false;
            break;
        }
        is_hit =
            is_of_section(s->filter, &r, journal_record_place(start)) && matches(s->filter, &r);
        hits[n++] = is_hit ? start : NULL;
    }
    if (!is_intact && count == ALL) {
        add_gap(s, "a page of the journal is torn or corrupt");
    }
    for (; n > 0; n--) {
        if (hits[n - 1] == NULL) {
            continue;
        }
        if (s->wanted == 0 || s->out->len >= RESULT_BYTES) {
            break;
        }
        strbuf_append(s->out, hits[n - 1], journal_record_size(hits[n - 1]));
        s->wanted--;
    }
    return n;
}

uint64_t journal_search(
    const struct journal_ring *r, const struct journal_filter *filter, struct strbuf *out)
{
    struct search s = {.ring = r, .filter = filter, .wanted = RESULT_RECORDS_MAX, .out = out};
    uint64_t number = filter->cursor != 0 ? filter->cursor / JOURNAL_PAGE_BYTES : r->newest;
    size_t count = filter->cursor != 0 ? filter->cursor % JOURNAL_PAGE_BYTES : ALL;

    if (filter->limit != 0) {
        s.wanted = (size_t)MIN(filter->limit, (uint64_t)s.wanted);
    }
    for (size_t i = 0; i < PAGES_MAX && number != 0; i++) {
        uint64_t found = journal_ring_find(r, number);

        if (found != number) {
            add_gap(&s,
                found == 0 ? "older records were overwritten" : "pages of the journal are lost");
            number = found;
        } else {
            count = search_page(&s, number, count);
            if (count != 0) {
                break;
            }
            number--;
        }
        count = ALL;
    }
    return number != 0 ? number * JOURNAL_PAGE_BYTES + count : 0;
}
