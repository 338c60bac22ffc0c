/* Allocation that never returns NULL. If the system has no memory left, the process stops at once,
 * and the log makes its restart safe. Named limits keep clients from causing this. */
#ifndef DECREE_BASE_ALLOC_H
#define DECREE_BASE_ALLOC_H

#include <stdarg.h>
#include <stddef.h>

#include <sanitizer/asan_interface.h> /* defines __has_feature for gcc */

#include "macros.h"

/* Whether AddressSanitizer guards each block of malloc. It needs a block of the exact size for each
 * object. */
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
enum { ALLOC_IS_GUARDED = 1 };
#else
enum { ALLOC_IS_GUARDED = 0 };
#endif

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
/* For code that frees much and allocates nothing: call it after each slice. glibc sorts freed
 * blocks by size only in the next malloc, up to 10,000 at once, and each may take 10 microseconds.
 */
void alloc_sort_freed(void);

#endif
