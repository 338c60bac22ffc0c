/* A connection of the command is first a caller, which names its destination, and then a stream.
 *
 * A TLS client hears "connected" at once, which saves a round trip: if the member is down, only a
 * handshake is lost. Any other client must wait for FRAME_OPENED. It would otherwise send its
 * write, and could not know that repeating it is safe.
 *
 * A member may have a port that the SSH host does not know. ssh forwards such a connection. */
#include "connect_client.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "clock.h"
#include "file.h"
#include "socks.h"
#include "trunk.h"

enum { SLOT_SIGNALS, SLOT_LISTENER, SLOT_CALLERS }; /* in the list for poll */
enum {
    CALLERS_MAX = TRUNK_OTHERS_MAX - SLOT_CALLERS,
    HANDSHAKE_BYTES_MAX = 1024, /* twice the longest */
    TICK_MS = 500,
};

struct caller {
    int fd; /* owned */
    uint8_t input[HANDSHAKE_BYTES_MAX];
    size_t len;
    bool is_greeted;
};

struct proxy {
    const struct route *route;
    struct keeper *keeper;
    struct trunk trunk;
    uint32_t last_id;
    struct caller callers[CALLERS_MAX];
    size_t n_callers;
};

static void on_frame(void *data, const struct frame *frame)
{
    struct proxy *p = data;
    struct trunk_stream *s = trunk_find(&p->trunk, frame->stream);

    if (frame->type == FRAME_OPENED && s != NULL && s->awaits_opened) {
        s->awaits_opened = false;
        (void)file_write_all(s->fd, SOCKS_CONNECTED);
    }
}

static void open_stream(struct proxy *p, struct caller *c, const struct socks_request *request)
{
    struct trunk_stream *s = trunk_add(&p->trunk, ++p->last_id, c->fd);

    if (s == NULL) {
        return;
    }
    c->fd = -1;
    s->awaits_opened = !request->is_tls;
    if (request->is_tls) {
        (void)file_write_all(s->fd, SOCKS_CONNECTED);
    }
    trunk_send(
        &p->trunk, (struct frame){FRAME_OPEN, s->id, request->port, bytes_str(request->host)});
}

static void forward(struct proxy *p, const struct caller *c, const struct socks_request *request)
{
    _cleanup_free_ char *why = xasprintf(
        "port %u is neither in listen-client-urls of decree.conf, nor with %s in its endpoints",
        request->port, request->host);

    (void)file_write_at(p->keeper->directory_fd, ROUTE_REFUSAL, bytes_str(why));
    (void)file_write_all(c->fd, SOCKS_CONNECTED);
    (void)route_forward(p->route, p->keeper, request->host, request->port, c->fd);
}

/* Returns whether the caller has more to say. */
static bool hear_caller(struct proxy *p, struct caller *c)
{
    const ssize_t n = read(c->fd, c->input + c->len, sizeof(c->input) - c->len);
    struct socks_request request;
    enum socks_progress progress;

    if (n <= 0) {
        return false;
    }
    c->len += (size_t)n;
    progress = socks_parse(bytes_make(c->input, c->len), &request);
    if (progress >= SOCKS_NEEDS_REQUEST && !c->is_greeted) {
        c->is_greeted = true;
        (void)file_write_all(c->fd, SOCKS_NO_LOGIN);
    }
    if (progress != SOCKS_COMPLETE) {
        return progress != SOCKS_BAD;
    }
    if (connect_hello_allows(&p->route->hello, bytes_str(request.host), request.port)) {
        open_stream(p, c, &request);
    } else {
        forward(p, c, &request);
    }
    return false;
}

static void drop_caller(struct proxy *p, struct caller *c)
{
    if (c->fd >= 0) {
        (void)close(c->fd);
    }
    *c = p->callers[--p->n_callers];
}

static void accept_caller(struct proxy *p, int listener_fd)
{
    const int fd = accept4(listener_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

    if (fd >= 0) {
        p->callers[p->n_callers++] = (struct caller){.fd = fd};
    }
}

/* Only the processes of route_forward are in the keeper's own process group. */
static void take_signals(struct keeper *k)
{
    keeper_rest(k, 0);
    while (waitpid(0, NULL, WNOHANG) > 0) {}
}

static int take_turn(struct proxy *p, int listener_fd)
{
    struct pollfd slots[SLOT_CALLERS + CALLERS_MAX] = {
        [SLOT_SIGNALS] = {p->keeper->signal_fd, .events = POLLIN},
        [SLOT_LISTENER] = {p->n_callers < CALLERS_MAX ? listener_fd : -1, .events = POLLIN},
    };
    int r;

    for (size_t i = 0; i < p->n_callers; i++) {
        slots[SLOT_CALLERS + i] = (struct pollfd){p->callers[i].fd, .events = POLLIN};
    }
    r = trunk_turn(&p->trunk, slots, SLOT_CALLERS + p->n_callers, TICK_MS);
    for (size_t i = p->n_callers; i > 0; i--) { /* the last caller fills the gap */
        if (slots[SLOT_CALLERS + i - 1].revents != 0 && !hear_caller(p, &p->callers[i - 1])) {
            drop_caller(p, &p->callers[i - 1]);
        }
    }
    if (slots[SLOT_LISTENER].revents != 0) {
        accept_caller(p, listener_fd);
    }
    if (slots[SLOT_SIGNALS].revents != 0) {
        take_signals(p->keeper);
    }
    return r;
}

int connect_client_run(const struct route *route, struct keeper *k, int listener_fd)
{
    _cleanup_free_ struct proxy *p = xcalloc(1, sizeof(*p));
    int r = 0;

    p->route = route;
    p->keeper = k;
    p->trunk =
        (struct trunk){route->link_fd, route->link_fd, on_frame, p, .heard_ms = clock_boot_ms()};
    while (r == 0) {
        r = take_turn(p, listener_fd);
        if (r == 0 && clock_boot_ms() - p->trunk.heard_ms >= CONNECT_SILENCE_MS) {
            r = -ETIMEDOUT;
        }
    }
    while (p->n_callers > 0) {
        drop_caller(p, p->callers);
    }
    trunk_deinit(&p->trunk);
    return r;
}
