/* Takes a withheld instance out of the catalog before its program reloads or restarts, so that the
 * proxies send it no further requests. The last healthy instance of a service stays. */
#ifndef DECREE_CLIENT_FAREWELL_H
#define DECREE_CLIENT_FAREWELL_H

#include "announcer.h"

struct farewell;

/* why_stays is NULL if the instance has left. The callback may free the farewell. */
typedef void (*farewell_cb)(void *data, const char *why_stays);

/* The callback follows once, later, and within a few seconds. */
struct farewell *farewell_new(struct announcer *a, const char *key, farewell_cb on_end, void *data);
/* No callback follows. Call it before the announcer ends. NULL is accepted; returns NULL. */
struct farewell *farewell_free(struct farewell *f);

#endif
