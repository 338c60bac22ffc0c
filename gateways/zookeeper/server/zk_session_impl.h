/* A session on its connection. zk_session.c has the phases, and calls the functions below. */
#ifndef DECREE_ZK_SESSION_IMPL_H
#define DECREE_ZK_SESSION_IMPL_H

#include "zk_lease.h"
#include "zk_plan.h"
#include "zk_server.h"

enum zk_phase {
    HELLO,
    GRANTING,
    CLAIMING,
    RENEWING,
    READY,
    SYNCING,
    REVOKING,
    PLANNING,
    RECHECKING,
    WRITING,
    ENDING, /* the last bytes are leaving */
};

struct zk_session {
    struct zk_conn conn;
    struct zk_server *server;
    enum zk_phase phase;
    struct zk_caller caller;
    struct zk_lease lease;
    struct hmap_node by_id; /* while caller.session is set */
    int64_t key_changed;    /* the newest revision of the session's key */
    struct zk_hello hello;  /* without its password */
    uint64_t opened_ms;
    bool has_lost_events;

    int32_t xid;
    uint64_t begun_ms; /* 0: between requests */
    struct zk_turn turn;
    struct zk_plan plan;
    bool is_synced; /* the tree has all writes from before this request */

    struct v3_request *call;
    bool has_succeeded; /* the last call, if it was a txn */
    int64_t awaited;    /* the revision of its answer */
    struct list awaiting_link;
    uint64_t resume_ms;
};

/* Calls the store. The session goes on in the phase `next`, unless the call fails. */
void zk_call(struct zk_session *s, enum zk_phase next, const char *path, json_t *body_consume);

void zk_handshake_begin(struct zk_session *s, struct bytes packet);
void zk_handshake_claim(struct zk_session *s);
void zk_handshake_end_claim(struct zk_session *s);
/* An invalid session gets the answer "expired". */
void zk_handshake_answer(struct zk_session *s, bool is_valid);

void zk_serve_begin(struct zk_session *s, struct bytes packet, uint64_t now_ms);
/* Returns false while the write waits for its turn. */
bool zk_serve_plan(struct zk_session *s, struct bytes packet);
void zk_serve_end_write(struct zk_session *s);
/* Ends the request with the fields or the error in s->plan. */
void zk_serve_reply(struct zk_session *s, enum zk_phase next);

#endif
