/* TLS of a member, for clients and for other members: from the options to contexts of base/tls/tls.h,
 * and the certificate files while the store runs. */
#ifndef DECREE_DAEMON_STORE_TLS_H
#define DECREE_DAEMON_STORE_TLS_H

#include <uv.h>

#include "api.h"
#include "node.h"
#include "options.h"
#include "peer.h"

struct store_tls {
    struct tls_context *clients; /* owned; NULL: no client URL needs TLS */
    struct peer_tls peers;       /* owns its contexts */
    struct api *api;
    struct node *node;
    uint64_t next_warning_ms; /* uv_now */
    uv_timer_t timer;
    uv_signal_t hangup;
    uv_work_t work;
    bool is_reading, reads_again; /* a worker reads the files; they have changed meanwhile */
};

/* Checks the options, and reads the files that they name. Writes nothing. Returns 0, or a negative
 * code with a text. Call store_tls_deinit in both cases. */
int store_tls_open(struct store_tls *t, const struct options *o, struct err *reterr);
/* Makes the certificate of --auto-tls and --peer-auto-tls in the data directory, which must exist
 * now. */
int store_tls_open_auto(struct store_tls *t, const struct options *o, struct err *reterr);
/* Uses the credentials of a cluster's own CA in dir, for both ports. May be repeated until the loop
 * runs. */
int store_tls_open_own(
    struct store_tls *t, const struct options *o, const char *dir, struct err *reterr);
/* Reads changed files again from now on, until store_tls_unwatch: every STORE_TLS_LOOK_MS, on
 * SIGHUP, and in store_tls_reload. The new files are in use when is_reading is false again. */
enum { STORE_TLS_LOOK_MS = 2000 };
void store_tls_watch(struct store_tls *t, uv_loop_t *loop, struct api *api, struct node *node);
void store_tls_reload(struct store_tls *t);
void store_tls_unwatch(struct store_tls *t);
/* After API server and node have stopped. */
void store_tls_deinit(struct store_tls *t);

#endif
