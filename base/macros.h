/* Cleanup attributes, assertions and a few macros for all directories. */
#ifndef DECREE_BASE_MACROS_H
#define DECREE_BASE_MACROS_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h> /* so that it cannot define MIN and MAX later */
#include <unistd.h>

#define ARRAY_SIZE(a) (sizeof(a) / sizeof((a)[0]))

/* Unlike the macros of the C library, these evaluate each argument once. A recursive call in an
 * argument would take exponential time. */
#undef MIN
#undef MAX
#define MIN(a, b) PICK_(a, <, b, __COUNTER__)
#define MAX(a, b) PICK_(a, >, b, __COUNTER__)
#define PICK_(a, wins, b, n) PICK_NUMBERED_(a, wins, b, n)
#define PICK_NUMBERED_(a, wins, b, n)                                                              \
    ({                                                                                             \
        __typeof__(1 ? (a) : (b)) first_##n = (a), second_##n = (b);                               \
        first_##n wins second_##n ? first_##n : second_##n;                                        \
    })

#define container_of(ptr, type, member) ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

#define _unused_ __attribute__((unused))
#define _printf_(fmt, first) __attribute__((format(printf, fmt, first)))
#define _noreturn_ __attribute__((noreturn))
#define _cleanup_(f) __attribute__((cleanup(f)))

static inline void cleanup_free_(void *p)
{
    free(*(void **)p);
}

static inline void cleanup_close_(int *fd)
{
    if (*fd >= 0) {
        (void)close(*fd);
    }
}

#define _cleanup_free_ _cleanup_(cleanup_free_)
#define _cleanup_close_ _cleanup_(cleanup_close_)

/* Hands a pointer over: yields its value and sets it to NULL, so the cleanup does nothing. */
#define TAKE_PTR(p)                                                                                \
    ({                                                                                             \
        __typeof__(p) taken_ = (p);                                                                \
        (p) = NULL;                                                                                \
        taken_;                                                                                    \
    })

#define TAKE_FD(fd)                                                                                \
    ({                                                                                             \
        int taken_fd_ = (fd);                                                                      \
        (fd) = -1;                                                                                 \
        taken_fd_;                                                                                 \
    })

/* States a fact that no input can break. Assertions are on in release builds: the process stops,
 * and the log makes its restart safe. */
#define decree_assert(cond)                                                                        \
    do {                                                                                           \
        if (__builtin_expect(!(cond), 0)) {                                                        \
            decree_assert_failed(#cond, __FILE__, __LINE__, __func__);                             \
        }                                                                                          \
    } while (0)

_noreturn_ void decree_assert_failed(
    const char *cond, const char *file, int line, const char *func);

/* Stops the process with a line on standard error, where going on could lose or corrupt data. */
_noreturn_ _printf_(1, 2) void decree_fatal(const char *fmt, ...);
/* Called with this line before the process stops. The simulator runs many members in a process, and
 * leaves a failed member with longjmp. If the hook returns, the process stops. NULL = no hook. */
void decree_set_fatal_hook(void (*hook)(const char *line));

#endif
