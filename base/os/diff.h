/* The difference of two texts, from the program diff. */
#ifndef DECREE_BASE_DIFF_H
#define DECREE_BASE_DIFF_H

#include "buf.h"
#include "err.h"

struct diff_side {
    const char *label;
    struct bytes text;
};

/* Appends the output of `diff -u`. Blocks until diff has ended. */
int diff_unified(
    struct diff_side before, struct diff_side after, struct strbuf *out, struct err *reterr);

#endif
