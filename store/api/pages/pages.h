/* The HTTP pages /version, /health, /livez, /readyz and /metrics, the status page, and the errors
 * for all other requests. */
#ifndef DECREE_STORE_API_PAGES_H
#define DECREE_STORE_API_PAGES_H

#include "exchange.h"

/* Also answers with 403, 404, 405 and 421. */
extern const struct service page_service;

/* Begins one large page in each loop iteration, so strangers cannot hold the loop with many.
 * Returns false if no page has waited. */
bool pages_turn(struct api *api);

#endif
