/* The member of a cluster with its own CA (--secure, --join): gets its first certificate, and keeps
 * the files in DATA-DIR/credentials and the replicated state (store/auth/trust.h) in order. */
#ifndef DECREE_DAEMON_SECURE_H
#define DECREE_DAEMON_SECURE_H

#include "addresses.h"
#include "store_tls.h"

struct secure;

/* Trades the token of --join for the files in DIR/credentials, and blocks. An agent has no peer
 * URLs. Returns 0, or a negative code with a text: -EADDRINUSE if the name of an agent is taken. */
int secure_enrol(const struct options *o, const char *dir, const char *name,
    const struct str_list *peer_urls, struct err *reterr);

/* Before the node is opened. With --join it gets a certificate and a place in the cluster, unless
 * the member has joined before; this blocks. Borrows o, a and tls until secure_free. Returns 0, or
 * a negative code with a text; *ret is the caller's in both cases. */
int secure_new(const struct options *o, const struct addresses *a, struct store_tls *tls,
    struct secure **ret, struct err *reterr);
/* The --initial-cluster of a joining member, or NULL. */
const char *secure_initial_cluster(const struct secure *s);
/* After the node is opened, and before the loop runs. A lone member without a CA makes the first.
 * `ready` runs once, later, when authentication is on and the certificate is complete: no client
 * may connect before. */
int secure_start(struct secure *s, uv_loop_t *loop, struct store *store, void (*ready)(void *data),
    void *data, struct err *reterr);
/* Before the node is stopped. */
void secure_stop(struct secure *s);
/* After the loop has ended. NULL is accepted; returns NULL. */
struct secure *secure_free(struct secure *s);

#endif
