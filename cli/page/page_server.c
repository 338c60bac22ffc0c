/* Each user of this machine can connect to the port, and each website can make the browser do so.
 * So only the empty page is public, and all data needs a session:
 *
 *     the link has a token behind its # -> the page trades it for the session, once
 *         -> each request has the session in the header Authorization
 *
 * A cookie would also go to other ports of 127.0.0.1, which other users may own. */
#include "page_server.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include "page_calls.h"
#include "page_html.h"

enum { CONNECTIONS_MAX = 64, BODY_BYTES_MAX = 1 << 20, SECRET_BYTES = 16 };

struct secret {
    char text[2 * SECRET_BYTES + 1];
};

struct page_server {
    struct v3_client *client;
    struct gateway_http *http; /* owned */
    unsigned port;
    struct secret token, session;
    bool has_session;
};

static struct secret secret_make(void)
{
    uint8_t random[SECRET_BYTES];
    struct secret ret;

    if (RAND_bytes(random, sizeof(random)) != 1) {
        decree_fatal("there are no random numbers");
    }
    for (size_t i = 0; i < sizeof(random); i++) {
        (void)snprintf(ret.text + 2 * i, 3, "%02x", random[i]);
    }
    return ret;
}

static bool secret_matches(const struct secret *s, const char *text)
{
    const size_t len = strlen(s->text);

    return text != NULL && strlen(text) == len && CRYPTO_memcmp(s->text, text, len) == 0;
}

/* ---- requests ---- */

/* A website can give its own name the address 127.0.0.1. The port may be forwarded. */
static bool is_for_loopback(struct gateway_request *r)
{
    const char *host = gateway_request_header(r, "Host");
    struct bytes rest = bytes_str(host != NULL ? host : "");
    const struct bytes name = bytes_cut(&rest, ':');

    return bytes_is(name, "127.0.0.1") || bytes_is(name, "localhost");
}

static bool is_from_other_site(struct gateway_request *r)
{
    const char *origin = gateway_request_header(r, "Origin");
    _cleanup_free_ char *own = xasprintf("http://%s", gateway_request_header(r, "Host"));

    return origin != NULL && strcmp(origin, own) != 0;
}

static void send_page(struct gateway_request *r)
{
    _cleanup_free_ char *headers =
        xasprintf("Content-Type: text/html; charset=utf-8\r\nContent-Security-Policy: %s\r\n"
                  "Cross-Origin-Opener-Policy: same-origin\r\nCache-Control: no-store\r\n",
            page_html_policy());

    gateway_reply(r, 200, headers, page_html());
}

static void begin_session(struct page_server *s, struct gateway_request *r)
{
    json_auto_t *body = json_loadb((const char *)r->body.data, r->body.len, 0, NULL);

    if (s->has_session || !secret_matches(&s->token, v3_text(body, "password"))) {
        page_refuse(r, 401, "This link works only once. Run decree page again.");
        return;
    }
    s->has_session = true;
    page_reply(r, 200, json_pack("{s:s}", "token", s->session.text));
}

static void on_request(void *data, struct gateway_request *r)
{
    struct page_server *s = data;

    if (!is_for_loopback(r) || is_from_other_site(r)) {
        page_refuse(r, 403, "Another website may not use this page.");
    } else if (strcmp(r->target, "/") == 0) {
        send_page(r);
    } else if (strcmp(r->target, "/v3/auth/authenticate") == 0) {
        begin_session(s, r);
    } else if (!secret_matches(&s->session, gateway_request_header(r, "Authorization"))) {
        page_refuse(
            r, 401, "This tab has no login, since a link works only once. Run decree page again.");
    } else {
        page_call(s->client, r);
    }
}

/* ---- the server ---- */

/* Returns the socket, or -errno. */
static int listen_on_loopback(unsigned *ret_port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), r;

    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, len) == 0 &&
        listen(fd, CONNECTIONS_MAX) == 0 &&
        getsockname(fd, (struct sockaddr *)&address, &len) == 0) {
        *ret_port = ntohs(address.sin_port);
        return fd;
    }
    r = -errno;
    cleanup_close_(&fd);
    return r;
}

int page_server_new(struct rpc *rpc, struct page_server **ret, struct err *reterr)
{
    unsigned port = 0;
    const int fd = listen_on_loopback(&port);
    struct page_server *s;

    if (fd < 0) {
        return err_because(reterr, fd, "cannot listen on 127.0.0.1");
    }
    s = xmalloc(sizeof(*s));
    *s = (struct page_server){
        .client = rpc_client(rpc), .port = port, .token = secret_make(), .session = secret_make()};
    s->http = gateway_http_new(rpc_loop(rpc), &(struct gateway_sockets){{fd}, 1},
        &(struct gateway_http_spec){on_request, s, CONNECTIONS_MAX, BODY_BYTES_MAX});
    *ret = s;
    return 0;
}

struct page_server *page_server_free(struct page_server *s)
{
    if (s != NULL) {
        (void)gateway_http_free(s->http);
        free(s);
    }
    return NULL;
}

char *page_server_link(const struct page_server *s)
{
    return xasprintf("http://127.0.0.1:%u/#login=%s", s->port, s->token.text);
}
