/* glibc's malloc stalls the loop for up to 100 ms after a large compaction, and keeps the freed
 * pages. The variable MALLOC_CONF overrides the settings here: see jemalloc(3). */
#include "heap.h"

#ifdef DECREE_JEMALLOC

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <jemalloc/jemalloc.h>

#include "alloc.h"
#include "log.h"

/* The loop does nearly all allocations, and each further arena would keep pages of its own. */
const char *malloc_conf = "narenas:1,dirty_decay_ms:2000";

/* If the kernel does not overcommit, or a sandbox hides /proc/sys, jemalloc "decommits" free pages:
 * each hole becomes a mapping. At vm.max_map_count, malloc fails. There the pages only get
 * MADV_FREE. Blocks from 8 MiB on have another arena, but they are few.
 *
 * Do not set extent hooks instead: with them, jemalloc 5.3 deadlocks in its background thread. */
void heap_init(void)
{
    _cleanup_close_ int fd = open("/proc/sys/vm/overcommit_memory", O_RDONLY | O_CLOEXEC);
    ssize_t never = -1;
    char mode = 0;

    if (read(fd, &mode, 1) != 1 || mode == '2') {
        (void)mallctl("arena.0.muzzy_decay_ms", NULL, NULL, &never, sizeof(never));
    }
}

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

void heap_init(void) {}

void heap_start_returning(void) {}

#endif
