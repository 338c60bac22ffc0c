/* The number in the mark is the version of the protocol. A command that meets another version
 * finds no hello, and uses forwarding. */
#include "connect_wire.h"

#include <ctype.h>
#include <errno.h>

#include "codec.h"

#define MARK "decree-connect-1 "

/* ---- the hello ---- */

bool connect_hello_allows(const struct connect_hello *hello, struct bytes host, uint32_t port)
{
    for (size_t i = 0; i < hello->n_endpoints; i++) {
        if (hello->endpoints[i].port == port && bytes_is(host, hello->endpoints[i].host)) {
            return true;
        }
    }
    return false;
}

static bool is_host_word(struct bytes host)
{
    for (size_t i = 0; i < host.len; i++) {
        if (!isgraph(host.data[i])) {
            return false;
        }
    }
    return host.len > 0 && host.len <= CONNECT_NAME_BYTES_MAX;
}

void connect_hello_add_endpoint(struct connect_hello *hello, struct bytes host, uint16_t port)
{
    if (port == 0 || !is_host_word(host) || connect_hello_allows(hello, host, port)) {
        return;
    }
    if (hello->n_endpoints < CONNECT_ENDPOINTS_MAX) {
        struct connect_endpoint *added = &hello->endpoints[hello->n_endpoints++];

        *added = (struct connect_endpoint){.port = port};
        memcpy(added->host, host.data, host.len);
    }
}

void connect_hello_write(const struct connect_hello *hello, struct strbuf *out)
{
    strbuf_append_str(out, MARK);
    for (const char *c = hello->name; *c != '\0'; c++) {
        strbuf_append_char(out, isgraph((unsigned char)*c) ? *c : '?');
    }
    for (size_t i = 0; i < hello->n_endpoints; i++) {
        strbuf_printf(out, " %s:%u", hello->endpoints[i].host, hello->endpoints[i].port);
    }
    strbuf_append_char(out, '\n');
}

/* Returns 0 for any other word, which a later release may add. */
static uint16_t parse_port(struct bytes word)
{
    uint32_t port = 0;

    for (size_t i = 0; i < word.len; i++) {
        if (!isdigit(word.data[i])) {
            return 0;
        }
        port = port * 10 + (uint32_t)(word.data[i] - '0');
        if (port > UINT16_MAX) {
            return 0;
        }
    }
    return (uint16_t)port;
}

static void add_word(struct connect_hello *hello, struct bytes word)
{
    size_t port_at = word.len;
    uint16_t port;

    while (port_at > 0 && word.data[port_at - 1] != ':') {
        port_at--;
    }
    port = parse_port(bytes_skip(word, port_at));
    if (port_at > 0) {
        connect_hello_add_endpoint(hello, bytes_make(word.data, port_at - 1), port);
    }
}

size_t connect_hello_parse(struct bytes input, struct connect_hello *ret)
{
    const size_t start = bytes_find(input, BYTES_LITERAL(MARK), 0);
    const size_t end = bytes_find(input, BYTES_LITERAL("\n"), start);
    struct bytes words, name;

    if (end == input.len) {
        return 0;
    }
    words = bytes_skip(bytes_make(input.data, end), start + strlen(MARK));
    name = bytes_cut(&words, ' ');
    *ret = (struct connect_hello){0};
    for (size_t i = 0; i < MIN(name.len, (size_t)CONNECT_NAME_BYTES_MAX); i++) {
        ret->name[i] = (char)name.data[i];
    }
    while (words.len > 0) {
        add_word(ret, bytes_cut(&words, ' '));
    }
    return end + 1;
}

/* ---- frames ---- */

void frame_write(struct frame frame, struct strbuf *out)
{
    decree_assert(frame.payload.len <= CONNECT_PAYLOAD_BYTES_MAX);
    enc_u8(out, frame.type);
    enc_u32(out, frame.stream);
    enc_u32(out, frame.number);
    enc_u32(out, (uint32_t)frame.payload.len);
    strbuf_append_bytes(out, frame.payload);
}

int frame_parse(struct bytes input, struct frame *ret)
{
    struct dec d = dec_make(input);
    uint32_t length;

    ret->type = dec_u8(&d);
    ret->stream = dec_u32(&d);
    ret->number = dec_u32(&d);
    length = dec_u32(&d);
    if (length > CONNECT_PAYLOAD_BYTES_MAX) {
        return -EPROTO;
    }
    ret->payload = dec_raw(&d, length);
    return d.bad ? 0 : (int)(input.len - dec_left(&d));
}
