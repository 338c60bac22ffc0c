/* A session is a lease that is renewed in the background, during each wait of rpc.h.
 *
 * A lease lives at least for its TTL after the last answered renewal was sent. The session counts
 * from that moment on this host's boot clock, so it needs no answer to know when work must stop:
 *
 *     sent       1/6 TTL          3/5 TTL        4/5 TTL          TTL
 *       |-----------|----------------|--------------|--------------|
 *              next renewal       SIGTERM        SIGKILL     the lease may end
 *
 * The last fifth allows for clocks of different speeds. */
#ifndef DECREE_CLI_SESSION_H
#define DECREE_CLI_SESSION_H

#include "commands.h"

enum {
    SESSION_TTL_MS = 30 * 1000,
    SESSION_RETRY_MS = 200, /* between attempts while the store has no leader */
};

/* Beside the outcomes of rpc_call. */
enum {
    SESSION_TIME_UP = CMD_SAID_NO + 1, /* the limit for waiting has passed */
    SESSION_LOST,                      /* the lease or its key is gone, or may go soon */
};

/* For these outcomes. Few commands end with these codes themselves. */
enum { EXIT_TIME_UP = 75, EXIT_LOST = 76, EXIT_SIGNAL_BASE = 128 };

struct session;

/* Grants a lease; or takes over the lease `id`, unless that is 0. *ret is the caller's. Outcomes as
 * rpc_call, or SESSION_LOST if the lease `id` is gone. */
int session_open(
    struct rpc *rpc, uint64_t ttl_ms, int64_t id, struct session **ret, struct err *reterr);
/* Ends the lease and deletes its keys. Outcomes as rpc_call. */
int session_revoke(struct session *s, struct err *reterr);
/* Ends the renewals, but not the lease. NULL is accepted; returns NULL. */
struct session *session_free(struct session *s);

int64_t session_lease(const struct session *s);
/* From now on the session is also lost if a renewal finds that this key has been deleted. */
void session_require_key(struct session *s, const char *key);
/* Why the latest renewal failed. */
const char *session_trouble(const struct session *s);
/* The time for SIGTERM, by clock_boot_ms. 0 if the lease or its key is gone. */
uint64_t session_deadline_ms(const struct session *s);
/* The time from SIGTERM to SIGKILL. */
uint64_t session_grace_ms(const struct session *s);

/* As rpc_call, for a read or a V3_HARMLESS write. Repeats it for up to a TTL while the
 * store is unreachable. */
int session_call(
    struct session *s, const char *path, json_t *request_consume, json_t **ret, struct err *reterr);
/* Can this failure of rpc_call pass by itself? */
bool session_may_retry(int outcome, const struct err *e);

#endif
