/* Finds the end of an HTTP/1.1 body. Another parser on the way must not see another end (request
 * smuggling, T12), so lines between chunks are read as strictly as RFC 9112 section 7.1 says.
 * Chunk extensions and trailers are ignored. */
#ifndef DECREE_STORE_HTTP_H1_BODY_H
#define DECREE_STORE_HTTP_H1_BODY_H

#include <stdbool.h>
#include <sys/types.h>

#include "bytes.h"

enum h1_body_part { BODY_DONE, BODY_DATA, BODY_SIZE, BODY_CHUNK_END, BODY_TRAILERS };

struct h1_body {
    enum h1_body_part part;
    bool chunked;
    uint64_t left; /* BODY_DATA: of the body, or of the chunk */
    size_t trailer_bytes;
};

/* length counts if the body is not chunked. */
struct h1_body h1_body_make(bool chunked, uint64_t length);
/* Reads the next part from `in` and returns its length. *ret_data is the part of the body in it, or
 * empty. Call it again with the bytes behind, until it returns 0 or part is BODY_DONE. 0: it needs
 * more bytes than `in` has. -EBADMSG: this is no body. */
ssize_t h1_body_read(struct h1_body *b, struct bytes in, struct bytes *ret_data);

/* True within the data of a chunk, and from the last chunk to the end of the trailers. A client may
 * keep the CR LF after the data until it has the next chunk. */
static inline bool h1_body_is_in_chunk(const struct h1_body *b)
{
    return b->chunked && (b->part == BODY_DATA || b->part == BODY_TRAILERS);
}

#endif
