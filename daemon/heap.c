/* glibc's malloc stalls the loop for up to 100 ms after a large compaction, and keeps the freed
 * pages. The variable MALLOC_CONF overrides the settings here: see jemalloc(3). */
#include "heap.h"

#ifdef DECREE_JEMALLOC

#include <string.h>

#include <jemalloc/jemalloc.h>

#include "log.h"

/* The loop does nearly all allocations, and each further arena would keep pages of its own. */
const char *malloc_conf = "narenas:1,dirty_decay_ms:2000";

void heap_start_returning(void)
{
    bool is_on = true;
    int err = mallctl("background_thread", NULL, NULL, &is_on, sizeof(is_on));

    if (err != 0) {
        log_warn("an idle member will keep its freed memory: jemalloc cannot start a thread: %s. "
                 "Check the limit of tasks",
            strerror(err));
    }
}

#else

void heap_start_returning(void) {}

#endif
