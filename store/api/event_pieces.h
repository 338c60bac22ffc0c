/* The encoded events of a revision that comes in parts. A response has whole revisions, so they
 * wait here. A piece is a large event, or a run of small events. So the response is made of few
 * buffers, however many events it has. */
#ifndef DECREE_STORE_API_EVENT_PIECES_H
#define DECREE_STORE_API_EVENT_PIECES_H

#include "buf.h"

struct event_pieces {
    struct buf **list; /* owned, with a reference to each piece */
    size_t n, cap;
    struct strbuf run; /* small events that are not in the list yet */
    bool is_json;      /* commas separate the events of a run */
};

struct event_pieces *event_pieces_new(bool is_json);
/* NULL is accepted. Returns NULL. */
struct event_pieces *event_pieces_free(struct event_pieces *p);
/* Copies the event, or takes a reference to it. */
void event_pieces_add(struct event_pieces *p, struct buf *event);
/* Afterwards the list has all events so far. */
void event_pieces_flush(struct event_pieces *p);

#endif
