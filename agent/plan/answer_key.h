/* Writes this host's key below PLAN_ANSWERS (plan_keys.h). Plans, calls and `decree why` all answer
 * through this key, and an apply takes its end for the end of the host. So they share one lease. */
#ifndef DECREE_AGENT_ANSWER_KEY_H
#define DECREE_AGENT_ANSWER_KEY_H

#include "tree.h"
#include "v3.h"

/* Begin with the first member. */
struct answer_lease {
    struct v3_client *client;
    int64_t id; /* 0: none */
    int ttl_s;
    uint64_t renewed_ms; /* when its last grant or renewal was sent */
    bool has_further;    /* keys, such as diffs; later answers must not keep these alive */
    bool is_held;        /* the owner of a call renews it, so no other lease may replace it */
};

struct answer {
    const char *host, *text;
    const struct tree *further; /* keys for the same txn; or NULL */
    json_t *guards_consume;     /* compares of the txn; or NULL */
    int lease_s;                /* of a new lease; 0: TURN_LEASE_S */
};

/* Sends one answer at a time. Begin with the first two members. */
struct answer_sender {
    struct answer_lease *lease;
    /* The reply of the txn, or of a failed grant. */
    void (*done)(struct answer_sender *s, const struct v3_reply *reply);

    /* Found. */
    int64_t used_lease;

    /* Private. */
    struct v3_request *request;
    uint64_t sent_ms;
    int lease_s;
    struct tree keys;
    json_t *guards;
};

/* Copies the answer. It replaces an answer that is under way. */
void answer_send(struct answer_sender *s, struct answer answer);
bool answer_is_under_way(const struct answer_sender *s);
/* No callback follows. Also frees the memory of the sender. */
void answer_cancel(struct answer_sender *s);

#endif
