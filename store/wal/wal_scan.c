/* Two passes over a segment. wal_scan_next reads valid records up to the first place without a
 * record. wal_scan_rest then looks for valid headers behind it, at every possible offset: their
 * durable offsets decide between torn and corrupt (wal_record.h), and the newest term and vote in
 * them must survive. */
#include "wal_scan.h"

#include "alloc.h"
#include "codec.h"

enum { WINDOW_BYTES = 1 << 20, READ_TRIES = 3 };

void wal_scan_init(struct wal_scan *s, const struct wal_segment *segment)
{
    decree_assert(segment->file != NULL);
    *s = (struct wal_scan){
        .segment = segment,
        .at = WAL_RECORDS_START,
        .durable = WAL_RECORDS_START,
        .window_at = WAL_RECORDS_START,
    };
}

void wal_scan_deinit(struct wal_scan *s)
{
    decree_assert(s->window_len <= s->window_cap);
    free(s->window);
    s->window = NULL;
}

static void make_room(struct wal_scan *s, uint64_t offset, size_t n)
{
    size_t keep = 0, want;

    decree_assert(offset >= s->window_at);
    if (offset < s->window_at + s->window_len) {
        size_t skip = (size_t)(offset - s->window_at);

        keep = s->window_len - skip;
        memmove(s->window, s->window + skip, keep);
    }
    s->window_at = offset;
    s->window_len = keep;
    want = MAX(n, MIN((size_t)WINDOW_BYTES, (size_t)s->segment->bytes));
    if (s->window_cap < want) {
        s->window_cap = want;
        s->window = xrealloc(s->window, s->window_cap);
    }
}

/* Returns n bytes at offset, which must not go back, or NULL if the file ends before or cannot be
 * read. Repeats a failed read, which often succeeds then. */
static const uint8_t *peek(struct wal_scan *s, uint64_t offset, size_t n)
{
    decree_assert(offset >= s->window_at);
    if (offset > s->segment->bytes || s->segment->bytes - offset < n) {
        return NULL;
    }
    if (offset + n > s->window_at + s->window_len) {
        size_t got = 0, want;
        int rc = 0;

        make_room(s, offset, n);
        want = (size_t)MIN(
            (uint64_t)(s->window_cap - s->window_len), s->segment->bytes - offset - s->window_len);
        for (int i = 0; i < READ_TRIES; i++) {
            /* Then read only n bytes: the bad block may lie further on in the window. */
            want = i == 0 ? want : n - s->window_len;
            rc = wal_file_pread(
                s->segment->file, offset + s->window_len, s->window + s->window_len, want, &got);
            if (rc == 0) {
                break;
            }
        }
        s->read_error = rc < 0 ? rc : s->read_error;
        s->window_len += got;
        if (rc < 0 || s->window_len < n) {
            return NULL;
        }
    }
    return s->window + (offset - s->window_at);
}

bool wal_scan_next(struct wal_scan *s, struct wal_record *ret)
{
    uint64_t salt = s->segment->salt;
    const uint8_t *p = peek(s, s->at, WAL_RECORD_HEADER_BYTES);
    size_t size;

    if (p == NULL || !wal_record_decode_header(p, salt, s->at, ret)) {
        return false;
    }
    size = wal_record_size(ret->body.len);
    p = peek(s, s->at, size);
    if (p == NULL || !wal_record_check_body(p, size, salt, s->at)) {
        return false;
    }
    if (ret->epoch < s->epoch || ret->durable > s->at || ret->durable < s->durable) {
        return false;
    }
    ret->body.data = p + WAL_RECORD_HEADER_BYTES;
    s->epoch = ret->epoch;
    s->durable = ret->durable;
    s->at += size;
    decree_assert(s->at <= s->segment->bytes && s->durable < s->at);
    return true;
}

/* Counts the bytes up to the last byte other than zero, in the page where the log ends. The log
 * pads this page with zeros, so other bytes come from a torn write. Later pages may hold records of
 * an earlier use of the file. */
static uint64_t torn_in_page(struct wal_scan *s, uint64_t end)
{
    uint64_t page_end = wal_page_ceil(end);
    size_t n = (size_t)(MIN(page_end, s->segment->bytes) - end);
    const uint8_t *p = end < s->segment->bytes ? peek(s, end, n) : NULL;

    while (p != NULL && n > 0 && p[n - 1] == 0) {
        n--;
    }
    decree_assert(p == NULL || n < WAL_PAGE_BYTES);
    return p != NULL ? n : 0;
}

static void note_record(
    struct wal_scan *s, uint64_t at, const uint8_t *p, struct wal_scan_rest *rest)
{
    struct wal_record r;

    decree_assert(at >= s->at);
    if (!wal_record_decode_header(p, s->segment->salt, at, &r) || r.durable > at) {
        return;
    }
    rest->epoch = MAX(rest->epoch, r.epoch);
    if (r.term > rest->term) {
        rest->term = r.term;
        rest->vote = 0;
    }
    if (r.term == rest->term && (r.type == WAL_RECORD_HARD || r.type == WAL_RECORD_HEAD)) {
        rest->vote = r.index;
    }
    if (r.epoch >= s->epoch) {
        rest->torn_bytes = MAX(rest->torn_bytes, at + WAL_RECORD_HEADER_BYTES - s->at);
    }
    if (r.durable > s->at && rest->proof_at == 0) {
        rest->proof_at = at;
        rest->proof_durable = r.durable;
    }
}

void wal_scan_rest(struct wal_scan *s, struct wal_scan_rest *ret)
{
    uint32_t tag = (uint32_t)s->segment->salt;
    uint64_t at = s->at;

    decree_assert(at >= WAL_RECORDS_START);
    *ret = (struct wal_scan_rest){.torn_bytes = torn_in_page(s, at), .epoch = s->epoch};
    while (at + WAL_RECORD_HEADER_BYTES <= s->segment->bytes) {
        const uint8_t *p = peek(s, at, WAL_RECORD_HEADER_BYTES);
        const uint8_t *end;

        if (p == NULL) {
            /* Skip an unreadable page: the proof of its corruption may lie behind it. */
            at += WAL_PAGE_BYTES - at % WAL_PAGE_BYTES;
            s->window_len = 0;
            s->window_at = at;
            continue;
        }
        end = s->window + s->window_len - WAL_RECORD_HEADER_BYTES;
        for (; p <= end; p += WAL_RECORD_ALIGN, at += WAL_RECORD_ALIGN) {
            if (get_u32(p) == tag) {
                note_record(s, at, p, ret);
            }
        }
    }
}
