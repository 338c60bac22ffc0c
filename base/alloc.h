/* Allocation that never returns NULL. If the system has no memory left, the process stops at once,
 * and the log makes its restart safe. Named limits keep clients from causing this. */
#ifndef DECREE_BASE_ALLOC_H
#define DECREE_BASE_ALLOC_H

#include <stdarg.h>
#include <stddef.h>

#include "macros.h"

void *xmalloc(size_t size);
void *xcalloc(size_t n, size_t size);
void *xrealloc(void *p, size_t size);
/* Makes room for n elements of this size, and checks the product for overflow. */
void *xreallocarray(void *p, size_t n, size_t size);
/* Makes room for another element behind the n elements of p: doubles *cap if the array is full. */
void *xgrow(void *p, size_t n, size_t *cap, size_t size);
/* The same for a list that has no capacity beside it: doubles it when n is a power of two. */
void *xgrow_list(void *p, size_t n, size_t size);
/* Adds an element to a list of n elements, which only this macro may enlarge:
 *     LIST_ADD(all->names, all->n) = xstrdup(name); */
#define LIST_ADD(list, n) (*((list) = xgrow_list((list), (n), sizeof(*(list))), &(list)[(n)++]))
char *xstrdup(const char *s);
char *xstrndup(const char *s, size_t n);
void *xmemdup(const void *p, size_t n);
/* The caller frees the string. */
_printf_(1, 2) char *xasprintf(const char *fmt, ...);
_printf_(1, 0) char *xvasprintf(const char *fmt, va_list ap);

#endif
