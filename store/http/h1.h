/* HTTP/1.1 on a connection: one request after the other. Requests which a proxy might read in
 * another way are refused (request smuggling, T12), such as bare line feeds, folded headers, or a
 * length together with chunks. After any error the connection closes. */
#ifndef DECREE_STORE_HTTP_H1_H
#define DECREE_STORE_HTTP_H1_H

#include "conn.h"

struct h1;

struct h1 *h1_new(struct conn *c);
/* Returns NULL. The connection frees the exchange. */
struct h1 *h1_free(struct h1 *h);
/* Takes bytes from the socket. */
void h1_feed(struct h1 *h, struct bytes b);
/* Goes on with the next request after a response is sent. */
void h1_serve(struct h1 *h);
/* Moves about a write's worth of the response to conn->out. Negative: the connection has to close
 * now. */
int h1_pull(struct h1 *h);
bool h1_wants_input(const struct h1 *h);
/* True if further requests have to wait for a response. */
bool h1_is_answering(const struct h1 *h);
/* True if the connection has to close, since its current response will never be complete. */
bool h1_is_aborted(const struct h1 *h);
/* Memory of bytes which wait for the parser. */
size_t h1_held(const struct h1 *h);
/* True if the client has begun a request and its headers are not complete. */
bool h1_in_headers(const struct h1 *h);
/* Accepts no request after the current one. */
void h1_drain(struct h1 *h);

#endif
