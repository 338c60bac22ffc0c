/* Finds the pieces of secrets in a text. */
#ifndef DECREE_AGENT_MASK_SEARCH_H
#define DECREE_AGENT_MASK_SEARCH_H

#include "tree.h"

enum {
    MASK_BYTES_MIN = 4, /* a shorter piece, such as "}" or "no", occurs everywhere */
    MASK_RUN_BYTES = 8, /* programs quote any part of a secret */
};

/* Returns a flag for each byte of the text, the caller's. It is true within each run of
 * MASK_RUN_BYTES from a piece, unless the run is blank, and within each shorter piece as a whole.
 * The pieces are the keys of the tree, in any order. */
bool *mask_search(const struct tree *pieces, struct bytes text);

#endif
