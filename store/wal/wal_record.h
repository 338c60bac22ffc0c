/* One record of the log, as bytes.
 *
 *      0  u32  tag         low half of the segment's salt; finds headers in a damaged segment
 *      4  u32  header_crc  of the header with this field as zero
 *      8  u32  body_crc    of the body with its padding
 *     12  u32  length      of the body without padding
 *     16  u8   type        enum wal_record_type
 *     17  u8   entry_type  ENTRY: the caller's; HARD, HEAD: 1 = under repair
 *     18  u16  zero
 *     20  u32  epoch       how often the log had been opened when the record was written
 *     24  u64  index       ENTRY, RESET: index of the entry; HARD, HEAD: the vote
 *     32  u64  term
 *     40  u64  durable     the durable offset: the segment was synced up to here before this write
 *     48  body, padded with zeros to a multiple of 8
 *
 * Both checksums are CRC-32C and start with the segment's 64-bit salt and the record's offset. So a
 * record that was copied, written to the wrong place, or left over from an earlier use of the file
 * is not valid there. Every bit of a record is covered, and the header has its own checksum, so
 * length and type can be trusted when the body is damaged.
 *
 * Torn or corrupt? The log writes one batch, waits for fdatasync, and writes the next. Say a record
 * is damaged at offset P:
 * - A valid record in the segment has a durable offset above P: P was confirmed and damaged later.
 *   The log is corrupt.
 * - No record has one: P belongs to the last batch, which perhaps never was confirmed. It is torn,
 *   and is cut off.
 *
 * No later batch confirms the last one. Therefore the log writes a CONFIRM record as soon as it is
 * idle and when it closes, and an OPEN record when it starts. One case stays undetected: damage to
 * the last batch if the process died before its CONFIRM record was written (or the power failed
 * before that record was on the disk). It looks the same as a torn write. */
#ifndef DECREE_STORE_WAL_WAL_RECORD_H
#define DECREE_STORE_WAL_WAL_RECORD_H

#include "buf.h"

enum wal_record_type {
    WAL_RECORD_HEAD = 1, /* first in a segment: struct wal_head, term and vote */
    WAL_RECORD_OPEN,     /* a process opened the log and began a new epoch */
    WAL_RECORD_CONFIRM,  /* index: entries up to here were applied; 0: unknown */
    WAL_RECORD_HARD,     /* term and vote */
    WAL_RECORD_ENTRY,    /* replaces all entries from its index on */
    WAL_RECORD_RESET,    /* a snapshot replaced the log: the next entry is index + 1 */
    WAL_RECORD_TYPE_END_,
};

enum {
    WAL_RECORD_HEADER_BYTES = 48,
    WAL_RECORD_ALIGN = 8, /* records begin at multiples of this */
};

enum { WAL_HARD_REPAIRING = 1 }; /* the repair flag: entry_type of HARD and HEAD */

struct wal_record {
    enum wal_record_type type;
    uint8_t entry_type;
    uint32_t epoch;
    uint64_t index, term, durable;
    struct bytes body; /* borrowed */
};

/* Size of a record on disk, for a body of body_len bytes. */
static inline size_t wal_record_size(size_t body_len)
{
    decree_assert(body_len <= UINT32_MAX);
    return WAL_RECORD_HEADER_BYTES +
        ((body_len + (WAL_RECORD_ALIGN - 1)) & ~(size_t)(WAL_RECORD_ALIGN - 1));
}

/* Appends r, encoded for this offset of a segment with this salt. */
void wal_record_encode(
    const struct wal_record *r, uint64_t salt, uint64_t offset, struct strbuf *out);

/* Checks the header in p[0..48). If it is valid, ret has all fields but the body's bytes: body.data
 * is NULL and body.len the length. The record ends at offset + wal_record_size(body.len). */
bool wal_record_decode_header(
    const uint8_t *p, uint64_t salt, uint64_t offset, struct wal_record *ret);
/* Checks the body of a record with a valid header. p[0..size) is the complete record. */
bool wal_record_check_body(const uint8_t *p, size_t size, uint64_t salt, uint64_t offset);

/* Body of a HEAD record: the owner, and the state of the log when the segment began. With it the
 * log can do without earlier segments. */
struct wal_head {
    uint64_t cluster_id, member_id;
    uint64_t prev_seq, prev_end; /* where the previous segment ends; it was durable up to there */
    uint64_t last_index, last_term; /* of the log's last entry */
};
enum { WAL_HEAD_BYTES = 48 };
void wal_head_encode(const struct wal_head *h, uint8_t out[WAL_HEAD_BYTES]);
/* Returns false if b has the wrong length. */
bool wal_head_decode(struct bytes b, struct wal_head *ret);

#endif
