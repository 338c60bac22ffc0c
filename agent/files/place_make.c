/* mkdir = yes. Each step works within an opened directory, as in place.c. A change that is refused
 * leaves its new directories empty, and so they go again. */
#include <errno.h>
#include <fcntl.h>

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

int place_make_parents(int directory, const char *path)
{
    _cleanup_close_ int fd = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    for (const char *slash; fd >= 0 && (slash = strchr(path, '/')) != NULL; path = slash + 1) {
        _cleanup_free_ char *name = xstrndup(path, (size_t)(slash - path));
        _cleanup_close_ int parent = TAKE_FD(fd);
        int rc = mkdirat(parent, name, DIRECTORY_MODE) == 0 ? dir_sync_fd(parent) : -errno;

        if (rc < 0 && rc != -EEXIST) {
            return rc;
        }
        fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    }
    return fd >= 0 ? TAKE_FD(fd) : -errno;
}

int place_dir_make(struct place_dir *d, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir top = {.fd = -1};
    _cleanup_close_ int fd = -1;
    struct place_dir made;
    int rc = place_dir_open_nearest(d->path, &top, reterr);

    if (rc < 0) {
        return rc;
    }
    for (const char *c = d->path + strlen(top.path); *c != '\0'; c++) {
        d->n_made += *c == '/';
    }
    fd = place_make_parents(top.fd, d->path + strlen(top.path));
    rc = fd >= 0 ? place_dir_open(d->path, &made, reterr)
                 : err_because(reterr, fd, "cannot make the directory %s", d->path);
    if (fd >= 0 && rc == 0) {
        made.n_made = d->n_made;
        place_dir_close(d);
        *d = made;
    }
    return rc;
}

void place_dir_unmake(const struct place_dir *d)
{
    _cleanup_free_ char *path = xstrdup(d->path);

    for (unsigned i = 0; i < d->n_made; i++) {
        struct place_dir parent;

        *strrchr(path, '/') = '\0';
        if (place_dir_open(path, &parent, NULL) == 0) {
            (void)unlinkat(parent.fd, strrchr(path, '/') + 1, AT_REMOVEDIR);
            place_dir_close(&parent);
        }
    }
}
