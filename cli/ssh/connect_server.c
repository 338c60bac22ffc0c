/* Opens a connection for each FRAME_OPEN, but only to the places in its hello: the key of a CI job
 * may run nothing but this command. It holds no credentials, and sees only the TLS records between
 * the command and the store.
 *
 * A name server or a dead member may take seconds. So each connection is made by a thread, which
 * hands the socket over through a pipe. */
#include "connect_server.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "thread.h"
#include "trunk.h"

enum { DIAL_TIMEOUT_S = 10, DIALS_MAX = TRUNK_STREAMS_MAX };

struct server {
    const struct connect_hello *hello;
    struct trunk trunk;
    int results[2]; /* a pipe of struct dial_result */
    size_t n_dials;
};

/* Its thread owns it. */
struct dial {
    uint32_t stream;
    char *host, *port;
    int result_fd;
};

struct dial_result {
    uint32_t stream;
    int fd; /* -1: it has failed */
};

static int connect_to_address(const struct addrinfo *a)
{
    const struct timeval limit = {.tv_sec = DIAL_TIMEOUT_S};
    _cleanup_close_ int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;

    if (fd < 0) {
        return -1;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)); /* also for connect */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(fd, a->ai_addr, a->ai_addrlen) < 0) {
        return -1;
    }
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    return TAKE_FD(fd);
}

static void *run_dial(void *data)
{
    struct dial *d = data;
    struct dial_result result = {d->stream, -1};
    struct addrinfo *all;

    if (getaddrinfo(d->host, d->port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all) == 0) {
        for (const struct addrinfo *a = all; a != NULL && result.fd < 0; a = a->ai_next) {
            result.fd = connect_to_address(a);
        }
        freeaddrinfo(all);
    }
    (void)file_write_all(d->result_fd, bytes_make(&result, sizeof(result)));
    free(d->host);
    free(d->port);
    free(d);
    return NULL;
}

static bool may_open(const struct server *s, const struct frame *open)
{
    if (open->payload.len == 0 || open->payload.len > CONNECT_NAME_BYTES_MAX) {
        return false;
    }
    return connect_hello_allows(s->hello, open->payload, open->number) && s->n_dials < DIALS_MAX;
}

static void on_frame(void *data, const struct frame *frame)
{
    struct server *s = data;
    pthread_t thread;
    struct dial *d;

    if (frame->type != FRAME_OPEN) {
        return;
    }
    if (!may_open(s, frame) || trunk_add(&s->trunk, frame->stream, -1) == NULL) {
        trunk_send(&s->trunk, (struct frame){.type = FRAME_CLOSE, .stream = frame->stream});
        return;
    }
    d = xcalloc(1, sizeof(*d));
    d->stream = frame->stream;
    d->host = xstrndup((const char *)frame->payload.data, frame->payload.len);
    d->port = xasprintf("%u", frame->number);
    d->result_fd = s->results[1];
    s->n_dials++;
    thread_start(&thread, run_dial, d);
    (void)pthread_detach(thread);
}

static void take_dial(struct server *s)
{
    struct dial_result result;
    struct trunk_stream *stream;
    _cleanup_close_ int fd = -1;

    if (read(s->results[0], &result, sizeof(result)) != sizeof(result)) {
        return;
    }
    s->n_dials--;
    fd = result.fd;
    stream = trunk_find(&s->trunk, result.stream);
    if (stream == NULL || stream->fd >= 0) { /* the command has given up meanwhile */
        return;
    }
    if (fd < 0) {
        trunk_close(&s->trunk, stream);
        return;
    }
    stream->fd = TAKE_FD(fd);
    trunk_send(&s->trunk, (struct frame){.type = FRAME_OPENED, .stream = stream->id});
}

int connect_server_run(const struct connect_hello *hello)
{
    struct server s = {hello, .trunk = {STDIN_FILENO, STDOUT_FILENO, on_frame, .data = &s}};
    uint64_t beat_ms = clock_boot_ms();
    int r = 0;

    if (pipe2(s.results, O_CLOEXEC) < 0) {
        return -errno;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    connect_hello_write(hello, &s.trunk.out);
    (void)file_write_all(STDOUT_FILENO, strbuf_bytes(&s.trunk.out));
    strbuf_clear(&s.trunk.out);
    (void)fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK);
    (void)fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK);
    while (r == 0) {
        struct pollfd results = {.fd = s.results[0], .events = POLLIN};

        r = trunk_turn(&s.trunk, &results, 1, CONNECT_BEAT_MS);
        if (results.revents != 0) {
            take_dial(&s);
        }
        if (clock_boot_ms() - beat_ms >= CONNECT_BEAT_MS) {
            beat_ms = clock_boot_ms();
            trunk_send(&s.trunk, (struct frame){.type = FRAME_BEAT});
        }
    }
    trunk_deinit(&s.trunk);
    return r == -EPIPE ? 0 : r;
}
