/* System calls are most of the cost of a query, so datagrams come and go in batches. uv_udp_t would
 * not tell the address that was asked. A reply that cannot be sent is dropped. */
#include "dns_udp.h"

#include "dns_wire.h"

enum { BATCH = 32 };

struct slot {
    struct sockaddr_in6 peer;
    struct iovec in, out;
    struct strbuf reply;
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    uint8_t query[DNS_QUERY_BYTES_MAX + 1]; /* the further byte shows that a query is too long */
};

struct dns_udp {
    uv_poll_t poll;
    int fd;
    dns_udp_cb on_query;
    void *data;
    struct mmsghdr queries[BATCH];
    struct slot slots[BATCH];
};

static void prepare(struct dns_udp *u, size_t i)
{
    struct slot *s = &u->slots[i];

    s->in = (struct iovec){s->query, sizeof(s->query)};
    u->queries[i].msg_hdr = (struct msghdr){.msg_name = &s->peer,
        .msg_namelen = sizeof(s->peer),
        .msg_iov = &s->in,
        .msg_iovlen = 1,
        .msg_control = s->control,
        .msg_controllen = sizeof(s->control)};
}

/* The reply keeps the local address of the query, but the routes choose its interface. */
static void forget_interface(struct msghdr *m)
{
    struct cmsghdr *c = CMSG_FIRSTHDR(m);

    if (c != NULL && c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO) {
        memset(CMSG_DATA(c) + offsetof(struct in_pktinfo, ipi_ifindex), 0, sizeof(int));
    } else if (c != NULL && c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO) {
        memset(CMSG_DATA(c) + offsetof(struct in6_pktinfo, ipi6_ifindex), 0, sizeof(int));
    } else {
        m->msg_controllen = 0;
    }
}

static void on_readable(uv_poll_t *poll, int status, _unused_ int events)
{
    struct dns_udp *u = poll->data;
    int n = recvmmsg(u->fd, u->queries, BATCH, 0, NULL), n_replies = 0;
    struct mmsghdr replies[BATCH];

    if (status < 0) { /* libuv has stopped the handle, and recvmmsg has taken the error */
        (void)uv_poll_start(poll, UV_READABLE, on_readable);
    }
    for (int i = 0; i < n; i++) {
        struct slot *s = &u->slots[i];

        strbuf_clear(&s->reply);
        u->on_query(u->data, bytes_make(s->query, u->queries[i].msg_len), &s->reply);
        if (s->reply.len > 0) {
            struct msghdr *m = &replies[n_replies++].msg_hdr;

            s->out = (struct iovec){s->reply.data, s->reply.len};
            *m = u->queries[i].msg_hdr;
            m->msg_iov = &s->out;
            forget_interface(m);
        }
        prepare(u, (size_t)i);
    }
    for (int sent = 0; sent < n_replies;) {
        sent += MAX(sendmmsg(u->fd, replies + sent, (unsigned)(n_replies - sent), 0), 1);
    }
}

struct dns_udp *dns_udp_new(uv_loop_t *loop, int fd, dns_udp_cb on_query, void *data)
{
    struct dns_udp *u = xcalloc(1, sizeof(*u));
    const int on = 1;
    int rc = uv_poll_init(loop, &u->poll, fd);

    decree_assert(rc == 0);
    u->poll.data = u;
    u->fd = fd;
    u->on_query = on_query;
    u->data = data;
    if (setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on)) < 0) {
        (void)setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on));
    }
    for (size_t i = 0; i < BATCH; i++) {
        prepare(u, i);
    }
    (void)uv_poll_start(&u->poll, UV_READABLE, on_readable);
    return u;
}

static void on_closed(uv_handle_t *handle)
{
    struct dns_udp *u = handle->data;

    for (size_t i = 0; i < BATCH; i++) {
        strbuf_deinit(&u->slots[i].reply);
    }
    (void)close(u->fd);
    free(u);
}

void dns_udp_free(struct dns_udp *u)
{
    uv_close((uv_handle_t *)&u->poll, on_closed);
}
