/* TLS between the socket and the protocol of a client's connection. */
#ifndef DECREE_STORE_HTTP_CONN_TLS_H
#define DECREE_STORE_HTTP_CONN_TLS_H

#include "conn.h"
#include "tls.h"

struct conn_tls;

/* For a connection of an https:// listener. It costs hardly any memory until the client's first
 * bytes come. */
struct conn_tls *conn_tls_new(struct conn *c);
/* NULL is accepted; returns NULL. */
struct conn_tls *conn_tls_free(struct conn_tls *t);

/* False if these are the client's first bytes, and not those of a TLS client. */
bool conn_tls_understands(const struct conn_tls *t, struct bytes received);
/* Decrypts bytes from the socket. *ret_plain is valid until the next call. Returns 0; -EPIPE when
 * the client has ended its side; or -EPROTO after a logged error: the connection has to finish.
 *
 * Until the session is ready, the bytes go to the worker, which must be free (handshake_queue.h).
 * The connection then wants no input until conn_end_handshake_step. */
int conn_tls_receive(struct conn_tls *t, struct bytes received, struct bytes *ret_plain);
bool conn_tls_is_ready(const struct conn_tls *t);
bool conn_tls_wants_input(const struct conn_tls *t);

/* Encrypts the first bytes of the connection's output, unless encrypted bytes still wait. */
void conn_tls_encrypt(struct conn_tls *t);
/* The encrypted bytes for the socket. They stay valid until conn_tls_sent. */
struct bytes conn_tls_output(const struct conn_tls *t);
/* The socket has taken the first n bytes of the output. */
void conn_tls_sent(struct conn_tls *t, size_t n);
/* Tells the client that all output is sent. Returns true if that adds output. */
bool conn_tls_end(struct conn_tls *t);

/* Memory that waits for the client, for the connection's budget. */
size_t conn_tls_waiting(const struct conn_tls *t);

/* The certificate files have changed: a job ends connections with certificates that are no longer
 * valid. conn_tls_recheck is its step. */
void conn_tls_recheck_all(struct http_server *server);
void conn_tls_recheck(struct list *unchecked);

#endif
