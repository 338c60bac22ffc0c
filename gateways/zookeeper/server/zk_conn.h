/* The TCP connections of clients, with their buffers and the limits for them. Unlike with
 * gateway_stream.h, output comes at any time, may be held back, and a newcomer ends no session. */
#ifndef DECREE_ZK_CONN_H
#define DECREE_ZK_CONN_H

#include <uv.h>

#include "gateway_socket.h"
#include "list.h"

enum {
    ZK_READ_BYTES = 64 * 1024,
    ZK_OUTPUT_BYTES_HIGH = 256 * 1024, /* with more waiting, no request begins */
    /* Of buffers and watches. Beyond the total, the connection with the most bytes is closed. */
    ZK_CONN_BYTES_MAX = 64 * 1024 * 1024,
    ZK_TOTAL_BYTES_MAX = 256 * 1024 * 1024,
};

struct zk_conn {
    uv_tcp_t tcp;
    uv_write_t write;
    struct zk_conns *all;
    struct list link, ready_link;
    struct strbuf in, out, writing;
    size_t in_done;
    size_t owner_bytes; /* further memory that counts against the limits; the owner sets it */
    size_t counted_bytes;
    bool is_known; /* the owner sets it: a newcomer cannot take this place */
    bool is_heard; /* bytes have come; the owner clears it */
    bool is_reading, has_eof, is_closed;
};

struct zk_conns_spec {
    size_t connections_max;
    size_t state_bytes; /* of the owner's struct, which begins with a zk_conn; zeroed at first */
    void (*on_open)(struct zk_conn *c);
    /* Input has come, output has left, or the connection was woken. */
    void (*on_step)(struct zk_conn *c);
    /* Runs within zk_conn_close. The memory stays until the end of this loop iteration. */
    void (*on_close)(struct zk_conn *c);
};

struct zk_conns {
    struct zk_conns_spec spec;
    uv_tcp_t listeners[GATEWAY_SOCKETS_MAX];
    size_t n_listeners;
    uv_idle_t idle;
    struct list open, ready;
    size_t n, bytes;
    uint64_t n_dropped; /* for a limit or for bad bytes */
    char read_buffer[ZK_READ_BYTES];
};

/* Takes the sockets over. `all` is zeroed, and lives until the loop has run after the stop. */
void zk_conns_start(struct zk_conns *all, uv_loop_t *loop, const struct gateway_sockets *sockets,
    const struct zk_conns_spec *spec);
void zk_conns_stop(struct zk_conns *all);
void zk_conns_close_all(struct zk_conns *all);
void zk_conns_wake_all(struct zk_conns *all);

/* Schedules on_step. */
void zk_conn_wake(struct zk_conn *c);
/* Counts the memory of the connection. False: it is far beyond a limit, so add no output. */
bool zk_conn_has_room(struct zk_conn *c);
/* The first packet without its length. Returns 0, -EAGAIN, or -EMSGSIZE with the bad length as
 * *ret. Valid until on_step returns. */
int zk_conn_peek(const struct zk_conn *c, struct bytes *ret);
void zk_conn_consume(struct zk_conn *c);
/* Nothing of `out` leaves without this call. It may close the connection. */
void zk_conn_flush(struct zk_conn *c);
void zk_conn_close(struct zk_conn *c);
/* Closes for a fault of the client, with a line in the log. */
void zk_conn_drop(struct zk_conn *c, const char *why);
/* Writes the client's IP address, and returns its port. */
unsigned zk_conn_address(const struct zk_conn *c, char *ret, size_t size);

#endif
