/* The heap of decreed is jemalloc's, except in builds with sanitizers. */
#ifndef DECREE_DAEMON_HEAP_H
#define DECREE_DAEMON_HEAP_H

/* Call it first. It starts no thread, and holds across a fork. */
void heap_init(void);

/* Starts the thread that gives freed memory back to the system. Call it after the last fork, and
 * after the process has dropped its privileges. */
void heap_start_returning(void);

#endif
