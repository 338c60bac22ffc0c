/* O_TMPFILE makes a file without a name, and the kernel frees it with its last descriptor. A link
 * through /proc names it. See open(2). */
#include "new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>

#include "file.h"

struct fd_path fd_path(int fd)
{
    struct fd_path path;

    (void)snprintf(path.text, sizeof(path.text), "/proc/self/fd/%d", fd);
    return path;
}

static int open_nameless(const char *dir)
{
    return open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
}

int new_file_scratch(const char *dir)
{
    _cleanup_free_ char *path = xasprintf("%s/decree-snapshot-XXXXXX", dir);
    _cleanup_close_ int fd = open_nameless(dir);

    if (fd >= 0) {
        return TAKE_FD(fd);
    }
    fd = mkostemp(path, O_CLOEXEC);
    return fd >= 0 && unlink(path) == 0 ? TAKE_FD(fd) : -errno;
}

int new_file_open(struct new_file *f, const char *path, const char *part, struct err *reterr)
{
    _cleanup_free_ char *copy = xstrdup(path);

    f->path = path;
    f->fd = open_nameless(dirname(copy));
    /* A chroot may have no /proc. */
    if (f->fd >= 0 && access(fd_path(f->fd).text, F_OK) == 0) {
        return 0;
    }
    cleanup_close_(&f->fd);
    f->fd = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (f->fd < 0) {
        return err_set(reterr, -EINVAL, "cannot create %s: %s%s", part, strerror(errno),
            errno == EEXIST ? " (another save is running; if it was killed, remove this file)"
                            : "");
    }
    f->part = part;
    return 0;
}

/* As rename(), but replaces no file. NFS does not know the flag for this. */
static int rename_to_new(const char *from, const char *to)
{
    int r = renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);

    if (r == 0 || errno != EINVAL) {
        return r;
    }
    if (access(to, F_OK) == 0) {
        errno = EEXIST;
        return -1;
    }
    return rename(from, to);
}

static int give_name(const struct new_file *f)
{
    if (f->part != NULL) {
        return rename_to_new(f->part, f->path);
    }
    return linkat(AT_FDCWD, fd_path(f->fd).text, AT_FDCWD, f->path, AT_SYMLINK_FOLLOW);
}

int new_file_publish(struct new_file *f, struct err *reterr)
{
    int r;

    if (fsync(f->fd) < 0 || give_name(f) < 0) {
        return err_set(reterr, -EIO, "%s: %s", f->path, strerror(errno));
    }
    f->part = NULL;
    /* The link has changed the file's count of names. */
    r = fsync(f->fd) < 0 ? -errno : dir_sync_parent(f->path);
    if (r < 0) {
        (void)unlink(f->path);
        return err_set(reterr, -EIO, "cannot sync the directory of %s: %s", f->path, strerror(-r));
    }
    return 0;
}

void new_file_deinit(struct new_file *f)
{
    if (f->part != NULL) {
        (void)unlink(f->part);
    }
    cleanup_close_(&f->fd);
    *f = (struct new_file){.fd = -1};
}
