/* Pages are overwritten in place. The kernel then allocates neither memory nor disk blocks, and a
 * grown file works on a full disk. The slots have no order, since the limit may change between two
 * starts: a table in memory has the number of each page. */
#include "journal_ring.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "crc32c.h"

enum {
    HEADER = JOURNAL_BLOCK_HEADER_BYTES,
    SLOTS_MIN = 2, /* a new page must not replace all records */
    /* The file stops growing when the disk has less room. The log needs the room more. */
    DISK_RESERVE_BYTES = 256 << 20,
};

static off_t offset_of(size_t slot)
{
    return (off_t)slot * JOURNAL_PAGE_BYTES;
}

static size_t oldest_slot(const struct journal_ring *r)
{
    size_t oldest = 0;
    uint64_t lowest = UINT64_MAX;

    for (size_t i = 0; i < r->n_slots; i++) {
        if (r->numbers[i] < lowest) {
            lowest = r->numbers[i];
            oldest = i;
        }
    }
    return oldest;
}

static size_t slot_of(const struct journal_ring *r, uint64_t number)
{
    size_t i = 0;

    while (i < r->n_slots && r->numbers[i] != number) {
        i++;
    }
    decree_assert(i < r->n_slots);
    return i;
}

/* ---- reading ---- */

/* The intact blocks at the start of a page. */
struct page {
    uint64_t number; /* 0: there are none */
    size_t used;
    struct journal_place place;
    bool is_complete;
};

/* out gets the records, and may be NULL. */
static struct page read_page(const struct journal_ring *r, size_t slot, struct strbuf *out)
{
    _cleanup_free_ uint8_t *memory = xmalloc(JOURNAL_PAGE_BYTES);
    ssize_t n = pread(r->fd, memory, JOURNAL_PAGE_BYTES, offset_of(slot));
    struct dec d = dec_make(bytes_make(memory, n > 0 ? (size_t)n : 0));
    struct page page = {0};

    while (!page.is_complete) {
        uint32_t checksum = dec_u32(&d), size = dec_u32(&d);
        uint64_t number = dec_u64(&d), index = dec_u64(&d);
        uint32_t step = dec_u32(&d);
        struct bytes records = dec_raw(&d, size);

        if (d.bad || (page.used != 0 && number != page.number) ||
            number >= INT64_MAX / JOURNAL_PAGE_BYTES ||
            checksum != crc32c(0, memory + page.used + 4, HEADER - 4 + records.len)) {
            break;
        }
        page.number = number;
        page.place = (struct journal_place){index, step};
        page.is_complete = size == 0;
        page.used += size != 0 ? HEADER + size : 0;
        if (out != NULL) {
            strbuf_append_bytes(out, records);
        }
    }
    return page;
}

uint64_t journal_ring_find(const struct journal_ring *r, uint64_t number)
{
    uint64_t found = 0;

    for (size_t i = 0; i < r->n_slots; i++) {
        found = r->numbers[i] <= number ? MAX(found, r->numbers[i]) : found;
    }
    return found;
}

bool journal_ring_read(const struct journal_ring *r, uint64_t number, struct strbuf *out)
{
    size_t before = out->len;
    struct page page = read_page(r, slot_of(r, number), out);

    if (page.number != number) {
        out->len = before;
    }
    return page.number == number && page.is_complete;
}

/* ---- opening ---- */

/* Moves a page from beyond the limit into the slot of an older page. */
static void rescue(struct journal_ring *r, size_t from, uint64_t number)
{
    _cleanup_free_ uint8_t *memory = xcalloc(1, JOURNAL_PAGE_BYTES);
    size_t to = oldest_slot(r);

    if (number > r->numbers[to] && journal_ring_find(r, number) != number &&
        pread(r->fd, memory, JOURNAL_PAGE_BYTES, offset_of(from)) > 0 &&
        pwrite(r->fd, memory, JOURNAL_PAGE_BYTES, offset_of(to)) > 0) {
        r->numbers[to] = number;
    }
}

int journal_ring_init(struct journal_ring *r, int fd_consume, uint64_t bytes_max)
{
    struct stat st;

    *r = (struct journal_ring){.fd = fd_consume,
        .used = JOURNAL_PAGE_BYTES,
        .slots_max = MAX((size_t)(bytes_max / JOURNAL_PAGE_BYTES), (size_t)SLOTS_MIN)};
    r->numbers = xcalloc(r->slots_max, sizeof(*r->numbers));
    if (fstat(r->fd, &st) < 0) {
        return -errno;
    }
    for (size_t i = 0; offset_of(i) < st.st_size; i++) {
        uint64_t number = read_page(r, i, NULL).number;

        if (i < r->slots_max) {
            r->numbers[r->n_slots++] = number;
        } else {
            rescue(r, i, number);
        }
    }
    r->newest = journal_ring_find(r, UINT64_MAX);
    if (r->newest != 0) {
        struct page page;

        r->slot = slot_of(r, r->newest);
        page = read_page(r, r->slot, NULL);
        r->place = page.place;
        r->used = page.is_complete ? page.used : JOURNAL_PAGE_BYTES; /* readers shall see a tear */
    }
    return st.st_size > offset_of(r->slots_max) && ftruncate(r->fd, offset_of(r->slots_max)) < 0
        ? -errno
        : 0;
}

void journal_ring_deinit(struct journal_ring *r)
{
    cleanup_close_(&r->fd);
    free(r->numbers);
    *r = (struct journal_ring){.fd = -1};
}

/* ---- writing ---- */

static bool may_grow(const struct journal_ring *r)
{
    struct statvfs disk;

    return r->n_slots < SLOTS_MIN ||
        (r->n_slots < r->slots_max &&
            (fstatvfs(r->fd, &disk) < 0 || disk.f_bavail * disk.f_frsize >= DISK_RESERVE_BYTES));
}

static bool fits(const struct journal_ring *r, size_t bytes)
{
    return r->used + (bytes != 0 ? HEADER + bytes : 0) + HEADER <= JOURNAL_PAGE_BYTES;
}

static void fill_header(
    uint8_t h[static HEADER], uint64_t number, struct bytes records, struct journal_place to)
{
    put_u32(h + 4, (uint32_t)records.len);
    put_u64(h + 8, number);
    put_u64(h + 16, to.index);
    put_u32(h + 24, to.step);
    put_u32(h, crc32c(crc32c(0, h + 4, HEADER - 4), records.data, records.len));
}

static void make_room(struct journal_ring *r, size_t bytes)
{
    if (!fits(r, bytes)) {
        r->slot = may_grow(r) ? r->n_slots++ : oldest_slot(r);
        r->numbers[r->slot] = ++r->newest;
        r->used = 0;
    }
}

/* Writes a block with the records, if there are any, and the empty block. */
static int write_block(struct journal_ring *r, struct bytes records, struct journal_place to)
{
    uint8_t header[HEADER], end[HEADER];
    struct iovec parts[] = {{header, records.len != 0 ? HEADER : 0},
        {(void *)(uintptr_t)records.data, records.len}, {end, HEADER}};
    size_t size = parts[0].iov_len + records.len;
    ssize_t n;

    decree_assert(fits(r, records.len));
    fill_header(header, r->newest, records, to);
    fill_header(end, r->newest, BYTES_LITERAL(""), to);
    n = pwritev(r->fd, parts, ARRAY_SIZE(parts), offset_of(r->slot) + (off_t)r->used);
    if (n != (ssize_t)(size + HEADER)) {
        return n < 0 ? -errno : -ENOSPC;
    }
    r->used += size;
    r->place = to;
    return 0;
}

static bool is_new(const struct journal_ring *r, const uint8_t *record)
{
    struct journal_place place = journal_record_place(record);

    return place.index == 0 || journal_place_is_after(place, r->place);
}

int journal_ring_append(struct journal_ring *r, struct bytes records, struct journal_place to)
{
    const uint8_t *p = records.data;
    size_t at = 0;
    int err = 0;

    while (err == 0 && at < records.len) {
        struct journal_place last = r->place;
        size_t from = at;

        if (!is_new(r, p + at)) {
            at += journal_record_size(p + at);
            continue;
        }
        make_room(r, journal_record_size(p + at));
        do {
            last = journal_record_place(p + at).index != 0 ? journal_record_place(p + at) : last;
            at += journal_record_size(p + at);
        } while (at < records.len && is_new(r, p + at) &&
            fits(r, at - from + journal_record_size(p + at)));
        err = write_block(r, bytes_make(p + from, at - from), last);
    }
    if (err == 0 && journal_place_is_after(to, r->place)) {
        make_room(r, 0);
        err = write_block(r, BYTES_LITERAL(""), to);
    }
    return err;
}
