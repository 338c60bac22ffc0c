/* The journal: who changed what and when, and who was refused. Each member has its own, in
 * DATA-DIR/journal. It is for people: the store never reads it, and compaction does not touch it.
 *
 *     loop: journal_add --> a queue for each section --> thread --> a file for each section
 *     loop: journal_ask ------------------------------> thread --> loop: callback
 *
 * The store never waits for the journal. If the disk is slow or full, records are lost, and readers
 * find a gap in their place. After a crash, the replay of the log brings back the last records; the
 * journal knows each record's place in the log, and so keeps no record twice.
 *
 * Call all functions in the loop's thread. */
#ifndef DECREE_STORE_JOURNAL_JOURNAL_H
#define DECREE_STORE_JOURNAL_JOURNAL_H

#include <uv.h>

#include "fleet_keys.h"
#include "journal_record.h"
#include "request.h"

/* Each section has its own share of disk and memory, so a flood displaces only its own kind. */
enum journal_section {
    JOURNAL_KEYS,     /* changes of keys */
    JOURNAL_STATUS,   /* changes of keys below _decree/, where agents report */
    JOURNAL_ADMIN,    /* changes of users, roles and members; copies, see journal_orders.h */
    JOURNAL_REFUSALS, /* by this member */
    JOURNAL_SECTIONS
};

static inline enum journal_section journal_section_of(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(OWN_KEYS)) ? JOURNAL_STATUS : JOURNAL_KEYS;
}

enum { JOURNAL_BYTES_MIN = 1 << 20 /* two pages for the smallest section */ };

struct journal_options {
    const char *data_dir; /* must be locked by this process */
    uint64_t bytes;       /* of all files; raised to JOURNAL_BYTES_MIN */
    /* From this index on the log gets other entries than the journal may have seen, since a new
     * cluster begins. 0: the log goes on. */
    uint64_t fork_index;
};

struct journal;

/* Reads the files, and blocks meanwhile. Logs errors of the disk, and tries again at each write. */
struct journal *journal_open(uv_loop_t *loop, const struct journal_options *options);
/* Writes the queues, and blocks for at most two seconds. No query may be open. The loop must run
 * afterwards, to free the journal. Accepts NULL, returns NULL. */
struct journal *journal_close(struct journal *j);

/* ---- writing ---- */

/* Copies a record. index: of the entry that causes it; 0 for an event on this member alone. A
 * replay must add the same records for an entry, in the same order. */
void journal_add(struct journal *j, enum journal_section section, uint64_t index,
    const struct journal_record *r);
/* The entry has no more records. Call it for each entry. */
void journal_applied(struct journal *j, uint64_t index);
/* The next entry has this index. Entries that the journal has never seen become a gap. */
void journal_expect(struct journal *j, uint64_t index);

/* ---- reading ---- */

struct journal_filter {
    enum journal_section section;
    struct bytes key, range_end; /* as in a range request; an empty key matches all records */
    uint64_t limit;              /* of records; 0: as many as fit into an answer */
    uint64_t cursor;             /* of the previous answer; 0: begin with the newest record */
    struct journal_place copies_before; /* private; if set, only earlier copies of orders match */
};

/* records: for journal_record_decode, the newest first, valid during the callback. cursor: 0 at the
 * end; else there may be more, even after an answer without records. */
typedef void (*journal_cb)(void *data, struct bytes records, uint64_t cursor);

struct journal_query;

/* Searches all records added so far. Copies the filter. cb runs once, later, and ends the query; it
 * does not run while the disk hangs. Returns NULL if too many queries wait, in all or of this
 * owner. */
struct journal_query *journal_ask(struct journal *j, const struct journal_filter *filter,
    const void *owner, journal_cb cb, void *data);
/* Ends a query without its callback. Accepts NULL, returns NULL. */
struct journal_query *journal_cancel(struct journal_query *q);

#endif
