/* Shows a change of a long list item by item. A removed item renumbers all keys after it. */
#ifndef DECREE_CLI_LIST_DIFF_H
#define DECREE_CLI_LIST_DIFF_H

#include "buf.h"
#include "tree.h"

/* Collects the rows of a list. Begin with the first four members. */
struct list_diff {
    const struct tree *before, *after;
    struct bytes marks;
    struct strbuf *out;

    struct bytes list; /* its key; borrowed */
    struct strbuf rows;
    size_t n_rows;
};

/* Returns where the row of a key belongs. list: around this key; empty if there is none. */
struct strbuf *list_diff_row(struct list_diff *d, struct bytes list);
/* Appends the last rows. */
void list_diff_end(struct list_diff *d);

#endif
