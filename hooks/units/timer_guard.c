/* The drop-in has the name of the service, since the helpers of several services run at once. */
#include "timer_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#include "file.h"

#define TIMER_STAMPS "/var/lib/systemd/timers"
#define RUNTIME_UNITS "/run/systemd/system"
#define DROP_IN "zz-decree-start-%s.conf" /* the last drop-in wins */

constexpr mode_t PUBLIC_DIRECTORY = 0755;
constexpr mode_t PUBLIC_FILE = 0644;

static int write_file(const char *directory, const char *name, const char *text, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    _cleanup_close_ int fd = -1;
    int rc;

    (void)mkdir(directory, PUBLIC_DIRECTORY);
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, PUBLIC_FILE);
    rc = fd >= 0 ? file_write_all(fd, bytes_str(text)) : -errno;
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot write %s", path);
}

int timer_guard_begin(const char *service, const char *timer, struct err *reterr)
{
    _cleanup_free_ char *directory = xasprintf(RUNTIME_UNITS "/%s.d", timer);
    _cleanup_free_ char *drop_in = xasprintf(DROP_IN, service);
    _cleanup_free_ char *stamp = xasprintf("stamp-%s", timer);
    const int rc = write_file(TIMER_STAMPS, stamp, "", reterr);

    if (rc < 0) {
        return rc;
    }
    return write_file(directory, drop_in, "[Timer]\nPersistent=yes\n", reterr);
}

void timer_guard_stamp(const char *timer)
{
    _cleanup_free_ char *stamp = xasprintf(TIMER_STAMPS "/stamp-%s", timer);

    (void)utimensat(AT_FDCWD, stamp, nullptr, 0);
}

bool timer_guard_end(const char *service)
{
    _cleanup_free_ char *pattern = xasprintf(RUNTIME_UNITS "/*.timer.d/" DROP_IN, service);
    _cleanup_(globfree) glob_t found = {};

    (void)glob(pattern, 0, nullptr, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *path = found.gl_pathv[i];

        (void)unlink(path);
        *strrchr(path, '/') = '\0';
        (void)rmdir(path);
    }
    return found.gl_pathc > 0;
}
