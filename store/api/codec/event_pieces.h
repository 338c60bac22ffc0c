/* Encoded events that wait for their response: because their revision comes in parts, because
 * they are cut into fragments, or because their values stay in the keyspace's buffers. */
#ifndef DECREE_STORE_API_EVENT_PIECES_H
#define DECREE_STORE_API_EVENT_PIECES_H

#include "segq.h"
#include "watch.h"

struct event_pieces {
    struct segq bytes; /* all events; in JSON with commas within a fragment */
    size_t *fragments; /* owned: the bytes of each response */
    size_t n_fragments;
    size_t fragment_max; /* a single event may be larger */
    bool is_json, prev_kv;
};

/* Does a value of the event have a buffer of its own? */
bool event_is_large(const struct watch_event *e, bool prev_kv);
/* An element of WatchResponse.events, for an event that is not large. It is encoded once for all
 * watchers, and lives as long as the event. */
struct buf *event_encoded(struct watch_event *e, bool is_json, bool prev_kv);

struct event_pieces *event_pieces_new(bool is_json, bool prev_kv, size_t fragment_max);
/* NULL is accepted. Returns NULL. */
struct event_pieces *event_pieces_free(struct event_pieces *p);
void event_pieces_add(struct event_pieces *p, struct watch_event *e);

#endif
