/* The helper's connection to HAProxy's admin socket. All calls block, and any failure ends the
 * helper, so that the agent reloads. */
#ifndef DECREE_HOOKS_HAPROXY_SOCKET_H
#define DECREE_HOOKS_HAPROXY_SOCKET_H

#include "macros.h"

/* The exit status of the helper. */
enum haproxy_result {
    HAPROXY_UPDATED,
    HAPROXY_FAILED = 10, /* the socket has not given the wanted result */
    HAPROXY_OTHER_DIFFERENCE,
    HAPROXY_OBSTACLE,
};

/* The text reaches the store, so it must quote no value and no answer. */
_printf_(2, 3) _noreturn_ void haproxy_give_up(enum haproxy_result result, const char *fmt, ...);
int haproxy_connect(const char *path);
/* Sends a single command. Returns its answer, the caller's. */
_printf_(2, 3) char *haproxy_ask(int fd, const char *fmt, ...);

#endif
