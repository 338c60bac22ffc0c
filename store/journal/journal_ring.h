/* The file of a section: a ring of numbered pages. A new page takes the slot of the oldest page.
 *
 *     page    block | block | … | block without records | old bytes
 *     block   u32 checksum of the rest | u32 size of the records | u64 number of the page |
 *             u64 index | u32 step | records
 *
 * Index and step say up to which place of the log the file is complete. The empty block ends the
 * page, and the next write replaces it. So a quiet section follows the log without growing, and a
 * page without this block is known to be torn or corrupt.
 *
 * All functions wait for the disk. */
#ifndef DECREE_STORE_JOURNAL_JOURNAL_RING_H
#define DECREE_STORE_JOURNAL_JOURNAL_RING_H

#include "journal_record.h"

enum { JOURNAL_PAGE_BYTES = 64 * 1024, JOURNAL_BLOCK_HEADER_BYTES = 28 };

struct journal_ring {
    int fd;
    uint64_t *numbers; /* owned; of the page in each slot, from 1; 0: none */
    size_t n_slots, slots_max;
    uint64_t newest;   /* number of the page being filled; 0: none */
    size_t slot, used; /* its slot, and its bytes before the empty block */
    struct journal_place place;
};

/* Reads the state of a file, which may be empty or corrupt. A file above bytes_max shrinks, and
 * keeps its newest pages. Returns 0 or -errno; the ring needs journal_ring_deinit in both cases. */
int journal_ring_init(struct journal_ring *r, int fd_consume, uint64_t bytes_max);
void journal_ring_deinit(struct journal_ring *r);
/* Appends encoded records, except for those up to r->place. The file is then complete up to `to`.
 * Returns 0 or -errno; after an error, some of the records may be in the file. */
int journal_ring_append(struct journal_ring *r, struct bytes records, struct journal_place to);
/* The highest number of a page up to `number`, or 0. */
uint64_t journal_ring_find(const struct journal_ring *r, uint64_t number);
/* Appends the records of an existing page to out. False: its last records may be missing. */
bool journal_ring_read(const struct journal_ring *r, uint64_t number, struct strbuf *out);

#endif
