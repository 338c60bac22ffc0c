/* The socket of a client's connection: its options, and who is at its other end. */
#ifndef DECREE_STORE_HTTP_CONN_SOCKET_H
#define DECREE_STORE_HTTP_CONN_SOCKET_H

#include "budget.h"
#include "conn.h"

/* For a socket that has just been accepted. Sets c->peer, and calls http_hooks.unix_peer.
 * Returns the connection's owner in all budgets. */
struct budget_owner conn_socket_prepare(struct conn *c);

/* Sends TCP's acknowledgement now. No reply carries it after a handshake of TLS 1.3, so a client
 * with Nagle's algorithm would keep its first request back for 40 ms. */
void conn_socket_acknowledge(const struct conn *c);

/* Bytes in libuv and in the kernel that the client has not taken yet. */
size_t conn_socket_untaken(const struct conn *c);

#endif
