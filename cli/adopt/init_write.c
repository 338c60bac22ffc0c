/* A replaced or removed file first gets another name. So a failed write can put everything
 * back, and the command can be repeated. */
#include <errno.h>
#include <fcntl.h>

#include "init_state.h"
#include "link_mark.h"
#include "place.h"
#include "site_check.h"

#define SET_ASIDE ".decree~"

enum { FILE_MODE = 0644 };

struct writing {
    struct init *x;
    struct tree written, set_aside; /* each path, with its top directory */
};

static void writing_deinit(struct writing *w)
{
    tree_deinit(&w->written);
    tree_deinit(&w->set_aside);
}

static int cannot_write(struct writing *w, const char *path, int error)
{
    return err_set(&w->x->error, -EINVAL, "cannot write %s: %s", path, strerror(error));
}

/* The caller's. */
static char *name_on_disk(const struct tree_entry *e)
{
    const char *key = (const char *)e->key.data;

    return xstrndup(key, e->key.len - (path_has_link_mark(key) ? strlen(SITE_LINK_MARK) : 0));
}

/* The site's reader has followed no link to these files. */
static int set_aside(
    struct writing *w, const char *top, const struct tree *files, const struct tree *old)
{
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        _cleanup_free_ char *name = name_on_disk(e), *path = xasprintf("%s/%s", top, name);
        _cleanup_free_ char *aside = xasprintf("%s" SET_ASIDE, path);

        if (tree_find(old, e->key) == NULL) {
            continue;
        }
        if (rename(path, aside) < 0) {
            return cannot_write(w, path, errno);
        }
        tree_add(
            &w->set_aside, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(top)});
    }
    return 0;
}

static int write_files(struct writing *w, const char *top, const struct tree *files, mode_t mode)
{
    _cleanup_close_ int fd = open(top, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) {
        return cannot_write(w, top, errno);
    }
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        const bool is_link = path_has_link_mark((const char *)e->key.data);
        _cleanup_free_ char *name = name_on_disk(e), *path = xasprintf("%s/%s", top, name);
        int rc;

        if (e->is_deleted) {
            continue;
        }
        if (faccessat(fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0) {
            return err_set(&w->x->error, -EINVAL, "%s exists; move it away", path);
        }
        tree_add(&w->written, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(top)});
        rc = site_write_file(fd, name, e->value, is_link ? PLACE_LINK_MODE : mode);
        if (rc < 0) {
            return cannot_write(w, path, -rc);
        }
    }
    return 0;
}

/* The site's repository may also enclose this directory. */
static int write_secrets(struct writing *w)
{
    const struct init *x = w->x;
    _cleanup_tree_ struct tree for_git = {0};

    if (mkdir(x->secrets, S_IRWXU) == 0) {
        tree_add(&for_git,
            (struct tree_entry){.key = bytes_str(".gitignore"), .value = bytes_str("*\n")});
        if (write_files(w, x->secrets, &for_git, FILE_MODE) < 0) {
            return -EINVAL;
        }
    } else if (errno != EEXIST) {
        return cannot_write(w, x->secrets, errno);
    }
    if (set_aside(w, x->secrets, &x->new_secrets, &x->old_secrets) < 0) {
        return -EINVAL;
    }
    return write_files(w, x->secrets, &x->new_secrets, file_attrs_private.mode);
}

static int append_to_conf(struct writing *w)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_CONF_FILE, w->x->site);
    _cleanup_close_ int fd =
        open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, FILE_MODE);
    const int rc = fd >= 0 ? file_write_all(fd, strbuf_bytes(&w->x->conf_lines)) : -errno;

    return rc == 0 ? 0 : cannot_write(w, path, -rc);
}

static int write_all(struct writing *w)
{
    const struct init *x = w->x;

    if (mkdir(x->site, ACCESSPERMS) < 0 && errno != EEXIST) {
        return cannot_write(w, x->site, errno);
    }
    if (x->new_secrets.n > 0 && write_secrets(w) < 0) {
        return -EINVAL;
    }
    if (set_aside(w, x->site, &x->files, &x->old_files) < 0 ||
        write_files(w, x->site, &x->files, FILE_MODE) < 0) {
        return -EINVAL;
    }
    return x->conf_lines.len > 0 ? append_to_conf(w) : 0;
}

/* Also removes the directories that become empty. */
static void remove_all(const struct tree *paths, const char *ending)
{
    for (const struct tree_entry *e = paths->entries; e < paths->entries + paths->n; e++) {
        _cleanup_free_ char *path = xasprintf("%s%s", (const char *)e->key.data, ending);

        (void)unlink(path);
        while (strlen(path) > e->value.len) {
            *strrchr(path, '/') = '\0';
            (void)rmdir(path);
        }
    }
}

int init_write(struct init *x)
{
    _cleanup_(writing_deinit) struct writing w = {.x = x};

    if (write_all(&w) == 0) {
        remove_all(&w.set_aside, SET_ASIDE);
        return 0;
    }
    remove_all(&w.written, "");
    for (size_t i = 0; i < w.set_aside.n; i++) {
        const char *path = (const char *)w.set_aside.entries[i].key.data;
        _cleanup_free_ char *aside = xasprintf("%s" SET_ASIDE, path);

        (void)rename(aside, path);
    }
    return -EINVAL;
}
