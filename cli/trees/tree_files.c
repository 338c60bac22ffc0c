/* Strangers may choose keys, and may commit files to a repository. So no key leads out of a written
 * directory: all names are checked first, and the directory is new and private until it is
 * complete. And no link leads out of a read directory. */
#include "tree_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>

#include "commands.h"
#include "encrypted.h"
#include "file.h"
#include "lfs_pointer.h"
#include "stray_files.h"
#include "table.h"
#include "tree_text.h"

/* A key below .git could make git run commands. */
static bool is_reserved(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcasecmp(name, ".git") == 0;
}

/* ---- reading ---- */

static int read_directory(
    struct tree *t, int fd_consume, const char *prefix, int depth, struct err *reterr);

static int read_entry(struct tree *t, int dir_fd, const char *key, int depth, struct err *reterr)
{
    const char *slash = strrchr(key, '/');
    _cleanup_close_ int fd = openat(dir_fd, slash != NULL ? slash + 1 : key,
        O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf value = {0};
    struct stat st;
    int r;

    if (leftover_by_name(key) && (fd < 0 || fstat(fd, &st) < 0 || !S_ISDIR(st.st_mode))) {
        tree_add(t, (struct tree_entry){.key = bytes_str(key)});
        return 0;
    }
    if (fd < 0 || fstat(fd, &st) < 0) {
        return text_refuse_key(reterr, bytes_str(key),
            errno == ELOOP ? "a symbolic link is not followed; put a copy there" : strerror(errno));
    }
    if (S_ISDIR(st.st_mode) && depth < TREE_DEPTH_MAX) {
        _cleanup_free_ char *prefix = xasprintf("%s/", key);

        return read_directory(t, TAKE_FD(fd), prefix, depth + 1, reterr);
    }
    if (!S_ISREG(st.st_mode)) {
        return text_refuse_key(reterr, bytes_str(key),
            S_ISDIR(st.st_mode) ? "directories nest too deeply" : "this is not a regular file");
    }
    if ((uint64_t)st.st_size + t->memory.used > INPUT_BYTES_MAX) {
        return text_refuse_key(
            reterr, bytes_str(key), "the files have more than 1 GiB; import fewer");
    }
    r = file_read_fd(fd, INPUT_BYTES_MAX, &value);
    if (r < 0) {
        return text_refuse_key(reterr, bytes_str(key), strerror(-r));
    }
    if (lfs_pointer_refuse(strbuf_bytes(&value), key, reterr) < 0) {
        return -EINVAL;
    }
    tree_add(t, (struct tree_entry){.key = bytes_str(key), .value = strbuf_bytes(&value)});
    return 0;
}

static int read_directory(
    struct tree *t, int fd_consume, const char *prefix, int depth, struct err *reterr)
{
    _cleanup_close_ int fd = fd_consume;
    _cleanup_free_ struct dirent **list = NULL;
    int n = scandirat(fd, ".", &list, NULL, NULL);
    int r = n < 0 ? text_refuse_key(reterr, bytes_str(prefix), strerror(errno)) : 0;

    for (int i = 0; i < n; i++) {
        if (r == 0 && !is_reserved(list[i]->d_name)) {
            _cleanup_free_ char *key = xasprintf("%s%s", prefix, list[i]->d_name);

            r = read_entry(t, fd, key, depth, reterr);
        }
        free(list[i]);
    }
    return r;
}

static void skip_leftovers(struct tree *t, const char *path)
{
    size_t skipped = 0;

    for (size_t i = 0; i < t->n; i++) {
        const char *key = (const char *)t->entries[i].key.data;

        if (leftover_in_tree(t, key)) {
            text_printf(
                stderr, "decree: %s: skipped %s, a leftover of an editor or a tool\n", path, key);
            t->entries[i].is_skipped = true;
            skipped++;
        }
    }
    if (skipped == t->n) { /* a source without keys must not prune */
        t->n = 0;
    }
}

static int read_text(
    struct tree *ret, struct bytes text, const char *name, struct tree *shapes, struct err *reterr)
{
    enum { SHAPED_VALUES_MAX = 1000 * 1000 };
    const struct tree_shaping shaping = {shapes, SHAPED_VALUES_MAX, INPUT_BYTES_MAX};
    int r;

    if (lfs_pointer_refuse(text, name, reterr) < 0) {
        return -EINVAL;
    }
    if (shapes == NULL) {
        return tree_text_read(ret, text, name, reterr);
    }
    r = encrypted_refuse(text, name, reterr);
    r = r != 0 ? r : tree_text_read_shaped(ret, text, name, &shaping, reterr);
    return r == -E2BIG ? err_set(reterr, -EINVAL, "%s has too many values; give fewer", name) : r;
}

static int read_any(
    struct tree *ret, const char *prefix, const char *path, struct tree *shapes, struct err *reterr)
{
    bool is_stdin = strcmp(path, "-") == 0;
    int r, fd = is_stdin ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf text = {0};

    if (fd < 0) {
        const char *name = is_stdin ? "standard input" : path;

        r = cmd_read_input(path, &text, reterr);
        r = r < 0 ? r : read_text(ret, strbuf_bytes(&text), name, shapes, reterr);
        return r < 0 ? r : tree_text_place(ret, prefix, name, reterr);
    }
    r = read_directory(ret, fd, "", 0, reterr);
    if (r < 0) {
        err_prefix(reterr, "%s", path);
    }
    (void)tree_sort(ret);
    skip_leftovers(ret, path);
    return r == 0 && shapes != NULL ? encrypted_refuse_files(ret, path, reterr) : r;
}

int tree_files_read(struct tree *ret, const char *prefix, const char *path, struct err *reterr)
{
    return read_any(ret, prefix, path, NULL, reterr);
}

int tree_files_read_shaped(
    struct tree *ret, const char *path, struct tree *ret_shapes, struct err *reterr)
{
    return read_any(ret, "/", path, ret_shapes, reterr);
}

/* ---- writing ---- */

static int check_path(const struct tree *t, struct bytes key, struct err *reterr)
{
    _cleanup_free_ char *path = xstrdup((const char *)key.data);
    bool is_valid = strlen(path) == key.len && key.len < PATH_MAX;
    char *rest = path;

    if (leftover_in_tree(t, path)) {
        return text_refuse_key(reterr, key,
            "an import would skip this file as an editor's leftover; use --format yaml");
    }
    for (int depth = 0; is_valid && rest != NULL; depth++) {
        const char *name = strsep(&rest, "/");
        struct bytes so_far = bytes_make(key.data, (size_t)(name - path) + strlen(name));

        is_valid = name[0] != '\0' && strlen(name) <= NAME_MAX && !is_reserved(name) &&
            depth <= TREE_DEPTH_MAX;
        if (rest != NULL && tree_find(t, so_far) != NULL) {
            return text_refuse_key(
                reterr, so_far, "the key would be both a file and a directory; use --format yaml");
        }
    }
    return is_valid ? 0
                    : text_refuse_key(reterr, key,
                          "the key cannot be a path in a directory; use --format yaml");
}

static int write_entry(int dir_fd, const struct tree_entry *e)
{
    _cleanup_free_ char *path = xstrdup((const char *)e->key.data);
    _cleanup_close_ int fd = -1;

    for (char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdirat(dir_fd, path, 0700) < 0 && errno != EEXIST) {
            return -errno;
        }
        *slash = '/';
    }
    fd = openat(dir_fd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd < 0 ? -errno : file_write_all(fd, e->value);
}

static int write_directory(const struct tree *t, const char *path, struct err *reterr)
{
    _cleanup_free_ char *copy = xstrdup(path);
    _cleanup_free_ char *stage = xasprintf("%s/.decree-export-XXXXXX", dirname(copy));
    _cleanup_close_ int fd = -1;
    int r;

    for (size_t i = 0; i < t->n; i++) {
        if (check_path(t, t->entries[i].key, reterr) < 0) {
            return -EINVAL;
        }
    }
    if (mkdtemp(stage) == NULL) {
        return err_because(reterr, -errno, "cannot create %s", path);
    }
    fd = open(stage, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    r = fd < 0 ? -errno : 0;
    for (size_t i = 0; i < t->n && r == 0; i++) {
        r = write_entry(fd, &t->entries[i]);
    }
    if (r == 0 && rename(stage, path) == 0) {
        return 0;
    }
    r = r < 0 ? r : -errno;
    (void)dir_remove_at(AT_FDCWD, stage);
    return r == -ENOTEMPTY || r == -EEXIST || r == -ENOTDIR || r == -EBUSY
        ? err_set(reterr, -EINVAL, "%s exists: remove it, or name a new directory", path)
        : err_because(reterr, r, "cannot write %s", path);
}

static int write_file(struct bytes text, const char *path, struct err *reterr)
{
    _cleanup_free_ char *directory = xstrdup(path), *name = xstrdup(path);
    _cleanup_close_ int fd = open(dirname(directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat st;

    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open the directory of %s", path);
    }
    if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)) { /* such as /dev/null */
        return err_set(
            reterr, -EINVAL, "%s is not a regular file; for a directory add --format dir", path);
    }
    return file_replace_at(fd, basename(name), text, &file_attrs_private, reterr);
}

int tree_files_write(
    const struct tree *t, const char *path, enum tree_format format, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    bool is_stdout = strcmp(path, "-") == 0;

    if (format == TREE_FORMAT_DIR) {
        return is_stdout
            ? err_set(reterr, -EINVAL, "--format dir needs the path of a new directory")
            : write_directory(t, path, reterr);
    }
    if (format == TREE_FORMAT_YAML) {
        tree_text_yaml(t, &text);
    } else if (tree_text_json(t, &text, reterr) < 0) {
        return -EINVAL;
    }
    if (!is_stdout) {
        return write_file(strbuf_bytes(&text), path, reterr);
    }
    text_print(strbuf_bytes(&text), isatty(STDOUT_FILENO) == 1);
    return 0;
}
