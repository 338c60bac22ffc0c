/* With large_files, the store has a packed tree (tree_pack.h) as a list of pieces, and each piece
 * under its digest. A large file is one or more pieces, and neighbouring small files share a piece.
 * So a change of a file leaves all other pieces as they are. Begin with {0}. */
#ifndef DECREE_CLIENT_PIECES_H
#define DECREE_CLIENT_PIECES_H

#include "arena.h"
#include "buf.h"
#include "digest.h"

enum {
    PIECES_FORMAT = 3, /* the first byte of a list; tree_pack and SITE_IN_PARTS have 1 and 2 */
    PIECE_BYTES_MAX = 1024 * 1024,
};

struct piece {
    struct bytes bytes; /* borrowed. `data` is NULL while the piece is missing; `len` is known */
    bool is_in_list;    /* it is so small that the list has its bytes, and no digest */
    struct digest digest;
};

struct pieces {
    struct piece *all; /* owned */
    size_t n;
    struct arena memory; /* of the pieces that were taken */
};

struct piece_name {
    char text[2 * DIGEST_BYTES + 1];
};

void pieces_deinit(struct pieces *p);
#define _cleanup_pieces_ _cleanup_(pieces_deinit)

/* The pieces borrow from `packed`. */
void pieces_cut(struct pieces *ret, struct bytes packed);
void pieces_encode(const struct pieces *p, struct strbuf *out);
static inline bool pieces_is_list(struct bytes stored)
{
    return stored.len > 0 && stored.data[0] == PIECES_FORMAT;
}
/* Reads an untrusted list, and copies what it needs. Returns false if the list is corrupt. */
bool pieces_decode(struct pieces *ret, struct bytes list);

/* Copies the missing pieces that `known` has. */
void pieces_copy(struct pieces *p, const struct pieces *known);
/* Copies these bytes, if they are a missing piece. Returns whether they are. */
bool pieces_take(struct pieces *p, struct bytes bytes);
bool pieces_are_complete(const struct pieces *p);
/* Appends the packed tree. No piece may be missing. */
void pieces_join(const struct pieces *p, struct strbuf *out);

/* The digest in hex digits, as the last part of the piece's key. */
struct piece_name piece_name(const struct piece *piece);

#endif
