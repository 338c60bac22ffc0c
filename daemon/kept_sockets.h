/* Listening sockets that systemd keeps open, so that clients wait through a restart instead of
 * being refused. They come from the previous process (FileDescriptorStoreMax= in
 * systemd.service(5)) or from decreed.socket. The options alone decide where the store listens: a
 * kept socket is used only for a URL with exactly its address. */
#ifndef DECREE_DAEMON_KEPT_SOCKETS_H
#define DECREE_DAEMON_KEPT_SOCKETS_H

#include "bound_socket.h"
#include "options.h"

/* Receives the sockets, before any socket is bound. Ends sockets of the previous process that the
 * options no longer name. Returns 0, or -EINVAL with a text if decreed.socket has such a socket. */
int kept_sockets_receive(const struct options *o, struct err *reterr);
/* Returns whether there is a kept socket for the URL. *ret is the caller's then. */
bool kept_sockets_take(const char *url, struct bound_socket *ret);
/* Makes the socket listen, and asks systemd to keep it. Its file stays when it is closed. */
void kept_sockets_add(struct bound_socket *s);
/* After a failed start: clients shall not wait for this member. */
void kept_sockets_release(void);

#endif
