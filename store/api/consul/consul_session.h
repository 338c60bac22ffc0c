/* The record of a session, its health, and its end. */
#ifndef DECREE_STORE_API_CONSUL_SESSION_H
#define DECREE_STORE_API_CONSUL_SESSION_H

#include "consul_entry.h"

#define CONSUL_SERF_CHECK "serfHealth"

enum { CONSUL_SESSION_CHECKS_MAX = 8 /* each sweep decodes their records */ };

struct consul_session_check {
    const char *id;
    const char *key; /* of the catalog, where its status is; "": it always passes */
    bool is_of_service;
};

struct consul_session {
    const char *id, *name, *node, *ttl;
    const char *user; /* its maker; "": authentication was off */
    uint64_t lock_delay_ns;
    bool deletes;
    int64_t lease; /* of its beat; 0: no TTL */
    int64_t revision;
    struct consul_session_check checks[CONSUL_SESSION_CHECKS_MAX];
    size_t n_checks;
};

struct bytes consul_session_encode(const struct consul_session *s, struct arena *arena);
/* kv: below CONSUL_SESSIONS or CONSUL_ENDING. False for NULL and for a corrupt record. */
bool consul_session_decode(const struct kv *kv, struct arena *arena, struct consul_session *ret);
void consul_session_write(struct consul_out *o, const struct consul_session *s);

/* Both need consul_peek. The first returns an enum catalog_status, or -1 for a missing check. */
int consul_session_check_status(struct consul_request *r, const struct consul_session_check *c);
bool consul_session_is_due(struct consul_request *r, const struct consul_session *s);

/* Ends the session, frees some of its keys, and begins the next attempt. The handler calls it until
 * the session has no record, not even below CONSUL_ENDING. */
void consul_session_end(struct consul_request *r, const struct consul_session *s);

#endif
