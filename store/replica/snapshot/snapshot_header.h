/* The format of all snapshots, on disk, between members and in backups: a header with the members,
 * alarms and users, then pieces of the keyspace. */
#ifndef DECREE_STORE_REPLICA_SNAPSHOT_HEADER_H
#define DECREE_STORE_REPLICA_SNAPSHOT_HEADER_H

#include "auth.h"
#include "replica_impl.h"

enum {
    SNAP_PIECE_BYTES = 64 << 10,
    SNAP_PIECE_ROOM = SNAP_PIECE_BYTES + 4096, /* a piece ends with a complete record */
    SNAP_SLICE_PIECES = 4,                     /* in a turn: less than a millisecond */
    SNAP_STALL_MS = 30000,                     /* limit for a stream without progress */
    /* …and so is a stream below this average rate: it holds up compaction on both sides. */
    SNAP_RATE_MIN = 64 << 10, /* bytes a second */
};

struct snap_header {
    uint64_t cluster_id;
    int64_t revision;
    struct raft_conf conf; /* with members as its context */
    struct members members;
    struct alarms alarms;
    struct auth *auth; /* NULL: no users; snapshot_header_read always makes one */
};
/* Frees members and users. */
void snapshot_header_deinit(struct snap_header *h);
#define _cleanup_snap_header_ _cleanup_(snapshot_header_deinit)
void snapshot_header_write(const struct snap_header *h, struct strbuf *out);
/* Reads untrusted bytes. Returns 0, or DECREE_ECORRUPT with a text. Call
 * snapshot_header_deinit in both cases. */
int snapshot_header_read(struct bytes b, struct snap_header *ret, struct err *reterr);
/* The header for a snapshot of the present state. `save` decides about the secrets in it. */
void snapshot_header_now(const struct store *s, auth_saver *save, struct strbuf *out);
/* Moves the members, alarms and users of a snapshot into s, which has then applied its entries. */
void snapshot_header_take(struct store *s, struct snap_header *h, struct wal_snapshot_id id);

/* Reads the header, and all pieces into a new keyspace, which the caller owns. Returns the codes of
 * snap_reader_next and mvcc_loader_feed. */
int snapshot_load(struct snap_reader *reader_consume, struct bytes header,
    struct snap_header *ret_header, struct mvcc **ret, struct err *reterr);
/* Queues a piece, unless it is empty. */
void snapshot_write(struct snap_writer *writer, struct bytes piece);

/* The longest allowed time for so many bytes at this rate. */
static inline uint64_t snapshot_limit_ms(uint64_t bytes, uint64_t bytes_per_s)
{
    decree_assert(bytes_per_s >= SNAP_RATE_MIN);
    return SNAP_STALL_MS + bytes * 1000 / bytes_per_s;
}

#endif
