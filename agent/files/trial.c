/* The mounts of a trial are in a namespace that nobody else sees. For each directory with a changed
 * file, parents first:
 *
 *   1. an overlay over the directory, if it gets a new file, loses one, or has a symbolic link in
 *      the place of a file. Its upper layer is a tmpfs, so changes in the directory stay in the
 *      trial. Mounts below the directory are put back on top, since an overlay hides them;
 *   2. a bind mount of each staged file over its destination.
 *
 * The directory may belong to a user, who could exchange a file and a link to a program of root at
 * any moment. So directories and files are opened without following links, and mounts are made on
 * what was opened. */
#include "trial.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <mntent.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "codec.h"
#include "place.h"

enum { LIST_BYTES_MAX = 64 * 1024 * 1024 }; /* 10,000 files with the longest paths */

/* Overlays are made here, while a tmpfs covers it for a moment. /proc exists wherever commands run.
 */
#define SCRATCH "/proc"
#define MERGED SCRATCH "/merged"
#define LAYERS "lowerdir=.,upperdir=" SCRATCH "/upper,workdir=" SCRATCH "/work"

struct place {
    const char *name;      /* of the file, in its directory */
    const char *staged;    /* name of the new file, in the same directory; NULL: the file is gone */
    char *directory;       /* owned; the path has no symbolic links */
    struct bytes contents; /* if `staged` is "": the file comes from memory */
    struct file_attrs attrs;
};

struct plan {
    struct strbuf list;   /* has all strings */
    struct place *places; /* owned; sorted by directory, so parents come before their children */
    size_t n;
    bool in_user_namespace;
};

_printf_(2, 3) static int fail(int rc, const char *fmt, ...)
{
    va_list ap;

    (void)fputs(TRIAL_IMPOSSIBLE_TEXT, stderr);
    va_start(ap, fmt);
    (void)vfprintf(stderr, fmt, ap);
    va_end(ap);
    (void)fprintf(stderr, ": %s\n", strerror(-rc));
    return rc;
}

/* ---- the agent's side ---- */

int trial_list(const struct trial *t)
{
    _cleanup_strbuf_ struct strbuf list = {0};
    int fd = memfd_create("decree-trial", MFD_CLOEXEC);
    int rc;

    if (fd < 0) {
        return -errno;
    }
    for (size_t i = 0; i < t->n; i++) {
        const char *staged = t->files[i].staged != NULL ? t->files[i].staged : "";

        strbuf_append(&list, t->files[i].dest, strlen(t->files[i].dest) + 1);
        strbuf_append(&list, staged, strlen(staged) + 1);
        if (strcmp(staged, TRIAL_IN_MEMORY) == 0) {
            enc_u32(&list, t->files[i].attrs.mode);
            enc_u32(&list, t->files[i].attrs.uid);
            enc_u32(&list, t->files[i].attrs.gid);
            enc_bytes(&list, t->files[i].contents);
        }
    }
    rc = file_write_all(fd, strbuf_bytes(&list));
    if (rc == 0 && lseek(fd, 0, SEEK_SET) == 0) {
        return fd;
    }
    rc = rc < 0 ? rc : -errno;
    (void)close(fd);
    return rc;
}

static int by_directory(const void *a, const void *b)
{
    return strcmp(((const struct place *)a)->directory, ((const struct place *)b)->directory);
}

/* Returns the path of the directory of dest, where no component is a symbolic link. The caller's.
 * NULL after a line on standard error. */
static char *find_directory(const char *dest)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *link = NULL;
    struct place_dir d;
    char path[PATH_MAX];
    ssize_t len;
    int rc = place_dir_open(dest, &d, &e);

    if (rc < 0) {
        (void)fail(rc, "%s", e.text);
        return NULL;
    }
    link = xasprintf("/proc/self/fd/%d", d.fd);
    len = readlink(link, path, sizeof(path));
    place_dir_close(&d);
    return xstrndup(path, (size_t)MAX(len, 0));
}

static int read_contents(struct place *f, const char **at, const char *end)
{
    struct dec d = dec_make(bytes_make(*at, (size_t)MAX(end - *at, 0)));

    f->attrs.mode = dec_u32(&d);
    f->attrs.uid = dec_u32(&d);
    f->attrs.gid = dec_u32(&d);
    f->contents = dec_bytes(&d);
    *at = (const char *)d.p;
    return d.bad ? -EINVAL : 0;
}

static int read_list(struct plan *p)
{
    int rc = file_read_fd(STDIN_FILENO, LIST_BYTES_MAX, &p->list);
    const char *at = strbuf_cstr(&p->list), *end = at + p->list.len;

    while (rc == 0 && at < end) {
        const char *staged = at + strlen(at) + 1;
        char *directory;

        if (staged >= end || at[0] != '/') {
            rc = -EINVAL;
            break;
        }
        directory = find_directory(at);
        if (directory == NULL) {
            return -EPERM;
        }
        LIST_ADD(p->places, p->n) = (struct place){.name = strrchr(at, '/') + 1,
            .staged = staged[0] != '\0' ? strrchr(staged, '/') + 1 : NULL,
            .directory = directory};
        at = staged + strlen(staged) + 1;
        if (strcmp(staged, TRIAL_IN_MEMORY) == 0) {
            rc = read_contents(&p->places[p->n - 1], &at, end);
        }
    }
    if (rc < 0) {
        return fail(rc, "the list of files on standard input");
    }
    if (p->n > 0) {
        qsort(p->places, p->n, sizeof(*p->places), by_directory);
    }
    return 0;
}

/* ---- the namespace ---- */

static int write_text(const char *path, const char *text)
{
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

    return fd >= 0 ? file_write_all(fd, bytes_str(text)) : -errno;
}

/* Users other than root may mount in a user namespace, in which they keep their ids. */
static int enter_user_namespace(void)
{
    _cleanup_free_ char *uids = xasprintf("%u %u 1", getuid(), getuid());
    _cleanup_free_ char *gids = xasprintf("%u %u 1", getgid(), getgid());
    int rc;

    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) < 0) {
        return -errno;
    }
    rc = write_text("/proc/self/setgroups", "deny");
    rc = rc == 0 ? write_text("/proc/self/uid_map", uids) : rc;
    return rc == 0 ? write_text("/proc/self/gid_map", gids) : rc;
}

static int enter_namespace(struct plan *p)
{
    int rc = unshare(CLONE_NEWNS) == 0 ? 0 : -errno;

    if (rc == -EPERM) {
        p->in_user_namespace = true;
        rc = enter_user_namespace();
    }
    if (rc == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0) {
        rc = -errno;
    }
    return rc == 0 ? 0 : fail(rc, "a mount namespace is not allowed here");
}

/* ---- mounts ---- */

static int open_plain(int directory, const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};

    return (int)syscall(SYS_openat2, directory, path, &how, sizeof(how));
}

static int copy_mount(int fd)
{
    return open_tree(fd, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
}

static int attach_mount(int mount_fd, int to)
{
    return move_mount(mount_fd, "", to, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH);
}

struct kept_mount {
    char *below; /* owned; path in the directory */
    int fd;      /* owned */
};

/* Copies the mounts below the directory, with their own mounts. */
static struct kept_mount *keep_mounts(int directory, const char *path, size_t *ret_n)
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    size_t len = strcmp(path, "/") == 0 ? 0 : strlen(path);
    struct kept_mount *list = NULL;
    const struct mntent *m;

    while (mounts != NULL && (m = getmntent(mounts)) != NULL) {
        const char *rest = m->mnt_dir + len;
        bool is_below = strncmp(m->mnt_dir, path, len) == 0 && rest[0] == '/' && rest[1] != '\0';
        _cleanup_close_ int at = is_below ? open_plain(directory, rest + 1) : -1;
        int fd = at >= 0 ? copy_mount(at) : -1;

        if (fd >= 0) {
            LIST_ADD(list, *ret_n) = (struct kept_mount){.below = xstrdup(rest + 1), .fd = fd};
        }
    }
    if (mounts != NULL) {
        (void)endmntent(mounts);
    }
    return list;
}

static void put_mounts_back(int directory, struct kept_mount *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        _cleanup_close_ int at = open_plain(directory, list[i].below);

        (void)attach_mount(list[i].fd, at);
        (void)close(list[i].fd);
        free(list[i].below);
    }
    free(list);
}

/* ---- overlays ---- */

/* Makes the overlay aside, with the working directory as its lower layer, and moves it over the
 * working directory when each file of the n places has an empty file in its place, or none. Returns
 * the overlay's directory, which is the caller's. */
static int cover_working_directory(const struct plan *p, const struct place *places, size_t n)
{
    _cleanup_close_ int merged = -1;

    if (mkdir(SCRATCH "/upper", 0755) < 0 || mkdir(SCRATCH "/work", 0755) < 0 ||
        mkdir(MERGED, 0755) < 0 ||
        mount("decree-trial", MERGED, "overlay", 0,
            p->in_user_namespace ? LAYERS ",userxattr" : LAYERS) < 0) {
        return fail(-errno, "an overlay for %s", places->directory);
    }
    merged = open(MERGED, O_PATH | O_DIRECTORY | O_CLOEXEC);
    for (size_t i = 0; i < n; i++) {
        _cleanup_close_ int fd = -1;

        if (unlinkat(merged, places[i].name, 0) < 0 && errno != ENOENT) {
            return fail(-errno, "%s/%s", places[i].directory, places[i].name);
        }
        if (places[i].staged != NULL) {
            fd = openat(merged, places[i].name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        }
    }
    if (mount(MERGED, ".", NULL, MS_MOVE, NULL) < 0) {
        return fail(-errno, "an overlay for %s", places->directory);
    }
    return TAKE_FD(merged);
}

static int cover_directory(
    const struct plan *p, int directory, const struct place *places, size_t n)
{
    struct kept_mount *kept;
    size_t n_kept = 0;
    int merged;

    if (fchdir(directory) < 0) {
        return fail(-errno, "%s", places->directory);
    }
    kept = keep_mounts(directory, places->directory, &n_kept);
    if (mount("decree-trial", SCRATCH, "tmpfs", 0, "mode=0755") < 0) {
        merged = fail(-errno, "a tmpfs");
    } else {
        merged = cover_working_directory(p, places, n);
        (void)umount2(SCRATCH, MNT_DETACH); /* the overlay keeps its layers */
    }
    put_mounts_back(merged, kept, n_kept);
    return merged;
}

/* ---- the whole ---- */

/* Covers the file with its staged file. `seen` is the directory as the command sees it. */
static int place_file(const struct place *f, int directory, int seen)
{
    _cleanup_close_ int staged = openat(directory, f->staged, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    _cleanup_close_ int name = openat(seen, f->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    _cleanup_close_ int copy = staged >= 0 ? copy_mount(staged) : -1;
    struct stat st = {0};

    if (copy < 0 || fstat(copy, &st) < 0 || !S_ISREG(st.st_mode) || attach_mount(copy, name) < 0) {
        return fail(S_ISREG(st.st_mode) || copy < 0 ? -errno : -EINVAL, "%s in the place of %s/%s",
            f->staged, f->directory, f->name);
    }
    return 0;
}

/* Stages the file in a tmpfs of its own, which lives as long as the bind mount. */
static int place_from_memory(const struct place *f, int seen)
{
    struct place staged = *f;
    _cleanup_close_ int fd = -1;
    int rc;

    if (mount("decree-trial", SCRATCH, "tmpfs", 0, "mode=0700") < 0) {
        return fail(-errno, "a tmpfs");
    }
    staged.staged = SCRATCH "/staged";
    fd = open(staged.staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    rc = fd >= 0 ? file_write_all(fd, f->contents) : -errno;
    if (rc == 0 &&
        ((geteuid() == 0 && fchown(fd, f->attrs.uid, f->attrs.gid) < 0) ||
            fchmod(fd, f->attrs.mode) < 0)) {
        rc = -errno;
    }
    rc = rc == 0 ? place_file(&staged, AT_FDCWD, seen) : fail(rc, "%s/%s", f->directory, f->name);
    (void)umount2(SCRATCH, MNT_DETACH);
    return rc;
}

static bool needs_overlay(int directory, const struct place *f)
{
    struct stat st;

    return f->staged == NULL || fstatat(directory, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISREG(st.st_mode);
}

/* Places the n files of a directory. */
static int place_files(const struct plan *p, const struct place *places, size_t n)
{
    _cleanup_close_ int directory = open_plain(AT_FDCWD, places->directory), merged = -1;
    bool is_covered = false;
    int rc = directory < 0 ? fail(-errno, "%s", places->directory) : 0;

    for (size_t i = 0; i < n && rc == 0; i++) {
        is_covered = is_covered || needs_overlay(directory, &places[i]);
    }
    if (rc == 0 && is_covered) {
        merged = cover_directory(p, directory, places, n);
        rc = MIN(merged, 0);
    }
    for (size_t i = 0; i < n && rc == 0; i++) {
        if (places[i].staged != NULL && places[i].staged[0] == '\0') {
            rc = place_from_memory(&places[i], is_covered ? merged : directory);
        } else if (places[i].staged != NULL) {
            rc = place_file(&places[i], directory, is_covered ? merged : directory);
        }
    }
    return rc;
}

static int place_all(const struct plan *p)
{
    int rc = 0;

    for (size_t i = 0, n; i < p->n && rc == 0; i += n) {
        for (n = 1; i + n < p->n && by_directory(&p->places[i], &p->places[i + n]) == 0; n++) {}
        rc = place_files(p, &p->places[i], n);
    }
    return rc;
}

static int prepare(void)
{
    _cleanup_close_ int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    char directory[PATH_MAX];
    bool has_directory = getcwd(directory, sizeof(directory)) != NULL;
    struct plan p = {0};
    int rc = read_list(&p);

    rc = rc == 0 ? enter_namespace(&p) : rc;
    rc = rc == 0 ? place_all(&p) : rc;
    for (size_t i = 0; i < p.n; i++) {
        free(p.places[i].directory);
    }
    free(p.places);
    strbuf_deinit(&p.list);
    if (rc == 0 && has_directory && chdir(directory) < 0) {
        rc = fail(-errno, "%s", directory);
    }
    if (rc == 0 && dup2(null, STDIN_FILENO) < 0) {
        rc = fail(-errno, "/dev/null");
    }
    return rc;
}

int trial_main(char **argv)
{
    decree_assert(strcmp(argv[1], TRIAL_WORD) == 0);
    if (argv[2] == NULL || prepare() < 0) {
        return TRIAL_IMPOSSIBLE;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* without the agent, nobody needs the check */
    (void)execvp(argv[2], &argv[2]);
    (void)fprintf(stderr, "%s: %s\n", argv[2], strerror(errno));
    return errno == ENOENT ? 127 : 126;
}
