/* The web server has another user, so all users may see the file and its directory. */
#include "drain_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "log.h"

constexpr mode_t FILE_MODE = 0644;
constexpr mode_t DIRECTORY_MODE = 0755;

static int create(const char *file)
{
    _cleanup_free_ char *copy = xstrdup(file);

    (void)mkdir(dirname(copy), DIRECTORY_MODE);
    _cleanup_close_ int fd = open(file, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, FILE_MODE);

    return fd >= 0 ? 0 : -errno;
}

static int explain(int rc, const char *file, struct err *reterr)
{
    return rc < 0 ? err_set(reterr, rc, "cannot create %s: %s", file, strerror(-rc)) : 0;
}

int drain_file_create(const char *file, struct err *reterr)
{
    return explain(create(file), file, reterr);
}

int drain_file_try(const char *file, struct err *reterr)
{
    _cleanup_free_ char *neighbour = xasprintf("%s.trial", file);
    struct stat st = {};

    /* The host is out already, or something else has the name. */
    if (lstat(file, &st) == 0) {
        return drain_file_create(file, reterr);
    }
    const int rc = create(neighbour);

    (void)unlink(neighbour);
    return explain(rc, file, reterr);
}

void drain_file_remove(const char *file)
{
    if (file != nullptr && access(file, F_OK) == 0 && unlink(file) < 0) {
        log_error("cannot remove %s, so this host stays drained: %s", file, strerror(errno));
    }
}
