/* An arena is a chain of blocks. Allocation moves forward through the newest block. When the block
 * is full, the next block has half the size of all allocations, within limits. */
#include "arena.h"

enum { ARENA_ALIGN = 16, ARENA_BLOCK_MIN = 512, ARENA_BLOCK_MAX = 1 << 20 };

struct arena_block {
    struct arena_block *next;
    size_t size, used; /* bytes of data */
    _Alignas(ARENA_ALIGN) uint8_t data[];
};

static void free_from(struct arena_block *b)
{
    while (b != NULL) {
        struct arena_block *next = b->next;

        free(b);
        b = next;
    }
}

void arena_deinit(struct arena *a)
{
    free_from(a->blocks);
    *a = (struct arena){.limit = a->limit};
}

void arena_reset(struct arena *a)
{
    struct arena_block *keep = a->blocks;

    if (keep != NULL) {
        free_from(keep->next);
        keep->next = NULL;
        keep->used = 0;
    }
    a->used = 0;
}

static void *take(struct arena *a, size_t size)
{
    struct arena_block *b = a->blocks;

    b->used += size;
    a->used += size;
    return b->data + b->used - size;
}

/* Not inline, so that arena_alloc saves no registers. */
__attribute__((noinline)) static void *take_from_new_block(struct arena *a, size_t size)
{
    size_t room =
        MAX(MIN(a->used / 2, (size_t)ARENA_BLOCK_MAX), MAX(size, (size_t)ARENA_BLOCK_MIN));
    struct arena_block *b = xmalloc(sizeof(*b) + room);

    *b = (struct arena_block){.next = a->blocks, .size = room};
    a->blocks = b;
    return take(a, size);
}

void *arena_alloc(struct arena *a, size_t size)
{
    struct arena_block *b = a->blocks;

    if (size > SIZE_MAX / 2 || (a->limit != 0 && size > a->limit - MIN(a->used, a->limit))) {
        return NULL;
    }
    size = (size + ARENA_ALIGN - 1) & ~(size_t)(ARENA_ALIGN - 1);
    size = MAX(size, (size_t)ARENA_ALIGN);
    return b != NULL && b->size - b->used >= size ? take(a, size) : take_from_new_block(a, size);
}

void arena_recycle(struct arena *a, size_t bytes_max)
{
    size_t used = a->used;

    if (a->blocks != NULL && (a->blocks->next != NULL || a->blocks->size > bytes_max)) {
        arena_deinit(a);
        if (used <= bytes_max) {
            (void)arena_alloc(a, used);
        }
    }
    arena_reset(a);
}

void arena_take_over(struct arena *a, struct arena *from)
{
    struct arena_block **end = &a->blocks;

    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = TAKE_PTR(from->blocks);
    a->used += from->used;
    from->used = 0;
}

void *arena_calloc(struct arena *a, size_t n, size_t size)
{
    size_t total;
    void *p;

    if (__builtin_mul_overflow(n, size, &total)) {
        return NULL;
    }
    p = arena_alloc(a, total);
    if (p != NULL) {
        memset(p, 0, total);
    }
    return p;
}

struct bytes arena_copy(struct arena *a, struct bytes b)
{
    uint8_t *p = arena_alloc(a, b.len + 1);

    if (p == NULL) {
        return (struct bytes){0};
    }
    if (b.len != 0) {
        memcpy(p, b.data, b.len);
    }
    p[b.len] = 0;
    return bytes_make(p, b.len);
}
