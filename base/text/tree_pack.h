/* A sorted tree as bytes: the format's number, then each key and value with its length. Equal trees
 * have equal bytes. */
#ifndef DECREE_BASE_TREE_PACK_H
#define DECREE_BASE_TREE_PACK_H

#include "buf.h"
#include "tree.h"

void tree_pack(const struct tree *t, struct strbuf *out);
/* Adds the entries of untrusted bytes, and sorts. Returns false for corrupt bytes or a later
 * format. */
bool tree_unpack(struct tree *t, struct bytes packed);
/* The same, but the values stay in `packed`, and end with no NUL. */
bool tree_unpack_borrowing(struct tree *t, struct bytes packed);

#endif
