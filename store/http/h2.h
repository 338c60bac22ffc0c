/* HTTP/2 on a connection, with nghttp2. Frames are produced only when the socket takes them.
 * Responses to a slow client wait in their exchanges, where they are counted. */
#ifndef DECREE_STORE_HTTP_H2_H
#define DECREE_STORE_HTTP_H2_H

#include "conn.h"

struct h2;

struct h2 *h2_new(struct conn *c);
/* Returns NULL. The connection frees the exchanges. */
struct h2 *h2_free(struct h2 *h);
/* Are they too many to be freed in one piece? NULL is accepted. */
bool h2_has_many_streams(const struct h2 *h);
/* Takes bytes from the socket. Negative: the connection has to close after the queued output, which
 * ends with a GOAWAY. */
int h2_feed(struct h2 *h, struct bytes b);
/* Moves about a write's worth of frames to conn->out. Negative: the connection has to close now. */
int h2_pull(struct h2 *h);
/* The request bodies of the connection need less memory, or fewer requests wait: the client may
 * send more of the bodies that were held back. Does nothing on HTTP/1.1. */
void h2_room(struct conn *c);
/* True after the client's first SETTINGS frame. */
bool h2_is_established(const struct h2 *h);
/* True if a later frame is incomplete, or a block of headers lacks its last frame. */
bool h2_is_in_frame(const struct h2 *h);
/* Sends GOAWAY: the client may open no new streams, and the connection closes after the last open
 * stream. The second call closes it at once. */
void h2_drain(struct h2 *h);

#endif
