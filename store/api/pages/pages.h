/* The HTTP pages /version, /health, /livez, /readyz and /metrics, the status page, and the errors
 * for all other requests. */
#ifndef DECREE_STORE_API_PAGES_H
#define DECREE_STORE_API_PAGES_H

#include "v3_api.h"

struct pages;

/* Borrows the counters. */
struct pages *pages_new(struct api_env *env, const struct v3_counters *calls);
/* All requests must be gone. Returns NULL. */
struct pages *pages_free(struct pages *p);
/* Takes any request. Also answers with 403, 404, 405 and 421. */
struct service *pages_service(struct pages *p);

#endif
