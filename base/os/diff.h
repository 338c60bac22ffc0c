/* The difference of two texts. */
#ifndef DECREE_BASE_DIFF_H
#define DECREE_BASE_DIFF_H

#include "buf.h"
#include "err.h"

struct diff_side {
    const char *label;
    struct bytes text;
};

/* Appends it in the form of `diff -u`; nothing for equal texts. */
void diff_unified(struct diff_side before, struct diff_side after, struct strbuf *out);

/* Whole lines of both texts. An empty part still points to its place. */
struct diff_change {
    struct bytes before, after;
};

/* The caller's, in the order of the texts. Equal lines separate them. */
struct diff_change *diff_changes(struct bytes before, struct bytes after, size_t *ret_n);

#endif
