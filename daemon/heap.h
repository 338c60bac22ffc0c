/* The heap of decreed is jemalloc's, except in builds with sanitizers. */
#ifndef DECREE_DAEMON_HEAP_H
#define DECREE_DAEMON_HEAP_H

/* Starts the thread that gives freed memory back to the system. Call it after the last fork, and
 * after the process has dropped its privileges. */
void heap_start_returning(void);

#endif
