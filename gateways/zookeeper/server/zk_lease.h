/* A session in the store: a lease with the session's id, and a key below ZK_SESSIONS. */
#ifndef DECREE_ZK_LEASE_H
#define DECREE_ZK_LEASE_H

#include "v3.h"
#include "zk_conn.h"
#include "zk_wire.h"

struct zk_lease {
    struct zk_conn *conn; /* woken after each renewal */
    int64_t id;
    uint8_t password[ZK_PASSWORD_BYTES];
    uint64_t timeout_ms;
    int64_t claimed; /* the revision at which this connection has put the key */
    struct v3_request *renewal;
    uint64_t asked_ms;   /* when the last renewal was sent */
    uint64_t renewed_ms; /* the same for the last confirmed renewal; 0: none */
    bool has_expired;
};

/* Each returns the body of a request, the caller's. The first also makes the password. */
json_t *zk_lease_grant(struct zk_lease *l);
/* A txn that gives the session to this connection. Unless the session is new, it fails if the
 * session has ended or has another password. */
json_t *zk_lease_claim(const struct zk_lease *l, bool is_new);
json_t *zk_lease_id(const struct zk_lease *l);
/* A compare that fails once another connection has claimed the session. */
json_t *zk_lease_fence(const struct zk_lease *l);
/* The session of a key below ZK_SESSIONS, else 0. */
int64_t zk_lease_of_key(struct bytes key);

/* Renews the lease, if the client was heard and a renewal is due. */
void zk_lease_tend(struct zk_lease *l, struct v3_client *client, uint64_t now_ms);
/* Whether the client may hear from the gateway. */
bool zk_lease_is_fresh(const struct zk_lease *l, uint64_t now_ms);
/* Has a renewal waited so long that another member must be asked now? */
bool zk_lease_is_overdue(const struct zk_lease *l, uint64_t now_ms);

#endif
