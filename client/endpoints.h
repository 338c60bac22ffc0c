/* The endpoints of a client, in order, and the endpoint for the next request. Private to the
 * client. */
#ifndef DECREE_CLIENT_ENDPOINTS_H
#define DECREE_CLIENT_ENDPOINTS_H

#include <jansson.h>

#include "v3.h"

/* Stays while a request uses it, also if it is no longer in the list. */
struct endpoint {
    unsigned refs;
    char *text;        /* owned; as given */
    char *url;         /* owned; "http://host:port" */
    char *unix_socket; /* owned; or NULL */
    bool is_name;      /* the host is a name */
    bool is_loopback;
    bool is_tls;
    bool is_relay;
    bool lacks_json, lacks_grpc; /* at most one; until the endpoint fails */
    uint64_t cluster;          /* the id of the cluster whose member this is; 0: not known */
};

struct endpoints {
    struct endpoint *list[V3_ENDPOINTS_MAX]; /* owned */
    size_t n;
    size_t current;                 /* the next request begins here */
    const struct endpoints *relays; /* borrowed; of endpoints_prefer, or NULL */
    uint32_t chance;
};

static inline struct endpoint *endpoint_ref(struct endpoint *e)
{
    e->refs++;
    return e;
}
/* Returns NULL. */
struct endpoint *endpoint_unref(struct endpoint *e);

/* Appends the endpoints in text, which has commas between them. DECREE_EINVALID_CONFIG with a text
 * for the operator. */
int endpoints_add(struct endpoints *e, const char *text, struct err *reterr);
void endpoints_deinit(struct endpoints *e);
/* The endpoint to ask after this one. */
struct endpoint *endpoints_next(const struct endpoints *e, const struct endpoint *after);
/* The endpoint did not serve. The first such request makes the next endpoint the current one. */
void endpoints_leave(struct endpoints *e, const struct endpoint *endpoint);

/* Puts the relays in front of the endpoints. Chance orders both groups, so the hosts of a
 * failed relay go to different servers. The first relay becomes the current endpoint. The order
 * outlasts endpoints_follow. */
void endpoints_prefer(struct endpoints *e, const struct endpoints *relays, uint32_t chance);

/* Replaces the endpoints by the client URLs of the members in this reply, followed by the endpoints
 * in `given`. The current endpoint stays. Nothing changes if the current endpoint is an address
 * that no member announces: it is a proxy, or in another network, from which the URLs lead nowhere.
 * URLs without TLS are left out if the current endpoint has it, and the other way round.
 * A socket that is preferred like a relay gets the URLs with TLS of the other members.
 * Returns the members' URLs with commas between them, the caller's, or NULL if nothing has changed.
 */
char *endpoints_follow(struct endpoints *e, const json_t *reply, const char *given);
/* Returns whether this reply comes from another cluster than the member that announced the
 * endpoint. */
bool endpoint_is_foreign(const struct endpoint *e, const json_t *reply);

#endif
