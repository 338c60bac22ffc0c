/* Threads that wait for a disk beside the loop. */
#ifndef DECREE_BASE_THREAD_H
#define DECREE_BASE_THREAD_H

#include <pthread.h>

/* Starts a thread with a small stack, or ends the process. The thread blocks all signals, which are
 * the loop's. This includes SIGXFSZ: writes then fail with EFBIG. */
void thread_start(pthread_t *ret, void *(*run)(void *), void *data);

#endif
