/* Gives equal bytes equal numbers, from 0 on. Begin with {0}. */
#ifndef DECREE_BASE_NUMBERING_H
#define DECREE_BASE_NUMBERING_H

#include "arena.h"
#include "hmap.h"

struct numbering {
    struct hmap table;
    struct arena memory;
    size_t n; /* the next new number */
};

/* Borrows the bytes until numbering_deinit. */
size_t numbering_get(struct numbering *all, struct bytes b);
void numbering_deinit(struct numbering *all);
#define _cleanup_numbering_ _cleanup_(numbering_deinit)

#endif
