/* A file system or a missing privilege may forbid an attribute. The file then goes without it,
 * since a rollback must not fail for that. The access list is the exception: without it, the file's
 * group would get the permissions of the list's mask (acl(5)). */
#include "file_meta.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <sys/xattr.h>

enum { SET_ID_BITS = S_ISUID | S_ISGID };

struct xattr {
    char name[XATTR_NAME_MAX + 1];
    struct bytes value;
};

/* ---- the list of attributes ---- */

static bool next_xattr(struct dec *list, struct xattr *ret)
{
    struct bytes name;

    if (dec_left(list) == 0) {
        return false;
    }
    name = dec_bytes(list);
    ret->value = dec_bytes(list);
    if (list->bad || name.len == 0 || name.len >= sizeof(ret->name)) {
        list->bad = true;
        return false;
    }
    memcpy(ret->name, name.data, name.len);
    ret->name[name.len] = '\0';
    return true;
}

static void add_xattr(struct strbuf *list, const char *name, struct bytes value)
{
    enc_bytes(list, bytes_str(name));
    enc_bytes(list, value);
}

static bool vouches_for_contents(const char *name)
{
    return strcmp(name, "security.capability") == 0 || strcmp(name, "security.ima") == 0 ||
        strcmp(name, "security.evm") == 0;
}

static bool is_forbidden(int error)
{
    return error == EPERM || error == EACCES || error == ENOTSUP || error == EINVAL;
}

/* ---- system calls ---- */

/* The f*xattr calls reject O_PATH. This path leads to the opened link itself. */
static char *path_of_link(int fd, const struct file_meta *m)
{
    return S_ISLNK(m->attrs.mode) ? xasprintf("/proc/self/fd/%d", fd) : NULL;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int read_values(int fd, const char **names, size_t n, struct file_meta *m)
{
    _cleanup_free_ char *link = path_of_link(fd, m), *value = xmalloc(XATTR_SIZE_MAX);

    qsort((void *)names, n, sizeof(*names), by_text);
    for (size_t i = 0; i < n; i++) {
        const ssize_t len = link != NULL ? getxattr(link, names[i], value, XATTR_SIZE_MAX)
                                         : fgetxattr(fd, names[i], value, XATTR_SIZE_MAX);

        if (len >= 0) {
            add_xattr(&m->xattrs, names[i], bytes_make(value, (size_t)len));
        } else if (errno != ENODATA && !is_forbidden(errno)) {
            return -errno;
        }
    }
    return 0;
}

static int read_xattrs(int fd, struct file_meta *m)
{
    _cleanup_free_ char *link = path_of_link(fd, m), *list = xmalloc(XATTR_LIST_MAX);
    _cleanup_free_ const char **names = NULL;
    const ssize_t size =
        link != NULL ? listxattr(link, list, XATTR_LIST_MAX) : flistxattr(fd, list, XATTR_LIST_MAX);
    size_t n = 0;

    if (size < 0) {
        const bool lacks_proc = errno == ENOENT;

        return lacks_proc || errno == ENOSYS || is_forbidden(errno) ? 0 : -errno;
    }
    for (const char *name = list; name < list + size; name += strlen(name) + 1) {
        LIST_ADD(names, n) = name;
    }
    return n > 0 ? read_values(fd, names, n, m) : 0;
}

static int set_xattr(int fd, const struct file_meta *m, const struct xattr *x)
{
    _cleanup_free_ char *link = path_of_link(fd, m);
    const int rc = link != NULL ? setxattr(link, x->name, x->value.data, x->value.len, 0)
                                : fsetxattr(fd, x->name, x->value.data, x->value.len, 0);

    if (rc == 0) {
        return 0;
    }
    if (strcmp(x->name, FILE_META_ACCESS_LIST) == 0) {
        return -errno;
    }
    return is_forbidden(errno) || errno == ENOENT ? FILE_META_PARTIAL : -errno;
}

/* An error outweighs FILE_META_PARTIAL. */
static int worse(int a, int b)
{
    return a < 0 || b < 0 ? MIN(a, b) : MAX(a, b);
}

/* ---- setting ---- */

static int set_owner(int fd, const struct file_meta *m)
{
    const struct file_attrs *a = &m->attrs;

    if (a->uid == (uid_t)-1 && a->gid == (gid_t)-1) {
        return 0;
    }
    if (fchownat(fd, "", a->uid, a->gid, AT_EMPTY_PATH) == 0) {
        return 0;
    }
    if (m->needs_owner || !is_forbidden(errno)) {
        return -errno;
    }
    /* A user other than root may still choose among its own groups. */
    (void)!fchownat(fd, "", (uid_t)-1, a->gid, AT_EMPTY_PATH);
    return FILE_META_PARTIAL;
}

/* The access list comes last, since it may take away the permission to set other attributes. */
static int set_plain_xattrs(int fd, const struct file_meta *m)
{
    struct dec list = dec_make(strbuf_bytes(&m->xattrs));
    struct xattr x, access_list = {0};
    int rc = 0;

    while (rc >= 0 && next_xattr(&list, &x)) {
        if (strcmp(x.name, FILE_META_ACCESS_LIST) == 0) {
            access_list = x;
        } else if (!vouches_for_contents(x.name)) {
            rc = worse(rc, set_xattr(fd, m, &x));
        }
    }
    if (access_list.name[0] != '\0') {
        return worse(rc, set_xattr(fd, m, &access_list));
    }
    if (m->is_complete) {
        (void)fremovexattr(fd, FILE_META_ACCESS_LIST); /* the directory's default list */
    }
    return rc;
}

int file_meta_set_access(int fd, const struct file_meta *m)
{
    int rc = set_owner(fd, m);

    if (rc >= 0) {
        rc = worse(rc, set_plain_xattrs(fd, m));
    }
    if (rc < 0 || S_ISLNK(m->attrs.mode)) {
        return rc;
    }
    return fchmod(fd, m->attrs.mode & ALLPERMS & ~(mode_t)SET_ID_BITS) == 0 ? rc : -errno;
}

static int set_id_bits(int fd, const struct file_meta *m)
{
    struct stat st;

    if (fstat(fd, &st) < 0) {
        return -errno;
    }
    /* The program would run as a different user than before. */
    if (st.st_uid != m->attrs.uid || st.st_gid != m->attrs.gid) {
        return FILE_META_PARTIAL;
    }
    if (fchmod(fd, m->attrs.mode & ALLPERMS) == 0) {
        return 0;
    }
    return is_forbidden(errno) ? FILE_META_PARTIAL : -errno;
}

bool file_meta_has_privileges(const struct file_meta *m)
{
    struct dec list = dec_make(strbuf_bytes(&m->xattrs));
    struct xattr x;

    while (next_xattr(&list, &x)) {
        if (vouches_for_contents(x.name)) {
            return true;
        }
    }
    return (m->attrs.mode & SET_ID_BITS) != 0;
}

int file_meta_set_privileges(int fd, const struct file_meta *m)
{
    struct dec list = dec_make(strbuf_bytes(&m->xattrs));
    int rc = (m->attrs.mode & SET_ID_BITS) != 0 ? set_id_bits(fd, m) : 0;
    struct xattr x;

    while (rc >= 0 && next_xattr(&list, &x)) {
        if (vouches_for_contents(x.name)) {
            rc = worse(rc, set_xattr(fd, m, &x));
        }
    }
    return rc;
}

/* ---- values ---- */

int file_meta_read(int fd, struct file_meta *ret)
{
    struct stat st;

    if (fstat(fd, &st) < 0) {
        return -errno;
    }
    *ret = (struct file_meta){.attrs = {st.st_mode, st.st_uid, st.st_gid}, .is_complete = true};
    return read_xattrs(fd, ret);
}

struct file_meta file_meta_derive(const struct file_meta *base, const struct file_attrs *attrs)
{
    struct file_meta ret = {.attrs = *attrs, .is_complete = base != NULL};
    struct dec list = dec_make(base != NULL ? strbuf_bytes(&base->xattrs) : (struct bytes){0});
    struct xattr x;

    while (next_xattr(&list, &x)) {
        if (!vouches_for_contents(x.name)) {
            add_xattr(&ret.xattrs, x.name, x.value);
        }
    }
    return ret;
}

struct file_meta file_meta_copy(const struct file_meta *m)
{
    struct file_meta ret = *m;

    ret.xattrs = (struct strbuf){0};
    strbuf_append_bytes(&ret.xattrs, strbuf_bytes(&m->xattrs));
    return ret;
}

bool file_meta_equal(const struct file_meta *a, const struct file_meta *b)
{
    if (a->attrs.uid != b->attrs.uid || a->attrs.gid != b->attrs.gid) {
        return false;
    }
    return a->attrs.mode == b->attrs.mode &&
        bytes_eq(strbuf_bytes(&a->xattrs), strbuf_bytes(&b->xattrs));
}

void file_meta_deinit(struct file_meta *m)
{
    strbuf_deinit(&m->xattrs);
    *m = (struct file_meta){0};
}

void file_meta_encode(const struct file_meta *m, struct strbuf *out)
{
    enc_u32(out, m->attrs.mode);
    enc_u32(out, m->attrs.uid);
    enc_u32(out, m->attrs.gid);
    enc_bytes(out, strbuf_bytes(&m->xattrs));
}

struct file_meta file_meta_decode(struct dec *d)
{
    struct file_meta ret = {.is_complete = true};

    ret.attrs.mode = dec_u32(d);
    ret.attrs.uid = dec_u32(d);
    ret.attrs.gid = dec_u32(d);
    strbuf_append_bytes(&ret.xattrs, dec_bytes(d));
    return ret;
}
