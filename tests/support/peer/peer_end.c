/* Members for the tests of links; peer_end.h describes them. */
#include "peer_end.h"

#include <stdio.h>

#include "port.h"
#include "unit.h"

enum { HELLO_MS = 5000 };

uv_loop_t end_loop;
size_t ends_closing;

/* ---- what the links tell ---- */

static void on_frame(void *data, uint64_t from, struct bytes body, struct buf *whole _unused_)
{
    struct end *e = data;

    assert_int_not_equal(from, e->id);
    e->frames++;
    e->bytes += body.len;
    e->last = body.len != 0 ? body.data[body.len - 1] : 0;
}

static void on_unreachable(void *data, uint64_t peer)
{
    (void)peer;
    ((struct end *)data)->unreachable++;
}

static void on_stream_ready(void *data, uint64_t to)
{
    (void)to;
    ((struct end *)data)->ready++;
}

static void on_stream_reply(void *data, uint64_t to, struct bytes body)
{
    struct end *e = data;

    e->replies++;
    e->last = body.data[0];
    peers_stream_close(e->peers, to);
}

static void on_stream_down(void *data, uint64_t to, const char *why)
{
    struct end *e = data;

    (void)to;
    e->down++;
    (void)snprintf(e->why, sizeof(e->why), "%s", why);
}

static int on_stream_frame(void *data, uint64_t from, struct bytes body)
{
    struct end *e = data;

    (void)from;
    e->stream_frames++;
    e->bytes += body.len;
    return e->verdict;
}

static void on_stream_cut(void *data, uint64_t from)
{
    (void)from;
    ((struct end *)data)->cut++;
}

static void on_link_lost(void *data, uint64_t from)
{
    (void)from;
    ((struct end *)data)->lost++;
}

static bool end_is_removed(void *data, uint64_t id)
{
    return ((struct end *)data)->removed == id;
}

static void on_position(void *data, struct peer_position *ret)
{
    (void)data;
    *ret = (struct peer_position){.term = 3, .index = 4};
}

static void on_stranger(void *data, uint64_t from, uint64_t own_incarnation, const char *urls)
{
    struct end *e = data;
    struct peer_address a = {.id = from, .n = 1, .at = {{"127.0.0.1", 0, false}}};

    e->strangers++;
    e->told_incarnation = own_incarnation;
    assert_string_equal(urls, "http://here:1");
    if (e->meets != NULL) {
        a.at[0].port = e->meets->port;
        assert_true(peers_meet(e->peers, &a));
    }
}

static void on_moved(void *data, uint64_t from, const char *urls)
{
    struct end *e = data;
    struct peer_address a = {.id = from, .n = 1, .at = {{"127.0.0.1", 0, false}}};

    assert_string_equal(urls, "http://here:1");
    if (e->moved != NULL) {
        a.at[0].port = e->moved->port;
        peers_move(e->peers, &a);
    }
}

static void on_question(void *data, uint64_t question)
{
    struct end *e = data;

    e->question = question;
    if (!e->tells_later) {
        peers_tell_members(e->peers, question, bytes_str("the members"));
    }
}

static void on_refused(
    void *data, uint64_t by, enum peer_refusal refusal, struct peer_position at, const char *why)
{
    struct end *e = data;

    assert_int_equal(at.term, 3);
    assert_int_equal(at.index, 4);
    (void)by;
    e->refused++;
    e->refusal = refusal;
    (void)snprintf(e->why, sizeof(e->why), "%s", why);
}

const struct peers_ops end_ops = {.frame = on_frame,
    .peer_unreachable = on_unreachable,
    .link_lost = on_link_lost,
    .stream_ready = on_stream_ready,
    .stream_reply = on_stream_reply,
    .stream_down = on_stream_down,
    .stream_frame = on_stream_frame,
    .stream_cut = on_stream_cut,
    .is_removed = end_is_removed,
    .position = on_position,
    .stranger = on_stranger,
    .moved = on_moved,
    .members = on_question,
    .refused = on_refused};

/* ---- life ---- */

static struct bound_socket bind_port(uint16_t port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct bound_socket s = {.fd = socket(AF_INET, SOCK_STREAM, 0), .url = xstrdup("a test")};
    int on = 1;

    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(setsockopt(s.fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    assert_int_equal(bind(s.fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return s;
}

void end_init_at(struct end *e, uint64_t id, uint64_t cluster, uint16_t port)
{
    struct peers_options o = {.id = id,
        .cluster_id = cluster,
        .incarnation = END_INCARNATION,
        .version = "0",
        .hello_ms = HELLO_MS};
    struct bound_socket socket = bind_port(port);

    *e = (struct end){.id = id, .port = port};
    e->peers = peers_new(&end_loop, &o, &end_ops, e);
    assert_int_equal(peers_listen(e->peers, &socket, NULL), 0);
}

void end_init(struct end *e, uint64_t id, uint64_t cluster)
{
    end_init_at(e, id, cluster, reserve_port());
}

void end_knows_as(struct end *e, const struct end *other, uint64_t as, uint64_t incarnation)
{
    struct peer_address a = {
        .id = as, .incarnation = incarnation, .n = 1, .at = {{"127.0.0.1", 0, false}}};

    a.at[0].port = other->port;
    peers_set(e->peers, &a, 1);
}

void end_knows(struct end *e, const struct end *other, uint64_t as)
{
    end_knows_as(e, other, as, 0);
}

static void on_closed(void *data)
{
    (void)data;
    ends_closing--;
}

void end_close(struct end *e)
{
    ends_closing++;
    peers_close(e->peers, on_closed, NULL);
}

void end_finish(void)
{
    (void)uv_run(&end_loop, UV_RUN_DEFAULT);
    assert_int_equal(ends_closing, 0);
    assert_int_equal(uv_loop_close(&end_loop), 0);
}

void ends_open(struct end *a, struct end *b)
{
    assert_int_equal(uv_loop_init(&end_loop), 0);
    end_init(a, 1, 7);
    end_init(b, 2, 7);
}

void ends_close(struct end *a, struct end *b)
{
    end_close(a);
    end_close(b);
    end_finish();
}

bool end_is_up(const struct end *e, uint64_t to)
{
    return peers_connected_since(e->peers, to, UINT64_MAX);
}

void end_send(struct end *e, uint64_t to, size_t len, uint8_t mark)
{
    struct buf *b = buf_new(len);

    memset(b->data, mark, len);
    peers_send(e->peers, to, &b, 1);
    buf_unref(b);
}
