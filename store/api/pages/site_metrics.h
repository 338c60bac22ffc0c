/* Figures about the applies of the site for /metrics. That page needs no login, so they have
 * neither a user nor a message. */
#ifndef DECREE_STORE_API_SITE_METRICS_H
#define DECREE_STORE_API_SITE_METRICS_H

#include "buf.h"
#include "store.h"

enum { SITE_METRICS_RECORDS = 2 }; /* of each list */

/* The reply answers stored_timeline_request. */
void site_metrics_write(const struct txn_reply *reply, struct strbuf *out);

#endif
