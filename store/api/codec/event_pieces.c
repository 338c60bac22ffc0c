/* Each form of an event is encoded once: a small event as a buffer, a large event as a queue that
 * refers to its values. */
#include "event_pieces.h"

#include "encode.h"
#include "json_proto.h"
#include "rpc.pb-c.h"

enum {
    COPY_BYTES_MAX = 4096, /* a comma behind a shared event takes a buffer of 1 KiB */
};

bool event_is_large(const struct watch_event *e, bool prev_kv)
{
    return e->kv.shared != NULL || (prev_kv && e->has_prev && e->prev.shared != NULL);
}

/* The place of a form among those of the event. */
static size_t form_of(const struct watch_event *e, bool is_json, bool prev_kv)
{
    return (is_json ? 2u : 0u) + (prev_kv && e->has_prev ? 1u : 0u);
}

struct buf *event_encoded(struct watch_event *e, bool is_json, bool prev_kv)
{
    size_t grpc = form_of(e, false, prev_kv), json = form_of(e, true, prev_kv);

    if (e->encoded[grpc] == NULL) {
        e->encoded[grpc] = encode_event(e, prev_kv);
    }
    if (!is_json) {
        return e->encoded[grpc];
    }
    if (e->encoded[json] == NULL) {
        struct bytes element = buf_bytes(e->encoded[grpc]);
        struct strbuf text = strbuf_begin_buf(element.len / 3 * 4 + 256);
        size_t skip = 2; /* tag, first byte of the length */

        while ((element.data[skip - 1] & 0x80) != 0) {
            skip++;
        }
        json_from_proto(
            &mvccpb__event__descriptor, bytes_make(element.data + skip, element.len - skip), &text);
        e->encoded[json] = strbuf_take_buf(&text);
    }
    return e->encoded[json];
}

struct event_pieces *event_pieces_new(bool is_json, bool prev_kv, size_t fragment_max)
{
    struct event_pieces *p = xmalloc(sizeof(*p));

    *p =
        (struct event_pieces){.is_json = is_json, .prev_kv = prev_kv, .fragment_max = fragment_max};
    return p;
}

struct event_pieces *event_pieces_free(struct event_pieces *p)
{
    if (p != NULL) {
        segq_deinit(&p->bytes);
        free(p->fragments);
        free(p);
    }
    return NULL;
}

/* Counts an event that follows. */
static void begin_event(struct event_pieces *p, size_t len)
{
    if (p->n_fragments == 0 || p->fragments[p->n_fragments - 1] + len > p->fragment_max) {
        p->fragments = xgrow_list(p->fragments, p->n_fragments, sizeof(*p->fragments));
        p->fragments[p->n_fragments++] = 0;
    } else if (p->is_json) {
        segq_append_str(&p->bytes, ",");
        len++;
    }
    p->fragments[p->n_fragments - 1] += len;
}

struct large_forms {
    struct watch_forms forms;
    struct segq encoded[WATCH_ENCODINGS];
};

static void free_forms(struct watch_forms *forms)
{
    struct large_forms *f = container_of(forms, struct large_forms, forms);

    for (size_t i = 0; i < WATCH_ENCODINGS; i++) {
        segq_deinit(&f->encoded[i]);
    }
    free(f);
}

static void encode_large(const struct event_pieces *p, const struct watch_event *e, struct segq *to)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct pbw w;

    pbw_init_sharing(&w, 0, p->is_json);
    encode_event_fields(&w, e, p->prev_kv);
    if (p->is_json) {
        strbuf_append_char(&text, '{');
        json_fields_from_pbw(&mvccpb__event__descriptor, &w, to, &text);
        strbuf_append_char(&text, '}');
        segq_append(to, text.data, text.len);
        pbw_deinit(&w);
    } else {
        pbw_message(&w, ENCODE_EVENTS, 0);
        pbw_move(&w, to);
    }
}

static void add_large(struct event_pieces *p, struct watch_event *e)
{
    struct segq *form;

    if (e->large == NULL) {
        struct large_forms *f = xcalloc(1, sizeof(*f));

        f->forms.free = free_forms;
        e->large = &f->forms;
    }
    form = &container_of(e->large, struct large_forms, forms)
                ->encoded[form_of(e, p->is_json, p->prev_kv)];
    if (form->bytes == 0) {
        encode_large(p, e, form);
    }
    begin_event(p, form->bytes);
    segq_share_all(&p->bytes, form);
}

void event_pieces_add(struct event_pieces *p, struct watch_event *e)
{
    struct buf *encoded;

    if (event_is_large(e, p->prev_kv)) {
        add_large(p, e);
        return;
    }
    encoded = event_encoded(e, p->is_json, p->prev_kv);
    begin_event(p, encoded->len);
    if (encoded->len <= COPY_BYTES_MAX) {
        segq_append(&p->bytes, encoded->data, encoded->len);
    } else {
        segq_share_in_line(&p->bytes, encoded);
    }
}
