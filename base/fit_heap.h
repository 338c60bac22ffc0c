/* A heap for many long-lived blocks of different sizes, for a single thread. It takes large regions
 * from malloc and packs the blocks into them, by best fit. Each call takes constant time.
 *
 * Freed blocks between live blocks would slow down every user of malloc: glibc keeps free blocks in
 * sorted lists and walks them, for up to 0.4 ms in a call. Allocators with size classes have no
 * such lists, but need up to a quarter more memory. */
#ifndef DECREE_BASE_FIT_HEAP_H
#define DECREE_BASE_FIT_HEAP_H

#include <stdbool.h>
#include <stddef.h>

enum {
    FIT_HEAP_REGION_BYTES = 1 << 20,
    FIT_HEAP_PACKED_BYTES_MAX = 64 << 10, /* a larger block has a malloc of its own */
};

struct fit_heap;

/* packs: false gives each block a malloc of its own, so that a sanitizer can guard it. */
struct fit_heap *fit_heap_new(bool packs);
/* All blocks must have been released. */
void fit_heap_free(struct fit_heap *h);

/* Returns a block of 1 byte to 1 GiB, aligned to 8 bytes. Never NULL. */
void *fit_heap_alloc(struct fit_heap *h, size_t bytes);
/* A region goes back to malloc with its last block. */
void fit_heap_release(struct fit_heap *h, void *block);
/* What a block of this size takes from a region. It may get 16 bytes more, if they are left over.
 */
size_t fit_heap_cost(size_t bytes);

/* Gives the pages between live blocks back to the system, about a megabyte in each call. Returns
 * true until a pass over the heap is complete. Other calls may come in between. */
bool fit_heap_trim_step(struct fit_heap *h);

#endif
