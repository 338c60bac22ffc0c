/* Reads the complete log of a data directory and judges it. Changes nothing on disk. */
#ifndef DECREE_STORE_WAL_WAL_RECOVER_H
#define DECREE_STORE_WAL_WAL_RECOVER_H

#include "wal.h"
#include "wal_disk.h"
#include "wal_segment.h"

/* Where the log continues. */
struct wal_end {
    uint64_t at;      /* offset in the last segment */
    uint64_t durable; /* proven durable up to here; the bytes up to `at` may be in a cache only */
    uint32_t epoch;   /* greatest epoch anywhere */
    uint64_t last_index, last_term;
    bool must_reset; /* the log does not lead to the snapshot: begin with a RESET record to it */
};

struct wal_found {
    struct list segments; /* struct wal_segment, ascending, the last still open; empty = new */
    struct list unused;   /* prepared and never begun, or before a gap; not part of the log */
    struct wal_end end;
};
void wal_found_deinit(struct wal_found *f);

/* Facts about a corrupt log for wal_repair. */
struct wal_salvage {
    struct list segments; /* struct wal_segment without files: every segment, ascending */
    uint64_t bad_seq;     /* the first corrupt segment; it is kept with all later ones */
    uint32_t epoch;       /* greatest epoch anywhere */
    uint64_t cut_from;    /* option of wal_open */
};

/* Fills f and rec; rec has its snapshot already. If the log is corrupt, sets rec->damage, fills rec
 * with the intact part, and fills v, whose list must be empty. Returns 0, -ENOTSUP or -errno; then
 * f and rec may be half filled, and the caller deinits both. */
int wal_recover(struct wal_disk *d, struct wal_found *f, struct wal_recovery *rec,
    struct wal_salvage *v, struct err *reterr);
/* After corruption: takes a newer term from the names of the snapshots (struct snap_file) into rec.
 * Returns DECREE_ECORRUPT if the identity of the member is lost, since nobody can repair it then.
 */
int wal_salvage_check(struct list *snaps, struct wal_recovery *rec, struct err *reterr);

#endif
