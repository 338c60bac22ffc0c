#include "place.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <time.h>

#include "path_follow.h"
#include "service_record.h"
#include "shell_word.h"

enum {
    MODE_DEFAULT = 0644,
    MODE_BITS = 0777, /* set-id bits have no place on a configuration file */
    XATTR_MAX = 64 * 1024,
};

static const char access_list[] = "system.posix_acl_access";

static const char *name_of(const char *dest)
{
    return strrchr(dest, '/') + 1;
}

static char *hidden_name(const char *dest)
{
    /* The dot and the suffix keep it out of a service's "*.conf" and "*". */
    return xasprintf(".%s.decree-stage", name_of(dest));
}

char *place_stage_path(const char *dest)
{
    _cleanup_free_ char *hidden = hidden_name(dest);

    return xasprintf("%.*s%s", (int)(name_of(dest) - dest), dest, hidden);
}

/* ---- the directory ---- */

static bool is_trusted_user(uid_t uid)
{
    return uid == 0 || uid == geteuid();
}

/* Strangers can put files there. Root's group is root. */
static bool is_writable_for_others(const struct stat *st)
{
    return (st->st_mode & S_IWOTH) != 0 ||
        ((st->st_mode & S_IWGRP) != 0 && st->st_gid != 0 && st->st_gid != getegid());
}

/* In a sticky directory a stranger can add a link of his own, but not move the links of root. */
static bool is_link_trusted(const struct stat *dir, const struct stat *link)
{
    return is_trusted_user(link->st_uid) && is_trusted_user(dir->st_uid) &&
        (!is_writable_for_others(dir) || (dir->st_mode & S_ISVTX) != 0);
}

static int check_link(
    const char *path, const struct stat *dir, const struct stat *st, struct err *reterr)
{
    return !S_ISLNK(st->st_mode) || is_link_trusted(dir, st)
        ? 0
        : err_set(reterr, -ELOOP,
              "%s is a symbolic link that others than root could have made: name the directory "
              "that it leads to",
              path);
}

int place_open_plain(const char *path)
{
    _cleanup_close_ int fd = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);

    while (fd >= 0 && *(path += strspn(path, "/")) != '\0') {
        size_t len = strcspn(path, "/");
        _cleanup_free_ char *name = xstrndup(path, len);
        _cleanup_close_ int parent = fd;

        fd = openat(parent, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        path += len;
    }
    return fd >= 0 ? openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* The same in one step. Old containers forbid this call of the kernel. */
static int open_without_links(const char *path)
{
    const struct open_how how = {
        .flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};

    return (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof(how));
}

int place_dir_open(const char *dest, struct place_dir *ret, struct err *reterr)
{
    _cleanup_free_ char *path = xstrndup(dest, (size_t)(name_of(dest) - dest));
    struct stat st;

    *ret = (struct place_dir){.fd = open_without_links(path)};
    if (ret->fd < 0) {
        _cleanup_free_ char *plain = NULL, *word = NULL;
        int rc = errno == ENOENT ? -ENOENT : path_follow(path, 0, check_link, &plain, reterr);

        if (rc == -ENOENT) {
            word = shell_word(path);
            return err_set(reterr, rc,
                "the directory %s does not exist. Fix dest, set mkdir = yes, or run on its host: "
                "mkdir -p %s",
                path, word);
        }
        if (rc < 0) {
            err_prefix(reterr, "cannot open the directory %s", path);
            return rc;
        }
        ret->fd = place_open_plain(plain);
    }
    if (ret->fd < 0 || fstat(ret->fd, &st) < 0) {
        return err_because(reterr, -errno, "cannot open the directory %s", path);
    }
    ret->is_shared = is_writable_for_others(&st) ||
        ((st.st_mode & S_IWGRP) != 0 && fgetxattr(ret->fd, access_list, NULL, 0) > 0);
    ret->uid = st.st_uid;
    if ((st.st_mode & S_IWOTH) != 0 && (st.st_mode & S_ISVTX) == 0 && geteuid() == 0) {
        _cleanup_free_ char *word = shell_word(path);

        place_dir_close(ret);
        return err_set(reterr, -EPERM,
            "everybody may write in the directory %s, and could replace the file. On its host, "
            "run: chmod o-w %s",
            path, word);
    }
    ret->path = TAKE_PTR(path);
    return 0;
}

void place_dir_close(struct place_dir *d)
{
    cleanup_close_(&d->fd);
    free(d->path);
    *d = (struct place_dir){.fd = -1};
}

/* ---- what is there ---- */

size_t count_lines(struct bytes b)
{
    size_t n = 0;

    for (const uint8_t *p = b.data, *end = p + b.len; p < end; n++) {
        const uint8_t *newline = memchr(p, '\n', (size_t)(end - p));

        p = newline != NULL ? newline + 1 : end;
    }
    return n;
}

static int read_link(int dir_fd, const char *name, struct strbuf *ret)
{
    ssize_t n = readlinkat(dir_fd, name, (char *)strbuf_reserve(ret, PATH_MAX), PATH_MAX);

    ret->len += (size_t)MAX(n, 0);
    return n >= 0 ? 0 : -errno;
}

static bool is_owner_trusted(const struct place_dir *d, uid_t found, uid_t configured)
{
    return !d->is_shared || is_trusted_user(found) || found == d->uid || found == configured;
}

int place_look(const struct place_dir *d, const char *dest, uid_t owner, struct place_look *ret,
    struct strbuf *ret_bytes, struct err *reterr)
{
    /* O_NONBLOCK: a FIFO must not hold the open up. */
    _cleanup_close_ int fd = d->fd < 0
        ? -1
        : openat(d->fd, name_of(dest), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int rc;

    *ret = (struct place_look){.digest = DIGEST_OF_NO_FILE};
    if (d->fd < 0) {
        return 0;
    }
    if (fd < 0) {
        rc = errno == ENOENT || errno == ELOOP
            ? 0
            : err_because(reterr, -errno, "cannot read %s", dest);
        ret->exists = fstatat(d->fd, name_of(dest), &ret->st, AT_SYMLINK_NOFOLLOW) == 0;
        if (ret->exists) {
            (void)read_link(d->fd, name_of(dest), ret_bytes);
            ret->ino = ret->st.st_ino;
            ret->is_trusted = is_owner_trusted(d, ret->st.st_uid, owner);
            ret->digest = digest_of_link(strbuf_bytes(ret_bytes));
        }
        return rc;
    }
    if (fstat(fd, &ret->st) < 0) {
        return err_because(reterr, -errno, "cannot read %s", dest);
    }
    if (!S_ISREG(ret->st.st_mode)) {
        return err_set(reterr, -EINVAL, "%s exists and is not a regular file", dest);
    }
    rc = file_read_fd(fd, PLACE_FILE_MAX, ret_bytes);
    if (rc < 0 && rc != -EFBIG) { /* a part of a huge file shows that it differs */
        return err_because(reterr, rc, "cannot read %s", dest);
    }
    ret->exists = ret->is_file = true;
    ret->ino = ret->st.st_ino;
    ret->is_trusted = is_owner_trusted(d, ret->st.st_uid, owner);
    ret->digest = digest_of(strbuf_bytes(ret_bytes));
    ret->lines = count_lines(strbuf_bytes(ret_bytes));
    return 0;
}

/* ---- owner and mode ---- */

struct file_attrs place_wanted_attrs(const struct place_look *look, const struct file_attrs *want)
{
    bool is_kept = look->is_file && look->is_trusted;
    mode_t present = look->is_file ? look->st.st_mode : MODE_DEFAULT;

    return (struct file_attrs){
        .mode =
            want->mode != (mode_t)-1 ? want->mode : present & (is_kept ? MODE_BITS : MODE_DEFAULT),
        .uid = want->uid == (uid_t)-1 && is_kept ? look->st.st_uid : want->uid,
        .gid = want->gid == (gid_t)-1 && is_kept ? look->st.st_gid : want->gid,
    };
}

bool place_attrs_match(const struct place_look *look, const struct file_attrs *want)
{
    struct file_attrs a = place_wanted_attrs(look, want);

    if (!look->is_file) {
        return !look->exists || S_ISLNK(want->mode);
    }
    return look->is_trusted && a.mode == (look->st.st_mode & 07777) && a.uid == look->st.st_uid &&
        a.gid == look->st.st_gid;
}

/* Users other than root cannot give files away. Without a configured owner, the file stays theirs.
 */
static int set_owner(int fd, const struct file_attrs *a, const struct file_attrs *want)
{
    bool is_asked = want->uid != (uid_t)-1 || want->gid != (gid_t)-1;

    if ((a->uid != (uid_t)-1 || a->gid != (gid_t)-1) && fchown(fd, a->uid, a->gid) < 0 &&
        (is_asked || errno != EPERM)) {
        return -errno;
    }
    return 0;
}

/* ---- staging ---- */

/* Copies access list and extended attributes. Without its access list a file could give its group
 * the rights of the list's mask, so that copy must succeed; other attributes may not be allowed
 * here. */
int place_copy_xattrs(int from, int to)
{
    _cleanup_free_ char *names = xmalloc(XATTR_MAX), *value = xmalloc(XATTR_MAX);
    ssize_t size = flistxattr(from, names, XATTR_MAX);

    for (const char *name = names; size > 0 && name < names + size; name += strlen(name) + 1) {
        ssize_t n = fgetxattr(from, name, value, XATTR_MAX);
        bool is_access_list = strcmp(name, access_list) == 0;

        if (strcmp(name, "security.capability") != 0 &&
            (n < 0 || fsetxattr(to, name, value, (size_t)n, 0) < 0) && is_access_list) {
            return -errno;
        }
    }
    return 0;
}

static int fill_stage(const struct place_dir *d, const char *dest, int fd, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look)
{
    struct file_attrs a = place_wanted_attrs(look, want);
    int rc = set_owner(fd, &a, want);

    if (rc == 0 && look->is_file && look->is_trusted) {
        _cleanup_close_ int old =
            openat(d->fd, name_of(dest), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        rc = old >= 0 && flistxattr(old, NULL, 0) > 0 ? place_copy_xattrs(old, fd) : 0;
    }
    if (rc == 0 && fchmod(fd, a.mode) < 0) {
        rc = -errno;
    }
    /* The contents come last: a copied access list may allow more than the mode. */
    rc = rc == 0 ? file_write_all(fd, contents) : rc;
    return rc == 0 && fdatasync(fd) < 0 ? -errno : rc;
}

static int stage_link(const struct place_dir *d, const char *dest, struct bytes target,
    struct stat *ret_staged, struct err *reterr)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    _cleanup_free_ char *text = xstrndup((const char *)target.data, target.len);

    place_clear(d, dest);
    return symlinkat(text, d->fd, hidden) == 0 &&
            fstatat(d->fd, hidden, ret_staged, AT_SYMLINK_NOFOLLOW) == 0
        ? 0
        : err_because(reterr, -errno, "cannot write %s%s", d->path, hidden);
}

static int stage_file(const struct place_dir *d, const char *dest, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look, struct stat *ret_staged,
    struct err *reterr)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    int flags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, rc = 0;
    _cleanup_close_ int fd = openat(d->fd, hidden, flags, 0600);

    if (fd < 0 && errno == EEXIST) { /* the remains of a crash */
        place_clear(d, dest);
        fd = openat(d->fd, hidden, flags, 0600);
    }
    rc = fd >= 0 ? fill_stage(d, dest, fd, contents, want, look) : -errno;
    if (rc == 0 && fstat(fd, ret_staged) < 0) {
        rc = -errno;
    }
    if (rc < 0) {
        place_clear(d, dest);
        return fd >= 0 && rc == -EPERM
            ? err_set(reterr, rc,
                  "cannot give %s its owner and group: only an agent that runs as root can", dest)
            : err_because(reterr, rc, "cannot write %s%s", d->path, hidden);
    }
    return 0;
}

int place_stage(const struct place_dir *d, const char *dest, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look, struct stat *ret_staged,
    struct err *reterr)
{
    return S_ISLNK(want->mode) ? stage_link(d, dest, contents, ret_staged, reterr)
                               : stage_file(d, dest, contents, want, look, ret_staged, reterr);
}

uint64_t place_inode(const struct place_dir *d, const char *dest, bool is_hidden)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    struct stat st;

    return fstatat(d->fd, is_hidden ? hidden : name_of(dest), &st, AT_SYMLINK_NOFOLLOW) == 0
        ? (uint64_t)st.st_ino
        : 0;
}

int place_check_stage(
    const struct place_dir *d, const char *dest, const struct stat *staged, struct err *reterr)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    struct stat st = {0};

    (void)fstatat(d->fd, hidden, &st, AT_SYMLINK_NOFOLLOW);
    if ((st.st_mode & S_IFMT) == (staged->st_mode & S_IFMT) && st.st_dev == staged->st_dev &&
        st.st_ino == staged->st_ino && st.st_size == staged->st_size &&
        st.st_mtim.tv_sec == staged->st_mtim.tv_sec &&
        st.st_mtim.tv_nsec == staged->st_mtim.tv_nsec) {
        return 0;
    }
    return err_set(reterr, -ESTALE,
        "%s%s was changed before it went live (by its check?), and nobody has tested that", d->path,
        hidden);
}

/* ---- exchange ---- */

/* The owner of the directory may have put a link or a FIFO there. */
static int read_regular(int dir_fd, const char *name, struct strbuf *ret)
{
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0) {
        return -errno;
    }
    return S_ISREG(st.st_mode) ? file_read_fd(fd, PLACE_FILE_MAX, ret) : -EINVAL;
}

/* Writes bytes into an existing file, and gives it owner and mode of another file first. */
static int write_into(int dir_fd, const char *name, struct bytes b, const struct stat *as)
{
    _cleanup_close_ int fd =
        openat(dir_fd, name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int rc = fd < 0 || (fchown(fd, as->st_uid, as->st_gid) < 0 && errno != EPERM) ||
            fchmod(fd, as->st_mode & MODE_BITS) < 0
        ? -errno
        : file_write_all(fd, b);

    return rc == 0 && fdatasync(fd) < 0 ? -errno : rc;
}

/* For a file that is a mount point: containers have /etc/hosts this way. Not atomic. */
static int exchange_bytes(int dir_fd, const char *hidden, const char *name)
{
    _cleanup_strbuf_ struct strbuf a = {0}, b = {0};
    struct stat st_a, st_b;
    int rc = fstatat(dir_fd, hidden, &st_a, AT_SYMLINK_NOFOLLOW) < 0 ||
            fstatat(dir_fd, name, &st_b, AT_SYMLINK_NOFOLLOW) < 0
        ? -errno
        : read_regular(dir_fd, hidden, &a);

    rc = rc == 0 ? read_regular(dir_fd, name, &b) : rc;
    rc = rc == 0 ? write_into(dir_fd, name, strbuf_bytes(&a), &st_a) : rc;
    return rc == 0 ? write_into(dir_fd, hidden, strbuf_bytes(&b), &st_b) : rc;
}

/* The copy has the owner, the mode and the attributes of the live file. */
static int copy_aside(const struct place_dir *d, const char *dest, const char *aside)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};
    const struct file_attrs same = {(mode_t)-1, (uid_t)-1, (gid_t)-1};
    _cleanup_close_ int fd = -1;
    struct place_look look;
    int rc = place_look(d, dest, (uid_t)-1, &look, &bytes, NULL);

    if (rc < 0 || bytes.len > PLACE_FILE_MAX || !look.exists) {
        return rc < 0 ? rc : look.exists ? -EFBIG : -ENOENT;
    }
    if (!look.is_file) {
        return symlinkat(strbuf_cstr(&bytes), d->fd, aside) == 0 ? 0 : -errno;
    }
    fd = openat(d->fd, aside, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    return fd >= 0 ? fill_stage(d, dest, fd, strbuf_bytes(&bytes), &same, &look) : -errno;
}

/* For file systems without an exchange, such as NFS: the live name always has a file. Without hard
 * links, as on vfat and many FUSE file systems, a copy waits in the place of the live file. */
static int exchange_links(const struct place_dir *d, const char *dest, const char *hidden)
{
    _cleanup_free_ char *aside = xasprintf("%s-old", hidden);
    const char *name = name_of(dest);
    int rc;

    (void)unlinkat(d->fd, aside, 0);
    rc = linkat(d->fd, name, d->fd, aside, 0) == 0 ? 0 : -errno;
    if (rc == -EPERM || rc == -EOPNOTSUPP || rc == -ENOSYS || rc == -EMLINK) {
        rc = copy_aside(d, dest, aside);
    }
    if (rc == 0 &&
        (renameat(d->fd, hidden, d->fd, name) < 0 || renameat(d->fd, aside, d->fd, hidden) < 0)) {
        return -errno;
    }
    if (rc < 0) {
        (void)unlinkat(d->fd, aside, 0);
    }
    return rc;
}

/* A rename keeps the mtime, and many programs read a file only if its mtime has grown. systemd
 * compares microseconds. The kernel's own stamps move only with its ticks, and the live file may be
 * from the future. */
static void renew_mtime(int dir_fd, const char *hidden, const char *name)
{
    enum { STEP_NS = 1000, SECOND_NS = 1000 * 1000 * 1000 };
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}}, *t = &times[1];
    struct stat live;

    (void)clock_gettime(CLOCK_REALTIME, t);
    if (fstatat(dir_fd, name, &live, AT_SYMLINK_NOFOLLOW) == 0 &&
        (live.st_mtim.tv_sec > t->tv_sec ||
            (live.st_mtim.tv_sec == t->tv_sec && live.st_mtim.tv_nsec + STEP_NS > t->tv_nsec))) {
        t->tv_nsec = (live.st_mtim.tv_nsec + STEP_NS) % SECOND_NS;
        (void)__builtin_add_overflow(live.st_mtim.tv_sec, t->tv_nsec < STEP_NS ? 1 : 0, &t->tv_sec);
    }
    if (utimensat(dir_fd, hidden, times, AT_SYMLINK_NOFOLLOW) < 0 && errno == EPERM) {
        (void)utimensat(dir_fd, hidden, NULL, AT_SYMLINK_NOFOLLOW); /* needs no ownership */
    }
}

int place_exchange(
    const struct place_dir *d, const char *dest, bool leaves_file, struct err *reterr)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    const char *name = name_of(dest);
    int rc;

    if (!leaves_file) { /* a stranger's file may have the hidden name */
        return renameat(d->fd, name, d->fd, hidden) == 0
            ? 0
            : err_because(reterr, -errno, "cannot remove %s", dest);
    }
    renew_mtime(d->fd, hidden, name);
    rc = renameat2(d->fd, hidden, d->fd, name, RENAME_EXCHANGE) == 0 ? 0 : -errno;
    /* Sandboxes answer EPERM to a call that they do not know. */
    if (rc == -EINVAL || rc == -ENOSYS || rc == -EOPNOTSUPP || rc == -EPERM) {
        rc = place_inode(d, dest, true) != 0 ? exchange_links(d, dest, hidden) : -ENOENT;
    }
    if (rc == -ENOENT) { /* one of them is missing */
        if (place_inode(d, dest, true) == 0) {
            return err_set(reterr, -ENOENT, "somebody has removed %s%s, so %s stays as it is",
                d->path, hidden, dest);
        }
        rc = renameat(d->fd, hidden, d->fd, name) == 0 ? 0 : -errno;
    } else if (rc == -EBUSY || rc == -EXDEV) {
        rc = exchange_bytes(d->fd, hidden, name);
    }
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot replace %s", dest);
}

/* A mount point cannot be linked, and gets a copy for the agent's user alone. */
int place_back_up(
    const struct place_dir *d, const char *dest, const struct place_look *look, struct err *reterr)
{
    _cleanup_free_ char *name = xasprintf("%s.bak", name_of(dest));
    _cleanup_strbuf_ struct strbuf bytes = {0};
    int rc;

    (void)unlinkat(d->fd, name, 0);
    if (look->is_trusted && linkat(d->fd, name_of(dest), d->fd, name, 0) == 0) {
        return 0;
    }
    rc = read_regular(d->fd, name_of(dest), &bytes);
    return rc < 0 ? err_because(reterr, rc, "cannot read %s for its backup", dest)
                  : file_replace_at(d->fd, name, strbuf_bytes(&bytes), &file_attrs_private, reterr);
}

int place_read_hidden(const struct place_dir *d, const char *dest, struct strbuf *ret)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    int rc = read_regular(d->fd, hidden, ret);

    return rc == -ELOOP ? read_link(d->fd, hidden, ret) : rc;
}

int place_check_hidden(const struct place_dir *d, const char *dest, struct err *reterr)
{
    _cleanup_free_ char *hidden = hidden_name(dest);
    struct stat st;

    return d->fd >= 0 && fstatat(d->fd, hidden, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISDIR(st.st_mode)
        ? err_set(reterr, -EINVAL, "the directory %s%s is in the way; remove it", d->path, hidden)
        : 0;
}

void place_clear(const struct place_dir *d, const char *dest)
{
    _cleanup_free_ char *hidden = hidden_name(dest);

    (void)unlinkat(d->fd, hidden, 0);
}

int place_rewrite(const struct place_dir *d, const char *dest, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look, struct err *reterr)
{
    struct stat staged;
    int rc = place_stage(d, dest, contents, want, look, &staged, reterr);

    /* Some file systems, such as vfat and CIFS, give one owner and mode to all files. The next look
     * would find the same again, for ever. */
    bool is_useless = rc == 0 && staged.st_mode == look->st.st_mode &&
        staged.st_uid == look->st.st_uid && staged.st_gid == look->st.st_gid;

    if (rc == 0) {
        rc = is_useless ? 0 : place_exchange(d, dest, true, reterr);
        place_clear(d, dest);
    }
    return rc;
}
