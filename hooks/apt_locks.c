/* apt locks with fcntl(2), so F_GETLK shows a holder without taking the lock from it. */
#include "apt_locks.h"

#include <fcntl.h>

#include "clock.h"
#include "file.h"

static const char *const paths[] = {"/var/lib/apt/lists/lock", "/var/cache/apt/archives/lock"};

bool apt_locks_are_blamed(struct bytes output)
{
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        const bool is_named = bytes_find(output, bytes_str(paths[i]), 0) < output.len;

        /* apt also names a lock that it may not open, and no wait helps then. */
        if (is_named && access(paths[i], W_OK) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_any_held(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        _cleanup_close_ int fd = open(paths[i], O_RDONLY | O_CLOEXEC);
        struct flock lock = {.l_type = F_WRLCK};

        if (fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK) {
            return true;
        }
    }
    return false;
}

void apt_locks_await(uint64_t deadline_ms)
{
    do {
        (void)sleep(1);
    } while (is_any_held() && clock_boot_ms() < deadline_ms);
}
