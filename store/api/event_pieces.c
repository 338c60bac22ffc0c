/* Small events collect in a run. A full run becomes a piece. */
#include "event_pieces.h"

#include "alloc.h"

enum { RUN_BYTES = 16 * 1024 };

struct event_pieces *event_pieces_new(bool is_json)
{
    struct event_pieces *p = xcalloc(1, sizeof(*p));

    p->is_json = is_json;
    return p;
}

struct event_pieces *event_pieces_free(struct event_pieces *p)
{
    if (p != NULL) {
        for (size_t i = 0; i < p->n; i++) {
            buf_unref(p->list[i]);
        }
        free(p->list);
        strbuf_deinit(&p->run);
        free(p);
    }
    return NULL;
}

static void add_piece(struct event_pieces *p, struct buf *piece_consume)
{
    p->list = xgrow(p->list, p->n, &p->cap, sizeof(struct buf *));
    p->list[p->n++] = piece_consume;
}

void event_pieces_flush(struct event_pieces *p)
{
    if (p->run.len > 0) {
        add_piece(p, buf_copy(strbuf_bytes(&p->run)));
        strbuf_clear(&p->run);
    }
}

void event_pieces_add(struct event_pieces *p, struct buf *event)
{
    if (p->run.len + event->len > RUN_BYTES) {
        event_pieces_flush(p);
    }
    if (event->len > RUN_BYTES) {
        add_piece(p, buf_ref(event));
        return;
    }
    if (p->run.len > 0 && p->is_json) {
        strbuf_append_char(&p->run, ',');
    }
    strbuf_append_bytes(&p->run, buf_bytes(event));
}
