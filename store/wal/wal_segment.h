/* Segment files: their names, their header page, and how they are made.
 *
 *     SEQ.seg      a segment of the log; SEQ is 16 hex digits and grows by one
 *     SEQ.prep     in preparation; never read, removed at the next start
 *     SEQ.spare    not in the log any more; its file becomes a new segment later
 *     SEQ.damaged  corrupt, and replaced by wal_repair; kept for a person to examine
 *
 * A segment is prepared completely before the log reaches it:
 *
 *     reserve blocks -> write zeros -> write the header page -> sync -> rename to SEQ.seg -> sync
 * dir
 *
 * So a file named SEQ.seg has an intact header or is corrupt, and the switch to the next segment
 * costs nothing but its first record. The zeros matter: the first write to a block that is only
 * reserved changes file system metadata, and the fdatasync of some batch would pay for it.
 *
 * Each segment has a random salt, which is part of the checksum of its records. A spare gets a new
 * header page with a new salt, and all its old records become invalid. Its rename to SEQ.spare was
 * durable before, so no crash shows the new header under the old name. The header page holds its
 * fields three times, because without the salt no record of the segment could be read.
 *
 * Sizes double from 1 MiB to the configured 64 MiB: an idle store stays small, and a busy store
 * soon works with full segments. */
#ifndef DECREE_STORE_WAL_WAL_SEGMENT_H
#define DECREE_STORE_WAL_WAL_SEGMENT_H

#include <stdatomic.h>

#include "err.h"
#include "list.h"
#include "wal.h"
#include "wal_disk.h"

enum {
    WAL_PAGE_BYTES = 4096, /* Writes begin at multiples of this. The kernel then never reads a page
                              in order to change a part of it. */
    WAL_RECORDS_START = WAL_PAGE_BYTES, /* behind the header page */
    WAL_SEGMENT_NAME_MAX = 32,
    WAL_FORMAT_VERSION = 1,
    WAL_SEGMENT_BYTES_MIN = 16 * 1024, /* tests and the simulator want many small segments */
    WAL_SEGMENT_BYTES_FIRST = 1 << 20,
    WAL_SEGMENT_BYTES_DEFAULT = 64 << 20,
};

/* The page boundary at or before an offset, and at or behind it. */
static inline uint64_t wal_page_floor(uint64_t offset)
{
    return offset - offset % WAL_PAGE_BYTES;
}

static inline uint64_t wal_page_ceil(uint64_t offset)
{
    decree_assert(offset <= UINT64_MAX - WAL_PAGE_BYTES);
    return wal_page_floor(offset + WAL_PAGE_BYTES - 1);
}

struct wal_segment {
    struct list link; /* in struct wal's list, ascending */
    uint64_t seq, salt;
    struct wal_identity owner; /* all 0 in a header of an older version */
    uint64_t bytes;            /* size of the file; 0 = never opened */
    uint64_t max_index;        /* highest entry index in it, if it still matters; 0 = none */
    struct wal_file *file;     /* owned; only the current and the next segment keep theirs open */
    bool header_damaged;       /* its fields came from a copy */
};

/* A segment without a file, in no list. */
struct wal_segment *wal_segment_new(uint64_t seq, uint64_t bytes);
/* Takes s out of its list, closes its file and frees it. Accepts and returns NULL. */
struct wal_segment *wal_segment_free(struct wal_segment *s);
void wal_segments_free(struct list *head);

enum wal_name_kind {
    WAL_NAME_OTHER,
    WAL_NAME_SEGMENT,
    WAL_NAME_PREP,
    WAL_NAME_SPARE,
    WAL_NAME_DAMAGED
};
void wal_segment_name(char name[WAL_SEGMENT_NAME_MAX], enum wal_name_kind kind, uint64_t seq);
enum wal_name_kind wal_segment_parse(const char *name, uint64_t *ret_seq);
/* Both are durable after the next sync_dir. */
int wal_segment_rename(
    struct wal_disk *d, uint64_t seq, enum wal_name_kind from, enum wal_name_kind to);
int wal_segment_unlink(struct wal_disk *d, uint64_t seq, enum wal_name_kind kind);

/* Finds the salt in the first bytes of a segment file. Returns false if no copy of the header is
 * intact. For the simulator, which reads disks from outside. */
bool wal_segment_salt(struct bytes head, uint64_t *ret);

/* Prepares the file of s with `records` (may be empty) in it. s comes with seq, salt, owner and
 * bytes, and gets its open file. A failure leaves no file, or a .prep file for the next try to
 * replace; *ret_step names the failed step, for messages. Returns -ECANCELED once *stop is true
 * (NULL: cannot be stopped). */
int wal_segment_create(struct wal_disk *d, struct wal_segment *s, struct bytes records,
    const atomic_bool *stop, const char **ret_step);
/* The same from the file of a spare, whose name must be durable. Sets s->bytes. */
int wal_segment_reuse(
    struct wal_disk *d, uint64_t spare, struct wal_segment *s, const char **ret_step);

/* Opens SEQ.seg and checks its header. DECREE_ECORRUPT, -ENOTSUP (a newer format), -errno. */
int wal_segment_open(
    struct wal_disk *d, uint64_t seq, struct wal_segment **ret, struct err *reterr);
/* Writes the header page of s again after header_damaged. Durable on return. */
int wal_segment_mend(struct wal_disk *d, struct wal_segment *s);

#endif
