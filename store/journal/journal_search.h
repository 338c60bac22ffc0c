/* Finds records in the file of a section. */
#ifndef DECREE_STORE_JOURNAL_JOURNAL_SEARCH_H
#define DECREE_STORE_JOURNAL_JOURNAL_SEARCH_H

#include "journal.h"
#include "journal_ring.h"

/* Appends the next matching records and all gaps between them to out, the newest first. Returns the
 * cursor for the rest, or 0 at the end. Waits for the disk. */
uint64_t journal_search(
    const struct journal_ring *r, const struct journal_filter *filter, struct strbuf *out);

#endif
