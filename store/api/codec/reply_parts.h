/* Encodes a large reply which the store delivers in parts (store_part_cb). The elements of long
 * lists are encoded as they come. The message around them needs their total size, so it is encoded
 * at the end, with gaps (proto_write.h), and the elements are moved into the gaps without a copy.
 */
#ifndef DECREE_STORE_API_REPLY_PARTS_H
#define DECREE_STORE_API_REPLY_PARTS_H

#include <protobuf-c/protobuf-c.h>

#include "proto_write.h"
#include "segq.h"
#include "store.h"

/* All zeros: no parts. */
struct reply_parts {
    enum store_kind kind;
    const ProtobufCMessageDescriptor *json; /* type of a JSON response; NULL: gRPC */
    struct pbw_gap *gaps;                   /* owned; a gap for each list so far */
    struct segq *lists;                     /* owned; the encoded elements for each gap */
    size_t n_gaps, cap;
    size_t held; /* the memory of all lists */
};

void reply_parts_init(
    struct reply_parts *p, enum store_kind kind, const ProtobufCMessageDescriptor *json);
void reply_parts_deinit(struct reply_parts *p);

void reply_parts_add(struct reply_parts *p, const struct store_part *part);
/* Encodes the reply, and appends the complete message to out, for gRPC with its prefix. Each list
 * whose elements came in parts must have in_parts set. A range's reply has the last elements
 * itself. After it only reply_parts_deinit is allowed. */
void reply_parts_finish(struct reply_parts *p, const struct store_reply *reply, struct segq *out);

#endif
