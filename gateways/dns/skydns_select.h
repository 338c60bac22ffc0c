/* Finds the records of a name: at and below its key, with wildcards and groups. Pure. */
#ifndef DECREE_SKYDNS_SELECT_H
#define DECREE_SKYDNS_SELECT_H

#include "skydns_records.h"

/* Of a question with all its aliases. A record costs 1 if it is skipped, and 16 if it is taken. A
 * reply has room for 4,094 addresses. */
enum { SKYDNS_WORK_MAX = 16 * 10000 };

struct skydns_search {
    const struct skydns_records *all;
    struct bytes domain;
    size_t work; /* beyond SKYDNS_WORK_MAX, selections are incomplete */
};

struct skydns_selection {
    const struct skydns_record **at; /* owned */
    size_t n;
};

static inline void skydns_selection_deinit(struct skydns_selection *s)
{
    free(s->at);
}
#define _cleanup_selection_ _cleanup_(skydns_selection_deinit)

/* Names lie within the domain. Records without a host are selected only for their text. */
struct skydns_selection skydns_select(struct skydns_search *s, struct bytes name, bool for_text);
/* The record at the name's own key, or NULL. */
const struct skydns_record *skydns_select_one(const struct skydns_search *s, struct bytes name);
/* Is there a record at or below the labels that stand right of all wildcards? */
bool skydns_exists(const struct skydns_search *s, struct bytes name);

#endif
