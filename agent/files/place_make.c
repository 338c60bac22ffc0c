/* mkdir = yes. Each step works within an opened directory, as in place.c. A change that is refused
 * leaves its new directories empty, and so they go again. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "place.h"

enum { DIRECTORY_MODE = 0755 };

int place_dir_open_nearest(const char *dest, struct place_dir *ret, struct err *reterr)
{
    _cleanup_free_ char *path = xstrdup(dest);
    int rc;

    while ((rc = place_dir_open(path, ret, NULL)) == -ENOENT && strrchr(path, '/') != path) {
        *strrchr(path, '/') = '\0';
    }
    return rc == 0 ? 0 : place_dir_open(path, ret, reterr);
}

static int set_attrs(int fd, const struct file_attrs *a)
{
    return fchown(fd, a->uid, a->gid) == 0 && (a->mode == (mode_t)-1 || fchmod(fd, a->mode) == 0)
        ? 0
        : -errno;
}

/* The relative path begins at path[at]. want may be NULL. */
static int make_parents(int directory, const char *path, size_t at, const struct dir_attrs *want)
{
    _cleanup_close_ int fd = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    for (const char *slash; fd >= 0 && (slash = strchr(path + at, '/')) != NULL;
        at = (size_t)(slash - path) + 1) {
        _cleanup_free_ char *name = xstrndup(path + at, (size_t)(slash - path) - at);
        _cleanup_close_ int parent = TAKE_FD(fd);
        int rc = mkdirat(parent, name, DIRECTORY_MODE) == 0 ? dir_sync_fd(parent) : -errno;

        if (rc < 0 && rc != -EEXIST) {
            return rc;
        }
        fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd >= 0 && rc == 0 && want != NULL && (size_t)(slash - path) >= want->from &&
            file_attrs_fields(&want->attrs) != 0 && (rc = set_attrs(fd, &want->attrs)) < 0) {
            return rc;
        }
    }
    return fd >= 0 ? TAKE_FD(fd) : -errno;
}

int place_make_parents(int directory, const char *path, const struct dir_attrs *want)
{
    return make_parents(directory, path, 0, want);
}

unsigned place_count_missing(const char *dest)
{
    _cleanup_(place_dir_close) struct place_dir top = {.fd = -1};
    unsigned n = 0;

    if (place_dir_open_nearest(dest, &top, NULL) < 0) {
        return 0;
    }
    for (const char *c = dest + strlen(top.path); *c != '\0'; c++) {
        n += *c == '/';
    }
    return n;
}

/* Even root cannot replace such a file, or rename within such a directory (ioctl_iflags(2)). */
static bool is_protected(int dir_fd, const char *name)
{
    struct statx st;

    return statx(dir_fd, name, AT_SYMLINK_NOFOLLOW, 0, &st) == 0 &&
        (st.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND)) != 0;
}

/* As with a read-only mount, the cause lies with this host. */
static int refuse_protected(const char *dest, const char *path, struct err *reterr)
{
    return err_set(reterr, -EROFS,
        "cannot write %s: this host protects it with chattr. To allow the change, run: chattr -ia "
        "%s",
        dest, path);
}

static bool is_of_kernel(int fd)
{
    struct statfs fs;

    return fstatfs(fd, &fs) == 0 && (fs.f_type == PROC_SUPER_MAGIC || fs.f_type == SYSFS_MAGIC);
}

int place_check_writable(
    const struct place_dir *d, const char *dest, const struct file_attrs *want, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir nearest = {.fd = -1};
    int rc = d->fd < 0 ? place_dir_open_nearest(dest, &nearest, reterr) : 0;

    if (d->fd >= 0 && is_protected(d->fd, place_name(dest))) {
        return refuse_protected(dest, dest, reterr);
    }
    d = d->fd < 0 ? &nearest : d;
    if (rc == 0 && is_protected(d->fd, ".")) {
        return refuse_protected(dest, d->path, reterr);
    }
    if (rc == 0 && is_of_kernel(d->fd)) {
        return err_set(reterr, -EPERM, "cannot write %s: only the kernel makes files there", dest);
    }
    if (rc == 0 && faccessat(d->fd, ".", W_OK, 0) < 0 && (errno == EROFS || errno == EACCES)) {
        return errno == EACCES
            ? err_set(reterr, -EACCES, "cannot write %s: the agent's user may not write in %s",
                  dest, d->path)
            : err_set(reterr, -EROFS,
                  "cannot write %s: %s is read-only for the agent. Its unit protects /usr and "
                  "/boot: "
                  "choose another dest, or add ReadWritePaths= with systemctl edit decreed-agent",
                  dest, d->path);
    }
    if (rc == 0 && geteuid() != 0 && want->uid != (uid_t)-1 && want->uid != geteuid()) {
        return err_set(
            reterr, -EPERM, "cannot give %s its owner: only an agent that runs as root can", dest);
    }
    return rc;
}

int place_dir_make(struct place_dir *d, const struct dir_attrs *want, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir top = {.fd = -1};
    _cleanup_close_ int fd = -1;
    struct place_dir made;
    int rc = place_dir_open_nearest(d->path, &top, reterr);

    if (rc < 0) {
        return rc;
    }
    fd = make_parents(top.fd, d->path, strlen(top.path), want);
    rc = fd >= 0 ? place_dir_open(d->path, &made, reterr)
                 : err_because(reterr, fd, "cannot make the directory %s", d->path);
    if (fd >= 0 && rc == 0) {
        place_dir_close(d);
        *d = made;
    }
    return rc;
}

void place_prune(const char *dest, unsigned n)
{
    _cleanup_free_ char *path = xstrdup(dest);

    for (unsigned i = 0; i < n && strrchr(path, '/') != path; i++) {
        _cleanup_(place_dir_close) struct place_dir parent = {.fd = -1};

        *strrchr(path, '/') = '\0';
        if (place_dir_open(path, &parent, NULL) == 0) {
            (void)unlinkat(parent.fd, place_name(path), AT_REMOVEDIR);
        }
    }
}
