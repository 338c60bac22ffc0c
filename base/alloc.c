/* Wrappers of malloc and its relatives that stop the process instead of returning NULL. */
#include "alloc.h"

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

void *xmalloc(size_t size)
{
    return checked(malloc(size), size);
}

void *xcalloc(size_t n, size_t size)
{
    return checked(calloc(n, size), n * size);
}

void *xrealloc(void *p, size_t size)
{
    return checked(realloc(p, size), size);
}

void *xreallocarray(void *p, size_t n, size_t size)
{
    size_t total;

    if (__builtin_mul_overflow(n, size, &total)) {
        decree_fatal("out of memory: %zu elements of %zu bytes wanted", n, size);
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
