/* Shared by rpc.c, which has the loop and single requests, and rpc_call.c, which has the calls. */
#ifndef DECREE_CLI_RPC_STATE_H
#define DECREE_CLI_RPC_STATE_H

#include "etcd_lacks.h"
#include "rpc.h"

/* A client for a single member, which keeps its connection for the next question. */
struct rpc_member {
    char *url; /* owned */
    uint64_t timeout_ms;
    struct v3_client *client; /* owned */
};

struct rpc {
    uv_loop_t loop;
    struct v3_options options; /* of all clients, without endpoints */
    char *endpoints;           /* owned */
    int signal_fd;             /* owned; -1 = signals end the process */
    bool defers_interrupts;
    struct v3_client *client;
    struct rpc_member *members; /* owned */
    size_t n_members;
    char *user, *password; /* owned; of rpc_set_login */
    bool is_foreign, is_etcd;
    bool has_kept_jwt; /* see rpc_guard_token */
    bool has_called, has_answer;

    struct rpc_request **ahead; /* owned; of rpc_call_ahead */
    size_t n_ahead;
    size_t n_settled; /* so many of them have ended, and their ranges are in `known` */
    json_t *known;    /* owned, or NULL; see read_ahead.h */

    uint64_t outlast_ms; /* see rpc_outlast */
    uint64_t lost_ms;    /* the first request without an answer was sent then; 0: all is well */
    uint64_t noted_ms;   /* when lost_ms has last changed; earlier requests are no news */
};

/* How a request ended. */
struct rpc_answer {
    json_t *reply;                /* owned; NULL after a failure */
    struct err error;             /* its code is the outcome */
    enum v3_kind kind;            /* of the request */
    const struct etcd_lack *lack; /* of its path, or NULL */
    bool is_foreign;              /* see rpc_set_foreign */
    bool was_reached;             /* earlier in this command, so the endpoints are right */
    bool done, is_answered;
    bool may_be_written; /* although it has failed */
    bool is_lost;        /* V3_UNREACHABLE, but a later try may work */
};

struct rpc_request {
    struct rpc *rpc;
    const char *path;
    json_t *body;               /* owned */
    struct v3_request *attempt; /* until answer.done */
    uint64_t sent_ms;
    struct rpc_answer answer;
};

/* Makes it a refusal, with the text of its `lack`. */
void rpc_explain_lack(struct rpc_answer *a, int cause);
/* Sends a request again that has ended. */
void rpc_request_repeat(struct rpc_request *q);
/* Runs the loop as soon as it has work, and at the latest after wait_ms (-1 = no limit). Returns 0,
 * or RPC_INTERRUPTED if fd is readable. */
int rpc_wait_loop(struct rpc *c, int fd, int wait_ms);
/* As rpc_idle, but keeps the answers of rpc_call_ahead. */
int rpc_sleep(struct rpc *c, int wait_ms);

#endif
