/* The checks of /livez and /readyz. The caller reads a key from the store between
 * probes_need_majority and probes_answer. */
#ifndef DECREE_STORE_API_PROBES_H
#define DECREE_STORE_API_PROBES_H

#include "exchange.h"

/* Does the query have this parameter with this value? NULL stands for any value, or none. */
bool probes_query_has(struct bytes query, const char *name, const char *value);
/* Does the path name a probe, or a check of a probe? */
bool probes_have_path(struct bytes path);
/* Must the read be linearizable? */
bool probes_need_majority(const struct exchange *ex);
/* Appends the page, and returns its HTTP status. */
int probes_answer(
    const struct exchange *ex, bool was_serializable, int read_status, struct strbuf *out);

#endif
