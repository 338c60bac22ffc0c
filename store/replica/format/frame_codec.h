/* The bodies of the frames between members. The first byte is the kind. Frames are as untrusted as
 * bytes of strangers: every decoder checks lengths before it allocates (T16, R34). */
#ifndef DECREE_STORE_NODE_MSG_CODEC_H
#define DECREE_STORE_NODE_MSG_CODEC_H

#include "buf.h"
#include "members.h"
#include "raft.h"
#include "request.h"
#include "store.h"

enum frame_kind {
    /* on the message link */
    FRAME_RAFT = 1,
    FRAME_CALL = 2,     /* a follower's call, for the leader */
    FRAME_ANSWER = 3,   /* the leader's answer to a call or a forwarded write */
    FRAME_HASH_ASK = 8, /* the leader asks for the hash of the data at an index */
    FRAME_HASH_ANSWER = 9,
    /* Older versions send 10 and 11. */
    FRAME_VITALS = 12, /* for the node; older versions drop it */
    /* on a snapshot stream */
    FRAME_SNAP_BEGIN = 16,
    FRAME_SNAP_PIECE = 17,
    FRAME_SNAP_END = 18,
    FRAME_SNAP_STATUS = 19, /* the receiver's only answer */
};

/* A body in parts, which are written one after the other. Large payloads are not copied. */
struct frame_parts {
    struct buf **list; /* owned, one reference each */
    size_t n, cap;
};
void frame_parts_deinit(struct frame_parts *p);

/* The kind of a body; 0 if it is empty. */
uint8_t frame_kind(struct bytes body);

/* ---- raft's messages ---- */

/* Payloads of FRAME_INLINE_MAX bytes or more become parts of their own, as references. */
enum { FRAME_INLINE_MAX = 4096 };
void msg_encode(const struct raft_msg *m, struct frame_parts *out);

/* A decoded message owns its entries, with copies of the payloads. */
struct msg_decoded {
    struct raft_msg msg;
    struct raft_entry *entries; /* owned */
};
/* whole: NULL, or a buffer that contains the body; a large payload then stays there. Returns 0 or
 * DECREE_EBAD_REQUEST. Free *ret with msg_decoded_deinit in both cases. */
int msg_decode(struct bytes body, struct buf *whole, struct msg_decoded *ret);
void msg_decoded_deinit(struct msg_decoded *m);

/* ---- forwarded calls ---- */

/* A follower's call for the leader. */
struct forwarded_call {
    uint64_t term;          /* of the leader; under any other leadership the call is void */
    uint64_t sequence;      /* the follower's number for the call, repeated in the answer */
    struct store_call call; /* kind and request, with URLs in the arena */
};
/* Encodes the kind and request of c, a question about a lease or a change of the members. */
struct buf *call_encode(const struct store_call *c, uint64_t term, uint64_t sequence);
int call_decode(struct bytes body, struct arena *arena, struct forwarded_call *ret);

struct forwarded_answer {
    uint64_t term, sequence; /* the call's */
    int32_t status;          /* 0 or a DECREE_E code */
    int64_t revision;        /* of the leader, with status 0 */
    struct bytes reply;      /* with status 0: of lease_reply_encode or members_encode; with
                                DECREE_EUNHEALTHY: `silent` of the reply */
};
struct buf *answer_encode(const struct forwarded_answer *a);
int answer_decode(struct bytes body, struct forwarded_answer *ret);

void lease_reply_encode(const struct lease_reply *r, struct strbuf *out);
/* Keys point into b. Their array lies in the arena. */
int lease_reply_decode(struct bytes b, struct arena *arena, struct lease_reply *ret);

/* ---- questions about a position in the log ---- */

/* kind is FRAME_HASH_ASK or _ANSWER, with a leader's term and an index in `at`. Neither is 0.
 * hash is 0 in FRAME_HASH_ASK. */
struct buf *place_encode(enum frame_kind kind, struct raft_entry_id at, uint64_t hash);
int place_decode(
    struct bytes body, enum frame_kind kind, struct raft_entry_id *ret, uint64_t *ret_hash);

/* ---- a member's report about itself ---- */

struct buf *vitals_encode(const struct store_vitals *v);
/* Ignores bytes at the end, where a newer version may add figures. */
int vitals_decode(struct bytes body, struct store_vitals *ret);

/* ---- snapshot streams ---- */

struct snap_begin {
    uint64_t term; /* of the sending leader */
    struct raft_entry_id id;
    struct bytes header; /* as in the snapshot file */
};
struct buf *snap_begin_encode(const struct snap_begin *b);
int snap_begin_decode(struct bytes body, struct snap_begin *ret);

/* A FRAME_SNAP_PIECE is the kind byte and the piece. */
struct buf *snap_end_encode(uint64_t pieces);
int snap_end_decode(struct bytes body, uint64_t *ret_pieces);

struct snap_status {
    bool ok;
    struct bytes text; /* the reason, if not ok */
};
struct buf *snap_status_encode(const struct snap_status *s);
int snap_status_decode(struct bytes body, struct snap_status *ret);

#endif
