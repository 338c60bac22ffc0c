#include "place.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "file_meta.h"
#include "path_follow.h"
#include "file_digest.h"
#include "shell_word.h"

enum {
    MODE_DEFAULT = 0644,
    MODE_BITS = 0777, /* set-id bits have no place on a configuration file */
};

const char *place_name(const char *dest)
{
    return strrchr(dest, '/') + 1;
}

char *place_hidden_name(const char *dest)
{
    return xasprintf(".%s.decree-stage", place_name(dest));
}

char *place_stage_path(const char *dest)
{
    _cleanup_free_ char *hidden = place_hidden_name(dest);

    return xasprintf("%.*s%s", (int)(place_name(dest) - dest), dest, hidden);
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
    _cleanup_free_ char *path = xstrndup(dest, (size_t)(place_name(dest) - dest));
    struct stat st;

    *ret = (struct place_dir){.fd = open_without_links(path)};
    if (ret->fd < 0) {
        _cleanup_free_ char *plain = NULL, *word = NULL;
        int rc = errno == ENOENT ? -ENOENT : path_follow(path, 0, check_link, &plain, reterr);

        if (rc == -ENOENT) {
            word = shell_word(path);
            return err_set(reterr, rc,
                "the directory %s does not exist. Fix dest, set mkdir = yes, create it with a "
                "setup, or run on its host: mkdir -p %s",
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
        ((st.st_mode & S_IWGRP) != 0 && fgetxattr(ret->fd, FILE_META_ACCESS_LIST, NULL, 0) > 0);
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

bool place_is_beside(const char *a, const char *b)
{
    size_t len = (size_t)(place_name(a) - a);

    return (size_t)(place_name(b) - b) == len && memcmp(a, b, len) == 0;
}

bool place_dir_has(const struct place_dir *d, const char *dest)
{
    return d->fd >= 0 && d->path != NULL && place_is_beside(d->path, dest);
}

int place_dir_visit(struct place_dir *d, const char *dest, struct err *reterr)
{
    if (place_dir_has(d, dest)) {
        return 0;
    }
    place_dir_close(d);
    return place_dir_open(dest, d, reterr);
}

int place_dir_visit_any(struct place_dir *d, const char *dest, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int rc = place_dir_visit(d, dest, &e);

    if (rc == -ENOENT) {
        d->path = xstrndup(dest, (size_t)(place_name(dest) - dest));
        return 0;
    }
    return rc == 0 ? 0 : err_set(reterr, rc, "%s", e.text);
}

bool place_is_users_fault(int rc)
{
    static const int errors[] = {ELOOP, ENOTDIR, EISDIR, ENOENT, EPERM, EINVAL, ENXIO, EFBIG};

    for (size_t i = 0; i < ARRAY_SIZE(errors); i++) {
        if (rc == -errors[i]) {
            return true;
        }
    }
    return false;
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
        : openat(d->fd, place_name(dest), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int rc;

    *ret = (struct place_look){.digest = DIGEST_OF_NO_FILE};
    if (d->fd < 0) {
        return 0;
    }
    if (fd < 0) {
        rc = errno == ENOENT || errno == ELOOP
            ? 0
            : err_because(reterr, -errno, "cannot read %s", dest);
        ret->exists = fstatat(d->fd, place_name(dest), &ret->st, AT_SYMLINK_NOFOLLOW) == 0;
        if (ret->exists) {
            (void)read_link(d->fd, place_name(dest), ret_bytes);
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
    ret_bytes->len = MIN(ret_bytes->len, (size_t)PLACE_DIGESTED_MAX);
    ret->exists = ret->is_file = true;
    ret->ino = ret->st.st_ino;
    ret->is_trusted = is_owner_trusted(d, ret->st.st_uid, owner);
    ret->digest = digest_of(strbuf_bytes(ret_bytes));
    ret->lines = count_lines(strbuf_bytes(ret_bytes));
    return 0;
}

void place_look_again(const struct place_dir *d, int fd, uid_t owner, struct place_look *look)
{
    look->exists = fd >= 0 && fstat(fd, &look->st) == 0;
    look->is_file = look->exists && S_ISREG(look->st.st_mode);
    look->is_trusted = look->exists && is_owner_trusted(d, look->st.st_uid, owner);
    look->ino = look->exists ? look->st.st_ino : 0;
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

/* ---- files beside the live file ---- */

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

/* A mount point cannot be linked, and gets a copy for the agent's user alone. */
int place_back_up(
    const struct place_dir *d, const char *dest, const struct place_look *look, struct err *reterr)
{
    _cleanup_free_ char *name = xasprintf("%s.bak", place_name(dest));
    _cleanup_strbuf_ struct strbuf bytes = {0};
    int rc;

    (void)unlinkat(d->fd, name, 0);
    if (look->is_trusted && linkat(d->fd, place_name(dest), d->fd, name, 0) == 0) {
        return 0;
    }
    rc = read_regular(d->fd, place_name(dest), &bytes);
    return rc < 0 ? err_because(reterr, rc, "cannot read %s for its backup", dest)
                  : file_replace_at(d->fd, name, strbuf_bytes(&bytes), &file_attrs_private, reterr);
}

int place_check_hidden(const struct place_dir *d, const char *dest, struct err *reterr)
{
    _cleanup_free_ char *hidden = place_hidden_name(dest);
    struct stat st;

    return d->fd >= 0 && fstatat(d->fd, hidden, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISDIR(st.st_mode)
        ? err_set(reterr, -EINVAL, "the directory %s%s is in the way; remove it", d->path, hidden)
        : 0;
}

void place_clear(const struct place_dir *d, const char *dest)
{
    _cleanup_free_ char *hidden = place_hidden_name(dest);

    (void)unlinkat(d->fd, hidden, 0);
}
