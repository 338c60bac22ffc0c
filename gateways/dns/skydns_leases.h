/* The granted times of the leases of records: nobody may cache a record for longer. */
#ifndef DECREE_SKYDNS_LEASES_H
#define DECREE_SKYDNS_LEASES_H

#include "dns_server.h"
#include "list.h"

struct skydns_leases {
    struct v3_client *client;
    struct dns_server *server; /* forgets its replies when a time becomes known */
    struct hmap all;
    struct list unknown;
    struct v3_request *request;
    int64_t asked;
    uv_timer_t timer;
};

void skydns_leases_init(struct skydns_leases *l, struct gateway *g, struct dns_server *server);
/* The memory must stay until the loop has run once more. */
void skydns_leases_deinit(struct skydns_leases *l);
/* Returns the place of the lease's time in seconds, which is 1 until the store has told it. The
 * lease 0 has the place NULL. */
const uint32_t *skydns_leases_ref(struct skydns_leases *l, int64_t id);
void skydns_leases_unref(struct skydns_leases *l, const uint32_t *ttl);

#endif
