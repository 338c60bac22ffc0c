/* An open field has a single byte for its length. A longer value moves when the field is closed. */
#include "wire.h"

#include "codec.h"

enum { TYPE_BITS = 3, TYPE_BYTES = 2 };

void wire_open(struct wire *w, unsigned field)
{
    decree_assert(w->depth < WIRE_DEPTH_MAX);
    enc_varint(w->out, field << TYPE_BITS | TYPE_BYTES);
    strbuf_append_char(w->out, '\0');
    w->starts[w->depth++] = w->out->len;
}

void wire_close(struct wire *w)
{
    struct strbuf *out = w->out;
    const size_t start = w->starts[--w->depth], len = out->len - start;
    size_t n_more = 0;

    for (size_t rest = len >> 7; rest > 0; rest >>= 7) {
        n_more++;
    }
    (void)strbuf_reserve(out, n_more);
    memmove(out->data + start + n_more, out->data + start, len);
    out->len += n_more;
    for (size_t i = 0; i <= n_more; i++) {
        out->data[start - 1 + i] = (uint8_t)((len >> 7 * i & 0x7f) | (i < n_more ? 0x80 : 0));
    }
}

void wire_number(struct wire *w, unsigned field, int64_t number)
{
    enc_varint(w->out, field << TYPE_BITS);
    enc_varint(w->out, (uint64_t)number);
}

/* etcd's replies have only numbers and bytes. */
struct wire_field wire_next(struct bytes *message, unsigned field)
{
    struct dec d = dec_make(*message);

    for (uint64_t tag; dec_left(&d) > 0 && (tag = dec_varint(&d)) != 0;) {
        struct wire_field found = {0};

        if ((tag & TYPE_BYTES) != 0) {
            found.bytes = dec_bytes(&d);
        } else {
            found.number = (int64_t)dec_varint(&d);
        }
        if (tag >> TYPE_BITS == field) {
            *message = bytes_make(d.p, dec_left(&d));
            return found;
        }
    }
    return (struct wire_field){0};
}

struct wire_field wire_find(struct bytes message, unsigned field)
{
    return wire_next(&message, field);
}
