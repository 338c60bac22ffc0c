/* Cuts the log of a stopped member before an entry that no version can read. Such an entry stops
 * the member at each start. Members check entries before they append them, so only a bug or faulty
 * memory can cause it. */
#ifndef DECREE_STORE_REPLICA_LOG_CUT_H
#define DECREE_STORE_REPLICA_LOG_CUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "err.h"

struct wal_disk;
struct wal_recovery;

struct log_cut {
    uint64_t from, to; /* the removed entries; from is 0 if every entry can be read */
    bool repairs;      /* the member fetches them from the others, and does not vote until then */
};

/* disk is NULL, or the disk of a test. all_members: every member stops at this entry, and the
 * operator cuts all logs, so that there is nothing to fetch. Files with the removed entries stay in
 * DIR/wal as *.damaged.
 *
 * Returns -EBUSY while a member uses the directory, DECREE_EINVALID_CONFIG if the entry must stay,
 * or the codes of wal_open. */
int log_cut(struct wal_disk *disk, const char *dir, bool all_members, struct log_cut *ret,
    struct err *reterr);

/* Returns the place in rec->entries of the first unreadable entry behind the index `after`, or
 * n_entries. *ret_err is the result of entry_check. */
size_t log_cut_find_unreadable(const struct wal_recovery *rec, uint64_t after, int *ret_err);

#endif
