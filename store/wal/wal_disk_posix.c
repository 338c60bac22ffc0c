/* The real disk. Whole pages of the log bypass the page cache where the file system allows it:
 * nobody reads them before the next start, and the cache would cost memory and processor time. */
#include "wal_disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "buf.h"
#include "clock.h"
#include "file.h"
#include "joining.h"
#include "log.h"

enum { DIRECT_ALIGN = 4096 /* of address, offset and length, for O_DIRECT */ };
enum { COPY_KEEP_MAX = 128 * 1024 };

struct posix_disk {
    struct wal_disk base;
    int data_fd; /* the data directory */
    int lock_fd; /* the lock lasts while this is open */
    int dir_fds[WAL_DIR_END_];
    bool made_lock; /* attach has made the file, and holds its lock */
    char *made_dir; /* owned; the data directory if attach has made it, or NULL */
};

struct posix_file {
    struct wal_file base;
    int fd;
    int direct_fd;      /* the same file with O_DIRECT, or -1 */
    struct strbuf copy; /* room for aligned_copy */
};

static const char *const dir_names[] = {"wal", "snap"};
_Static_assert(ARRAY_SIZE(dir_names) == WAL_DIR_END_, "every directory has a name");

static struct posix_disk *disk_of(struct wal_disk *d)
{
    decree_assert(d != wal_disk_plain());
    return container_of(d, struct posix_disk, base);
}

static int fd_of(struct wal_file *f)
{
    decree_assert(container_of(f, struct posix_file, base)->fd >= 0);
    return container_of(f, struct posix_file, base)->fd;
}

/* ---- the data directory ---- */

/* Names that may be there before the store has founded a cluster: those of a new file system, and
 * those of an agent that started first. */
static bool is_harmless(const char *name)
{
    static const char *const names[] = {".", "..", "lost+found", "agent", "agent.sock"};

    decree_assert(strchr(name, '/') == NULL);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Lists a directory from its start, without moving dir_fd. Returns NULL with errno. */
static DIR *dir_stream(int dir_fd)
{
    int copy = openat(dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = copy >= 0 ? fdopendir(copy) : NULL;

    decree_assert(dir_fd >= 0);
    if (dir == NULL) {
        int error = errno;

        cleanup_close_(&copy);
        errno = error;
    }
    return dir;
}

/* Looks for a file that is not ours. Returns its name, which the caller frees, or NULL if the
 * directory is ours or empty. LOCK is the first file that we make, and people remove it. */
static char *find_foreign(int dir_fd)
{
    DIR *dir = dir_stream(dir_fd);
    char *foreign = NULL;
    struct dirent *e;

    decree_assert(dir_fd >= 0);
    if (dir == NULL) {
        return NULL; /* check_access says why */
    }
    while ((e = readdir(dir)) != NULL) {
        if (strcmp(e->d_name, "LOCK") == 0 || strcmp(e->d_name, "incarnation") == 0) {
            free(foreign);
            foreign = NULL;
            break;
        }
        if (foreign == NULL && !is_harmless(e->d_name) && strcmp(e->d_name, CREDENTIALS_DIR) != 0) {
            foreign = xstrdup(e->d_name);
        }
    }
    closedir(dir);
    return foreign;
}

/* Is it etcd's data directory, its subdirectory member, or a directory in member? */
static bool is_etcds(int dir_fd)
{
    decree_assert(dir_fd >= 0);
    return faccessat(dir_fd, "member", F_OK, 0) == 0 ||
        faccessat(dir_fd, "snap/db", F_OK, 0) == 0 || faccessat(dir_fd, "../snap/db", F_OK, 0) == 0;
}

/* A typing error, or an operator who comes from etcd, must not get an empty store between other
 * data. */
static int check_content(int dir_fd, const char *dir, struct err *reterr)
{
    _cleanup_free_ char *foreign = find_foreign(dir_fd);

    decree_assert(dir_fd >= 0);
    if (foreign == NULL) {
        return 0;
    }
    if (is_etcds(dir_fd)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the data directory %s belongs to etcd, and Decree has changed nothing in it. To move "
            "the keys, start etcd there, start decreed with another --data-dir and other ports, "
            "and run: decree import --from-etcd http://ETCD:2379",
            dir);
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "the data directory %s holds files that are not Decree's, such as %s: choose an empty or a "
        "new directory, for example %s/decree",
        dir, foreign, dir);
}

int wal_disk_check(const char *dir, struct err *reterr)
{
    _cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_close_ int wal_fd = openat(fd, "wal", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd >= 0 ? check_content(fd, dir, reterr) : 0;
    _cleanup_free_ char *segment = wal_fd >= 0 ? find_foreign(wal_fd) : NULL;

    decree_assert(fd >= 0 || wal_fd < 0);
    return rc == 0 && segment != NULL ? WAL_DISK_HAS_LOG : rc;
}

static int refuse_owner(const struct stat *st, const char *dir, struct err *reterr)
{
    decree_assert(dir != NULL);
    if (geteuid() == 0) {
        return err_set(reterr, -EACCES,
            "the data directory %s belongs to uid %ju: add --user with the name of this user, and "
            "the store becomes it",
            dir, (uintmax_t)st->st_uid);
    }
    return err_set(reterr, -EACCES,
        "the data directory %s belongs to uid %ju with mode %04o, but this process runs as uid "
        "%ju: run chown -R %ju %s, or in Kubernetes set fsGroup to the group of this process",
        dir, (uintmax_t)st->st_uid, (unsigned)(st->st_mode & 07777), (uintmax_t)geteuid(),
        (uintmax_t)geteuid(), dir);
}

/* Keys may be secret: an own directory gets mode 0700. A volume of root, as Kubernetes prepares it
 * with fsGroup, is open to our group and cannot be closed. The names in it can be read there, but
 * wal, snap and all files belong to us alone. */
static int check_access(int dir_fd, const char *dir, struct err *reterr)
{
    struct stat st;

    decree_assert(dir_fd >= 0);
    if (fstat(dir_fd, &st) < 0) {
        return err_because(reterr, -errno, "cannot examine %s", dir);
    }
    if (st.st_uid == geteuid()) {
        return (st.st_mode & 077) == 0 || fchmod(dir_fd, 0700) == 0
            ? 0
            : err_because(reterr, -errno, "cannot set the mode of %s to 0700", dir);
    }
    if (st.st_uid != 0 || (st.st_mode & S_IWOTH) != 0 ||
        faccessat(dir_fd, ".", R_OK | W_OK | X_OK, AT_EACCESS) < 0) {
        return refuse_owner(&st, dir, reterr);
    }
    log_info("the data directory belongs to root: its group can see the names of files in it, and "
             "nobody else can read them dir=%s mode=%04o",
        dir, (unsigned)(st.st_mode & 07777));
    return 0;
}

static bool is_store_subdir(const char *name)
{
    static const char *const names[] = {
        "wal", "snap", "journal", CREDENTIALS_DIR, DATA_DIR_NEXT, DATA_DIR_NEXT RESTORING_SUFFIX};

    return names_find(names, ARRAY_SIZE(names), name) >= 0;
}

/* Gives away a directory that only root can change, with its files. Leaves out the agent's state:
 * the agent stays root and must find there what root wrote. A killed store leaves agent.sock, and
 * the new user must connect to the socket to see that it is stale. */
static int give_files(int dir_fd, uid_t uid, gid_t gid)
{
    DIR *dir = dir_stream(dir_fd);
    struct dirent *e;
    int rc = 0;

    decree_assert(dir_fd >= 0);
    if (dir == NULL) {
        return -errno;
    }
    while (rc == 0 && (e = readdir(dir)) != NULL) {
        if (is_store_subdir(e->d_name)) {
            _cleanup_close_ int fd =
                openat(dir_fd, e->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

            rc = fd >= 0 ? give_files(fd, uid, gid) : -errno;
        } else if ((!is_harmless(e->d_name) || strcmp(e->d_name, "agent.sock") == 0) &&
            fchownat(dir_fd, e->d_name, uid, gid, AT_SYMLINK_NOFOLLOW) < 0) {
            rc = -errno;
        }
    }
    closedir(dir);
    /* The directory comes last: until then, nobody else can put a link into it. */
    return rc == 0 && fchown(dir_fd, uid, gid) < 0 ? -errno : rc;
}

int wal_disk_give(const char *dir, uid_t uid, gid_t gid, struct err *reterr)
{
    _cleanup_close_ int fd = -1;
    struct stat st;
    int rc = dir_make(dir, reterr);

    if (rc < 0) {
        return rc;
    }
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0) {
        return err_because(reterr, -errno, "cannot open the data directory %s", dir);
    }
    if (st.st_uid != geteuid() || (st.st_mode & 022) != 0) {
        return 0; /* of that user already, or a volume that is open to it */
    }
    rc = check_content(fd, dir, reterr);
    if (rc == 0) {
        rc = give_files(fd, uid, gid);
        if (rc < 0) {
            err_because(reterr, rc, "cannot give %s to uid %ju", dir, (uintmax_t)uid);
        }
    }
    decree_assert(rc <= 0);
    return rc;
}

/* Takes an open file description lock, which ends with the process, even after kill -9, and which
 * keeps out a second log in the same process, too. The process id in the file is for people. */
static int take_lock(struct posix_disk *d, const char *dir, struct err *reterr)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    bool is_new = !file_exists(dir, "LOCK");
    struct stat st;
    int rc;

    decree_assert(d->data_fd >= 0 && d->lock_fd < 0);
    d->lock_fd = openat(d->data_fd, "LOCK", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (d->lock_fd < 0) {
        return err_because(reterr, -errno, "cannot open %s/LOCK", dir);
    }
    if (fcntl(d->lock_fd, F_OFD_SETLK, &lock) < 0) {
        char pid[32] = {0};

        rc = -errno;
        if (rc != -EAGAIN && rc != -EACCES) {
            return err_because(reterr, rc, "cannot lock %s/LOCK", dir);
        }
        if (pread(d->lock_fd, pid, sizeof(pid) - 1, 0) <= 0) {
            memcpy(pid, "unknown", sizeof("unknown"));
        }
        return err_set(reterr, -EBUSY,
            "the data directory %s is in use by process %.*s: stop it first", dir,
            (int)strcspn(pid, "\n"), pid);
    }
    if (fstat(d->lock_fd, &st) == 0 && st.st_nlink == 0) { /* see remove_unused */
        return err_set(
            reterr, -EBUSY, "another process has just used the data directory %s: try again", dir);
    }
    d->made_lock = is_new;
    if (ftruncate(d->lock_fd, 0) < 0 || dprintf(d->lock_fd, "%ld\n", (long)getpid()) < 0) {
        return err_because(reterr, -errno, "cannot write %s/LOCK", dir);
    }
    return 0;
}

static int open_subdir(
    struct posix_disk *d, const char *data_dir, enum wal_dir dir, struct err *reterr)
{
    const char *name = dir_names[dir];

    decree_assert(d->lock_fd >= 0 && d->dir_fds[dir] < 0);
    if (mkdirat(d->data_fd, name, 0700) < 0 && errno != EEXIST) {
        return err_because(reterr, -errno, "cannot make %s/%s", data_dir, name);
    }
    d->dir_fds[dir] = openat(d->data_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (d->dir_fds[dir] < 0) {
        return err_because(reterr, -errno, "cannot open %s/%s", data_dir, name);
    }
    if (fchmod(d->dir_fds[dir], 0700) < 0) {
        return err_because(reterr, -errno, "cannot set the mode of %s/%s", data_dir, name);
    }
    return 0;
}

/* Makes the name of the data directory durable. */
static int sync_parent(int dir_fd)
{
    _cleanup_close_ int parent = openat(dir_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    decree_assert(dir_fd >= 0);
    /* A directory without read permission cannot be synced. */
    return parent < 0 ? 0 : dir_sync_fd(parent);
}

/* A joining member learns only after attach whether the cluster takes it. A refused start leaves
 * nothing behind. Data is safe here: the kernel removes only empty directories. */
static void remove_unused(const struct posix_disk *d)
{
    decree_assert(d->made_lock && d->lock_fd >= 0);
    for (int i = 0; i < WAL_DIR_END_; i++) {
        if (unlinkat(d->data_fd, dir_names[i], AT_REMOVEDIR) < 0 && errno != ENOENT) {
            return;
        }
    }
    if (unlinkat(d->data_fd, "LOCK", 0) == 0 && d->made_dir != NULL) {
        (void)rmdir(d->made_dir);
    }
}

static void posix_detach(struct wal_disk *base)
{
    struct posix_disk *d = disk_of(base);

    decree_assert(d->lock_fd < 0 || d->data_fd >= 0);
    if (d->made_lock) {
        remove_unused(d);
    }
    d->made_lock = false;
    free(TAKE_PTR(d->made_dir));
    for (int i = 0; i < WAL_DIR_END_; i++) {
        cleanup_close_(&d->dir_fds[i]);
        d->dir_fds[i] = -1;
    }
    cleanup_close_(&d->lock_fd);
    cleanup_close_(&d->data_fd);
    d->lock_fd = d->data_fd = -1;
}

static int attach_steps(struct posix_disk *d, const char *dir, struct err *reterr)
{
    struct stat st;
    int rc;

    decree_assert(d->data_fd < 0 && d->lock_fd < 0);
    d->made_dir = access(dir, F_OK) < 0 ? xstrdup(dir) : NULL;
    rc = dir_make(dir, reterr);
    if (rc < 0) {
        return rc;
    }
    d->data_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (d->data_fd < 0) {
        return errno == EACCES && stat(dir, &st) == 0
            ? refuse_owner(&st, dir, reterr)
            : err_because(reterr, -errno, "cannot open the data directory %s", dir);
    }
    rc = check_content(d->data_fd, dir, reterr);
    if (rc == 0) {
        rc = check_access(d->data_fd, dir, reterr);
    }
    if (rc == 0) {
        rc = take_lock(d, dir, reterr);
    }
    if (rc == 0) { /* a killed restore leaves a copy of its backup */
        (void)dir_remove_at(d->data_fd, DATA_DIR_NEXT RESTORING_SUFFIX);
        (void)dir_remove_at(d->data_fd, DATA_DIR_NEXT);
    }
    for (int i = 0; i < WAL_DIR_END_ && rc == 0; i++) {
        rc = open_subdir(d, dir, (enum wal_dir)i, reterr);
    }
    if (rc == 0 && ((rc = dir_sync_fd(d->data_fd)) < 0 || (rc = sync_parent(d->data_fd)) < 0)) {
        (void)err_because(reterr, rc, "cannot sync %s", dir);
    }
    return rc;
}

static int posix_attach(struct wal_disk *base, const char *dir, struct err *reterr)
{
    /* Beyond a file size limit (RLIMIT_FSIZE), a write must fail with EFBIG, which the log treats
     * as a full disk, and not end the process. */
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    int rc;

    (void)sigaction(SIGXFSZ, &ignore, NULL);
    rc = attach_steps(disk_of(base), dir, reterr);
    if (rc < 0) {
        posix_detach(base);
    }
    decree_assert((rc == 0) == (disk_of(base)->lock_fd >= 0));
    return rc;
}

/* ---- names ---- */

static int posix_list(struct wal_disk *base, enum wal_dir dir, wal_disk_each each, void *data)
{
    int fd = disk_of(base)->dir_fds[dir], rc;
    DIR *stream = dir_stream(fd);
    struct dirent *e;

    decree_assert(fd >= 0);
    if (stream == NULL) {
        return -errno;
    }
    while (errno = 0, (e = readdir(stream)) != NULL) {
        struct stat st;

        if (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode)) {
            each(data, e->d_name, (uint64_t)st.st_size);
        }
    }
    rc = -errno;
    closedir(stream);
    return rc;
}

static int file_new(struct wal_disk *base, int fd, int direct_fd, struct wal_file **ret)
{
    struct posix_file *f;

    decree_assert(base->ops != NULL);
    if (fd < 0) {
        return -errno;
    }
    f = xmalloc(sizeof(*f));
    *f = (struct posix_file){.base.disk = base, .fd = fd, .direct_fd = direct_fd};
    *ret = &f->base;
    return 0;
}

static int posix_open(
    struct wal_disk *base, enum wal_dir dir, const char *name, bool create, struct wal_file **ret)
{
    int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW, dir_fd = disk_of(base)->dir_fds[dir];
    int fd = openat(dir_fd, name, flags | (create ? O_CREAT | O_EXCL : 0), 0600);
    int direct_fd = fd >= 0 && dir == WAL_DIR_LOG ? openat(dir_fd, name, flags | O_DIRECT) : -1;

    decree_assert(dir_fd >= 0);
    return file_new(base, fd, direct_fd, ret);
}

static int plain_open(struct wal_disk *base, enum wal_dir dir _unused_, const char *path,
    bool create, struct wal_file **ret)
{
    decree_assert(!create);
    /* A rescue system may have neither /dev nor /proc. */
    int fd = strcmp(path, "/dev/stdin") == 0 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                             : open(path, O_RDONLY | O_CLOEXEC);

    return file_new(base, fd, -1, ret);
}

static int posix_rename(struct wal_disk *base, enum wal_dir dir, const char *from, const char *to)
{
    int fd = disk_of(base)->dir_fds[dir];

    decree_assert(fd >= 0 && strchr(to, '/') == NULL);
    return renameat(fd, from, fd, to) < 0 ? -errno : 0;
}

static int posix_unlink(struct wal_disk *base, enum wal_dir dir, const char *name)
{
    decree_assert(dir < WAL_DIR_END_ && strchr(name, '/') == NULL);
    return unlinkat(disk_of(base)->dir_fds[dir], name, 0) < 0 ? -errno : 0;
}

static int posix_sync_dir(struct wal_disk *base, enum wal_dir dir)
{
    decree_assert(dir < WAL_DIR_END_ && disk_of(base)->lock_fd >= 0);
    return dir_sync_fd(disk_of(base)->dir_fds[dir]);
}

/* ---- files ---- */

static void posix_close(struct wal_file *base)
{
    struct posix_file *f = container_of(base, struct posix_file, base);

    decree_assert(f->fd >= 0);
    cleanup_close_(&f->fd);
    cleanup_close_(&f->direct_fd);
    strbuf_deinit(&f->copy);
    free(f);
}

static int posix_size(struct wal_file *f, uint64_t *ret)
{
    struct stat st;

    decree_assert(fd_of(f) >= 0);
    if (fstat(fd_of(f), &st) < 0) {
        return -errno;
    }
    if (!S_ISREG(st.st_mode)) {
        return S_ISDIR(st.st_mode) ? -EISDIR : -EINVAL;
    }
    *ret = (uint64_t)st.st_size;
    return 0;
}

static int posix_pread(struct wal_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n)
{
    size_t done = 0;

    while (done < n) {
        ssize_t got = TEMP_FAILURE_RETRY(
            pread(fd_of(f), (uint8_t *)p + done, n - done, (off_t)(offset + done)));

        if (got == 0) {
            break;
        }
        if (got < 0) {
            return -errno;
        }
        done += (size_t)got;
    }
    decree_assert(done <= n);
    *ret_n = done;
    return 0;
}

static int pwrite_all(int fd, uint64_t offset, struct bytes b)
{
    while (b.len > 0) {
        ssize_t n = TEMP_FAILURE_RETRY(pwrite(fd, b.data, b.len, (off_t)offset));

        if (n < 0) {
            return -errno;
        }
        decree_assert((size_t)n <= b.len);
        b.data += n;
        b.len -= (size_t)n;
        offset += (uint64_t)n;
    }
    return 0;
}

static struct bytes aligned_copy(struct strbuf *room, struct bytes b)
{
    uint8_t *p = strbuf_reserve(room, b.len + DIRECT_ALIGN);

    p += DIRECT_ALIGN - (uintptr_t)p % DIRECT_ALIGN;
    decree_assert(p + b.len <= room->data + room->cap);
    return bytes_make(memcpy(p, b.data, b.len), b.len);
}

static int posix_pwrite(struct wal_file *base, uint64_t offset, struct bytes b)
{
    struct posix_file *f = container_of(base, struct posix_file, base);
    int rc = -EINVAL;

    decree_assert(f->fd >= 0);
    if (f->direct_fd >= 0 && b.len != 0 && (offset | b.len) % DIRECT_ALIGN == 0) {
        rc = pwrite_all(f->direct_fd, offset,
            (uintptr_t)b.data % DIRECT_ALIGN == 0 ? b : aligned_copy(&f->copy, b));
        if (f->copy.cap > COPY_KEEP_MAX) {
            strbuf_deinit(&f->copy);
        }
    }
    /* EINVAL is no failure of the disk: the file system needs a larger alignment. */
    return rc == -EINVAL ? pwrite_all(f->fd, offset, b) : rc;
}

static int posix_sync(struct wal_file *f)
{
    decree_assert(f->disk != wal_disk_plain()); /* whose files are open for reading only */
    return fdatasync(fd_of(f)) < 0 ? -errno : 0;
}

static int posix_allocate(struct wal_file *f, uint64_t size)
{
    uint64_t now;
    int rc = posix_size(f, &now);

    decree_assert(size > 0);
    if (rc < 0 || now >= size) {
        return rc;
    }
    if (fallocate(fd_of(f), 0, (off_t)now, (off_t)(size - now)) == 0) {
        return 0;
    }
    /* Such file systems report a full disk when the zeros are written. */
    if (errno == EOPNOTSUPP) {
        return ftruncate(fd_of(f), (off_t)size) < 0 ? -errno : 0;
    }
    return -errno;
}

static void posix_drop_cache(struct wal_file *f)
{
    decree_assert(f->disk->ops->close == posix_close); /* a real file */
    (void)posix_fadvise(fd_of(f), 0, 0, POSIX_FADV_DONTNEED);
}

static uint64_t posix_random(struct wal_disk *d _unused_)
{
    uint64_t v;

    decree_assert(d != NULL);
    if (getrandom(&v, sizeof(v), 0) != (ssize_t)sizeof(v)) {
        decree_fatal("the kernel gives no random bytes: %s", strerror(errno));
    }
    return v;
}

static uint64_t posix_now_ns(struct wal_disk *d)
{
    decree_assert(d != wal_disk_plain());
    return clock_boot_ns();
}

static const struct wal_disk_ops posix_ops = {
    .attach = posix_attach,
    .detach = posix_detach,
    .list = posix_list,
    .open = posix_open,
    .rename = posix_rename,
    .unlink = posix_unlink,
    .sync_dir = posix_sync_dir,
    .close = posix_close,
    .size = posix_size,
    .pread = posix_pread,
    .pwrite = posix_pwrite,
    .sync = posix_sync,
    .allocate = posix_allocate,
    .drop_cache = posix_drop_cache,
    .random = posix_random,
    .now_ns = posix_now_ns,
};

struct wal_disk *wal_disk_posix_new(void)
{
    struct posix_disk *d = xmalloc(sizeof(*d));

    *d = (struct posix_disk){
        .base.ops = &posix_ops, .data_fd = -1, .lock_fd = -1, .dir_fds = {-1, -1}};
    decree_assert(d->dir_fds[WAL_DIR_END_ - 1] < 0); /* no directory is left out above */
    return &d->base;
}

struct wal_disk *wal_disk_posix_free(struct wal_disk *d)
{
    decree_assert(d == NULL || d->ops == &posix_ops);
    if (d != NULL) {
        posix_detach(d);
        free(disk_of(d));
    }
    return NULL;
}

struct wal_disk *wal_disk_plain(void)
{
    static const struct wal_disk_ops ops = {.open = plain_open,
        .close = posix_close,
        .size = posix_size,
        .pread = posix_pread,
        .drop_cache = posix_drop_cache};
    static struct wal_disk disk = {.ops = &ops};

    return &disk;
}
