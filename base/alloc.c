/* Wrappers of malloc and its relatives that stop the process instead of returning NULL. */
#include "alloc.h"

#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

static void *checked(void *p, size_t size)
{
    if (p == NULL && size != 0) {
        decree_fatal("out of memory: %zu bytes wanted", size);
    }
    return p;
}

/* glibc walks a list with a free block of each size. If large blocks grow in steps, that list is
 * short. A step is the same for blocks and their headers, so merged blocks have such a size too. */
static size_t in_steps(size_t size)
{
    enum { LARGE_BYTES = 64 << 10, STEP_BYTES = 4096, HEADER_BYTES = sizeof(size_t) };

    if (ALLOC_IS_GUARDED || size < LARGE_BYTES || size > PTRDIFF_MAX) {
        return size;
    }
    return (size + HEADER_BYTES + STEP_BYTES - 1) / STEP_BYTES * STEP_BYTES - HEADER_BYTES;
}

void *xmalloc(size_t size)
{
    return checked(malloc(in_steps(size)), size);
}

void *xcalloc(size_t n, size_t size)
{
    return checked(calloc(n, size), n * size);
}

void *xrealloc(void *p, size_t size)
{
    return checked(realloc(p, in_steps(size)), size);
}

/* In the heap, realloc copies an array that grows: milliseconds for a table of 100,000 leases. In a
 * mapping of its own it only moves pages. glibc maps a block that is larger than any threshold and
 * than the heap's free memory, and the block stays a mapping when it shrinks. */
static void *move_to_mapping(void *p, size_t old_size, size_t size)
{
    enum { ALWAYS_MAPPED_BYTES = 64 << 20 };
    void *mapped = malloc(MAX(size, (size_t)ALWAYS_MAPPED_BYTES));

    if (mapped == NULL) {
        return xrealloc(p, size); /* a limit of the address space */
    }
    mapped = memcpy(xrealloc(mapped, size), p, old_size);
    free(p);
    return mapped;
}

void *xreallocarray(void *p, size_t n, size_t size)
{
    enum { LARGE_ARRAY_BYTES = 512 << 10 };
    size_t total;

    if (__builtin_mul_overflow(n, size, &total)) {
        decree_fatal("out of memory: %zu elements of %zu bytes wanted", n, size);
    }
    if (total >= LARGE_ARRAY_BYTES && p != NULL && malloc_usable_size(p) < LARGE_ARRAY_BYTES) {
        return move_to_mapping(p, malloc_usable_size(p), total);
    }
    return xrealloc(p, total);
}

void *xgrow(void *p, size_t n, size_t *cap, size_t size)
{
    decree_assert(n <= *cap);
    if (n < *cap) {
        return p;
    }
    *cap = MAX(*cap * 2, (size_t)8);
    return xreallocarray(p, *cap, size);
}

void *xgrow_list(void *p, size_t n, size_t size)
{
    return (n & (n - 1)) == 0 ? xreallocarray(p, n > 0 ? 2 * n : 1, size) : p;
}

char *xstrdup(const char *s)
{
    return xmemdup(s, strlen(s) + 1);
}

char *xstrndup(const char *s, size_t n)
{
    return checked(strndup(s, n), n + 1);
}

void *xmemdup(const void *p, size_t n)
{
    void *copy = xmalloc(n != 0 ? n : 1);

    if (n != 0) {
        memcpy(copy, p, n);
    }
    return copy;
}

char *xvasprintf(const char *fmt, va_list ap)
{
    char *s = NULL;

    if (vasprintf(&s, fmt, ap) < 0) {
        decree_fatal("out of memory while formatting a message");
    }
    return s;
}

char *xasprintf(const char *fmt, ...)
{
    va_list ap;
    char *s;

    va_start(ap, fmt);
    s = xvasprintf(fmt, ap);
    va_end(ap);
    return s;
}

void alloc_sort_freed(void)
{
    /* Too large for the thread's cache. The size changes, since the sort ends at an exact fit. */
    static _Thread_local size_t calls;
    void *volatile p = malloc(2048 + 16 * (calls++ % 256));

    free(p);
}
