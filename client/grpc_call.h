/* A gRPC call as a stream of an nghttp2 session. No sockets, no timers. Private to the channel. */
#ifndef DECREE_CLIENT_GRPC_CALL_H
#define DECREE_CLIENT_GRPC_CALL_H

#include <nghttp2/nghttp2.h>

#include "grpc_channel.h"

struct grpc_session {
    nghttp2_session *h2; /* owned */
    struct list calls;
    struct list ready; /* calls with news for their owners */
    bool is_greeted;   /* the server has sent its SETTINGS */
    bool is_uploading; /* since the last step, the server has made room for further bytes */
    uint64_t now_ms;   /* set by the channel */
};

struct grpc_call {
    struct grpc_session *session;
    struct list link, ready_link;
    struct grpc_spec spec; /* its strings and its body are gone */
    char *token;           /* owned, or NULL */
    int32_t stream;        /* 0: not submitted yet */
    struct strbuf out, in;
    size_t out_done;
    uint64_t since_ms; /* the time limit counts from here */
    bool is_grpc;      /* by the content type of the response */
    bool is_streaming; /* on_message has run: no time limit holds any more */
    bool is_done;
    json_t *answer; /* owned, or NULL */
    int code;       /* grpc-status; -1: none */
    char *text;     /* owned; grpc-message, or NULL */
    struct v3_http_result result;
};

void grpc_session_init(struct grpc_session *s);
/* Runs the callbacks of all calls with news, and frees the calls that are done. */
void grpc_session_dispatch(struct grpc_session *s);

struct grpc_call *grpc_call_new(struct grpc_session *s, const struct grpc_spec *spec);
void grpc_call_submit(struct grpc_call *call, const char *url);
/* The first end counts. error may be NULL, and must live until the next dispatch. */
void grpc_call_end(struct grpc_call *call, const char *error);
/* Also cancels the stream. */
void grpc_call_free(struct grpc_call *call);

#endif
