/* Replacing a file goes through a stage file beside it:
 *
 *     stage: create, set owner and mode, write, fsync --> commit: rename, fsync the directory */
#include "file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>

enum { READ_MIN = 4 * 1024, READ_MAX = 64 * 1024 };

const struct file_attrs file_attrs_private = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1};

int file_read_fd(int fd, size_t size_max, struct strbuf *ret)
{
    size_t before = ret->len;

    for (;;) {
        size_t room = MIN(MAX(ret->len - before, (size_t)READ_MIN), (size_t)READ_MAX);
        uint8_t *p = strbuf_reserve(ret, room);
        ssize_t n = TEMP_FAILURE_RETRY(read(fd, p, room));

        if (n == 0) {
            return 0;
        }
        if (n < 0) {
            return -errno;
        }
        ret->len += (size_t)n;
        if (ret->len - before > size_max) {
            return -EFBIG;
        }
    }
}

int file_read_at(
    int dir_fd, const char *name, size_t size_max, struct strbuf *ret, struct err *reterr)
{
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int rc;

    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", name);
    }
    rc = file_read_fd(fd, size_max, ret);
    if (rc == -EFBIG) {
        return err_set(reterr, rc, "%s is larger than %zu bytes", name, size_max);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot read %s", name);
    }
    return 0;
}

int file_read(const char *path, size_t size_max, struct strbuf *ret, struct err *reterr)
{
    return file_read_at(AT_FDCWD, path, size_max, ret, reterr);
}

int file_write_all(int fd, struct bytes b)
{
    while (b.len > 0) {
        ssize_t n = TEMP_FAILURE_RETRY(write(fd, b.data, b.len));

        if (n < 0) {
            return -errno;
        }
        b.data += n;
        b.len -= (size_t)n;
    }
    return 0;
}

int file_write_at(int dir_fd, const char *name, struct bytes b)
{
    _cleanup_close_ int fd =
        openat(dir_fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);

    return fd >= 0 ? file_write_all(fd, b) : -errno;
}

int file_in_memory(struct bytes b)
{
    _cleanup_close_ int fd = memfd_create("decree", MFD_CLOEXEC);

    if (fd < 0) { /* sandboxes may forbid the call */
        fd = open("/dev/shm", O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    }
    return fd < 0 || file_write_all(fd, b) < 0 || lseek(fd, 0, SEEK_SET) < 0 ? -errno : TAKE_FD(fd);
}

/* Sets the owner before the mode, since chown clears set-id bits, and both before the first byte.
 */
static int fill_stage(int fd, struct bytes contents, const struct file_attrs *attrs)
{
    int rc;

    if ((attrs->uid != (uid_t)-1 || attrs->gid != (gid_t)-1) &&
        fchown(fd, attrs->uid, attrs->gid) < 0) {
        return -errno;
    }
    if (fchmod(fd, attrs->mode) < 0) {
        return -errno;
    }
    rc = file_write_all(fd, contents);
    if (rc < 0) {
        return rc;
    }
    return fsync(fd) < 0 ? -errno : 0;
}

int file_replace_at(int dir_fd, const char *name, struct bytes contents,
    const struct file_attrs *attrs, struct err *reterr)
{
    /* The dot and the suffix keep it out of a service's "*.conf" or "*". */
    _cleanup_free_ char *stage = xasprintf(".%s.decree-stage", name);
    _cleanup_close_ int fd = -1;
    int rc;

    /* Remove the remains of a crash. A file has a single stage name, so there is at most one to
     * remove. */
    if (unlinkat(dir_fd, stage, 0) < 0 && errno != ENOENT) {
        return err_because(reterr, -errno, "cannot remove the old %s", stage);
    }
    fd = openat(dir_fd, stage, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) {
        return err_because(reterr, -errno, "cannot create %s", stage);
    }
    rc = fill_stage(fd, contents, attrs);
    if (rc < 0) {
        (void)err_because(reterr, rc, "cannot write %s", stage);
    } else if (renameat(dir_fd, stage, dir_fd, name) < 0) {
        rc = err_because(reterr, -errno, "cannot rename %s to %s", stage, name);
    }
    if (rc < 0) {
        (void)unlinkat(dir_fd, stage, 0);
        return rc;
    }
    rc = dir_sync_fd(dir_fd);
    return rc < 0 ? err_because(reterr, rc, "cannot sync the directory of %s", name) : 0;
}

char *file_load(const char *dir, const char *name)
{
    enum { BYTES_MAX = 1 << 20 };
    _cleanup_free_ char *path = xasprintf("%s/%s", dir, name);
    _cleanup_strbuf_ struct strbuf text = {0};

    return file_read(path, BYTES_MAX, &text, NULL) == 0 ? strbuf_take_cstr(&text) : NULL;
}

int file_save(const char *dir, const char *name, struct bytes contents, struct err *reterr)
{
    _cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf present = {0};
    int rc;

    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", dir);
    }
    if (file_read_at(fd, name, contents.len, &present, NULL) == 0 &&
        bytes_eq(strbuf_bytes(&present), contents)) {
        return 0;
    }
    rc = file_replace_at(fd, name, contents, &file_attrs_private, reterr);
    if (rc < 0) {
        err_prefix(reterr, "%s", dir);
    }
    return rc;
}

bool file_exists(const char *dir, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", dir, name);

    return access(path, F_OK) == 0;
}

int dir_sync_fd(int dir_fd)
{
    return fsync(dir_fd) < 0 ? -errno : 0;
}

int dir_sync_parent(const char *path)
{
    const char *slash = strrchr(path, '/');
    _cleanup_free_ char *parent =
        slash == NULL ? xstrdup(".") : xstrndup(path, MAX((size_t)(slash - path), (size_t)1));
    _cleanup_close_ int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd < 0 ? -errno : dir_sync_fd(fd);
}

int dir_make(const char *path, struct err *reterr)
{
    _cleanup_free_ char *copy = xstrdup(path);

    for (char *p = copy + 1; *copy != '\0'; p++) {
        bool last = p[strspn(p, "/")] == '\0';
        char c = *p;

        if (c != '/' && c != '\0') {
            continue;
        }
        *p = '\0';
        if (mkdir(copy, last ? 0700 : 0755) < 0 && errno != EEXIST) {
            return errno == EACCES
                ? err_set(reterr, -EACCES,
                      "uid %ju may not create or enter the directory %s: choose another directory, "
                      "or change owner or mode of its parent",
                      (uintmax_t)geteuid(), copy)
                : err_because(reterr, -errno, "cannot create the directory %s", copy);
        }
        *p = c;
        if (c == '\0') {
            break;
        }
    }
    return 0;
}

int dir_remove_at(int dir_fd, const char *name)
{
    const int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir;

    if (fd < 0) {
        return unlinkat(dir_fd, name, 0) < 0 ? -errno : 0;
    }
    dir = fdopendir(fd);
    if (dir == NULL) {
        (void)close(fd);
        return -ENOMEM;
    }
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            (void)dir_remove_at(fd, e->d_name);
        }
    }
    (void)closedir(dir);
    return unlinkat(dir_fd, name, AT_REMOVEDIR) < 0 ? -errno : 0;
}

char *program_path(const char *name)
{
    /* An installed decree is in bin. The daemons are in sbin, which only root has in its PATH. */
    static const char *const places[] = {"", "../sbin/"};
    char self[PATH_MAX];
    ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);

    if (len <= 0) {
        return xstrdup(name);
    }
    self[len] = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        _cleanup_free_ char *path =
            xasprintf("%.*s/%s%s", (int)(strrchr(self, '/') - self), self, places[i], name);

        if (access(path, X_OK) == 0) {
            return TAKE_PTR(path);
        }
    }
    return xstrdup(name);
}

bool program_is_installed(const char *path)
{
    /* The second mark is the installer's list of files: `cmake --install` sets up no units. */
    static const char *const prefixes[] = {"/usr", "/usr/local"};
    static const char *const marks[] = {
        "/lib/systemd/system/decreed.service", "/usr/local/lib/decree/installed"};
    _cleanup_free_ char *self = realpath("/proc/self/exe", NULL);

    for (size_t i = 0; i < ARRAY_SIZE(prefixes) && self != NULL; i++) {
        _cleanup_free_ char *full = xasprintf("%s/%s", prefixes[i], path);
        _cleanup_free_ char *real = realpath(full, NULL); /* /usr/local may be a link */

        if (real != NULL && strcmp(self, real) == 0 && access(marks[i], F_OK) == 0) {
            return file_exists("/run/systemd", "system");
        }
    }
    return false;
}
