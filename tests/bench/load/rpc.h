/* gRPC over HTTP/2 for the load generator: many calls on few connections, in a single thread.
 *
 * A turn reads everything available, starts new calls from the callbacks, then writes each
 * connection once. So the generator needs a fraction of the server's CPU time. A broken connection
 * ends the program, because a measurement with a gap is useless. */
#ifndef DECREE_BENCH_RPC_H
#define DECREE_BENCH_RPC_H

#include <stdbool.h>
#include <stdint.h>

#include "buf.h"
#include "list.h"

struct rpc_conn;
struct rpc_net;

/* A call, embedded by its owner. The owner sets the two callbacks, and may start the call again
 * from on_done on. */
struct rpc {
    struct rpc_conn *conn; /* borrowed */
    int32_t stream_id;     /* 0 while not running */
    struct strbuf out;     /* framed messages; must stay until the call has ended */
    size_t out_sent;
    bool half_close;  /* out is complete: end the request behind it */
    bool deferred;    /* nghttp2 waits for rpc_resume */
    struct strbuf in; /* the beginning of an incomplete message */
    int status;       /* grpc-status; -1 = missing */
    struct strbuf status_text;
    /* A complete message has arrived; valid during the callback. NULL = ignore messages. */
    void (*on_message)(struct rpc *rpc, struct bytes message);
    /* The call has ended, with status and status_text. Called only from rpc_net_turn. */
    void (*on_done)(struct rpc *rpc);
};

/* Opens conns connections, or more if the server allows fewer than `streams` streams on them.
 * endpoints is a list of http://HOST:PORT, https://HOST:PORT and unix:///PATH with commas; the
 * connections use them in turn. ca_file has the CAs for TLS, or is "". Ends the program with a
 * message on failure. */
struct rpc_net *rpc_net_new(
    const char *endpoints, const char *ca_file, unsigned conns, unsigned streams);
/* Ends running calls without a callback. Accepts and returns NULL. */
struct rpc_net *rpc_net_free(struct rpc_net *net);
unsigned rpc_net_conns(const struct rpc_net *net);
/* Opens a further connection, with the key and the certificate in this file. To stay cheap, it
 * does not verify the server. */
struct rpc_conn *rpc_net_connect_as(struct rpc_net *net, const char *pem_file);
/* The connection for a further call: distributes the calls evenly, within the server's limit. */
struct rpc_conn *rpc_net_assign(struct rpc_net *net);

/* To add a message to rpc->out: rpc_message_begin, append the protobuf, rpc_message_end. */
size_t rpc_message_begin(struct rpc *rpc);
void rpc_message_end(struct rpc *rpc, size_t begin);
/* Starts the call with the messages in rpc->out. path is static, like "/etcdserverpb.KV/Put". */
void rpc_start(struct rpc *rpc, const char *path);
/* Sends the messages added to rpc->out after the start. */
void rpc_resume(struct rpc *rpc);

/* Sends started calls, waits for replies up to wait_ns (-1 = for ever), and runs the callbacks. */
void rpc_net_turn(struct rpc_net *net, int64_t wait_ns);

#endif
