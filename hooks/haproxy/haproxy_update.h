/* `update = haproxy:SOCKET`: a helper process gives a running HAProxy the difference of its files.
 *
 * Its input is a list of texts, each with a NUL at its end: the output of its last success or "",
 * and then path, previous contents and new contents of each changed file. It exits with an enum
 * haproxy_result. After a failure it prints the reason, and HAProxy needs a reload. */
#ifndef DECREE_HOOKS_HAPROXY_UPDATE_H
#define DECREE_HOOKS_HAPROXY_UPDATE_H

#include "haproxy_socket.h"

#define HAPROXY_UPDATE_PREFIX "haproxy:"
#define HAPROXY_UPDATE_WORD "update-haproxy"

enum { HAPROXY_SOCKET_PATH_MAX = 107 };

_noreturn_ void haproxy_update_main(const char *socket_path);

#endif
