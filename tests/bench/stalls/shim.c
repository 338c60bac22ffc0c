/* A library for LD_PRELOAD. It notes the most CPU time that the main thread has spent between two
 * waits for events. Unlike the time on the clock, that figure does not grow on a busy machine.
 *
 * The file STALL_FILE holds the figure as a 64-bit number of nanoseconds. Its reader may reset it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <sys/epoll.h>
#include <sys/mman.h>

static volatile uint64_t *longest_ns;
static __thread bool is_main;
static __typeof__(epoll_wait) *real_epoll_wait;

__attribute__((constructor)) static void start(void)
{
    const char *path = getenv("STALL_FILE");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    is_main = true;
    real_epoll_wait = dlsym(RTLD_NEXT, "epoll_wait");
    longest_ns = mmap(NULL, sizeof(*longest_ns), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (longest_ns == MAP_FAILED) {
        abort();
    }
    close(fd);
}

static uint64_t cpu_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void note(uint64_t since_ns)
{
    uint64_t spent_ns = cpu_ns() - since_ns;

    if (spent_ns > *longest_ns) {
        *longest_ns = spent_ns;
    }
}

int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    static uint64_t woke_ns;

    if (!is_main) {
        return real_epoll_wait(fd, events, n, timeout_ms);
    }
    note(woke_ns);
    n = real_epoll_wait(fd, events, n, timeout_ms);
    woke_ns = cpu_ns();
    return n;
}
