/* The reader collects the head of a frame byte by byte, because it may arrive in pieces. A control
 * frame counts as head. The payload of a data frame passes through in parts of any size. */
#include "ws_frame.h"

#include <errno.h>
#include <strings.h>

#include <openssl/evp.h>

#include "base64.h"
#include "macros.h"

enum { FINAL = 0x80, RESERVED = 0x70, OPCODE = 0x0f, MASKED = 0x80, LENGTH = 0x7f };

/* ---- handshake ---- */

static bool is_word(struct bytes value, const char *word)
{
    return value.len == strlen(word) && strncasecmp((const char *)value.data, word, value.len) == 0;
}

static struct bytes token_of(struct bytes value)
{
    struct bytes bearer = BYTES_LITERAL("Bearer,");

    if (!bytes_starts_with(value, bearer)) {
        return (struct bytes){0};
    }
    do {
        value = bytes_make(value.data + bearer.len, value.len - bearer.len);
        bearer = BYTES_LITERAL(" ");
    } while (bytes_starts_with(value, bearer));
    return value;
}

void ws_offer_header(struct ws_offer *o, struct bytes name, struct bytes value)
{
    if (bytes_eq(name, BYTES_LITERAL("upgrade"))) {
        o->is_websocket = is_word(value, "websocket");
    } else if (bytes_eq(name, BYTES_LITERAL("sec-websocket-version"))) {
        o->is_known = is_word(value, "13");
    } else if (bytes_eq(name, BYTES_LITERAL("sec-websocket-key")) && value.len == WS_KEY_BYTES) {
        memcpy(o->key, value.data, WS_KEY_BYTES);
    } else if (bytes_eq(name, BYTES_LITERAL("sec-websocket-protocol"))) {
        o->token = token_of(value);
    }
}

int ws_offer_accept(const struct ws_offer *o, struct strbuf *out)
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    _cleanup_strbuf_ struct strbuf key = {0};
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len;

    if (!o->is_known || base64_decode(&key, bytes_make(o->key, WS_KEY_BYTES)) < 0 ||
        key.len != 16) {
        return -EBADMSG;
    }
    key.len = 0;
    strbuf_append(&key, o->key, WS_KEY_BYTES);
    strbuf_append_str(&key, guid);
    if (EVP_Digest(key.data, key.len, digest, &len, EVP_sha1(), NULL) != 1) {
        return -EBADMSG; /* a system without SHA-1 cannot speak WebSocket */
    }
    base64_encode(out, bytes_make(digest, len));
    return 0;
}

/* ---- frames from clients ---- */

static bool is_control(const struct ws_reader *r)
{
    return (r->head[0] & 0x08) != 0;
}

/* The first two bytes of a frame. */
static bool is_right(const struct ws_reader *r)
{
    unsigned opcode = r->head[0] & OPCODE, len = r->head[1] & LENGTH;
    bool is_final = (r->head[0] & FINAL) != 0;

    if ((r->head[0] & RESERVED) != 0 || (r->head[1] & MASKED) == 0) {
        return false;
    }
    if (is_control(r)) {
        return opcode <= WS_PONG && is_final && len <= WS_CONTROL_BYTES_MAX;
    }
    return opcode <= WS_BINARY && (opcode == WS_CONTINUATION) == r->in_message;
}

/* Bytes of length and mask behind the first two. */
static size_t length_bytes(const struct ws_reader *r)
{
    unsigned len = r->head[1] & LENGTH;

    return len == 126 ? 2 : len == 127 ? 8 : 0;
}

static size_t head_bytes(const struct ws_reader *r)
{
    return r->n_head < 2
        ? 2
        : 2 + length_bytes(r) + 4 + (is_control(r) ? (size_t)(r->head[1] & LENGTH) : 0);
}

static void unmask(uint8_t *out, struct bytes in, const uint8_t mask[4], uint64_t at)
{
    for (size_t i = 0; i < in.len; i++) {
        out[i] = in.data[i] ^ mask[(at + i) % 4];
    }
}

static int begin_data(struct ws_reader *r)
{
    size_t n = length_bytes(r);

    r->left = r->head[1] & LENGTH;
    if (n != 0) {
        r->left = 0;
        for (size_t i = 0; i < n; i++) {
            r->left = r->left << 8 | r->head[2 + i];
        }
    }
    memcpy(r->mask, r->head + 2 + n, 4);
    r->at = 0;
    r->is_final = (r->head[0] & FINAL) != 0;
    r->in_message = !r->is_final;
    return r->left >> 63 != 0 ? -EBADMSG : 0;
}

/* Returns the number of bytes taken from `in`. The head may still be incomplete. */
static ssize_t read_head(struct ws_reader *r, struct bytes in)
{
    size_t used = 0;

    while (used < in.len && r->n_head < head_bytes(r)) {
        r->head[r->n_head++] = in.data[used++];
        if (r->n_head == 2 && !is_right(r)) {
            return -EBADMSG;
        }
    }
    return (ssize_t)used;
}

ssize_t ws_read(
    struct ws_reader *r, struct bytes in, uint8_t text[WS_PART_BYTES_MAX], struct ws_part *ret)
{
    ssize_t used = 0;
    size_t n;

    decree_assert(in.len > 0);
    *ret = (struct ws_part){0};
    if (r->left == 0) {
        used = read_head(r, in);
        if (used < 0 || r->n_head < head_bytes(r)) {
            return used;
        }
        r->n_head = 0;
        if (is_control(r)) {
            ret->kind = r->head[0] & OPCODE;
            ret->data = bytes_make(text, r->head[1] & LENGTH);
            unmask(text, bytes_make(r->head + 6, ret->data.len), r->head + 2, 0);
            return used;
        }
        if (begin_data(r) < 0) {
            return -EBADMSG;
        }
    }
    n = (size_t)MIN(r->left, (uint64_t)MIN(in.len - (size_t)used, (size_t)WS_PART_BYTES_MAX));
    unmask(text, bytes_make(in.data + used, n), r->mask, r->at);
    r->at += n;
    r->left -= n;
    ret->kind = WS_TEXT;
    ret->data = bytes_make(text, n);
    ret->ends = r->left == 0 && r->is_final;
    return used + (ssize_t)n;
}

bool ws_reader_is_waiting(const struct ws_reader *r)
{
    return r->n_head != 0 || r->left != 0 || r->in_message;
}

/* ---- frames to clients ---- */

size_t ws_head(uint8_t out[WS_HEAD_BYTES_MAX], enum ws_opcode opcode, uint64_t len)
{
    size_t n = len <= WS_CONTROL_BYTES_MAX ? 0 : len <= UINT16_MAX ? 2 : 8;

    decree_assert(n == 0 || opcode < WS_CLOSE);
    out[0] = (uint8_t)(FINAL | opcode);
    out[1] = (uint8_t)(n == 0 ? len : n == 2 ? 126 : 127);
    for (size_t i = 0; i < n; i++) {
        out[2 + i] = (uint8_t)(len >> 8 * (n - 1 - i));
    }
    return 2 + n;
}

unsigned ws_close_answer(struct bytes payload)
{
    unsigned code;

    if (payload.len < 2) {
        return payload.len == 0 ? 0 : WS_CLOSE_PROTOCOL_ERROR;
    }
    code = (unsigned)payload.data[0] << 8 | payload.data[1];
    /* 1004 to 1006 and 1015 never stand in a frame (section 7.4). */
    return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
            (code >= 3000 && code <= 4999)
        ? code
        : WS_CLOSE_PROTOCOL_ERROR;
}
