/* Memory for a request or a template run: quick to allocate, freed all at once, and limited. */
#ifndef DECREE_BASE_ARENA_H
#define DECREE_BASE_ARENA_H

#include "alloc.h"
#include "bytes.h"

struct arena_block;

struct arena {
    struct arena_block *blocks; /* owned, newest first */
    size_t used;                /* bytes allocated */
    size_t limit;               /* of `used`; 0 = no limit */
};

static inline void arena_init(struct arena *a, size_t limit)
{
    *a = (struct arena){.limit = limit};
}
void arena_deinit(struct arena *a);
/* Frees all allocations, but keeps a block for the next use. */
void arena_reset(struct arena *a);
/* Frees all allocations. If they were at most bytes_max, keeps a block with room for as many. */
void arena_recycle(struct arena *a, size_t bytes_max);
/* Moves all allocations of `from` to a, also beyond its limit. They keep their addresses. */
void arena_take_over(struct arena *a, struct arena *from);
#define _cleanup_arena_ _cleanup_(arena_deinit)

/* Returns uninitialised memory, aligned to 16 bytes, or NULL beyond the limit. */
void *arena_alloc(struct arena *a, size_t size);
void *arena_calloc(struct arena *a, size_t n, size_t size);
/* Copies b and adds a NUL. Beyond the limit, data is NULL. */
struct bytes arena_copy(struct arena *a, struct bytes b);

#endif
