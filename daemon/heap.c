/* glibc's malloc stalls the loop for up to 100 ms after a large compaction, and keeps the freed
 * pages. The variable MALLOC_CONF overrides the settings here: see jemalloc(3). */
#include "heap.h"

#ifdef DECREE_JEMALLOC

#include <string.h>

#include <jemalloc/jemalloc.h>

#include "log.h"

/* The loop does nearly all allocations, and each further arena would keep pages of its own. */
const char *malloc_conf = "narenas:1,dirty_decay_ms:2000";

/* If the kernel does not overcommit, or a sandbox hides /proc/sys, jemalloc "decommits" free pages:
 * each hole becomes a mapping. At vm.max_map_count, malloc fails. Without this hook it uses
 * madvise. Blocks from 8 MiB on have another arena, but they are few. */
void heap_init(void)
{
    static extent_hooks_t hooks;
    extent_hooks_t *usual, *ours = &hooks;
    size_t size = sizeof(extent_hooks_t *);

    if (mallctl("arena.0.extent_hooks", &usual, &size, NULL, 0) == 0) {
        hooks = *usual;
        hooks.decommit = NULL;
        (void)mallctl("arena.0.extent_hooks", NULL, NULL, &ours, size);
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
