/* Frames on a link: u32 length of the body, u32 CRC-32C of length and body, body. */
#ifndef DECREE_STORE_PEER_PEER_FRAME_H
#define DECREE_STORE_PEER_PEER_FRAME_H

#include "buf.h"
#include "peer.h"
#include "peer_conn.h"

enum { PEER_FRAME_HEAD = 8 };

size_t peer_frame_body_bytes(struct buf *const *parts, size_t n_parts);
/* Encodes the head of a frame. The parts are its body, together at most PEER_FRAME_BYTES_MAX. */
void peer_frame_head(struct buf *const *parts, size_t n_parts, uint8_t head[PEER_FRAME_HEAD]);
/* Queues a frame with these parts as its body. */
void peer_frame_write(struct peer_conn *c, struct buf *const *parts, size_t n_parts);

/* Finds the frames in a stream of untrusted bytes. Holds the bytes of at most one frame and one
 * read. */
struct peer_frame_reader {
    struct strbuf buf;
    size_t at; /* bytes of buf that were returned already */
};
void peer_frame_reader_deinit(struct peer_frame_reader *r);
void peer_frame_reader_add(struct peer_frame_reader *r, struct bytes b);
enum { PEER_FRAME_NONE = 0, PEER_FRAME_READY = 1 };
/* Returns READY with the next body, valid until the next add, or NONE if more bytes are needed.
 * Returns DECREE_EBAD_REQUEST for an impossible length or a wrong checksum; then end the link. */
int peer_frame_reader_next(struct peer_frame_reader *r, struct bytes *ret_body);

#endif
