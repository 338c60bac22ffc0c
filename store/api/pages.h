/* The HTTP pages /version, /health, /livez, /readyz and /metrics, the status page, and the errors
 * for all other requests. */
#ifndef DECREE_STORE_API_PAGES_H
#define DECREE_STORE_API_PAGES_H

#include "exchange.h"

/* Also answers with 403, 404, 405 and 421. */
extern const struct service page_service;

#endif
