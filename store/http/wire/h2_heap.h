/* The memory of nghttp2. A call needs about eight small blocks, and a busy store ends hundreds of
 * calls in an iteration, while glibc caches only seven blocks of a size. So freed blocks are kept
 * for the next calls.
 *
 * A worker that has a session frees nothing itself: with 100,000 streams it would hold the lock of
 * malloc against the loop. It collects the blocks, and the loop frees them in slices. */
#ifndef DECREE_STORE_API_H2_HEAP_H
#define DECREE_STORE_API_H2_HEAP_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>

enum {
    H2_HEAP_SIZES = 32,        /* 16 bytes apart; larger blocks are not kept */
    H2_HEAP_SPARES_MAX = 8192, /* enough for CALLS_TOTAL calls; 4 MiB at most */
    H2_HEAP_SLICE_BLOCKS = 8,  /* freed in an iteration */
};

struct h2_blocks {
    struct h2_block *first, *last;
};

/* Of all sessions of a loop. Zeros are an empty heap. */
struct h2_heap {
    struct h2_blocks spares[H2_HEAP_SIZES];
    size_t n_spares;
    struct h2_blocks surplus; /* h2_heap_turn frees them */
};

/* Of a session. It must stay at its address while the session lives. */
struct h2_memory {
    struct h2_heap *heap;
    bool is_in_worker;
    struct h2_blocks freed; /* by the worker */
};

/* The allocator for the session. It never returns NULL. */
nghttp2_mem h2_memory_init(struct h2_memory *m, struct h2_heap *heap);
/* The loop calls these before a worker gets the session, and when the worker is done. */
void h2_memory_lend(struct h2_memory *m);
void h2_memory_take_back(struct h2_memory *m);

/* Leaves the spare blocks to h2_heap_turn. */
void h2_heap_drop_spares(struct h2_heap *heap);
/* Frees a slice of the surplus. True: there is more. */
bool h2_heap_turn(struct h2_heap *heap);
/* Frees all blocks that no session uses. */
void h2_heap_deinit(struct h2_heap *heap);

#endif
