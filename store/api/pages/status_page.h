/* The status page for browsers (docs/operations/status-page.md). Both functions answer at once. */
#ifndef DECREE_STORE_API_STATUS_PAGE_H
#define DECREE_STORE_API_STATUS_PAGE_H

#include "exchange.h"

/* GET /: the page in browser/, the same bytes for everybody. */
void status_page_send(struct exchange *ex);
/* GET /overview: the facts for the page which etcd's protocol lacks, as JSON: the caller's name and
 * rights, and the vitals of all members. A stranger learns only how to log in. */
void status_page_overview(struct exchange *ex);
/* Answers with the token of login_begin_session. */
void status_page_begin_session(struct exchange *ex);

#endif
