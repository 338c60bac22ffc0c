/* Returns the free pages of the heap to the system, without stopping other threads for long. */
#ifndef DECREE_STORE_NODE_HEAP_TRIM_H
#define DECREE_STORE_NODE_HEAP_TRIM_H

/* Takes about 0.2 ms for each megabyte that it returns, so call it outside the loop. */
void heap_trim(void);

#endif
