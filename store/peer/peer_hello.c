/* Writes the upgrade of a link, and reads it; peer_hello.h shows it. */
#include "peer_hello.h"

#include <inttypes.h>

#include "err.h"
#include "h1_head.h"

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

static bool take_head(struct peer_hello_reader *r, const struct h1_head *head)
{
    bool ok = true;

    for (const struct h1_field *h = head->fields; h < head->fields + head->n_fields; h++) {
        _cleanup_free_ char *name = xstrndup((const char *)h->name.data, h->name.len);
        _cleanup_free_ char *value = xstrndup((const char *)h->value.data, h->value.len);

        for (enum field f = 0; f < FIELD_END && ok; f++) {
            ok = strcasecmp(name, field_names[f]) != 0 || take_field(r, f, value);
        }
        r->upgrades = r->upgrades || (head->asks_upgrade && bytes_is(h->name, "upgrade"));
    }
    strbuf_append_bytes(&r->url, head->target);
    r->is_get = bytes_is(head->method, "GET");
    r->status = head->status;
    r->framing = head->body;
    return ok;
}

/* Reads the head, or a piece of the body. Returns its length, 0 if it is incomplete, or an error.
 */
static ssize_t read_next(struct peer_hello_reader *r)
{
    struct bytes data = {0};
    struct h1_head head;
    ssize_t n;

    if (r->at > 0) {
        n = h1_body_read(&r->framing, bytes_skip(strbuf_bytes(&r->raw), r->at), &data);
        strbuf_append_bytes(&r->body, data);
        return n;
    }
    n = h1_head_read_peer(r->raw.data, r->raw.len, r->is_request, &head);
    return n > 0 && !take_head(r, &head) ? DECREE_EBAD_REQUEST : n;
}

void peer_hello_reader_init(struct peer_hello_reader *r, bool request)
{
    *r = (struct peer_hello_reader){
        .room = PEER_HELLO_BYTES_MAX, .hello.urls = "", .is_request = request};
}

void peer_hello_reader_deinit(struct peer_hello_reader *r)
{
    strbuf_deinit(&r->raw);
    strbuf_deinit(&r->url);
    strbuf_deinit(&r->body);
    strbuf_deinit(&r->urls);
}

int peer_hello_feed(struct peer_hello_reader *r, struct bytes b, size_t *ret_used)
{
    size_t len = MIN(b.len, r->room);
    ssize_t n = 0;

    decree_assert(!r->done);
    strbuf_append(&r->raw, b.data, len);
    while (!r->done && r->at < r->raw.len && (n = read_next(r)) > 0) {
        r->at += (size_t)n;
        r->done = r->framing.part == BODY_DONE;
    }
    *ret_used = r->done ? len - (r->raw.len - r->at) : len;
    r->room -= *ret_used;
    if (r->done) {
        return PEER_HELLO_DONE;
    }
    if (n < 0 || r->room == 0) {
        return DECREE_EBAD_REQUEST;
    }
    return PEER_HELLO_MORE;
}

bool peer_hello_is_question(const struct peer_hello_reader *r)
{
    return r->is_get && !r->upgrades && bytes_eq(strbuf_bytes(&r->url), bytes_str(members_path));
}

int peer_hello_check(const struct peer_hello_reader *r, const char **ret_text)
{
    if (!bytes_is(strbuf_bytes(&r->url), path)) {
        *ret_text = "nothing is served here: this is the port for other members";
        return 404;
    }
    if (!r->is_get || !r->upgrades) {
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
    int status = r->status;

    if (status == 101 && r->upgrades) {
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
