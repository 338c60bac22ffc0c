/* The status page must say what `decree log` says: which version is live, whether an apply runs,
 * and what has become of each. So the member judges the records with the commands' own code, from a
 * single read, and the browser only draws the result.
 *
 * The reply has only the public fields of each record, so the role _read may have it. */
#ifndef DECREE_STORE_API_APPLIES_PAGE_H
#define DECREE_STORE_API_APPLIES_PAGE_H

#include "exchange.h"
#include "store.h"

/* Whether the user may read the versions, or their public records. Call it once login_prepare has
 * returned true. */
bool applies_page_is_permitted(struct exchange *ex);
/* The reply answers stored_timeline_request. */
void applies_page_send(struct exchange *ex, const struct txn_reply *reply);

#endif
