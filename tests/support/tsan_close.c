/* Linked into the unit tests of a TSan build. TSan keeps a record for each file descriptor, and
 * clears it in close(). libuv closes by syscall(), which TSan does not see. If openat then gives the
 * same number to a thread of the log, TSan reports a race with the socket that is long gone. So
 * libuv's closes are sent through close(). */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 6 };

long syscall(long number, ...)
{
    long (*next)(long, ...);
    long a[ARGUMENTS_MAX];
    va_list args;

    va_start(args, number);
    for (int i = 0; i < ARGUMENTS_MAX; i++) {
        a[i] = va_arg(args, long);
    }
    va_end(args);
    if (number == SYS_close) {
        return close((int)a[0]);
    }
    *(void **)&next = dlsym(RTLD_NEXT, "syscall");
    return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
