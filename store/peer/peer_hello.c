/* Writes the upgrade of a link, and reads it with http_parser; peer_hello.h shows it. */
#include "peer_hello.h"

#include <inttypes.h>

#include "err.h"

enum field {
    FIELD_PROTOCOL,
    FIELD_CLUSTER,
    FIELD_FROM,
    FIELD_TO,
    FIELD_INCARNATION,
    FIELD_CHANNEL,
    FIELD_URLS,
    FIELD_TO_INCARNATION,
    FIELD_LOG_TERM,
    FIELD_LOG_INDEX,
    FIELD_END,
    FIELDS_NEEDED = FIELD_URLS
};

static const char *const field_names[] = {
    [FIELD_PROTOCOL] = "Decree-Protocol",
    [FIELD_CLUSTER] = "Decree-Cluster",
    [FIELD_FROM] = "Decree-From",
    [FIELD_TO] = "Decree-To",
    [FIELD_INCARNATION] = "Decree-Incarnation",
    [FIELD_CHANNEL] = "Decree-Channel",
    [FIELD_URLS] = "Decree-Urls",
    [FIELD_TO_INCARNATION] = "Decree-To-Incarnation",
    [FIELD_LOG_TERM] = "Decree-Log-Term",
    [FIELD_LOG_INDEX] = "Decree-Log-Index",
};

static const char *const channel_names[] = {
    [PEER_MESSAGES] = "messages",
    [PEER_SNAPSHOT] = "snapshot",
};

static const char path[] = "/raft/decree";
static const char members_path[] = "/members";

/* ---- writing ---- */

static void id_field(enum field f, uint64_t value, struct strbuf *out)
{
    strbuf_printf(out, "%s: %016" PRIx64 "\r\n", field_names[f], value);
}

static void urls_field(const char *urls, struct strbuf *out)
{
    if (urls != NULL && urls[0] != 0) {
        strbuf_printf(out, "%s: %s\r\n", field_names[FIELD_URLS], urls);
    }
}

static void request_head(const char *of, const char *host, uint16_t port, struct strbuf *out)
{
    bool ipv6 = strchr(host, ':') != NULL;

    strbuf_printf(out, "GET %s HTTP/1.1\r\nHost: %s%s%s:%u\r\n", of, ipv6 ? "[" : "", host,
        ipv6 ? "]" : "", port);
}

void peer_hello_request(const struct peer_hello *h, const char *host, uint16_t port,
    const char *version, struct strbuf *out)
{
    request_head(path, host, port, out);
    strbuf_append_str(out, "Connection: Upgrade\r\nUpgrade: decree\r\n");
    strbuf_printf(out, "%s: %u\r\n", field_names[FIELD_PROTOCOL], h->protocol);
    strbuf_printf(out, "Decree-Version: %s\r\n", version);
    id_field(FIELD_CLUSTER, h->cluster_id, out);
    id_field(FIELD_FROM, h->from, out);
    id_field(FIELD_TO, h->to, out);
    id_field(FIELD_INCARNATION, h->incarnation, out);
    if (h->to_incarnation != 0) {
        id_field(FIELD_TO_INCARNATION, h->to_incarnation, out);
    }
    urls_field(h->urls, out);
    strbuf_printf(out, "%s: %s\r\n\r\n", field_names[FIELD_CHANNEL], channel_names[h->channel]);
}

void peer_hello_ask_members(const char *host, uint16_t port, struct strbuf *out)
{
    request_head(members_path, host, port, out);
    strbuf_append_str(out, "Connection: close\r\n\r\n");
}

void peer_hello_members(struct bytes table, struct strbuf *out)
{
    strbuf_printf(out,
        "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/octet-stream\r\n"
        "Content-Length: %zu\r\n\r\n",
        table.len);
    strbuf_append_bytes(out, table);
}

void peer_hello_accept(
    const char *version, uint64_t incarnation, const char *urls, struct strbuf *out)
{
    strbuf_printf(out,
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: decree\r\n"
        "Decree-Version: %s\r\n",
        version);
    urls_field(urls, out);
    id_field(FIELD_INCARNATION, incarnation, out);
    strbuf_append_str(out, "\r\n");
}

void peer_hello_refuse(
    int status, const char *text, const struct peer_hello *proof, struct strbuf *out)
{
    strbuf_printf(out, "HTTP/1.1 %d Refused\r\nConnection: close\r\n", status);
    if (proof != NULL) {
        id_field(FIELD_CLUSTER, proof->cluster_id, out);
        id_field(FIELD_FROM, proof->from, out);
        id_field(FIELD_TO, proof->to, out);
        id_field(FIELD_LOG_TERM, proof->log_term, out);
        id_field(FIELD_LOG_INDEX, proof->log_index, out);
    }
    strbuf_printf(
        out, "Content-Type: text/plain\r\nContent-Length: %zu\r\n\r\n%s\n", strlen(text) + 1, text);
}

/* ---- reading ---- */

static bool parse_number(const char *s, unsigned base, uint64_t *ret)
{
    char *end;

    if (*s == 0 || *s == '-' || *s == '+' || *s == ' ') {
        return false;
    }
    *ret = strtoull(s, &end, (int)base);
    return *end == 0;
}

static bool take_field(struct peer_hello_reader *r, enum field f, const char *value)
{
    struct peer_hello *h = &r->hello;
    uint64_t *const numbers[FIELD_END] = {[FIELD_CLUSTER] = &h->cluster_id,
        [FIELD_FROM] = &h->from,
        [FIELD_TO] = &h->to,
        [FIELD_INCARNATION] = &h->incarnation,
        [FIELD_TO_INCARNATION] = &h->to_incarnation,
        [FIELD_LOG_TERM] = &h->log_term,
        [FIELD_LOG_INDEX] = &h->log_index};
    uint64_t n = 0;

    if ((r->seen & 1u << f) != 0) {
        return false; /* a repeated field could mean something else to another reader */
    }
    r->seen |= 1u << f;
    switch (f) {
    case FIELD_PROTOCOL:
        if (!parse_number(value, 10, &n) || n > UINT16_MAX) {
            return false;
        }
        h->protocol = (unsigned)n;
        return true;
    case FIELD_URLS:
        strbuf_append_str(&r->urls, value);
        h->urls = strbuf_cstr(&r->urls);
        return true;
    case FIELD_CHANNEL:
        h->channel =
            strcmp(value, channel_names[PEER_SNAPSHOT]) == 0 ? PEER_SNAPSHOT : PEER_MESSAGES;
        return strcmp(value, channel_names[h->channel]) == 0;
    default:
        return parse_number(value, 16, numbers[f]);
    }
}

static int finish_field(struct peer_hello_reader *r)
{
    const char *name = strbuf_cstr(&r->name);
    bool ok = true;

    for (int f = 0; f < FIELD_END; f++) {
        if (strcasecmp(name, field_names[f]) == 0) {
            ok = take_field(r, (enum field)f, strbuf_cstr(&r->value));
        }
    }
    strbuf_clear(&r->name);
    strbuf_clear(&r->value);
    r->in_value = false;
    return ok ? 0 : -1;
}

static int on_name(http_parser *parser, const char *at, size_t len)
{
    struct peer_hello_reader *r = parser->data;

    if (r->in_value && finish_field(r) < 0) {
        return -1;
    }
    strbuf_append(&r->name, at, len);
    return 0;
}

static int on_value(http_parser *parser, const char *at, size_t len)
{
    struct peer_hello_reader *r = parser->data;

    r->in_value = true;
    strbuf_append(&r->value, at, len);
    return 0;
}

static int on_url(http_parser *parser, const char *at, size_t len)
{
    struct peer_hello_reader *r = parser->data;

    strbuf_append(&r->url, at, len);
    return 0;
}

static int on_headers(http_parser *parser)
{
    return finish_field(parser->data);
}

static int on_body(http_parser *parser, const char *at, size_t len)
{
    struct peer_hello_reader *r = parser->data;

    strbuf_append(&r->body, at, len);
    return 0;
}

/* Stops the parser: frames follow. */
static int on_done(http_parser *parser)
{
    struct peer_hello_reader *r = parser->data;

    r->done = true;
    http_parser_pause(parser, 1);
    return 0;
}

void peer_hello_reader_init(struct peer_hello_reader *r, bool request)
{
    *r = (struct peer_hello_reader){.room = PEER_HELLO_BYTES_MAX, .hello.urls = ""};
    http_parser_init(&r->parser, request ? HTTP_REQUEST : HTTP_RESPONSE);
    r->parser.data = r;
}

void peer_hello_reader_deinit(struct peer_hello_reader *r)
{
    strbuf_deinit(&r->name);
    strbuf_deinit(&r->value);
    strbuf_deinit(&r->url);
    strbuf_deinit(&r->body);
    strbuf_deinit(&r->urls);
}

int peer_hello_feed(struct peer_hello_reader *r, struct bytes b, size_t *ret_used)
{
    static const http_parser_settings settings = {.on_url = on_url,
        .on_header_field = on_name,
        .on_header_value = on_value,
        .on_headers_complete = on_headers,
        .on_body = on_body,
        .on_message_complete = on_done};
    size_t len = MIN(b.len, r->room);

    decree_assert(!r->done);
    r->parser.data = r; /* its owner may have moved it */
    *ret_used = http_parser_execute(&r->parser, &settings, (const char *)b.data, len);
    r->room -= *ret_used;
    if (r->done) {
        return PEER_HELLO_DONE;
    }
    if (HTTP_PARSER_ERRNO(&r->parser) != HPE_OK || r->room == 0) {
        return DECREE_EBAD_REQUEST;
    }
    return PEER_HELLO_MORE;
}

bool peer_hello_is_question(const struct peer_hello_reader *r)
{
    return r->parser.method == HTTP_GET && !r->parser.upgrade &&
        bytes_eq(strbuf_bytes(&r->url), bytes_str(members_path));
}

int peer_hello_check(const struct peer_hello_reader *r, const char **ret_text)
{
    if (!bytes_is(strbuf_bytes(&r->url), path)) {
        *ret_text = "nothing is served here: this is the port for other members";
        return 404;
    }
    if (r->parser.method != HTTP_GET || !r->parser.upgrade) {
        *ret_text = "a link begins with GET and an upgrade";
        return 400;
    }
    if ((r->seen & 1u << FIELD_PROTOCOL) == 0 || r->hello.protocol != PEER_PROTOCOL) {
        *ret_text = "this member speaks another version of the protocol between members: "
                    "run compatible versions of Decree";
        return 426;
    }
    if ((~r->seen & ((1u << FIELDS_NEEDED) - 1)) != 0) {
        *ret_text = "the cluster id, a member id or the channel is missing";
        return 400;
    }
    return 0;
}

int peer_hello_status(struct peer_hello_reader *r, char **ret_text)
{
    int status = r->parser.status_code;

    if (status == 101 && r->parser.upgrade) {
        return status;
    }
    for (size_t i = 0; i < r->body.len; i++) {
        if (r->body.data[i] < 0x20) {
            r->body.data[i] = ' ';
        }
    }
    while (r->body.len > 0 && r->body.data[r->body.len - 1] == ' ') {
        r->body.len--;
    }
    *ret_text = r->body.len != 0 ? xstrdup(strbuf_cstr(&r->body))
                                 : xasprintf("it answered with HTTP status %d", status);
    return status == 101 ? 400 : status;
}

bool peer_hello_is_proven(
    const struct peer_hello_reader *r, uint64_t cluster_id, uint64_t from, uint64_t to)
{
    const struct peer_hello *h = &r->hello;

    decree_assert(r->done && from != to);
    return h->cluster_id == cluster_id && h->from == from && h->to == to && h->log_term != 0 &&
        h->log_index != 0;
}
