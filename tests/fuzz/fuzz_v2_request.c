/* Whole v2 requests, against a new API server with a store in memory. Each request is three lines:
 *
 *     verb and target
 *     login: "name:password", or a header without a colon. It switches authentication on.
 *     body: JSON or a form
 *
 * Each request must get a response, and a JSON body of known length must be valid. */
#include "fuzz.h"

#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "api.h"
#include "auth.h"
#include "base64.h"
#include "before_sleep.h"
#include "fake_store.h"
#include "log.h"
#include "v2_node.h"

enum { REQUESTS_MAX = 6, INPUT_MAX = 8192 /* a request fits into the socket */ };

#define HASH_OF_PW "$2b$04$ydeB/Fveh/ixY2XNlw8hHOCsPLexVNhydjgxkx8ddQerNc7.0NDG2"

struct server {
    uv_loop_t loop;
    struct store *store;
    struct api *api;
    struct before_sleep before_sleep;
    struct sockaddr_un address;
};

static void enable_auth(struct store *store)
{
    static const enum auth_action actions[] = {
        AUTH_USER_ADD, AUTH_ROLE_ADD, AUTH_USER_GRANT, AUTH_ENABLE};

    for (size_t i = 0; i < ARRAY_SIZE(actions); i++) {
        (void)auth_apply(store_auth(store),
            &(struct auth_change){.action = actions[i],
                .name = AUTH_ROOT,
                .role = actions[i] == AUTH_ROLE_ADD ? "guest" : AUTH_ROOT,
                .hash = HASH_OF_PW});
    }
    decree_assert(auth_is_enabled(store_auth(store)));
}

static void write_request(struct server *s, struct bytes *input, struct strbuf *out)
{
    struct bytes target = bytes_cut(input, '\n'), login = bytes_cut(input, '\n'),
                 body = bytes_cut(input, '\n');

    strbuf_append_bytes(out, target);
    strbuf_printf(out,
        " HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\nContent-Type: application/%s", body.len,
        bytes_starts_with(body, BYTES_LITERAL("{")) ? "json" : "x-www-form-urlencoded");
    if (login.len != 0) {
        enable_auth(s->store);
        strbuf_append_str(out, "\r\nAuthorization: ");
        if (memchr(login.data, ':', login.len) != NULL) {
            strbuf_append_str(out, "Basic ");
            base64_encode(out, login);
        } else {
            strbuf_append_bytes(out, login);
        }
    }
    strbuf_append_str(out, "\r\n\r\n");
    strbuf_append_bytes(out, body);
}

static void check_response(const char *text)
{
    const char *length = strstr(text, "\r\nContent-Length: "), *body = strstr(text, "\r\n\r\n{");

    decree_assert(bytes_starts_with(bytes_str(text), BYTES_LITERAL("HTTP/1.1 ")));
    if (length != NULL && body != NULL &&
        strtoul(strchr(length, ' '), NULL, 10) == strlen(body + 4)) {
        json_auto_t *json = json_loads(body, JSON_ALLOW_NUL, NULL);

        decree_assert(json != NULL);
    }
}

static void ask(struct server *s, struct bytes *input)
{
    _cleanup_strbuf_ struct strbuf request = {0};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char response[65536];
    ssize_t n;

    write_request(s, input, &request);
    decree_assert(connect(fd, (struct sockaddr *)&s->address, sizeof(s->address)) == 0);
    decree_assert(send(fd, request.data, request.len, 0) == (ssize_t)request.len);
    while ((n = recv(fd, response, sizeof(response) - 1, MSG_DONTWAIT)) < 0) {
        (void)uv_run(&s->loop, UV_RUN_NOWAIT);
    }
    response[n] = '\0';
    check_response(response);
    (void)close(fd);
}

static bool flush(void *data)
{
    return api_flush(((struct server *)data)->api);
}

static void on_stopped(void *data)
{
    struct server *s = data;

    before_sleep_close(&s->before_sleep);
    fake_store_free(s->store);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *url = xasprintf("unix:///tmp/decree-fuzz-%d.sock", (int)getpid());
    struct bytes input = bytes_make(data, MIN(size, (size_t)INPUT_MAX));
    struct server s = {.address = {.sun_family = AF_UNIX}};
    struct bound_socket socket;

    (void)signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_LEVEL_ERROR);
    (void)snprintf(s.address.sun_path, sizeof(s.address.sun_path), "%s", url + strlen("unix://"));
    (void)uv_loop_init(&s.loop);
    s.store = fake_store_new(&s.loop);
    s.api = api_new(&s.loop, s.store, &(struct api_options){.enable_v2 = true, .bcrypt_cost = 4});
    before_sleep_start(&s.before_sleep, &s.loop, flush, &s);
    decree_assert(bound_socket_open(url, ADDRESS_CLIENT_URL, &socket, NULL) == 0);
    decree_assert(api_listen(s.api, &socket, API_ALL, NULL) == 0);
    for (int i = 0; i < REQUESTS_MAX && input.len != 0; i++) {
        ask(&s, &input);
    }
    api_stop(s.api, on_stopped, &s);
    (void)uv_run(&s.loop, UV_RUN_DEFAULT);
    decree_assert(uv_loop_close(&s.loop) == 0);
    (void)unlink(s.address.sun_path);
    return 0;
}
