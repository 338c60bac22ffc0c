/* Each question runs on a private loop, with a client of its own. */
#include "question.h"

#include <stdio.h>

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct question *q = data;

    if (reply->outcome != V3_OK && q->failure != NULL) {
        (void)fprintf(stderr, "decreed: %s: %s\n", q->failure, reply->error);
    }
    q->grpc_code = reply->grpc_code;
    q->reply = json_incref(reply->body);
    uv_stop(&q->loop);
}

void question_ask(
    struct question *q, const struct v3_options *o, const char *path, json_t *request_consume)
{
    _cleanup_err_ struct err e = {0};
    struct v3_client *client;

    if (uv_loop_init(&q->loop) < 0) {
        decree_fatal("no event loop can be made");
    }
    if (v3_client_new(&q->loop, o, &client, &e) < 0) {
        json_decref(request_consume);
        on_reply(q, &(struct v3_reply){.outcome = V3_UNREACHABLE, .error = e.text});
    } else {
        (void)v3_post(client, V3_READ, path, request_consume, on_reply, q);
        (void)uv_run(&q->loop, UV_RUN_DEFAULT);
        v3_client_free(client);
    }
    (void)uv_run(&q->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&q->loop);
}
