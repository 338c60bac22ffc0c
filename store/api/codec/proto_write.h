/* Writes protobuf messages from the last byte to the first. The length of a nested message stands
 * before it, and is known then. So there is neither a second pass nor a tree of objects. The
 * price: fields must be written in descending order. Fields with the value zero are left out, as
 * in proto3.
 *
 * A list may be encoded elsewhere before its message is written (reply_parts.h). The message then
 * gets a gap in its place. Lengths of messages include the gaps, and the caller inserts the lists
 * when it sends the message. In the same way a large value may stay in its buffer. */
#ifndef DECREE_STORE_API_PROTO_WRITE_H
#define DECREE_STORE_API_PROTO_WRITE_H

#include "segq.h"

struct pbw_gap {
    size_t bytes;   /* size of the list's elements; 0: the list is empty, and leaves no trace */
    size_t at;      /* position: the number of written bytes in front of it */
    unsigned field; /* the list's field number */
};

struct pbw_value {
    struct buf *buf; /* borrowed */
    size_t behind;   /* the number of written bytes behind it */
};

/* Wire types which protobuf does not have. An index of a value or of a gap follows. */
enum { PBW_VALUE_MARK = 6, PBW_MARK = 7 };

struct pbw {
    struct buf *buf;          /* owned until pbw_take */
    size_t at;                /* data[at..len) is written */
    size_t elsewhere;         /* total size of the gaps and shared values so far */
    struct pbw_gap *gaps;     /* borrowed */
    size_t n_gaps;            /* number of gaps not reached yet; the last gap comes first */
    struct pbw_value *values; /* owned; the last of the message comes first */
    size_t n_values;
    bool marked, shares;
};

/* expect: estimated size of the message. The buffer grows if needed. */
void pbw_init(struct pbw *w, size_t expect);
void pbw_deinit(struct pbw *w);
/* Moves the buffer to the caller. The message is data[*ret_offset..len). */
struct buf *pbw_take(struct pbw *w, size_t *ret_offset);

/* Like pbw_init, but large values stay in their buffers, which must live as long as w. Only
 * pbw_move can send such a message. If it is `marked`, only json_fields_from_pbw can. */
void pbw_init_sharing(struct pbw *w, size_t expect, bool marked);
/* Appends the message to the queue, and frees w. */
void pbw_move(struct pbw *w, struct segq *to);

/* The written bytes, without gaps and shared values. */
static inline struct bytes pbw_view(const struct pbw *w)
{
    return bytes_make(w->buf->data + w->at, w->buf->len - w->at);
}
/* The size of the message as it will be sent, with gaps. */
static inline size_t pbw_size(const struct pbw *w)
{
    return pbw_view(w).len + w->elsewhere;
}

/* Sets the gaps of the message, in the order of their lists. The array must live as long as w.
 * marked: the gaps have no size, since the lists are not protobuf but JSON. Each gap of a list with
 * elements then gets a mark: the list's field number with wire type PBW_MARK, and the gap's index.
 */
void pbw_set_gaps(struct pbw *w, struct pbw_gap *gaps, size_t n, bool marked);
/* Leaves the next gap, for a list with this field number. */
void pbw_gap(struct pbw *w, unsigned field);
/* Call it after the complete message is written. Sets `at` of each gap, if the gaps are not marked.
 */
void pbw_place_gaps(const struct pbw *w, struct pbw_gap *gaps, size_t n);

enum { GRPC_PREFIX_BYTES = 5 };
/* Writes the prefix of an uncompressed gRPC message with this length. */
void pbw_grpc_prefix(struct pbw *w, size_t len);

void pbw_raw(struct pbw *w, struct bytes b);
void pbw_varint(struct pbw *w, uint64_t v);
void pbw_u64(struct pbw *w, unsigned field, uint64_t v);
static inline void pbw_i64(struct pbw *w, unsigned field, int64_t v)
{
    pbw_u64(w, field, (uint64_t)v);
}
static inline void pbw_bool(struct pbw *w, unsigned field, bool v)
{
    pbw_u64(w, field, v ? 1 : 0);
}
void pbw_bytes(struct pbw *w, unsigned field, struct bytes b);
/* The same for a value of the keyspace. shared: as in struct kv. */
void pbw_value(struct pbw *w, unsigned field, struct bytes b, struct buf *shared);
/* Writes an element of a list, also if it is empty. */
void pbw_bytes_item(struct pbw *w, unsigned field, struct bytes b);
/* Ends a nested message, which began when pbw_size was `mark`: writes its length and its field
 * number. */
void pbw_message(struct pbw *w, unsigned field, size_t mark);

#endif
