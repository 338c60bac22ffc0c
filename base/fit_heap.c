/* Segregated free lists with boundary tags (Knuth, TAOCP 1, section 2.5). Each block knows its own
 * size and that of the block before it, so a released block merges with its free neighbours at
 * once. There is a list for each size, and a last list for all blocks that fit any request. A
 * bitmap finds the first list with a block.
 *
 * In each list, blocks that still have their pages come before trimmed blocks. */
#include "fit_heap.h"

#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <sys/mman.h>

#include "alloc.h"
#include "list.h"

struct block {
    uint32_t bytes;             /* with this header */
    uint32_t bytes_before : 29; /* 0: the first block of its region */
    uint32_t is_last : 1;
    uint32_t is_free : 1;
    uint32_t is_trimmed : 1;
    struct list link; /* while it is free; otherwise the caller's bytes begin here */
};

enum {
    HEADER_BYTES = offsetof(struct block, link),
    STEP_BYTES = 16,
    BLOCK_BYTES_MIN = 32,
    LISTS = FIT_HEAP_PACKED_BYTES_MAX / STEP_BYTES + 1,
    WORD_BITS = 64,
    WORDS = (LISTS + WORD_BITS - 1) / WORD_BITS,
    TRIM_STEP_BYTES = 512 << 10,
    TRIM_VISIT_BYTES = 16 << 10, /* a visit of a block takes as long as returning these */
};

struct fit_heap {
    bool packs;
    size_t n_live;
    size_t trim_list;         /* the pass goes on here */
    uint64_t filled[WORDS];   /* a set bit: the list has a block */
    struct list lists[LISTS]; /* valid only with their bit: an unused head needs no page */
};

struct fit_heap *fit_heap_new(bool packs)
{
    struct fit_heap *h = xmalloc(sizeof(*h));

    memset(h, 0, offsetof(struct fit_heap, lists));
    h->packs = packs;
    return h;
}

void fit_heap_free(struct fit_heap *h)
{
    decree_assert(h->n_live == 0);
    free(h);
}

size_t fit_heap_cost(size_t bytes)
{
    return MAX(
        (bytes + HEADER_BYTES + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES, (size_t)BLOCK_BYTES_MIN);
}

/* ---- the free lists ---- */

static size_t list_of(size_t bytes)
{
    return MIN(bytes / STEP_BYTES, (size_t)LISTS - 1);
}

static uint64_t bit_of(size_t list)
{
    return UINT64_C(1) << list % WORD_BITS;
}

/* Searches upwards from `list`. Returns LISTS if no list has a block. */
static size_t first_filled(const struct fit_heap *h, size_t list)
{
    size_t word = list / WORD_BITS;
    uint64_t bits = list < LISTS ? h->filled[word] & ~(bit_of(list) - 1) : 0;

    while (bits == 0 && ++word < WORDS) {
        bits = h->filled[word];
    }
    return bits != 0 ? word * WORD_BITS + (size_t)__builtin_ctzll(bits) : LISTS;
}

static struct block *first_of(const struct fit_heap *h, size_t list)
{
    return list_entry(h->lists[list].next, struct block, link);
}

static void link_free(struct fit_heap *h, struct block *b)
{
    size_t list = list_of(b->bytes);

    if ((h->filled[list / WORD_BITS] & bit_of(list)) == 0) {
        h->filled[list / WORD_BITS] |= bit_of(list);
        list_init(&h->lists[list]);
    }
    b->is_free = true;
    b->is_trimmed = false;
    list_add_head(&h->lists[list], &b->link);
}

static void unlink_free(struct fit_heap *h, struct block *b)
{
    size_t list = list_of(b->bytes);

    decree_assert(b->is_free);
    b->is_free = false;
    list_del(&b->link);
    if (list_empty(&h->lists[list])) {
        h->filled[list / WORD_BITS] &= ~bit_of(list);
    }
}

/* ---- neighbours ---- */

static struct block *block_after(struct block *b)
{
    return b->is_last ? NULL : (void *)((char *)b + b->bytes);
}

static struct block *block_before(struct block *b)
{
    return b->bytes_before == 0 ? NULL : (void *)((char *)b - b->bytes_before);
}

/* Sets the size in both places. */
static void resize(struct block *b, size_t bytes, bool is_last)
{
    b->bytes = (uint32_t)bytes;
    b->is_last = is_last;
    if (!is_last) {
        block_after(b)->bytes_before = bytes & 0x1fffffff;
    }
}

static void merge(struct block *b, const struct block *after)
{
    decree_assert(after->bytes_before == b->bytes);
    resize(b, b->bytes + after->bytes, after->is_last);
}

/* Cuts b to this size, if the rest is a block. */
static void split(struct fit_heap *h, struct block *b, size_t bytes)
{
    if (b->bytes >= bytes + BLOCK_BYTES_MIN) {
        struct block *rest = (void *)((char *)b + bytes);

        resize(rest, b->bytes - bytes, b->is_last);
        resize(b, bytes, false);
        link_free(h, rest);
    }
}

static struct block *region_new(size_t bytes)
{
    struct block *b = xmalloc(MAX(bytes, sizeof(*b)));

    *b = (struct block){.bytes = (uint32_t)bytes, .is_last = true};
    return b;
}

void *fit_heap_alloc(struct fit_heap *h, size_t bytes)
{
    size_t cost = fit_heap_cost(bytes), list;
    struct block *b;

    decree_assert(bytes > 0 && bytes <= 1 << 30);
    h->n_live++;
    if (!h->packs || cost > FIT_HEAP_PACKED_BYTES_MAX) {
        return (char *)region_new(HEADER_BYTES + bytes) + HEADER_BYTES;
    }
    list = first_filled(h, list_of(cost));
    if (list < LISTS) {
        b = first_of(h, list);
        unlink_free(h, b);
    } else {
        b = region_new(FIT_HEAP_REGION_BYTES);
    }
    split(h, b, cost);
    return (char *)b + HEADER_BYTES;
}

void fit_heap_release(struct fit_heap *h, void *block)
{
    struct block *b = (void *)((char *)block - HEADER_BYTES);
    struct block *before = block_before(b), *after = block_after(b);

    decree_assert(!b->is_free && h->n_live > 0);
    h->n_live--;
    if (after != NULL && after->is_free) {
        unlink_free(h, after);
        merge(b, after);
    }
    if (before != NULL && before->is_free) {
        unlink_free(h, before);
        merge(before, b);
        b = before;
    }
    if (b->bytes_before == 0 && b->is_last) {
        free(b);
    } else {
        link_free(h, b);
    }
}

/* ---- giving pages back ---- */

/* Returns the bytes that have gone back. */
static size_t trim(struct block *b, size_t page)
{
    size_t kept = sizeof(*b) + (page - (uintptr_t)(b + 1) % page) % page;
    size_t bytes = b->bytes > kept ? (b->bytes - kept) / page * page : 0;

    decree_assert(b->is_free);
    if (bytes > 0) {
        (void)madvise((char *)b + kept, bytes, MADV_DONTNEED);
    }
    b->is_trimmed = true;
    return bytes;
}

bool fit_heap_trim_step(struct fit_heap *h)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    for (size_t work = 0; work < TRIM_STEP_BYTES; work += TRIM_VISIT_BYTES) {
        size_t list = first_filled(h, MAX(h->trim_list, list_of(page)));
        struct block *b;

        if (list == LISTS) {
            h->trim_list = 0;
            return false;
        }
        b = first_of(h, list);
        h->trim_list = list + b->is_trimmed;
        if (!b->is_trimmed) {
            work += trim(b, page);
            list_del(&b->link);
            list_add_tail(&h->lists[list], &b->link);
        }
    }
    return true;
}
