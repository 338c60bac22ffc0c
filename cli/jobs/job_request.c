/* systemd passes no arguments to a unit, so the request is a file in the agent's state directory.
 * It counts only while its writer holds a lock on it: a killed command causes no later run. The
 * unit only reads the file, which also works in a sandbox. */
#include "job_request.h"

#include <errno.h>
#include <fcntl.h>

#include "file.h"
#include "unit_tasks.h"

static int open_file(const char *state_dir, const char *unit, int flags)
{
    _cleanup_free_ char *path =
        xasprintf("%s/" UNIT_TASKS_DIRECTORY "/.request-%s", state_dir, unit);
    const int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);

    return fd >= 0 ? fd : -errno;
}

int job_request_open(const char *state_dir, const char *unit, int64_t number)
{
    _cleanup_close_ int fd = open_file(state_dir, unit, O_WRONLY | O_CREAT);
    const struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int r;

    if (fd < 0) {
        return fd;
    }
    if (fcntl(fd, F_SETLK, &whole) < 0) {
        return -errno;
    }
    r = file_write_all(fd, bytes_make(&number, sizeof(number)));
    if (r < 0) {
        return r;
    }
    return TAKE_FD(fd);
}

int64_t job_request_read(const char *state_dir, const char *unit)
{
    _cleanup_close_ int fd = open_file(state_dir, unit, O_RDONLY);
    struct flock whole = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    int64_t number = 0;

    if (fd < 0 || fcntl(fd, F_GETLK, &whole) < 0 || whole.l_type == F_UNLCK) {
        return 0;
    }
    return read(fd, &number, sizeof(number)) == sizeof(number) ? number : 0;
}
