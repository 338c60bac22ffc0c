/* A free block holds the link to the next. Its size is malloc's to know. */
#include "h2_heap.h"

#include <malloc.h>
#include <sanitizer/asan_interface.h>
#include <string.h>

#include "alloc.h"

struct h2_block {
    struct h2_block *next;
};

/* glibc's blocks have 8 bytes more than a multiple of 16. */
enum { STEP_BYTES = 16, EXTRA_BYTES = 8 };

static size_t bytes_of(size_t size_class)
{
    return size_class * STEP_BYTES + EXTRA_BYTES;
}

static size_t class_for(size_t bytes)
{
    return (bytes + STEP_BYTES - 1 - EXTRA_BYTES) / STEP_BYTES;
}

static void push(struct h2_blocks *list, struct h2_block *b, size_t bytes)
{
    ASAN_POISON_MEMORY_REGION(b + 1, bytes - sizeof(*b));
    (void)bytes;
    b->next = list->first;
    list->last = list->first != NULL ? list->last : b;
    list->first = b;
}

static struct h2_block *pop(struct h2_blocks *list)
{
    struct h2_block *b = list->first;

    list->first = b->next;
    return b;
}

static void move_all(struct h2_blocks *to, struct h2_blocks *from)
{
    if (from->first != NULL) {
        from->last->next = to->first;
        to->last = to->first != NULL ? to->last : from->last;
        to->first = TAKE_PTR(from->first);
    }
}

static void free_surplus(struct h2_heap *heap, size_t n)
{
    for (; n > 0 && heap->surplus.first != NULL; n--) {
        free(pop(&heap->surplus));
    }
}

static void *new_block(size_t bytes, void *memory)
{
    struct h2_memory *m = memory;
    size_t size_class = class_for(bytes);
    struct h2_block *b;

    if (m->is_in_worker) {
        return xmalloc(bytes_of(size_class));
    }
    if (size_class >= H2_HEAP_SIZES || m->heap->spares[size_class].first == NULL) {
        free_surplus(m->heap, 2); /* or clients could make it faster than the turns free it */
        return xmalloc(bytes_of(size_class));
    }
    b = pop(&m->heap->spares[size_class]);
    m->heap->n_spares--;
    ASAN_UNPOISON_MEMORY_REGION(b, bytes);
    return b;
}

static void free_block(void *p, void *memory)
{
    struct h2_memory *m = memory;
    size_t bytes, size_class;

    if (p == NULL) {
        return;
    }
    bytes = malloc_usable_size(p);
    size_class = (bytes - EXTRA_BYTES) / STEP_BYTES;
    if (m->is_in_worker) {
        push(&m->freed, p, bytes);
    } else if (size_class < H2_HEAP_SIZES && m->heap->n_spares < H2_HEAP_SPARES_MAX) {
        push(&m->heap->spares[size_class], p, bytes);
        m->heap->n_spares++;
    } else {
        free(p);
    }
}

static void *new_zeros(size_t n, size_t size, void *memory _unused_)
{
    return xcalloc(MAX(n, (size_t)1), MAX(size, sizeof(struct h2_block)));
}

static void *resize_block(void *p, size_t bytes, void *memory _unused_)
{
    return xrealloc(p, bytes_of(class_for(bytes)));
}

nghttp2_mem h2_memory_init(struct h2_memory *m, struct h2_heap *heap)
{
    *m = (struct h2_memory){.heap = heap};
    return (nghttp2_mem){m, new_block, free_block, new_zeros, resize_block};
}

void h2_memory_lend(struct h2_memory *m)
{
    decree_assert(!m->is_in_worker);
    m->is_in_worker = true;
}

void h2_memory_take_back(struct h2_memory *m)
{
    decree_assert(m->is_in_worker);
    m->is_in_worker = false;
    move_all(&m->heap->surplus, &m->freed);
}

void h2_heap_drop_spares(struct h2_heap *heap)
{
    for (size_t i = 0; i < H2_HEAP_SIZES; i++) {
        move_all(&heap->surplus, &heap->spares[i]);
    }
    heap->n_spares = 0;
}

bool h2_heap_turn(struct h2_heap *heap)
{
    if (heap->surplus.first == NULL) {
        return false;
    }
    free_surplus(heap, H2_HEAP_SLICE_BLOCKS);
    alloc_sort_freed();
    return heap->surplus.first != NULL;
}

void h2_heap_deinit(struct h2_heap *heap)
{
    h2_heap_drop_spares(heap);
    free_surplus(heap, SIZE_MAX);
}
