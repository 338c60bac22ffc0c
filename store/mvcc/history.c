/* The history's blocks: an array of pointers to blocks, with a free part at its front where blocks
 * were freed. */
#include "history.h"

#include "alloc.h"

void history_deinit(struct history *h)
{
    decree_assert(h->first_block <= h->end_block && h->end_block <= h->cap);
    for (size_t i = h->first_block; i < h->end_block; i++) {
        free(h->blocks[i]);
    }
    free(h->blocks);
    *h = (struct history){0};
}

/* Makes room for another block: moves the array to its front if half is free there, else doubles
 * it. */
static void make_room(struct history *h)
{
    size_t used = h->end_block - h->first_block;

    decree_assert(h->end_block <= h->cap);
    if (h->end_block == h->cap && used <= h->cap / 2 && h->first_block > 0) {
        memmove(h->blocks, h->blocks + h->first_block, used * sizeof(*h->blocks));
        h->first_block = 0;
        h->end_block = used;
    }
    h->blocks = xgrow(h->blocks, h->end_block, &h->cap, sizeof(*h->blocks));
}

void history_push(struct history *h, struct version *v)
{
    uint64_t slot = h->end - h->base;

    /* history_find needs the order. */
    decree_assert(h->begin == h->end || history_at(h, h->end - 1)->mod <= v->mod);
    if (h->first_block + slot / HISTORY_BLOCK == h->end_block) {
        make_room(h);
        h->blocks[h->end_block++] = xmalloc(HISTORY_BLOCK * sizeof(**h->blocks));
    }
    h->blocks[h->first_block + slot / HISTORY_BLOCK][slot % HISTORY_BLOCK] = v;
    h->end++;
}

void history_pop(struct history *h)
{
    decree_assert(h->begin < h->end);
    h->begin++;
    if (h->begin - h->base == HISTORY_BLOCK) {
        free(h->blocks[h->first_block++]);
        h->base += HISTORY_BLOCK;
    }
}

uint64_t history_find(const struct history *h, int64_t revision)
{
    uint64_t lo = h->begin, hi = h->end;

    while (lo < hi) {
        uint64_t mid = lo + (hi - lo) / 2;

        if (history_at(h, mid)->mod < revision) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    decree_assert(lo == h->end || history_at(h, lo)->mod >= revision);
    return lo;
}
