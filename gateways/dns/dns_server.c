/* Finished replies are kept by their question until any record changes, so they are never stale.
 * When they fill their memory, all are dropped. */
#include "dns_server.h"

#include <errno.h>
#include <netdb.h>

#include "address.h"
#include "clock.h"
#include "dns_udp.h"
#include "dns_wire.h"
#include "gateway_stream.h"
#include "splitmix.h"

enum {
    KEPT_BYTES_MAX = 4 << 20, /* some 20,000 replies */
    TCP_CONNECTIONS_MAX = 512,
    TCP_IDLE_MS = 10 * 1000, /* RFC 7766 6.2.3 */
    TCP_LENGTH_BYTES = 2,
};

static const char *const rcode_names[] = {"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP",
    "REFUSED", [DNS_RCODE_BADVERS] = "BADVERS"};

struct dns_server {
    struct dns_domains domains;
    struct dns_address addresses[GATEWAY_SOCKETS_MAX];
    size_t n_addresses;
    struct dns_udp *udp[GATEWAY_SOCKETS_MAX]; /* owned */
    size_t n_udp;
    struct gateway_streams *tcp; /* owned */
    struct hmap kept;            /* of struct dns_reply, owned */
    size_t kept_bytes;
    uint64_t chance;
    uint64_t n_replies[ARRAY_SIZE(rcode_names)], n_computed, n_truncated;
};

/* ---- domains ---- */

void dns_server_add(struct dns_server *s, struct bytes domain, dns_source source, void *data)
{
    struct dns_domain d = {.name.len = domain.len, .source = source, .data = data};

    memcpy(d.name.data, domain.data, domain.len);
    LIST_ADD(s->domains.at, s->domains.n) = d;
}

int dns_server_add_option(struct dns_server *s, const struct gateway_options *o, const char *option,
    dns_source source, void *data, struct err *reterr)
{
    _cleanup_str_list_ struct str_list texts = str_list_split(gateway_option(o, option));

    for (size_t i = 0; i < texts.n; i++) {
        const struct dns_domain *known;
        struct dns_name name;

        if (!dns_name_parse(bytes_str(texts.items[i]), &name)) {
            (void)err_set(
                reterr, -EINVAL, "\"%s\" is not a domain, as site.internal", texts.items[i]);
            return gateway_option_blame(o, option, reterr);
        }
        known = dns_domains_find(&s->domains, dns_name_bytes(&name));
        if (known != NULL && known->name.len == name.len) {
            (void)err_set(reterr, -EINVAL, "name the domain %s only once", texts.items[i]);
            return gateway_option_blame(o, option, reterr);
        }
        dns_server_add(s, dns_name_bytes(&name), source, data);
    }
    return 0;
}

/* ---- replies ---- */

void dns_server_forget(struct dns_server *s)
{
    for (struct hmap_node *node; (node = hmap_pop(&s->kept)) != NULL;) {
        free(container_of(node, struct dns_reply, node));
    }
    s->kept_bytes = 0;
}

static struct dns_reply *compute(struct dns_server *s, const struct dns_question *q)
{
    _cleanup_(dns_answer_deinit) struct dns_answer a = {
        .name = dns_name_bytes(&q->name), .type = q->type};

    if (q->class != LDNS_RR_CLASS_IN || q->type == LDNS_RR_TYPE_AXFR ||
        q->type == LDNS_RR_TYPE_IXFR) {
        a.rcode = LDNS_RCODE_REFUSED;
    } else {
        dns_domains_answer(&s->domains, &a);
    }
    s->n_computed++;
    return dns_reply_new(q, &a);
}

static const struct dns_reply *reply_to(struct dns_server *s, const struct dns_question *q)
{
    struct bytes key = dns_question_key(q);
    uint64_t hash = bytes_hash(key);
    struct dns_reply *r;

    for (struct hmap_node *it = hmap_first(&s->kept, hash); it != NULL; it = hmap_next_same(it)) {
        r = container_of(it, struct dns_reply, node);
        if (bytes_eq(bytes_make(r->data + r->len, r->key_len), key)) {
            return r;
        }
    }
    if (s->kept_bytes > KEPT_BYTES_MAX) {
        dns_server_forget(s);
    }
    r = compute(s, q);
    s->kept_bytes += sizeof(*r) + r->len + r->key_len + r->n_pool * r->pool_item_bytes;
    hmap_insert(&s->kept, &r->node, hash);
    return r;
}

void dns_server_reply(struct dns_server *s, struct bytes message, bool is_tcp, struct strbuf *out)
{
    _cleanup_free_ struct dns_reply *refusal = NULL;
    const struct dns_reply *r;
    struct dns_query query;

    if (!dns_query_read(message, is_tcp, &query)) {
        return;
    }
    if (query.rcode == LDNS_RCODE_NOERROR) {
        r = reply_to(s, &query.question);
    } else {
        r = refusal = dns_reply_new(&query.question, &(struct dns_answer){.rcode = query.rcode});
    }
    s->n_replies[r->rcode]++;
    s->n_truncated += LDNS_TC_WIRE(r->data) != 0;
    dns_reply_append(r, &query, (uint32_t)splitmix_next(&s->chance), out);
}

void dns_server_metrics(const struct dns_server *s, struct strbuf *out)
{
    strbuf_append_str(out,
        "# HELP decree_dns_replies_total Replies, by their code.\n"
        "# TYPE decree_dns_replies_total counter\n");
    for (size_t i = 0; i < ARRAY_SIZE(rcode_names); i++) {
        if (rcode_names[i] != NULL) {
            strbuf_printf(out, "decree_dns_replies_total{rcode=\"%s\"} %" PRIu64 "\n",
                rcode_names[i], s->n_replies[i]);
        }
    }
    gateway_metric(out, "decree_dns_computed_total", "Replies that were not kept.", s->n_computed);
    gateway_metric(out, "decree_dns_truncated_total", "Replies that did not fit.", s->n_truncated);
}

/* ---- sockets ---- */

static void on_datagram(void *data, struct bytes query, struct strbuf *out)
{
    dns_server_reply(data, query, false, out);
}

static size_t on_tcp_input(void *data, struct gateway_stream *stream, struct bytes input)
{
    struct strbuf *out = gateway_stream_output(stream);
    size_t start = out->len, len, reply_len;

    if (input.len < TCP_LENGTH_BYTES) {
        return 0;
    }
    len = MIN((size_t)ldns_read_uint16(input.data), (size_t)DNS_QUERY_BYTES_MAX + 1);
    if (input.len < TCP_LENGTH_BYTES + len) {
        return 0;
    }
    strbuf_append(out, input.data, TCP_LENGTH_BYTES);
    dns_server_reply(data, bytes_make(input.data + TCP_LENGTH_BYTES, len), true, out);
    reply_len = out->len - start - TCP_LENGTH_BYTES;
    ldns_write_uint16(out->data + start, (uint16_t)reply_len);
    if (reply_len == 0) {
        out->len = start;
    }
    if (reply_len == 0 || len > DNS_QUERY_BYTES_MAX) {
        gateway_stream_end(stream);
    }
    return TCP_LENGTH_BYTES + len;
}

static void note_address(struct dns_server *s, int fd)
{
    struct sockaddr_storage own;
    socklen_t len = sizeof(own);
    char text[NI_MAXHOST] = "";
    _cleanup_free_ char *usual = NULL;

    if (getsockname(fd, (struct sockaddr *)&own, &len) == 0) {
        (void)getnameinfo(
            (struct sockaddr *)&own, len, text, sizeof(text), NULL, 0, NI_NUMERICHOST);
    }
    usual = address_is_any(&(struct address){.host = text}) ? address_of_host() : xstrdup(text);
    s->addresses[s->n_addresses] = dns_address_parse(usual != NULL ? usual : "");
    s->n_addresses += s->addresses[s->n_addresses].len > 0;
}

const struct dns_address *dns_server_addresses(const struct dns_server *s, size_t *ret_n)
{
    *ret_n = s->n_addresses;
    return s->addresses;
}

int dns_server_listen(
    struct dns_server *s, struct gateway *g, const char *option, struct err *reterr)
{
    const struct gateway_protocol protocol = {.on_input = on_tcp_input,
        .data = s,
        .connections_max = TCP_CONNECTIONS_MAX,
        .idle_ms = TCP_IDLE_MS};
    struct gateway_sockets sockets;
    int rc = gateway_sockets_open(g->options, option, SOCK_STREAM, &sockets, reterr);

    if (rc < 0) {
        return rc;
    }
    s->tcp = gateway_streams_new(g->loop, &sockets, &protocol);
    rc = gateway_sockets_open(g->options, option, SOCK_DGRAM, &sockets, reterr);
    for (; s->n_udp < sockets.n; s->n_udp++) {
        note_address(s, sockets.fds[s->n_udp]);
        s->udp[s->n_udp] = dns_udp_new(g->loop, sockets.fds[s->n_udp], on_datagram, s);
    }
    return rc;
}

void dns_server_close(struct dns_server *s)
{
    while (s->n_udp > 0) {
        dns_udp_free(s->udp[--s->n_udp]);
    }
    s->tcp = gateway_streams_free(s->tcp);
}

struct dns_server *dns_server_new(void)
{
    struct dns_server *s = xcalloc(1, sizeof(*s));

    s->chance = clock_boot_ns();
    return s;
}

struct dns_server *dns_server_free(struct dns_server *s)
{
    if (s != NULL) {
        dns_server_forget(s);
        hmap_deinit(&s->kept);
        free(s->domains.at);
        free(s);
    }
    return NULL;
}
