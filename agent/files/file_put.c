/* A batch of files takes three passes, so that the disk commits once, and the files change at
 * nearly the same moment:
 *
 *   1. write a draft of each file, with O_TMPFILE;
 *   2. sync the drafts;
 *   3. give each draft its name.
 *
 * linkat cannot replace a file, and programs that watch a directory wait for a rename. So a draft
 * has the hidden name between a linkat and a rename. Without O_TMPFILE, as on NFS, it has that name
 * from the start. */
#include "file_put.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <time.h>

#include "file_copy.h"
#include "log.h"

enum { BATCH_MAX = 128 };

static atomic_uint n_puts_begun, n_puts_ended;

struct draft {
    const struct file_wish *wish;
    int fd; /* owned; -1: none */
    bool has_hidden_name;
};

struct writer {
    struct place_dir dir; /* of the last file */
    enum file_overwrite how;
};

/* ---- contents ---- */

static int open_copy(const struct file_wish *w)
{
    return openat(w->copy_dir, w->copy, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
}

static int write_contents(int fd, const struct file_wish *w)
{
    _cleanup_close_ int from = -1;

    if (w->copy == NULL) {
        return file_write_all(fd, w->contents);
    }
    from = open_copy(w);
    return from >= 0 ? file_copy_bytes(from, fd, NULL) : -errno;
}

/* Many programs read a file only if its mtime has grown. systemd compares microseconds. The
 * kernel's own stamps move only with its ticks, and the live file may be from the future. */
static struct timespec next_mtime(const struct place_dir *d, const char *dest)
{
    enum { STEP_NS = 1000, SECOND_NS = 1000 * 1000 * 1000 };
    struct timespec now, next;
    struct stat live;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (fstatat(d->fd, place_name(dest), &live, AT_SYMLINK_NOFOLLOW) < 0) {
        return now;
    }
    next.tv_nsec = (live.st_mtim.tv_nsec + STEP_NS) % SECOND_NS;
    (void)ckd_add(&next.tv_sec, live.st_mtim.tv_sec, next.tv_nsec < STEP_NS ? 1 : 0);
    if (next.tv_sec != now.tv_sec) {
        return next.tv_sec > now.tv_sec ? next : now;
    }
    return next.tv_nsec > now.tv_nsec ? next : now;
}

/* The owner of a file with a name could write a program of its own into it, just before the file
 * gets its set-id bits. */
static bool may_have_privileges(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && (st.st_nlink == 0 || st.st_uid == 0 || st.st_uid == geteuid());
}

/* Follows the last write. `access` is the result of file_meta_set_access. */
static int finish(int fd, const struct place_dir *d, const struct file_wish *w, int access)
{
    const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, next_mtime(d, w->dest)};
    int rc = 0;

    if (file_meta_has_privileges(w->meta)) {
        rc = may_have_privileges(fd) ? file_meta_set_privileges(fd, w->meta) : FILE_META_PARTIAL;
    }
    if (rc < 0) {
        return rc;
    }
    if (w->is_exact && (access == FILE_META_PARTIAL || rc == FILE_META_PARTIAL)) {
        log_warn(
            "restored a file, but may not give it all of its former attributes file=%s", w->dest);
    }
    (void)futimens(fd, times);
    return 0;
}

static int fill(int fd, const struct place_dir *d, const struct file_wish *w)
{
    const int access = file_meta_set_access(fd, w->meta);
    const int rc = access < 0 ? access : write_contents(fd, w);

    if (rc < 0) {
        return rc;
    }
    return finish(fd, d, w, access);
}

/* ---- drafts ---- */

static int write_hidden_link(const struct place_dir *d, const struct file_wish *w)
{
    _cleanup_free_ char *hidden = place_hidden_name(w->dest);
    _cleanup_strbuf_ struct strbuf target = {0};
    _cleanup_close_ int fd = -1;
    const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, next_mtime(d, w->dest)};
    int rc = w->copy != NULL ? file_read_at(w->copy_dir, w->copy, PATH_MAX, &target, NULL) : 0;
    struct stat st;

    if (rc < 0) {
        return rc;
    }
    strbuf_append_bytes(&target, w->contents);
    if (symlinkat(strbuf_cstr(&target), d->fd, hidden) < 0) {
        return -errno;
    }
    (void)utimensat(d->fd, hidden, times, AT_SYMLINK_NOFOLLOW);
    /* The owner of the directory may have put a hard link to a file of root there by now. */
    fd = openat(d->fd, hidden, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0 || !S_ISLNK(st.st_mode)) {
        return -ESTALE;
    }
    rc = w->meta->is_complete ? file_meta_set_access(fd, w->meta) : 0;
    return MIN(rc, 0);
}

static int write_hidden(struct draft *draft, const struct place_dir *d)
{
    const struct file_wish *w = draft->wish;
    _cleanup_free_ char *hidden = place_hidden_name(w->dest);

    cleanup_close_(&draft->fd);
    place_clear(d, w->dest);
    draft->has_hidden_name = true;
    if (S_ISLNK(w->meta->attrs.mode)) {
        return write_hidden_link(d, w);
    }
    draft->fd = openat(d->fd, hidden, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    return draft->fd >= 0 ? fill(draft->fd, d, w) : -errno;
}

static bool is_full(int rc)
{
    return rc == -ENOSPC || rc == -EDQUOT;
}

/* A link needs no sync, and so it is made in the last pass. */
static int write_draft(struct draft *draft, const struct place_dir *d)
{
    const struct file_wish *w = draft->wish;
    int rc;

    if (w->meta == NULL || S_ISLNK(w->meta->attrs.mode)) {
        return 0;
    }
    draft->fd = openat(d->fd, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    rc = draft->fd >= 0 ? fill(draft->fd, d, w) : write_hidden(draft, d);
    if (rc == 0) {
        (void)sync_file_range(draft->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    }
    return rc;
}

/* AT_EMPTY_PATH would need CAP_DAC_READ_SEARCH (linkat(2)). */
static int link_draft(const struct draft *draft, const struct place_dir *d, const char *name)
{
    _cleanup_free_ char *path = xasprintf("/proc/self/fd/%d", draft->fd);

    return linkat(AT_FDCWD, path, d->fd, name, AT_SYMLINK_FOLLOW) == 0 ? 0 : -errno;
}

/* Without /proc, or in a sandbox that forbids links, the file is written once more. */
static int give_hidden_name(struct draft *draft, const struct place_dir *d)
{
    _cleanup_free_ char *hidden = place_hidden_name(draft->wish->dest);
    int rc;

    if (draft->fd >= 0 && link_draft(draft, d, hidden) == 0) {
        draft->has_hidden_name = true;
        return 0;
    }
    rc = write_hidden(draft, d);
    if (rc == 0 && draft->fd >= 0 && fdatasync(draft->fd) < 0) {
        return -errno;
    }
    return rc;
}

static bool is_useless(const struct draft *draft)
{
    const struct stat *like = draft->wish->unless_like;
    struct stat st;

    if (like == NULL || fstat(draft->fd, &st) < 0) {
        return false;
    }
    return st.st_mode == like->st_mode && st.st_uid == like->st_uid && st.st_gid == like->st_gid;
}

static int install(struct draft *draft, const struct place_dir *d)
{
    const char *name = place_name(draft->wish->dest);
    _cleanup_free_ char *hidden = place_hidden_name(draft->wish->dest);

    if (!draft->has_hidden_name) {
        place_clear(d, draft->wish->dest); /* a leftover, or the file of a stranger */
    }
    if (draft->wish->meta == NULL) {
        return unlinkat(d->fd, name, 0) == 0 || errno == ENOENT ? 0 : -errno;
    }
    if (is_useless(draft)) {
        return 0;
    }
    if (!draft->has_hidden_name) {
        const int rc = give_hidden_name(draft, d);

        if (rc < 0) {
            return rc;
        }
    }
    if (renameat(d->fd, hidden, d->fd, name) < 0) {
        return errno == EXDEV ? -EBUSY : -errno;
    }
    draft->has_hidden_name = false;
    return 0;
}

static void drop_draft(struct draft *draft, struct writer *writer)
{
    const char *dest = draft->wish->dest;

    cleanup_close_(&draft->fd);
    if (draft->has_hidden_name && place_dir_visit(&writer->dir, dest, NULL) == 0) {
        place_clear(&writer->dir, dest);
    }
    draft->has_hidden_name = false;
}

/* ---- writing in place ---- */

/* On other file systems, such as btrfs, even an overwritten block needs new room. */
static bool reuses_blocks(int fd)
{
    struct statfs fs;

    if (fstatfs(fd, &fs) < 0) {
        return false;
    }
    return fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC ||
        fs.f_type == TMPFS_MAGIC;
}

/* A second link may be the name of a file of root. And whoever has opened the present file will
 * read the new contents through that descriptor. */
static bool is_safe_to_reuse(const struct stat *present, const struct file_wish *w)
{
    const struct file_attrs *wanted = &w->meta->attrs;

    if (present->st_nlink > 1 || present->st_uid != wanted->uid || present->st_gid != wanted->gid) {
        return false;
    }
    return (present->st_mode & ~wanted->mode & (S_IRWXG | S_IRWXO)) == 0;
}

static off_t size_of(const struct file_wish *w)
{
    struct stat st;

    if (w->copy == NULL) {
        return (off_t)w->contents.len;
    }
    return fstatat(w->copy_dir, w->copy, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st.st_size : 0;
}

static int reserve_room(int fd, const struct stat *present, off_t size)
{
    int rc;

    if (size == 0 || fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, size) == 0) {
        return 0;
    }
    rc = -errno;
    if (!is_full(rc)) {
        return 0; /* the file system cannot reserve room; a failed write is rolled back */
    }
    (void)!ftruncate(fd, present->st_size); /* frees the part that was reserved */
    return rc;
}

static int overwrite(const struct place_dir *d, const struct file_wish *w, int cause)
{
    _cleanup_close_ int fd =
        openat(d->fd, place_name(w->dest), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct file_meta private = *w->meta;
    const off_t size = size_of(w);
    struct stat st;
    int access, rc;

    if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode)) {
        return fd < 0 && cause == -EBUSY ? -errno : cause;
    }
    if (is_full(cause) && !(is_safe_to_reuse(&st, w) && reuses_blocks(fd))) {
        return cause;
    }
    rc = reserve_room(fd, &st, size);
    if (rc < 0) {
        return rc;
    }
    /* While the file has bytes of both versions, it has only the permissions of both. */
    private.attrs.mode &= st.st_mode;
    (void)fremovexattr(fd, "security.ima");
    access = file_meta_set_access(fd, &private);
    rc = access < 0 ? access : write_contents(fd, w);
    if (rc < 0) {
        return rc;
    }
    if (ftruncate(fd, size) < 0 || fchmod(fd, w->meta->attrs.mode & ACCESSPERMS) < 0) {
        return -errno;
    }
    rc = finish(fd, d, w, access);
    if (rc != 0) {
        return rc;
    }
    return fdatasync(fd) < 0 ? -errno : 0;
}

static bool may_overwrite(const struct writer *writer, const struct file_wish *w, int cause)
{
    if (w->meta == NULL || S_ISLNK(w->meta->attrs.mode)) {
        return false;
    }
    if (cause == -EBUSY) {
        return writer->how != OVERWRITE_NEVER;
    }
    return is_full(cause) && writer->how == OVERWRITE_IF_FULL;
}

/* ---- batches ---- */

static int describe(const struct file_wish *w, int rc, struct err *reterr)
{
    if (w->meta == NULL) {
        return err_because(reterr, rc, "cannot remove %s", w->dest);
    }
    if (rc == -EPERM && w->meta->needs_owner && geteuid() != 0) {
        return err_set(reterr, rc,
            "cannot give %s its owner and group: only an agent that runs as root can", w->dest);
    }
    return err_because(reterr, rc, "cannot write %s", w->dest);
}

static int sync_draft(struct draft *draft, const struct place_dir *d)
{
    (void)d;
    return draft->fd < 0 || fdatasync(draft->fd) == 0 ? 0 : -errno;
}

typedef int pass_fn(struct draft *draft, const struct place_dir *d);

/* A draft loses its wish when the file is written in place. */
static int run_pass(struct writer *writer, struct draft *draft, pass_fn *pass, struct err *reterr)
{
    const struct file_wish *w = draft->wish;
    int rc = place_dir_visit(&writer->dir, w->dest, reterr);

    if (rc < 0) {
        return rc;
    }
    rc = pass(draft, &writer->dir);
    if (rc < 0 && may_overwrite(writer, w, rc)) {
        drop_draft(draft, writer);
        draft->wish = NULL;
        rc = overwrite(&writer->dir, w, rc);
    }
    return rc < 0 ? describe(w, rc, reterr) : 0;
}

static int put_batch(
    struct writer *writer, const struct file_wish *wishes, size_t n, struct err *reterr)
{
    static pass_fn *const passes[] = {write_draft, sync_draft, install};
    struct draft drafts[BATCH_MAX];
    int rc = 0;

    for (size_t i = 0; i < n; i++) {
        drafts[i] = (struct draft){.wish = &wishes[i], .fd = -1};
    }
    for (size_t pass = 0; pass < ARRAY_SIZE(passes); pass++) {
        for (size_t i = 0; i < n && rc == 0; i++) {
            rc = drafts[i].wish != NULL ? run_pass(writer, &drafts[i], passes[pass], reterr) : 0;
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (drafts[i].wish != NULL) {
            drop_draft(&drafts[i], writer);
        }
    }
    return rc;
}

static int sync_directories(
    struct writer *writer, const struct file_wish *wishes, size_t n, struct err *reterr)
{
    for (size_t i = 0; i < n; i++) {
        int rc;

        if (i > 0 && place_dir_has(&writer->dir, wishes[i].dest)) {
            continue;
        }
        rc = place_dir_visit(&writer->dir, wishes[i].dest, reterr);
        if (rc < 0) {
            return rc;
        }
        rc = dir_sync_fd(writer->dir.fd);
        if (rc < 0) {
            return err_because(reterr, rc, "cannot sync the directory %s", writer->dir.path);
        }
    }
    return 0;
}

/* Each draft holds a descriptor. The four worker threads together take at most half of the limit.
 */
static size_t batch_size(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) < 0) {
        return 1;
    }
    return (size_t)MAX(MIN(limit.rlim_cur / 8, (rlim_t)BATCH_MAX), (rlim_t)1);
}

int file_put(const struct file_wish *wishes, size_t n, enum file_overwrite how, struct err *reterr)
{
    const size_t batch = batch_size();
    struct writer writer = {.dir.fd = -1, .how = how};
    int rc = 0;

    n_puts_begun += n > 0;
    for (size_t at = 0; at < n && rc == 0; at += batch) {
        rc = put_batch(&writer, wishes + at, MIN(n - at, batch), reterr);
    }
    n_puts_ended += n > 0;
    if (rc == 0) {
        rc = sync_directories(&writer, wishes, n, reterr);
    }
    place_dir_close(&writer.dir);
    return rc;
}

unsigned file_put_mark(void)
{
    return n_puts_ended;
}

bool file_put_has_run_since(unsigned mark)
{
    return n_puts_begun != mark;
}

int file_put_hidden(const struct file_wish *wish, struct err *reterr)
{
    struct writer writer = {.dir.fd = -1, .how = OVERWRITE_NEVER};
    struct draft draft = {.wish = wish, .fd = -1};
    const int rc = run_pass(&writer, &draft, write_hidden, reterr);

    cleanup_close_(&draft.fd);
    place_dir_close(&writer.dir);
    return rc;
}
