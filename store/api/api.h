/* The API server: gRPC over HTTP/2, the JSON gateway, /version, /health, /livez, /readyz and
 * /metrics, all on the same port. It decodes requests into calls of the store (store.h) and encodes
 * the replies. It runs in the loop's thread. */
#ifndef DECREE_STORE_API_API_H
#define DECREE_STORE_API_API_H

#include <uv.h>

#include "bound_socket.h"
#include "store.h"

struct api;
struct journal;
struct tls_context;

struct api_options {
    bool enable_v2;
    size_t txn_ops_max, request_bytes_max; /* up to the ceilings of request.h; 0: the defaults */
    bool ignores_common_names;             /* a client's certificate is no login */
    bool has_fixed_ttl;                    /* a use prolongs a token only on its connection */
    /* Streams with the metadata `hasleader` end after this time without a leader. etcd waits for
     * three election timeouts. 0: three default election timeouts. */
    unsigned leaderless_ms;
    unsigned stream_stall_ms; /* how long a stream's output may stay unread; 0: 10 minutes */
    unsigned
        progress_interval_ms;  /* between progress messages of watches; 0: 10 minutes, as in etcd */
    uint64_t token_ttl_s;      /* how long a login is valid without use; 0: a day */
    unsigned bcrypt_cost;      /* of new passwords; 0: 10 */
    size_t password_bytes_min; /* of new passwords */
    struct journal *journal;   /* NULL: off. Borrowed */
    /* Host names which browsers may use in addition to IP addresses and localhost. "*" allows all
     * names. Borrowed until api_stop's callback. */
    const char *const *host_whitelist;
    size_t n_host_whitelist;
    /* The client URLs that this member advertises. Browsers may use their host names. Borrowed. */
    const char *const *client_urls;
    size_t n_client_urls;
    struct tls_context *tls; /* for https:// listeners; NULL: there are none. Borrowed */
    /* `tls` trusts the cluster's own CA (trust.h), which signs certificates for so long. */
    bool has_own_ca;
    uint64_t cert_ttl_s;
    /* Many streams, handshakes or replies have ended: it pays to give memory back. May be NULL. */
    void (*memory_freed)(void *data);
    void *data;
};

/* The store must live until api_stop's callback, and so must the result. options may be NULL. */
struct api *api_new(uv_loop_t *loop, struct store *store, const struct api_options *options);

/* What a listener serves: everything, or only pages such as /metrics and /health.
 * API_ALL_SCHEMES serves everything, and also plain HTTP on a port with TLS. */
enum api_part { API_ALL, API_ALL_SCHEMES, API_PAGES };

/* Listens on a socket of bound_socket_open, with TLS if its URL begins with https://. Returns 0 or
 * -errno with a text; the socket is taken over in both cases. api_stop removes the file of a unix
 * socket. */
int api_listen(
    struct api *api, struct bound_socket *socket_consume, enum api_part part, struct err *reterr);

/* options.tls has read its files again: ends connections whose certificates are no longer valid,
 * during the next iterations. */
void api_recheck_certificates(struct api *api);

/* Sends the replies which are ready, with one write for each connection, and submits requests which
 * had to wait. The caller runs it in each iteration of the loop, right before the loop sleeps,
 * until api_stop's callback. Returns true if there is more to do: the loop must not sleep. */
bool api_flush(struct api *api);

/* Stops listening, ends streams, and lets other calls go on for up to STOP_GRACE_MS. Then closes
 * all connections, frees the API server and calls cb once. The store must still answer calls until
 * then. */
void api_stop(struct api *api, void (*cb)(void *data), void *data);

#endif
