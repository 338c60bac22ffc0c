/* Reads the applies of the site from the member's own store, for the metrics and the status page.
 * The member reads the private records, which each release writes. */
#ifndef DECREE_STORE_API_STORED_TIMELINE_H
#define DECREE_STORE_API_STORED_TIMELINE_H

#include "site_timeline.h"
#include "store.h"

enum { STORED_TIMELINE_RANGES = 5 };

/* Asks for the newest n_max records of each list. The request borrows the ranges. */
struct txn_request stored_timeline_request(
    struct txn_op ranges[STORED_TIMELINE_RANGES], int64_t n_max);
void stored_timeline_read(const struct txn_reply *reply, struct site_timeline *ret);

#endif
