/* The background thread returns free pages, and the holes need no mappings, also if /proc/sys is
 * hidden. jemalloc reads it before main, so the program hides it and starts again. */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <unistd.h>

#include <jemalloc/jemalloc.h>

#include "heap.h"

enum { BLOCKS = 4000, BLOCK_BYTES = 64 * 1024, LIMIT_S = 60, LOOK_US = 50000, SKIPPED = 77 };

static int count_mappings(void)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    int n = 0;

    if (maps == NULL) {
        abort();
    }
    for (int c = getc(maps); c != EOF; c = getc(maps)) {
        n += c == '\n';
    }
    (void)fclose(maps);
    return n;
}

static size_t dirty_pages(void)
{
    size_t n = 0, size = sizeof(n);

    if (mallctl("epoch", NULL, NULL, &(uint64_t){1}, sizeof(uint64_t)) != 0 ||
        mallctl("stats.arenas.0.pdirty", &n, &size, NULL, 0) != 0) {
        abort();
    }
    return n;
}

int main(int argc, char **argv)
{
    static void *blocks[BLOCKS];

    if (argc == 1) {
        if (unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 &&
            mount("none", "/proc/sys", "tmpfs", 0, NULL) == 0) {
            (void)execl("/proc/self/exe", argv[0], "hidden", NULL);
        }
        perror("skipped: cannot hide /proc/sys");
        return SKIPPED;
    }
    (void)alarm(LIMIT_S);
    heap_init();
    (void)mallctl("background_thread", NULL, NULL, &(bool){true}, sizeof(bool));
    for (size_t i = 0; i < BLOCKS; i++) {
        blocks[i] = malloc(BLOCK_BYTES);
    }
    for (size_t i = 0; i < BLOCKS; i += 2) {
        free(blocks[i]);
    }
    while (dirty_pages() > BLOCKS / 4) {
        (void)usleep(LOOK_US);
    }
    printf("%d holes, %d mappings\n", BLOCKS / 2, count_mappings());
    return count_mappings() < BLOCKS / 10 ? EXIT_SUCCESS : EXIT_FAILURE;
}
