/* A file is an array of pages. Pages 0 and 1 are meta pages; the newer intact page names the root
 * of a B+tree of buckets. Each bucket is a B+tree again.
 *
 *     page     u64 number | u16 type | u16 elements | u32 further pages | meta or elements
 *     meta     u32 magic | u32 version | u32 page size | u32 flags | bucket | u64 free list |
 *              u64 pages in use | u64 transaction | u64 FNV-1a of the fields before
 *     branch   u32 offset | u32 key size | u64 child page
 *     leaf     u32 flags | u32 offset | u32 key size | u32 value size
 *     bucket   u64 root page | u64 sequence | with root 0: a leaf page
 *
 * An offset leads from its element to the key, and the value follows the key. */
#include "bbolt.h"

#include <errno.h>

#include "codec.h"

#define MAGIC UINT32_C(0xed0cdaed)

enum {
    VERSION = 2,
    HEADER_BYTES = 16,
    ELEMENT_BYTES = 16,
    BUCKET_BYTES = 16,
    META_SUMMED_BYTES = 56,
    PAGE_BRANCH = 1,
    PAGE_LEAF = 2,
    DEPTH_MAX = 32, /* a branch has at least two children */
};

struct meta {
    uint32_t page_bytes;
    struct bytes root; /* a bucket */
    uint64_t pages, transaction;
    bool is_bbolt, is_intact;
};

struct walk {
    struct bytes file;
    struct meta meta;
    uint64_t visited_bytes; /* beyond the size of the file, pages form a cycle or overlap */
    struct bytes last_key;
    bbolt_visit visit;
    void *data;
};

/* A reader of b from an offset on. Behind the end, each read fails. */
static struct dec dec_at(struct bytes b, uint64_t offset)
{
    return dec_make(
        offset < b.len ? bytes_make(b.data + offset, b.len - (size_t)offset) : BYTES_LITERAL(""));
}

static uint64_t fnv1a(struct bytes b)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (size_t i = 0; i < b.len; i++) {
        hash = (hash ^ b.data[i]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

static struct meta meta_at(struct bytes file, uint64_t offset)
{
    struct dec page = dec_at(file, offset + HEADER_BYTES);
    struct bytes summed = dec_raw(&page, META_SUMMED_BYTES);
    struct dec d = dec_make(summed);
    struct meta m = {.is_bbolt = dec_u32(&d) == MAGIC};
    uint32_t version = dec_u32(&d);

    m.page_bytes = dec_u32(&d);
    (void)dec_u32(&d);
    m.root = dec_raw(&d, BUCKET_BYTES);
    (void)dec_u64(&d);
    m.pages = dec_u64(&d);
    m.transaction = dec_u64(&d);
    m.is_intact = m.is_bbolt && version == VERSION && m.page_bytes >= HEADER_BYTES &&
        dec_u64(&page) == fnv1a(summed);
    return m;
}

/* The page with its further pages. Empty if it is corrupt. */
static struct bytes page_at(const struct walk *w, uint64_t number)
{
    const uint8_t *page;
    uint64_t pages;

    if (number >= w->meta.pages) {
        return BYTES_LITERAL("");
    }
    page = w->file.data + number * w->meta.page_bytes;
    pages = (uint64_t)get_u32(page + 12) + 1;
    return get_u64(page) == number && pages <= w->meta.pages - number
        ? bytes_make(page, (size_t)(pages * w->meta.page_bytes))
        : BYTES_LITERAL("");
}

static bool walk_pair(struct walk *w, struct bytes page, const uint8_t *element)
{
    struct dec d = dec_at(page, (uint64_t)(element - page.data) + get_u32(element + 4));
    struct bytes key = dec_raw(&d, get_u32(element + 8));
    struct bytes value = dec_raw(&d, get_u32(element + 12));

    w->visited_bytes += key.len + value.len;
    if (d.bad || w->visited_bytes > w->file.len || bytes_cmp(key, w->last_key) <= 0) {
        return false;
    }
    w->last_key = key;
    return w->visit(w->data, key, value);
}

static bool walk_page(struct walk *w, struct bytes page, int depth)
{
    struct dec header = dec_at(page, 8), body = dec_at(page, HEADER_BYTES);
    uint32_t type_and_count = dec_u32(&header), type = type_and_count & 0xffff;
    struct bytes elements = dec_raw(&body, (size_t)(type_and_count >> 16) * ELEMENT_BYTES);
    bool ok = !body.bad && (type == PAGE_BRANCH || type == PAGE_LEAF) && depth < DEPTH_MAX;

    w->visited_bytes += elements.len;
    ok = ok && w->visited_bytes <= w->file.len;
    for (size_t at = 0; at < elements.len && ok; at += ELEMENT_BYTES) {
        const uint8_t *element = elements.data + at;

        ok = type == PAGE_LEAF ? walk_pair(w, page, element)
                               : walk_page(w, page_at(w, get_u64(element + 8)), depth + 1);
    }
    return ok;
}

static bool walk_bucket(struct walk w, struct bytes bucket)
{
    struct dec d = dec_make(bucket);
    uint64_t root = dec_u64(&d);

    (void)dec_u64(&d);
    return !d.bad && walk_page(&w, root != 0 ? page_at(&w, root) : dec_raw(&d, dec_left(&d)), 0);
}

struct search {
    struct bytes name, found;
};

static bool find_bucket(void *data, struct bytes key, struct bytes value)
{
    struct search *s = data;

    if (bytes_eq(key, s->name)) {
        s->found = value;
    }
    return true;
}

int bbolt_each(struct bytes file, const char *bucket, bbolt_visit visit, void *data)
{
    struct meta first = meta_at(file, 0), second = meta_at(file, first.page_bytes);
    struct search search = {.name = bytes_str(bucket)};
    struct walk w = {.file = file, .meta = first, .visit = find_bucket, .data = &search};

    if (!first.is_bbolt) {
        return -EINVAL;
    }
    if (second.is_intact && (!first.is_intact || second.transaction > first.transaction)) {
        w.meta = second;
    }
    if (!w.meta.is_intact || w.meta.pages > file.len / w.meta.page_bytes ||
        !walk_bucket(w, w.meta.root)) {
        return -EBADMSG;
    }
    if (search.found.len == 0) {
        return -ENOENT;
    }
    w.visit = visit;
    w.data = data;
    return walk_bucket(w, search.found) ? 0 : -EBADMSG;
}
