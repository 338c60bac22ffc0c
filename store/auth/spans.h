/* A set of keys as disjoint spans [start, end). Permissions of several roles add up to one set, so
 * [a, b) and [b, d) together allow a request for [a, c). */
#ifndef DECREE_STORE_AUTH_SPANS_H
#define DECREE_STORE_AUTH_SPANS_H

#include "buf.h"
#include "request.h"

struct span {
    struct bytes start, end; /* borrowed */
    bool is_open;            /* the span has no end; `end` is not used */
    bool has_end;            /* `end` belongs to the span */
};

struct auth_permission;

/* From the start of a permission to the end of another. It is small: each host has twenty. */
struct span_ref {
    const struct auth_permission *first, *last; /* borrowed */
};

struct spans {
    struct span_ref *list; /* owned */
    size_t n, cap;
};

/* The span of a range, which borrows its keys. An empty range gives the span of its start alone:
 * nobody can use it to ask about foreign keys. */
struct span span_of(const struct key_range *r);
/* Whether the span contains this key or a later key. */
bool span_goes_on_to(const struct span *s, struct bytes key);

/* Makes room in an empty set for n calls of spans_add. A set that grew would have to be copied. */
void spans_init(struct spans *s, size_t n);
/* The keys of the permissions must ascend from call to call. Merges touching spans. */
void spans_add(struct spans *s, const struct auth_permission *p);
/* Frees the room for further spans: each connected host has two sets. */
void spans_shrink(struct spans *s);
/* Whether the set contains the whole span. */
bool spans_cover(const struct spans *s, const struct span *span);
/* The span around a key, which the set must contain. */
struct span spans_around(const struct spans *s, struct bytes key);
void spans_deinit(struct spans *s);

#endif
