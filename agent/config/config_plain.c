/* Loads the plain files. A tree becomes a file of the service for each file below
 * its directory, so the rest of the agent meets only single files. They share the tree's dest, as
 * the members of a set do: the records of the paths then tell which files the tree has lost. */
#include <errno.h>
#include <fts.h>

#include "argv.h"
#include "config_loader.h"
#include "crc32c.h"
#include "diagnostic.h"
#include "link_mark.h"

/* A change keeps each directory open, and a trial has mounts for each. */
enum { DIRECTORIES_MAX = 500 };

struct paths {
    char **list; /* owned */
    size_t n;
};

static void paths_deinit(struct paths *p)
{
    texts_free(p->list, p->n);
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

static int list_local(const char *top, struct paths *ret, struct err *reterr)
{
    FTS *walk = fts_open(
        (char *[]){(char *)top, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, by_name);
    int rc = walk != NULL ? 0 : err_because(reterr, -errno, "cannot read %s", top);

    for (FTSENT *e; rc == 0 && ret->n <= SERVICE_FILES_MAX && (e = fts_read(walk)) != NULL;) {
        if (e->fts_errno != 0) {
            rc = err_because(reterr, -e->fts_errno, "cannot read %s", e->fts_path);
        } else if (strcmp(e->fts_name, ".git") == 0 ||
            e->fts_name[MAX(e->fts_namelen, 1) - 1] == '~') {
            (void)fts_set(walk, e, FTS_SKIP);
        } else if (e->fts_level > 0 && e->fts_info != FTS_D && e->fts_info != FTS_DP) {
            LIST_ADD(ret->list, ret->n) = xstrdup(e->fts_path);
        }
    }
    if (walk != NULL) {
        (void)fts_close(walk);
    }
    return rc;
}

static void list_bundled(const struct loader *l, const char *top, struct paths *ret)
{
    _cleanup_free_ char *prefix = xasprintf("%s/", top + strlen(l->bundle->group) + 1);

    for (size_t i = loader_seek(l, prefix);
        i < l->bundle->n && strncmp(l->sorted[i]->path, prefix, strlen(prefix)) == 0; i++) {
        LIST_ADD(ret->list, ret->n) = xasprintf("%s/%s", l->bundle->group, l->sorted[i]->path);
    }
    loader_list_unshared(l, top, &ret->list, &ret->n);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static size_t count_directories(const struct service *s)
{
    _cleanup_(paths_deinit) struct paths all = {0};
    size_t n = 0;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->tree != NULL) {
            LIST_ADD(all.list, all.n) =
                xstrndup(f->dest, (size_t)(strrchr(f->dest, '/') - f->dest));
        }
    }
    if (all.n > 0) {
        qsort(all.list, all.n, sizeof(*all.list), by_text);
    }
    for (size_t i = 0; i < all.n; i++) {
        n += i == 0 || strcmp(all.list[i - 1], all.list[i]) != 0;
    }
    return n;
}

static int add_tree_file(
    struct service *s, const struct service_file *tree, const char *path, struct err *reterr)
{
    const bool is_link = s->group != NULL && path_has_link_mark(path);
    const char *marked = path + strlen(tree->src);
    _cleanup_free_ char *rest =
        xstrndup(marked, strlen(marked) - (is_link ? strlen(SITE_LINK_MARK) : 0));
    _cleanup_free_ char *name = xasprintf("%s%s", tree->name, rest),
                        *dest = xasprintf("%s%s", tree->dest, rest);
    struct service_file *f = service_add_file(s, name);

    f->kind = is_link ? FILE_LINK : FILE_COPY;
    f->src = xstrdup(path);
    f->tree = xstrdup(tree->name);
    f->tree_dest = xstrdup(tree->tree_dest);
    f->prefix = xstrdup("");
    if (tree->when != NULL) {
        f->when = xstrdup(tree->when);
    }
    for (size_t i = 0; i < tree->n_scopes; i++) {
        LIST_ADD(f->scopes, f->n_scopes) = xstrdup(tree->scopes[i]);
    }
    str_list_put_all(&f->hosts.only_on, &tree->hosts.only_on);
    f->hosts.is_off = tree->hosts.is_off;
    f->reloads_each = tree->reloads_each;
    f->attrs = tree->attrs;
    f->dirs = tree->dirs;
    for (enum file_id id = 0; id < FILE_IDS; id++) {
        service_file_take_absent_id(f, tree, id);
    }
    f->makes_dir = true;
    f->line = tree->line;
    f->reload = (struct command){.timeout_ms = tree->reload.timeout_ms};
    command_set(&f->reload, argv_copy(tree->reload.argv));
    s->templates_digest = crc32c(s->templates_digest, marked, strlen(marked) + 1);
    s->digest += bytes_hash(bytes_str(name)) + is_link;
    if (s->n_files > SERVICE_FILES_MAX) {
        return err_set(reterr, -EINVAL, "a service may have at most %d files; split the tree",
            SERVICE_FILES_MAX);
    }
    return strpbrk(rest, "\n\r") == NULL && strstr(rest, "{{") == NULL &&
            service_file_set_dest(f, dest) == 0
        ? 0
        : err_at(reterr, -EINVAL, AT_FILE(path),
              "the name is too long, or has braces or a line break; rename the file");
}

static int add_tree(
    struct loader *l, struct service *s, const struct service_file *tree, struct err *reterr)
{
    _cleanup_(paths_deinit) struct paths paths = {0};
    int rc = l->bundle == NULL ? list_local(tree->src, &paths, reterr) : 0;

    if (l->bundle != NULL) {
        list_bundled(l, tree->src, &paths);
    }
    if (rc == 0 && paths.n == 0) {
        return err_set(reterr, -ENOENT,
            "%s is not a directory with files; correct src, or remove the section", tree->src);
    }
    for (size_t i = 0; i < paths.n && rc == 0; i++) {
        rc = add_tree_file(s, tree, paths.list[i], reterr);
    }
    return rc;
}

/* A mode that lets all users read is not inherited, since a template may print a secret. */
static void inherit(struct service_file *section, const struct service_file *of_tree)
{
    struct file_attrs *attrs = &section->attrs;

    if (file_attrs_fields(&section->dirs.attrs) == 0) {
        section->dirs = of_tree->dirs;
        service_file_take_absent_id(section, of_tree, ID_DIR_OWNER);
        service_file_take_absent_id(section, of_tree, ID_DIR_GROUP);
    }
    section->makes_dir = true;
    if (section->kind == FILE_LINK || section->kind == FILE_ABSENT) {
        return;
    }
    if (attrs->uid == (uid_t)-1) {
        attrs->uid = of_tree->attrs.uid;
        service_file_take_absent_id(section, of_tree, ID_OWNER);
    }
    if (attrs->gid == (gid_t)-1) {
        attrs->gid = of_tree->attrs.gid;
        service_file_take_absent_id(section, of_tree, ID_GROUP);
    }
    if (attrs->mode == (mode_t)-1 && (of_tree->attrs.mode & S_IROTH) == 0) {
        attrs->mode = of_tree->attrs.mode;
    }
}

static int by_dest(const void *a, const void *b)
{
    return strcmp(
        (*(struct service_file *const *)a)->dest, (*(struct service_file *const *)b)->dest);
}

static void find_shadowed_files(struct service *s)
{
    _cleanup_free_ struct service_file **of_trees = NULL;
    size_t n = 0;

    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->tree != NULL && !file_is_for_others(&f->hosts)) {
            LIST_ADD(of_trees, n) = f;
        }
    }
    if (n == 0) {
        return;
    }
    qsort((void *)of_trees, n, sizeof(*of_trees), by_dest);
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const bool is_section = f->tree == NULL && !f->hosts.is_off;
        struct service_file **found =
            is_section ? bsearch(&f, of_trees, n, sizeof(*of_trees), by_dest) : NULL;

        if (found != NULL) {
            (*found)->is_shadowed = true;
            inherit(f, *found);
        }
    }
}

int loader_expand_trees(struct loader *l, const char *path, struct service *s, struct err *reterr)
{
    _cleanup_free_ struct service_file *sections = TAKE_PTR(s->files);
    const size_t n = s->n_files;
    int rc = 0;

    s->n_files = 0;
    for (size_t i = 0; i < n; i++) {
        if (sections[i].tree == NULL) {
            LIST_ADD(s->files, s->n_files) = sections[i];
            continue;
        }
        if (rc == 0 && (rc = add_tree(l, s, &sections[i], reterr)) < 0) {
            err_locate(reterr, AT_LINE(path, sections[i].line));
        }
        service_file_deinit(&sections[i]);
    }
    if (rc == 0) {
        rc = loader_choose_for_host(l, path, s, reterr);
    }
    if (rc == 0) {
        find_shadowed_files(s);
    }
    return rc < 0 || count_directories(s) <= DIRECTORIES_MAX
        ? rc
        : err_at(reterr, -EINVAL, AT_FILE(path),
              "the trees of a service have at most %d directories; split the service",
              DIRECTORIES_MAX);
}

/* Read once for all files that copy it: a short service can name a large file thousands of times.
 */
struct loaded_copy {
    struct hmap_node node;
    char *path;        /* owned */
    struct buf *bytes; /* owned, as by the files */
    uint32_t digest;
};

/* A file that makes up most of its bundle is not copied out of it. Returns NULL after a failure. */
static struct buf *read_copy(struct loader *l, const char *path, struct err *reterr)
{
    const struct config_text *file = l->bundle != NULL ? loader_find_text(l, path) : NULL;
    const bool fits = file != NULL && file->text.len <= CONFIG_COPY_MAX;
    struct buf *shared = fits ? buf_main_part(l->bundle->packed, file->text) : NULL;

    if (shared != NULL) {
        return shared;
    }
    struct strbuf text = strbuf_begin_buf(0);
    const int rc = loader_read(l, path, CONFIG_COPY_MAX, &text, reterr);
    struct buf *bytes = strbuf_take_buf(&text);

    return rc < 0 ? buf_unref(bytes) : bytes;
}

/* Returns NULL with a text. The copy belongs to the loader. */
static const struct loaded_copy *load_copy(struct loader *l, const char *path, struct err *reterr)
{
    const uint64_t hash = bytes_hash(bytes_str(path));
    struct loaded_copy *c;
    struct buf *bytes;

    for (struct hmap_node *n = hmap_first(&l->copies, hash); n != NULL; n = hmap_next_same(n)) {
        c = container_of(n, struct loaded_copy, node);
        if (strcmp(c->path, path) == 0) {
            return c;
        }
    }
    bytes = read_copy(l, path, reterr);
    if (bytes == NULL) {
        return NULL;
    }
    c = xmalloc(sizeof(*c));
    *c = (struct loaded_copy){
        .path = xstrdup(path), .bytes = bytes, .digest = crc32c(0, bytes->data, bytes->len)};
    hmap_insert(&l->copies, &c->node, hash);
    return c;
}

static int add_named_copy(struct loader *l, struct service_file *f, const char *path,
    uint32_t *digest, struct err *reterr)
{
    _cleanup_free_ char *name = set_name_in(f->src, path), *own = xasprintf("%s\n", path);
    const size_t first_own = tree_seek(&l->host_copies, bytes_str(own));
    const struct loaded_copy *c;

    if (name == NULL) {
        return 0;
    }
    if (first_own < l->host_copies.n &&
        bytes_starts_with(l->host_copies.entries[first_own].key, bytes_str(own))) {
        return err_set(reterr, -EINVAL,
            "a host has its own copy of %s, which a copy with " SERVICE_SET_NAME
            " does not take; give that host a section with only_on",
            path);
    }
    c = load_copy(l, path, reterr);
    if (c == NULL) {
        return -EINVAL;
    }
    tree_add(&f->named_copies,
        (struct tree_entry){.key = bytes_str(name), .value = buf_bytes(c->bytes)});
    *digest = crc32c(crc32c(*digest, name, strlen(name) + 1), &c->digest, sizeof(c->digest));
    return 0;
}

/* The names come from values, so the service loads each possible file. `copy` gets all
 * their contents, for the limit of size and for the search for private keys. */
static int add_named_copies(
    struct loader *l, struct service_file *f, uint32_t *ret_digest, struct err *reterr)
{
    _cleanup_free_ char *top =
        xstrndup(f->src, (size_t)(strstr(f->src, SERVICE_SET_NAME) - f->src));
    _cleanup_(paths_deinit) struct paths paths = {0};
    struct strbuf all = strbuf_begin_buf(0);
    int rc = 0;

    *strrchr(top, '/') = '\0';
    if (l->bundle != NULL) {
        list_bundled(l, top, &paths);
    } else {
        rc = list_local(top, &paths, reterr);
    }
    *ret_digest = 0;
    for (size_t i = 0; i < paths.n && rc == 0; i++) {
        rc = add_named_copy(l, f, paths.list[i], ret_digest, reterr);
    }
    (void)tree_sort(&f->named_copies);
    for (size_t i = 0; i < f->named_copies.n; i++) {
        strbuf_append_bytes(&all, f->named_copies.entries[i].value);
    }
    f->copy = strbuf_take_buf(&all);
    return rc;
}

int loader_add_plain(
    struct loader *l, struct service_file *f, uint32_t *ret_digest, struct err *reterr)
{
    if (f->copy != NULL) { /* from the parser */
        *ret_digest = 0;
    } else if (service_file_copies_by_name(f)) {
        if (add_named_copies(l, f, ret_digest, reterr) < 0) {
            return -EINVAL;
        }
    } else if ((f->kind == FILE_COPY || f->tree != NULL) && !f->hosts.is_missing) {
        const struct loaded_copy *c = load_copy(l, f->src, reterr);

        if (c == NULL) {
            return -EINVAL;
        }
        f->copy = buf_ref(c->bytes);
        *ret_digest = c->digest;
    } else {
        struct strbuf empty = strbuf_begin_buf(0);

        f->copy = strbuf_take_buf(&empty);
        *ret_digest = 0;
    }
    if (f->hosts.with_copy.n > 0) {
        *ret_digest = f->hosts.digest;
    }
    if (l->blank == NULL) {
        (void)template_parse("", BYTES_LITERAL(""), &l->blank, NULL);
    }
    f->template = template_ref(l->blank);
    f->reads_shapes = f->each != NULL || f->instances != NULL;
    return 0;
}

void loader_free_copies(struct loader *l)
{
    for (struct hmap_node *n; (n = hmap_pop(&l->copies)) != NULL;) {
        struct loaded_copy *c = container_of(n, struct loaded_copy, node);

        buf_unref(c->bytes);
        free(c->path);
        free(c);
    }
    hmap_deinit(&l->copies);
}
