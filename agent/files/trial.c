/* The agent writes the list of files. The process of the trial reads it, enters a mount namespace
 * that nobody else sees, makes the mounts (trial_mounts.h), and runs the command (trial_command.h). */
#include "trial.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/syscall.h>

#include "codec.h"
#include "place.h"
#include "trial_command.h"

struct plan {
    void *list; /* mapped; has all strings and contents */
    size_t list_len;
    const char *alias, *aliased; /* "": none */
    struct trial_place *places; /* owned; sorted by directory, so parents come first */
    size_t n;
    bool in_user_namespace, disarms_chown;
};

static void plan_deinit(struct plan *p)
{
    for (size_t i = 0; i < p->n; i++) {
        free(p->places[i].directory);
    }
    free(p->places);
    if (p->list_len > 0) {
        (void)munmap(p->list, p->list_len);
    }
}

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

static void enc_attrs(struct strbuf *list, const struct file_attrs *a)
{
    enc_u32(list, a->mode);
    enc_u32(list, a->uid);
    enc_u32(list, a->gid);
}

static void enc_text(struct strbuf *list, const char *text)
{
    enc_bytes(list, bytes_make(text, strlen(text) + 1));
}

int trial_list(const struct trial *t)
{
    _cleanup_strbuf_ struct strbuf list = {0};
    _cleanup_close_ int fd = -1;

    enc_text(&list, t->alias != NULL ? t->alias : "");
    enc_text(&list, t->alias != NULL ? t->aliased : "");
    enc_u8(&list, t->disarms_chown);
    for (const struct trial_file *f = t->files; f < t->files + t->n; f++) {
        enc_text(&list, f->dest);
        enc_text(&list, f->source != NULL ? f->source : "");
        enc_u8(&list, f->is_gone);
        enc_u8(&list, f->inherits);
        enc_attrs(&list, &f->attrs);
        enc_attrs(&list, &f->dirs.attrs);
        enc_varint(&list, f->dirs.from);
        enc_bytes(&list, f->contents);
    }
    fd = file_in_memory(strbuf_bytes(&list));
    return fd >= 0 && t->base != NULL ? trial_base_pack(t->base, fd) : TAKE_FD(fd);
}

static int by_directory(const void *a, const void *b)
{
    return strcmp(
        ((const struct trial_place *)a)->directory, ((const struct trial_place *)b)->directory);
}

/* Returns the path of the nearest directory of dest that exists, where no component is a symbolic
 * link. The caller's. NULL after a line on standard error. */
static char *find_directory(const char *dest, const char **ret_rest)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *link = NULL;
    struct place_dir d;
    char path[PATH_MAX];
    ssize_t len;
    int rc = place_dir_open_nearest(dest, &d, &e);

    if (rc < 0) {
        (void)fail(rc, "%s", e.text);
        return NULL;
    }
    link = xasprintf("/proc/self/fd/%d", d.fd);
    len = readlink(link, path, sizeof(path));
    *ret_rest = dest + strlen(d.path);
    place_dir_close(&d);
    return xstrndup(path, (size_t)MAX(len, 0));
}

static struct file_attrs dec_attrs(struct dec *d)
{
    struct file_attrs a;

    a.mode = dec_u32(d);
    a.uid = dec_u32(d);
    a.gid = dec_u32(d);
    return a;
}

static const char *dec_text(struct dec *d)
{
    struct bytes b = dec_bytes(d);

    d->bad = d->bad || b.len == 0 || b.data[b.len - 1] != '\0';
    return d->bad ? "" : (const char *)b.data;
}

static struct trial_file dec_file(struct dec *d)
{
    struct trial_file f = {.dest = dec_text(d)};

    f.source = dec_text(d);
    f.source = f.source[0] != '\0' ? f.source : NULL;
    f.is_gone = dec_u8(d) != 0;
    f.inherits = dec_u8(d) != 0;
    f.attrs = dec_attrs(d);
    f.dirs.attrs = dec_attrs(d);
    f.dirs.from = (size_t)dec_varint(d);
    f.contents = dec_bytes(d);
    d->bad = d->bad || f.dest[0] != '/';
    return f;
}

static int read_list(int fd, struct plan *p)
{
    struct stat st;
    struct dec d;

    /* Without a list the command would judge the old files. */
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode)) {
        return fail(-EBADF, "the list of files needs memfd_create or /dev/shm");
    }
    if (st.st_size > 0) {
        p->list = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        if (p->list == MAP_FAILED) {
            return fail(-errno, "the list of files on standard input");
        }
        p->list_len = (size_t)st.st_size;
    }
    d = dec_make(bytes_make(p->list, p->list_len));
    p->alias = dec_text(&d);
    p->aliased = dec_text(&d);
    p->disarms_chown = dec_u8(&d) != 0;
    while (d.bad || dec_left(&d) > 0) {
        struct trial_place place = {.file = dec_file(&d)};

        if (d.bad) {
            return fail(-EINVAL, "the list of files on standard input");
        }
        place.directory = find_directory(place.file.dest, &place.name);
        if (place.directory == NULL) {
            return -EPERM;
        }
        LIST_ADD(p->places, p->n) = place;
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

static bool has_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};

    if (syscall(SYS_capget, &header, sets) < 0) {
        return geteuid() == 0;
    }
    return sets[0].effective != 0 || sets[1].effective != 0;
}

static int enter_namespace(struct plan *p)
{
    int rc = unshare(CLONE_NEWNS) == 0 ? 0 : -errno;

    /* In a user namespace a process loses its capabilities over the host (user_namespaces(7)).
     * `nginx -t` could then neither chown a directory nor bind port 80, and would fail a good file. */
    if (rc == -EPERM && !has_capabilities()) {
        p->in_user_namespace = true;
        rc = enter_user_namespace();
    }
    if (rc == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0) {
        rc = -errno;
    }
    return rc == 0 ? 0 : fail(rc, "a mount namespace is not allowed here");
}

static int make_alias(const struct plan *p)
{
    _cleanup_free_ char *link = xasprintf("%s/" TRIAL_ALIAS_NAME, p->alias);
    _cleanup_free_ char *target =
        xstrndup(p->aliased, (size_t)(place_name(p->aliased) - p->aliased));

    if (mount("decree-trial", p->alias, "tmpfs", 0, "mode=0755") < 0 || symlink(target, link) < 0) {
        return fail(-errno, "%s", link);
    }
    return 0;
}

/* ---- the whole ---- */

static int mount_files(const struct plan *p, enum trial_layer layer)
{
    _cleanup_err_ struct err e = {0};
    const int rc = trial_mounts_make(p->places, p->n, layer, p->in_user_namespace, &e);

    if (e.text != NULL) {
        (void)fprintf(stderr, TRIAL_IMPOSSIBLE_TEXT "%s\n", e.text);
    }
    return rc;
}

static int make_base(const struct trial_base *base, struct plan *own)
{
    _cleanup_(plan_deinit) struct plan p = {.in_user_namespace = own->in_user_namespace};
    int rc = read_list(base->list_fd, &p);

    rc = rc == 0 ? enter_namespace(&p) : rc;
    rc = rc == 0 ? mount_files(&p, TRIAL_BASE) : rc;
    if (rc == 0) {
        trial_base_shelve(base, p.in_user_namespace);
    }
    own->in_user_namespace = p.in_user_namespace;
    return rc;
}

/* Reads the lists, and enters a namespace of its own, which has the files of the base. */
static int begin(struct plan *p)
{
    _cleanup_(trial_base_close) struct trial_base base = {0};
    _cleanup_close_ int list = trial_base_unpack(STDIN_FILENO, &base);
    int rc = read_list(base.is_open ? list : STDIN_FILENO, p);

    if (rc == 0 && base.is_open && !trial_base_enter(&base, &p->in_user_namespace)) {
        rc = make_base(&base, p);
    }
    return rc == 0 ? enter_namespace(p) : rc;
}

static int prepare(int *ret_watch)
{
    _cleanup_close_ int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    char buffer[PATH_MAX];
    const char *directory = getcwd(buffer, sizeof(buffer)) != NULL ? buffer : "/";
    _cleanup_(plan_deinit) struct plan p = {0};
    int rc = begin(&p);

    rc = rc == 0 ? mount_files(&p, TRIAL_OWN) : rc;
    rc = rc == 0 && p.alias[0] != '\0' ? make_alias(&p) : rc;
    if (rc == 0) {
        *ret_watch = trial_command_watch(p.places, p.n);
    }
    if (rc == 0 && p.disarms_chown) {
        trial_command_disarm_chown();
    }
    if (rc == 0 && chdir(directory) < 0) {
        rc = fail(-errno, "%s", directory);
    }
    if (rc == 0 && dup2(null, STDIN_FILENO) < 0) {
        rc = fail(-errno, "/dev/null");
    }
    return rc;
}

int trial_main(char **argv)
{
    _cleanup_close_ int watch = -1;

    decree_assert(strcmp(argv[1], TRIAL_WORD) == 0);
    if (argv[2] == NULL || prepare(&watch) < 0) {
        return TRIAL_IMPOSSIBLE;
    }
    return trial_command_run(&argv[2], watch);
}
