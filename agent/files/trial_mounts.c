/* For each directory with a changed file, parents first:
 *
 *   1. a cover, if the directory gets a new file, loses a file, or has a symbolic link in the place
 *      of a file. The cover is an overlay with a tmpfs on top. An overlay hides mounts and
 *      disconnects sockets and FIFOs, and Linux stacks only two overlays. So these entries and all
 *      subdirectories are bound into the cover. Without overlays, all entries are;
 *   2. a bind mount of each new file over its destination. A base writes its files into the cover
 *      instead, and covers a directory with many changed files for this purpose.
 *
 * The directory may belong to a user, who could exchange a file and a link to a program of root at
 * any moment. So everything is opened without following links, and mounted by its descriptor: the
 * working directory is /proc/self/fd. That needs only mount(2), which each kernel has. */
#include "trial_mounts.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

#include "file_copy.h"

/* Covers are made here, while a tmpfs hides it. /proc exists wherever commands run. */
#define SCRATCH "/proc"

/* A cover costs a mount for each subdirectory, so it pays only for several files. */
constexpr size_t BOUND_FILES_MAX = 4;

struct mounter {
    enum trial_layer layer;
    bool in_user_namespace;
    unsigned n_scratch; /* directories in the tmpfs; 0: it is not mounted */
};

struct directory {
    const struct trial_place *places;
    size_t n;
    int fd;    /* owned; as the host has it */
    int cover; /* owned; -1: none */
    bool is_overlay;
};

/* ---- descriptors ---- */

static int open_entry(int directory, const char *name)
{
    return openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

static int mount_fd(int from, int to, unsigned long flags)
{
    _cleanup_free_ char *source = xasprintf("%d", from), *target = xasprintf("%d", to);

    return mount(source, target, NULL, flags, NULL) == 0 ? 0 : -errno;
}

static int bind_entry(int from, int directory, const char *name)
{
    _cleanup_close_ int to = open_entry(directory, name);

    return to >= 0 ? mount_fd(from, to, MS_BIND | MS_REC) : -errno;
}

static int make_empty_file(int directory, const char *name)
{
    _cleanup_close_ int fd = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    return fd >= 0 ? 0 : -errno;
}

/* Returns the descriptor of a new directory, or -1 with errno. */
static int make_directory(int parent, const char *name)
{
    return mkdirat(parent, name, 0700) == 0 ? openat(parent, name, O_RDONLY | O_CLOEXEC) : -1;
}

/* The same in the tmpfs. */
static int make_scratch(struct mounter *m)
{
    _cleanup_free_ char *path = xasprintf(SCRATCH "/%u", m->n_scratch);

    if (m->n_scratch++ == 0 && mount("decree-trial", SCRATCH, "tmpfs", 0, "mode=0700") < 0) {
        return -1;
    }
    return make_directory(AT_FDCWD, path);
}

/* ---- the host's entries in a cover ---- */

static bool is_changed(const struct directory *d, const char *name)
{
    for (size_t i = 0; i < d->n; i++) {
        if (strcmp(d->places[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static int copy_link(int link, const struct stat *st, int directory, const char *name)
{
    char target[PATH_MAX + 1] = "";

    if (readlinkat(link, "", target, PATH_MAX) < 0 || symlinkat(target, directory, name) < 0) {
        return -errno;
    }
    /* EINVAL: a user namespace has no other users. */
    return fchownat(directory, name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW) == 0 ||
            errno == EINVAL
        ? 0
        : -errno;
}

static int show_entry(const struct directory *d, const char *name)
{
    _cleanup_close_ int fd = -1;
    struct stat st;
    int rc = 0;

    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || is_changed(d, name)) {
        return 0;
    }
    fd = open_entry(d->fd, name);
    if (fd < 0 || fstat(fd, &st) < 0) {
        return errno == ENOENT ? 0 : -errno;
    }
    if (S_ISLNK(st.st_mode)) {
        return d->is_overlay ? 0 : copy_link(fd, &st, d->cover, name);
    }
    if (!d->is_overlay && S_ISDIR(st.st_mode)) {
        rc = mkdirat(d->cover, name, 0700) == 0 ? 0 : -errno;
    } else if (!d->is_overlay) {
        rc = make_empty_file(d->cover, name);
    }
    if (rc == 0) {
        rc = bind_entry(fd, d->cover, name);
    }
    return rc == -ENOENT ? 0 : rc; /* the host has just removed the entry */
}

static int show_entries(const struct directory *d)
{
    DIR *list = fdopendir(openat(d->fd, ".", O_RDONLY | O_CLOEXEC));
    const struct dirent *e;
    int rc = 0;

    if (list == NULL) {
        return -errno;
    }
    while (rc == 0 && (e = readdir(list)) != NULL) {
        if (!d->is_overlay || (e->d_type != DT_REG && e->d_type != DT_LNK)) {
            rc = show_entry(d, e->d_name);
        }
    }
    (void)closedir(list);
    return rc;
}

/* A regular file may be a mount point: containers have /etc/hosts this way. */
static int show_mounted_files(const struct directory *d)
{
    _cleanup_free_ char *prefix = xasprintf("%s/", d->places->directory);
    FILE *mounts = setmntent("../mounts", "re");
    size_t len = strlen(prefix);
    const struct mntent *m;
    struct stat st;
    int rc = 0;

    if (mounts == NULL) {
        return -errno;
    }
    while (rc == 0 && (m = getmntent(mounts)) != NULL) {
        if (strncmp(m->mnt_dir, prefix, len) == 0 && strchr(m->mnt_dir + len, '/') == NULL &&
            fstatat(d->cover, m->mnt_dir + len, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(st.st_mode)) {
            rc = show_entry(d, m->mnt_dir + len);
        }
    }
    (void)endmntent(mounts);
    return rc;
}

/* ---- covers ---- */

/* A user namespace knows only the agent's user, and cannot name another owner. */
static int copy_attributes(const struct mounter *m, int from, int to)
{
    _cleanup_(file_meta_deinit) struct file_meta meta = {0};
    int rc = file_meta_read(from, &meta);

    if (rc < 0) {
        return rc;
    }
    meta.needs_owner = true;
    rc = file_meta_set_access(to, &meta);
    if (rc < 0 && !m->in_user_namespace) {
        return rc;
    }
    return fchmod(to, meta.attrs.mode & ALLPERMS) == 0 ? 0 : -errno;
}

/* Mounts the cover in the tmpfs. The root of an overlay has the attributes of its upper layer
 * (overlayfs.rst in the documentation of Linux, "Directories"). */
static int open_cover(struct mounter *m, struct directory *d)
{
    _cleanup_close_ int top = make_scratch(m);
    _cleanup_close_ int work = top >= 0 ? make_directory(top, "work") : -1;
    _cleanup_close_ int upper = work >= 0 ? make_directory(top, "upper") : -1;
    _cleanup_free_ char *target = NULL, *layers = NULL;
    struct statvfs fs;
    int rc;

    if (upper < 0 || mkdirat(top, "cover", 0700) < 0 || fstatvfs(d->fd, &fs) < 0) {
        return -errno;
    }
    rc = copy_attributes(m, d->fd, upper);
    if (rc < 0) {
        return rc;
    }
    target = xasprintf("%d/cover", top);
    layers = xasprintf("lowerdir=%d,upperdir=%d,workdir=%d%s", d->fd, upper, work,
        m->in_user_namespace ? ",userxattr" : "");
    d->is_overlay = /* ST_NOSUID and ST_NOEXEC have the same values */
        mount("decree-trial", target, "overlay", fs.f_flag & (MS_NOSUID | MS_NOEXEC), layers) == 0;
    rc = d->is_overlay ? 0 : bind_entry(upper, top, "cover");
    d->cover = open_entry(top, "cover");
    return d->cover >= 0 ? rc : -errno;
}

static const char *last_name(const struct trial_place *f)
{
    return strchr(f->name, '/') != NULL ? strrchr(f->name, '/') + 1 : f->name;
}

static bool is_link(const struct trial_place *f)
{
    return !f->file.is_gone && S_ISLNK(f->file.attrs.mode);
}

/* The name may begin with directories that are missing. Only the cover gets them. */
static int make_parents(const struct mounter *m, int cover, const struct trial_place *f)
{
    const size_t skipped = (size_t)(f->name - f->file.dest);
    struct dir_attrs dirs = f->file.dirs;

    dirs.from -= MIN(dirs.from, skipped);
    if (m->in_user_namespace) {
        dirs.attrs.uid = (uid_t)-1;
        dirs.attrs.gid = (gid_t)-1;
    }
    return place_make_parents(cover, f->name, &dirs);
}

/* The tmpfs or a user namespace may not allow each attribute, and the check then runs without. */
static void inherit_attributes(int fd, const struct directory *d, const struct trial_place *f)
{
    _cleanup_(live_file_close) struct live_file live = {.fd = -1};
    _cleanup_(file_meta_deinit) struct file_meta meta = {0};

    if (f->file.inherits && live_file_open(d->fd, f->name, &live) == 0 && live.fd >= 0) {
        meta = file_meta_derive(&live.meta, &f->file.attrs);
        (void)file_meta_set_access(fd, &meta);
    }
}

/* Returns the descriptor of the new file, or -1 with errno. */
static int write_file(
    int parent, const char *name, const struct directory *d, const struct trial_place *f)
{
    _cleanup_close_ int fd = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const struct file_attrs *attrs = &f->file.attrs;

    if (fd < 0 || file_write_all(fd, f->file.contents) < 0) {
        return -1;
    }
    inherit_attributes(fd, d, f);
    if ((geteuid() == 0 && fchown(fd, attrs->uid, attrs->gid) < 0) || fchmod(fd, attrs->mode) < 0) {
        return -1;
    }
    return TAKE_FD(fd);
}

static bool needs_own_mount(
    const struct mounter *m, const struct directory *d, const struct trial_place *f)
{
    if (f->file.is_gone || is_link(f)) {
        return false;
    }
    return m->layer == TRIAL_OWN || d->cover < 0 || f->file.source != NULL;
}

static int cover_file(
    const struct mounter *m, const struct directory *d, const struct trial_place *f)
{
    _cleanup_close_ int parent = make_parents(m, d->cover, f);

    if (parent < 0) {
        return parent;
    }
    if (unlinkat(parent, last_name(f), 0) < 0 && errno != ENOENT) {
        return -errno;
    }
    if (is_link(f)) {
        _cleanup_free_ char *target =
            xstrndup((const char *)f->file.contents.data, f->file.contents.len);

        return symlinkat(target, parent, last_name(f)) == 0 ? 0 : -errno;
    }
    if (needs_own_mount(m, d, f)) {
        return make_empty_file(parent, last_name(f));
    }
    if (!f->file.is_gone) {
        _cleanup_close_ int fd = write_file(parent, last_name(f), d, f);

        return fd >= 0 ? 0 : -errno;
    }
    return 0;
}

/* The files come first. Afterwards a path may lead through a bound subdirectory to the host. */
static int cover_directory(struct mounter *m, struct directory *d)
{
    /* No path leads into a mount on top of the root directory. */
    int rc = strcmp(d->places->directory, "/") == 0 ? -EOPNOTSUPP : open_cover(m, d);

    for (size_t i = 0; i < d->n && rc == 0; i++) {
        rc = cover_file(m, d, &d->places[i]);
    }
    if (rc == 0 && d->is_overlay) {
        rc = show_mounted_files(d);
    }
    if (rc != 0) {
        return rc;
    }
    rc = show_entries(d);
    if (rc != 0) {
        return rc;
    }
    return mount_fd(d->cover, d->fd, MS_MOVE);
}

/* A base has mostly made the entries already. */
static bool has_entry(const struct directory *d, const struct trial_place *f)
{
    char target[PATH_MAX];
    struct stat st;

    if (fstatat(d->fd, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
        return f->file.is_gone && errno == ENOENT;
    }
    if (is_link(f)) {
        const ssize_t len = readlinkat(d->fd, f->name, target, sizeof(target));

        return len > 0 && bytes_eq(bytes_make(target, (size_t)len), f->file.contents);
    }
    return !f->file.is_gone && S_ISREG(st.st_mode);
}

static bool needs_cover(const struct mounter *m, const struct directory *d)
{
    if (m->layer == TRIAL_BASE && d->n > BOUND_FILES_MAX &&
        strcmp(d->places->directory, "/") != 0) {
        return true;
    }
    for (const struct trial_place *f = d->places; f < d->places + d->n; f++) {
        if (!has_entry(d, f)) {
            return true;
        }
    }
    return false;
}

/* ---- files ---- */

/* Returns the descriptor of the file in the tmpfs, or -1 with errno. The file's directory there
 * passes on its group and its default access list, as the real directory would. */
static int write_to_memory(
    struct mounter *m, const struct directory *d, int parent, const struct trial_place *f)
{
    _cleanup_close_ int top = make_scratch(m);

    if (top < 0) {
        return -1;
    }
    (void)copy_attributes(m, parent, top);
    return write_file(top, "new", d, f);
}

static int place_file(struct mounter *m, const struct directory *d, const struct trial_place *f)
{
    _cleanup_close_ int parent =
        place_make_parents(d->cover >= 0 ? d->cover : d->fd, f->name, NULL);
    _cleanup_close_ int staged = -1;
    struct stat st;

    if (parent < 0) {
        return parent;
    }
    staged = f->file.source != NULL ? open_entry(AT_FDCWD, f->file.source)
                                    : write_to_memory(m, d, parent, f);
    if (staged < 0 || fstat(staged, &st) < 0) {
        return -errno;
    }
    return S_ISREG(st.st_mode) ? bind_entry(staged, parent, last_name(f)) : -EINVAL;
}

static int place_files(struct mounter *m, struct directory *d, struct err *reterr)
{
    const char *path = d->places->directory;
    int rc;

    d->fd = place_open_plain(path);
    if (d->fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", path);
    }
    rc = needs_cover(m, d) ? cover_directory(m, d) : 0;
    if (rc < 0) {
        return err_because(reterr, rc, "cannot mount over the directory %s", path);
    }
    for (const struct trial_place *f = d->places; f < d->places + d->n; f++) {
        rc = needs_own_mount(m, d, f) ? place_file(m, d, f) : 0;
        if (rc < 0) {
            return err_because(reterr, rc, "cannot mount the new file over %s/%s", path, f->name);
        }
    }
    return 0;
}

int trial_mounts_make(const struct trial_place *places, size_t n, enum trial_layer layer,
    bool in_user_namespace, struct err *reterr)
{
    struct mounter m = {.layer = layer, .in_user_namespace = in_user_namespace};
    int rc = chdir("/proc/self/fd") == 0 ? 0 : err_because(reterr, -errno, "/proc/self/fd");

    for (size_t i = 0; i < n && rc == 0;) {
        struct directory d = {.places = &places[i], .cover = -1};

        for (; i < n && strcmp(places[i].directory, d.places->directory) == 0; i++) {
            d.n++;
        }
        rc = place_files(&m, &d, reterr);
        cleanup_close_(&d.fd);
        cleanup_close_(&d.cover);
    }
    if (m.n_scratch > 0 && umount2(SCRATCH, MNT_DETACH) < 0 && rc == 0) {
        rc = err_because(reterr, -errno, "cannot unmount the tmpfs on " SCRATCH);
    }
    return rc;
}
