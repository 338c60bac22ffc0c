/* A walk lists the files and checks the limits, and only then are the files read. So a mistaken
 * path such as /usr is rejected at once. No link is followed. */
#include "originals.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <regex.h>
#include <sys/xattr.h>

#include "fleet_json.h"
#include "packages.h"
#include "service.h"
#include "site.h"
#include "stray_files.h"

enum {
    ENTRIES_MAX = 2 * SERVICE_FILES_MAX, /* with directories and omitted files */
    SECRET_BYTES_MAX = 1 << 20,          /* a value must fit into a request */
};

void originals_leave_out(struct originals *o, const char *path, const char *why)
{
    tree_add(&o->left_out, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(why)});
}

void originals_deinit(struct originals *o)
{
    free(o->files);
    free(o->dirs);
    json_decref(o->users);
    json_decref(o->groups);
    json_decref(o->managed);
    tree_deinit(&o->left_out);
    arena_deinit(&o->memory);
}

static int cannot_read(const char *path, int error, struct err *reterr)
{
    return err_set(reterr, -EINVAL, "cannot read %s: %s%s", path, strerror(error),
        error == EACCES ? "; run the command as root" : "");
}

/* ---- the walk ---- */

const char *originals_why_bad_name(const char *name)
{
    json_auto_t *as_utf8 = json_string(name);

    if (strpbrk(name, "\n\r") != NULL || strstr(name, "{{") != NULL) {
        return "its name has a line break or braces";
    }
    if (as_utf8 == NULL || strlen(name) > SERVICE_FILE_NAME_MAX) {
        return "its name is too long, or not UTF-8";
    }
    return NULL;
}

/* A secret cannot be empty, and a copy in the site would invite passwords into git. */
static bool awaits_credentials(const struct originals *o, const FTSENT *e)
{
    return e->fts_info == FTS_F && e->fts_statp->st_size == 0 &&
        recipes_list(&o->recipes, RECIPE_CREDENTIALS, e->fts_path);
}

static bool is_setting_of_git(const char *name)
{
    return strcmp(name, ".gitignore") == 0 || strcmp(name, ".gitattributes") == 0;
}

static const char *why_left_out(const struct originals *o, const FTSENT *e)
{
    const char *why_bad_name = originals_why_bad_name(e->fts_name);

    if (e->fts_level > 0 && leftover_on_disk(e->fts_path)) {
        return "a leftover of an editor or a tool";
    }
    if (e->fts_level > 0 && json_object_get(o->managed, e->fts_path) != NULL) {
        return "another service of the site writes it";
    }
    if (e->fts_level > 0 && recipes_list(&o->recipes, RECIPE_HOST_FILES, e->fts_path)) {
        return ORIGINAL_OF_HOST;
    }
    if (e->fts_level > 0 && awaits_credentials(o, e)) {
        return "it is for credentials, and empty; adopt it when it has some";
    }
    if (e->fts_level > 0 && is_setting_of_git(e->fts_name)) {
        return "it would take effect in the repository of the site";
    }
    if (why_bad_name != NULL) {
        return why_bad_name;
    }
    if (e->fts_info == FTS_F) {
        return (e->fts_statp->st_mode & ALLPERMS) > ACCESSPERMS ? "it has a set-id or sticky bit"
                                                                : NULL;
    }
    return e->fts_info == FTS_DEFAULT || e->fts_info == FTS_DC ? "a special file" : NULL;
}

/* Also notes the names of the owners. */
static struct file_attrs attrs_of(struct originals *o, const struct stat *st)
{
    _cleanup_free_ char *uid = xasprintf("%u", st->st_uid), *gid = xasprintf("%u", st->st_gid);

    if (json_object_get(o->users, uid) == NULL) {
        const struct passwd *user = getpwuid(st->st_uid);

        field_set_text(o->users, uid, user != NULL ? user->pw_name : uid);
    }
    if (json_object_get(o->groups, gid) == NULL) {
        const struct group *group = getgrgid(st->st_gid);

        field_set_text(o->groups, gid, group != NULL ? group->gr_name : gid);
    }
    return (struct file_attrs){st->st_mode & ACCESSPERMS, st->st_uid, st->st_gid};
}

static struct original_dir *add_directory(
    struct originals *o, const char *path, const struct stat *st, struct original_dir *parent)
{
    struct original_dir *d = arena_calloc(&o->memory, 1, sizeof(*d));

    *d = (struct original_dir){.path = text_keep(&o->memory, path),
        .parent = parent,
        .attrs = attrs_of(o, st),
        .is_private = (st->st_mode & S_IXOTH) == 0 || (parent != NULL && parent->is_private)};
    if ((st->st_mode & (S_ISVTX | S_ISGID)) != 0) {
        originals_leave_out(o, path, "only its set-id or sticky bit, so create it on a new host");
    }
    /* Without the sticky bit, each writer could replace the files of root. */
    if ((st->st_mode & S_ISVTX) != 0) {
        d->attrs.mode &= ~(mode_t)(S_IWGRP | S_IWOTH);
    }
    LIST_ADD(o->dirs, o->n_dirs) = d;
    return d;
}

static int add_file(
    struct originals *o, const FTSENT *e, struct original_dir *dir, struct err *reterr)
{
    if (dir == NULL) {
        _cleanup_free_ char *path = xstrndup(o->top, (size_t)(place_name(o->top) - o->top));
        struct stat st;

        if (stat(path, &st) < 0) {
            return cannot_read(path, errno, reterr);
        }
        dir = add_directory(o, path, &st, NULL);
    }
    dir->has_files = true;
    LIST_ADD(o->files, o->n) = (struct original){.path = text_keep(&o->memory, e->fts_path),
        .dir = dir,
        .attrs = attrs_of(o, e->fts_statp),
        .is_link = e->fts_info == FTS_SL,
        .device = e->fts_statp->st_dev,
        .inode = e->fts_statp->st_ino};
    return 0;
}

static int visit(struct originals *o, FTS *walk, FTSENT *e, struct err *reterr)
{
    struct original_dir *parent = e->fts_level > 0 ? e->fts_parent->fts_pointer : NULL;
    const struct original_dir *own = e->fts_pointer;
    const char *why;

    if (e->fts_errno != 0) {
        return cannot_read(e->fts_path, e->fts_errno, reterr);
    }
    if (e->fts_info == FTS_DP) {
        if (own != NULL && !own->has_entries) {
            originals_leave_out(o, own->path, ORIGINALS_EMPTY_DIRECTORY);
        }
        return 0;
    }
    if (parent != NULL) {
        parent->has_entries = true;
    }
    why = why_left_out(o, e);
    if (why != NULL) {
        originals_leave_out(o, e->fts_path, why);
        (void)fts_set(walk, e, FTS_SKIP);
        return 0;
    }
    if (lgetxattr(e->fts_path, "system.posix_acl_access", NULL, 0) > 0) {
        originals_leave_out(o, e->fts_path, "only its ACL, so check its permissions on a new host");
    }
    if (e->fts_info != FTS_D) {
        return add_file(o, e, parent, reterr);
    }
    e->fts_pointer = add_directory(o, e->fts_path, e->fts_statp, parent);
    if (parent == NULL) {
        o->top_dir = e->fts_pointer;
    }
    return 0;
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

static int list_files(struct originals *o, struct err *reterr)
{
    FTS *walk = fts_open((char *[]){(char *)o->top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, by_name);
    uint64_t bytes = 0, n_entries = 0;
    int rc = 0;

    if (walk == NULL) {
        return cannot_read(o->top, errno, reterr);
    }
    for (FTSENT *e; rc == 0 && (e = fts_read(walk)) != NULL;) {
        const size_t n_before = o->n;

        rc = visit(o, walk, e, reterr);
        bytes += o->n > n_before ? (uint64_t)e->fts_statp->st_size : 0;
        if (o->n > SERVICE_FILES_MAX || ++n_entries > ENTRIES_MAX ||
            bytes > SITE_LARGE_GROUP_BYTES_MAX) {
            rc = err_set(reterr, -EINVAL,
                "%s has more than %d files or %d MiB; name a smaller directory or a file", o->top,
                SERVICE_FILES_MAX, SITE_LARGE_GROUP_BYTES_MAX >> 20);
        }
    }
    (void)fts_close(walk);
    return rc;
}

/* ---- the contents ---- */

static int read_link(struct originals *o, struct original *f, struct err *reterr)
{
    char target[PATH_MAX];
    const ssize_t len = readlink(f->path, target, sizeof(target));

    if (len < 0) {
        return cannot_read(f->path, errno, reterr);
    }
    f->contents = arena_copy(&o->memory, bytes_make(target, (size_t)len));
    return 0;
}

bool original_is_link_of_package(const struct original *f)
{
    return f->is_link &&
        (bytes_starts_with(f->contents, BYTES_LITERAL("/usr/")) ||
            bytes_starts_with(f->contents, BYTES_LITERAL("/etc/alternatives/")));
}

/* digests: of the packages; the first call reads them. */
static bool is_shipped(const struct original *f, json_t **digests)
{
    if (f->is_link) {
        return original_is_link_of_package(f) || packages_ship_link(f->path, f->contents);
    }
    if (*digests == NULL) {
        *digests = packages_read_digests();
    }
    return packages_ship(*digests, f->path, f->contents);
}

/* As ldapbindpasswd= in pg_hba.conf, or an argument of a command in sudoers. The words NOPASSWD and
 * password alone are part of these languages. */
static bool has_password(struct bytes text)
{
    static const char pattern[] = "(pass(wd|word)?|pwd|secrets?|token)\\\\?=[^ \t]"
                                  "|key\\\\?=[^ \t/]"
                                  "|(^|[ \t;{])secret([ \t\"]|$)"
                                  "|://[^/ \t]*:[^ \t]*@"
                                  "|--password[ \t]+[^- \t]"
                                  "|[ \t](-u|--user)[ \t]+[^ \t:,]+:[^ \t]"
                                  "|(mysql|maria|sshpass|mongo)[^,]*[ \t]-p[ \t]*[^ \t,]"
                                  "|(redis|valkey)-cli[^,]*[ \t]-a[ \t]";
    regex_t regex;
    const int rc = regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB | REG_NEWLINE);
    bool is_found;

    decree_assert(rc == 0);
    is_found = memchr(text.data, '\0', text.len) != NULL ||
        regexec(&regex, (const char *)text.data, 0, NULL, 0) == 0;
    regfree(&regex);
    return is_found;
}

static bool is_secret(const struct originals *o, const struct original *f, json_t **digests)
{
    if (f->is_link || f->contents.len == 0) {
        return false;
    }
    if (secret_has_private_key(f->contents) ||
        recipes_list(&o->recipes, RECIPE_CREDENTIALS, f->path)) {
        return true;
    }
    if (f->has_access_rules) {
        return has_password(f->contents);
    }
    if ((f->attrs.mode & S_IROTH) != 0 && !f->dir->is_private) {
        return false;
    }
    return !is_shipped(f, digests);
}

static int read_file(struct originals *o, struct original *f, struct err *reterr)
{
    _cleanup_close_ int fd = open(f->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf contents = {0};
    struct stat st;
    int rc;

    if (fd < 0 || fstat(fd, &st) < 0) {
        return cannot_read(f->path, errno, reterr);
    }
    /* The owner of a directory could have led the path to a private file of root meanwhile. */
    if (st.st_dev != f->device || st.st_ino != f->inode) {
        return err_set(reterr, -EINVAL, "%s was replaced during the copy; try again", f->path);
    }
    rc = file_read_fd(fd, SITE_LARGE_GROUP_BYTES_MAX, &contents);
    if (rc < 0) {
        return cannot_read(f->path, -rc, reterr);
    }
    f->contents = arena_copy(&o->memory, strbuf_bytes(&contents));
    return 0;
}

int originals_read(struct originals *o, const char *top, struct err *reterr)
{
    json_auto_t *digests = NULL;

    o->top = top;
    o->users = json_object();
    o->groups = json_object();
    if (list_files(o, reterr) < 0) {
        return -EINVAL;
    }
    for (struct original *f = o->files; f < o->files + o->n; f++) {
        if ((f->is_link ? read_link : read_file)(o, f, reterr) < 0) {
            return -EINVAL;
        }
        f->has_access_rules = recipes_list(&o->recipes, RECIPE_ACCESS_RULES, f->path);
        f->is_secret = is_secret(o, f, &digests);
        f->is_shipped = is_shipped(f, &digests);
    }
    return originals_check_secrets(o, reterr);
}

int originals_check_secrets(const struct originals *o, struct err *reterr)
{
    size_t secret_bytes = 0;

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        secret_bytes += f->is_secret ? f->contents.len : 0;
        if (f->is_secret &&
            (f->contents.len > SECRET_BYTES_MAX || secret_bytes > SITE_TEXT_BYTES_MAX)) {
            return err_set(reterr, -EINVAL,
                "%s is private, but a secret has at most %d MiB, and all secrets %d MiB; name a "
                "directory without this file",
                f->path, SECRET_BYTES_MAX >> 20, SITE_TEXT_BYTES_MAX >> 20);
        }
    }
    return 0;
}
