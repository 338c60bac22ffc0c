/* Runs the descriptions of wire.h. The fields of each put are inline there; the rest is here. */
#include "wire.h"

/* Returns the size of the object. Writes it to out, unless out is NULL. */
static size_t run_writer(wire_format *format, const void *object, uint8_t *out)
{
    struct wire w = {.out = out, .room = out != NULL ? SIZE_MAX : 0};

    format(&w, (void *)(uintptr_t)object);
    decree_assert(!w.d.bad);
    return w.n;
}

struct buf *wire_encode(wire_format *format, const void *object)
{
    struct buf *b = buf_new(run_writer(format, object, NULL));
    size_t n = run_writer(format, object, b->data);

    decree_assert(n == b->len);
    return b;
}

void wire_append(wire_format *format, const void *object, struct strbuf *out)
{
    uint8_t *room = strbuf_reserve(out, run_writer(format, object, NULL));

    out->len += run_writer(format, object, room);
    decree_assert(out->len <= out->cap);
}

int wire_decode(wire_format *format, struct bytes b, struct arena *arena, void *ret, size_t size)
{
    struct wire w = {.reads = true, .d = dec_make(b), .arena = arena};

    memset(ret, 0, size);
    format(&w, ret);
    decree_assert(dec_left(&w.d) <= b.len);
    return dec_done(&w.d) ? 0 : DECREE_EBAD_REQUEST;
}

void wire_bool(struct wire *w, bool *v)
{
    decree_assert(!w->reads || !*v); /* reading begins with zeros */
    wire_flags(w, 1, &v);
}

void wire_tag(struct wire *w, unsigned tag)
{
    unsigned found = tag;

    decree_assert(tag > 0); /* a failed read yields 0 */
    wire_below(w, &found, tag + 1);
    wire_require(w, found == tag);
}

void wire_text(struct wire *w, const char **text, size_t max)
{
    struct bytes b = bytes_str(*text != NULL ? *text : "");

    decree_assert(!w->reads || w->arena != NULL);
    wire_bytes(w, &b);
    if (w->reads) {
        *text = b.len <= max ? (const char *)arena_copy(w->arena, b).data : NULL;
        wire_require(w, *text != NULL && strlen(*text) == b.len);
    }
}

void *wire_list(struct wire *w, void *list, size_t *n, size_t max, size_t size)
{
    static max_align_t no_items[8]; /* zeros, for all empty lists */
    void **items = list;
    uint64_t count = *n;

    wire_varint(w, &count);
    if (w->reads) {
        /* Each item takes at least a byte, so the list is not much larger than the input. */
        wire_require(w, count <= max && count <= dec_left(&w->d));
        *items = w->d.bad || count == 0 ? no_items : arena_calloc(w->arena, (size_t)count, size);
        wire_require(w, *items != NULL);
        *n = w->d.bad ? 0 : (size_t)count;
    }
    decree_assert(*items != NULL || *n == 0);
    return *items;
}
