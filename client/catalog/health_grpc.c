/* A channel cannot be closed in its own callback, so each question closes the connection of the
 * question before. */
#include "health_grpc.h"

#include "grpc_channel.h"
#include "health.pb-c.h"
#include "v3.h"

struct health_grpc {
    struct grpc_channels channels;
    struct grpc_call *call;
    const char *service;
    bool uses_tls;
    health_grpc_cb on_answer;
    void *data;
};

static const struct grpc_method check_method = {.path = "/grpc.health.v1.Health/Check",
    .request = &grpc__health__v1__health_check_request__descriptor,
    .response = &grpc__health__v1__health_check_response__descriptor};

static void on_done(void *data, const struct v3_http_result *result, json_t *answer)
{
    struct health_grpc *g = data;
    const char *status = v3_text(answer, "status");
    bool has_status = result->error == NULL && result->status == 200 && answer != NULL;
    _cleanup_free_ char *text = result->error != NULL ? xstrdup(result->error)
        : has_status     ? xasprintf("serving status: %s", status[0] != '\0' ? status : "UNKNOWN")
        : answer != NULL ? xasprintf("gRPC error %d", (int)v3_int(answer, "code"))
                         : xasprintf("HTTP status %ld without a gRPC answer", result->status);

    g->call = NULL;
    g->on_answer(g->data, has_status && strcmp(status, "SERVING") == 0, text);
}

struct health_grpc *health_grpc_new(
    uv_loop_t *loop, const char *service, bool uses_tls, health_grpc_cb on_answer, void *data)
{
    struct health_grpc *g = xmalloc(sizeof(*g));

    *g = (struct health_grpc){
        .service = service, .uses_tls = uses_tls, .on_answer = on_answer, .data = data};
    grpc_channels_init(&g->channels, loop);
    return g;
}

void health_grpc_ask(struct health_grpc *g, struct v3_http_spec http)
{
    const char *authority = http.url + strlen("http://");
    _cleanup_free_ char *url = xasprintf(
        "%s://%.*s", g->uses_tls ? "https" : "http", (int)strcspn(authority, "/"), authority);
    json_auto_t *request = json_pack("{s:s}", "service", g->service);

    http.url = url;
    http.data = g;
    grpc_channels_close_idle(&g->channels);
    g->call = grpc_channels_call(&g->channels,
        &(struct grpc_spec){
            .http = http, .method = &check_method, .body = request, .on_done = on_done});
}

void health_grpc_cancel(struct health_grpc *g)
{
    if (g != NULL && g->call != NULL) {
        grpc_channels_abort(TAKE_PTR(g->call));
    }
}

struct health_grpc *health_grpc_free(struct health_grpc *g)
{
    if (g != NULL) {
        grpc_channels_deinit(&g->channels);
        free(g);
    }
    return NULL;
}
