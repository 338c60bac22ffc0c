/* Snapshot files: their names, their bytes, and the list of snapshots in a data directory.
 *
 *     snap/TERM-INDEX.snap     complete; was synced and read back before it got this name
 *     snap/TERM-INDEX-N.part   being written; never read as a snapshot, removed at the next start
 *
 *      0  magic "DECREESN"
 *      8  u32 version     12  u32 crc of these 48 bytes with this field as zero
 *     16  u64 term        24  u64 index        32  u64 cluster        40  u64 zero
 *     48  frames: u32 length, u32 crc, bytes. First the caller's header, then the pieces.
 *         The last frame: length 0xffffffff, crc, u64 number of pieces, u64 bytes in them.
 *
 * The crc of a frame covers its length and its bytes, and starts with the crc of the frame before
 * (the first with the crc of the file header). So a frame that is lost, repeated, moved or taken
 * from another snapshot is found, and the last crc covers the complete file. */
#ifndef DECREE_STORE_WAL_SNAP_FILE_H
#define DECREE_STORE_WAL_SNAP_FILE_H

#include "wal.h"
#include "wal_disk.h"

enum {
    SNAP_NAME_MAX = 80,
    SNAP_FILE_HEADER_BYTES = 48,
    SNAP_FRAME_HEADER_BYTES = 8,
    SNAP_END_BYTES = 16,
    SNAP_FORMAT_VERSION = 1,
    SNAP_PIECE_BYTES_MAX = 64 << 20, /* a corrupt length must not exhaust the memory */
};
#define SNAP_END_LENGTH UINT32_MAX

struct snap_file {
    struct list link; /* in struct wal's list, ascending by index */
    struct wal_snapshot_id id;
    bool damaged; /* removed by the next compaction */
};

void snap_file_name(char name[SNAP_NAME_MAX], struct wal_snapshot_id id);

/* Encodes the file header. Returns its crc, where the chain starts. */
uint32_t snap_header_encode(
    struct wal_snapshot_id id, uint64_t cluster, uint8_t out[SNAP_FILE_HEADER_BYTES]);
uint32_t snap_frame_crc(uint32_t before, uint32_t length, struct bytes b);

/* Makes the bytes of a file. Each function appends to `out`; the owner takes the bytes from there.
 */
struct snap_encoder {
    struct strbuf out;
    uint32_t chain;
    uint64_t pieces, piece_bytes;
    size_t piece_at; /* in `out`; 0: no piece is open */
};
/* The owner appends the header to `out` between the two calls. */
void snap_open_header(struct snap_encoder *e, struct wal_snapshot_id id, uint64_t cluster);
void snap_close_header(struct snap_encoder *e);
void snap_encode_piece(struct snap_encoder *e, struct bytes piece);
/* The same without a copy: the owner appends the piece to `out` between the two calls, and takes
 * no bytes meanwhile. An empty piece is left out. */
void snap_open_piece(struct snap_encoder *e);
void snap_close_piece(struct snap_encoder *e);
void snap_encode_end(struct snap_encoder *e);

/* Lists the snapshots and sets rec->snapshot to the newest intact file. Reads from the newest to
 * the first intact file, and names newer, corrupt files in rec->passed_over. Returns -ENOTSUP for a
 * file of a newer version. */
int snap_files_load(
    struct wal_disk *d, struct list *files, struct wal_recovery *rec, struct err *reterr);
/* Removes part files, and makes all names durable. */
int snap_files_tidy(struct wal_disk *d, struct err *reterr);
struct snap_file *snap_files_find(struct list *files, struct wal_snapshot_id id);
/* Adds a snapshot, or replaces it if the id is known. */
void snap_files_add(struct list *files, struct wal_snapshot_id id);
/* Keeps `newest`, all newer snapshots and the next older intact snapshot. Moves the rest to
 * `dropped`. */
void snap_files_prune(struct list *files, const struct snap_file *newest, struct list *dropped);
/* Returns the index of the oldest intact snapshot, or 0. */
uint64_t snap_files_oldest(struct list *files);

/* Opens a file by its name in snap/, and checks its id and, unless `cluster` is 0, its cluster id.
 * An id with index 0 opens a backup: `name` is a path, every id is accepted, and more bytes may
 * follow. */
int snap_reader_open_file(struct wal_disk *d, const char *name, struct wal_snapshot_id id,
    uint64_t cluster, struct snap_reader **ret, struct bytes *ret_header, struct err *reterr);
struct wal_snapshot_id snap_reader_id(const struct snap_reader *s);
/* Checks the complete file. */
int snap_verify(
    struct wal_disk *d, const char *name, struct wal_snapshot_id id, struct err *reterr);

#endif
