/* A new thread inherits the signal mask, so no signal can reach it before its first line. */
#include "thread.h"

#include <signal.h>
#include <string.h>

#include "macros.h"

enum { STACK_BYTES = 256 * 1024 };

void thread_start(pthread_t *ret, void *(*run)(void *), void *data)
{
    pthread_attr_t attr;
    sigset_t all, before;
    int rc;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    (void)pthread_attr_init(&attr);
    (void)pthread_attr_setstacksize(&attr, STACK_BYTES);
    rc = pthread_create(ret, &attr, run, data);
    (void)pthread_attr_destroy(&attr);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0) {
        decree_fatal("cannot start a thread: %s", strerror(rc));
    }
}
