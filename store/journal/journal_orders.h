/* The orders of people: versions, restarts, freezes, pauses and reboots. Their records lie in
 * JOURNAL_STATUS, which a large fleet overwrites within a few applies. So JOURNAL_ADMIN keeps a
 * copy of each. */
#ifndef DECREE_STORE_JOURNAL_ORDERS_H
#define DECREE_STORE_JOURNAL_ORDERS_H

#include "journal_search.h"

bool journal_is_order(struct bytes key);
/* As journal_search for JOURNAL_STATUS. Behind its oldest record, it goes on with the copies. */
uint64_t journal_search_with_orders(const struct journal_ring *status,
    const struct journal_ring *admin, const struct journal_filter *filter, struct strbuf *out);

#endif
