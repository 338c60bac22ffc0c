/* Frames on a link: u32 length of the body, u32 CRC-32C of length and body, body. */
#ifndef DECREE_STORE_PEER_PEER_FRAME_H
#define DECREE_STORE_PEER_PEER_FRAME_H

#include "buf.h"
#include "peer.h"
#include "peer_conn.h"

enum { PEER_FRAME_HEAD = 8, PEER_FRAME_LARGE_BYTES = 128 << 10 };

/* The checksum of the last large part, for further frames with it. Begins with zeros. */
struct peer_frame_memo {
    struct buf *part; /* a reference, which the memo's owner drops */
    uint32_t crc;
};

size_t peer_frame_body_bytes(struct buf *const *parts, size_t n_parts);
/* Encodes the head of a frame. The parts are its body, together at most PEER_FRAME_BYTES_MAX. memo
 * may be NULL. */
void peer_frame_head(struct buf *const *parts, size_t n_parts, struct peer_frame_memo *memo,
    uint8_t head[PEER_FRAME_HEAD]);
/* Queues a frame with these parts as its body. */
void peer_frame_write(
    struct peer_conn *c, struct buf *const *parts, size_t n_parts, struct peer_frame_memo *memo);

/* Finds the frames in a stream of untrusted bytes. Holds the bytes of at most one frame and one
 * read. */
struct peer_frame_reader {
    struct strbuf buf;
    size_t at; /* bytes of buf that were returned already */
    /* A large body arrives in a buffer of its own, and its checksum grows with it. */
    struct buf *large;
    size_t filled;
    uint32_t crc, stated_crc;
    struct buf *whole; /* the buffer of the returned body, or NULL; callers may take references */
};
void peer_frame_reader_deinit(struct peer_frame_reader *r);
void peer_frame_reader_add(struct peer_frame_reader *r, struct bytes b);
enum { PEER_FRAME_NONE = 0, PEER_FRAME_READY = 1 };
/* Returns READY with the next body, valid until the next call, or NONE if more bytes are needed.
 * Returns DECREE_EBAD_REQUEST for an impossible length or a wrong checksum; then end the link. */
int peer_frame_reader_next(struct peer_frame_reader *r, struct bytes *ret_body);

#endif
