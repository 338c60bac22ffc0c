/* Chooses the sections and the copies of this host (file_hosts.h). The files of other hosts stay in
 * the service, so that all hosts and the command agree on its digest and its paths. */
#include <errno.h>

#include "config_loader.h"
#include "crc32c.h"
#include "link_mark.h"

#define SHARED SERVICE_FILES_DIRECTORY "/"
#define OWN SERVICE_HOSTS_DIRECTORY "/"

/* ---- copies ---- */

static size_t unmarked_length(const char *path)
{
    return strlen(path) - (path_has_link_mark(path) ? strlen(SITE_LINK_MARK) : 0);
}

void loader_index_host_copies(struct loader *l)
{
    for (size_t i = 0; i < l->bundle->n; i++) {
        const char *path = l->bundle->files[i].path, *host, *rest;
        _cleanup_free_ char *key = NULL;

        if (strncmp(path, OWN, strlen(OWN)) != 0 || strchr(path + strlen(OWN), '/') == NULL) {
            continue;
        }
        host = path + strlen(OWN);
        rest = strchr(host, '/') + 1;
        key = xasprintf("%s/" SHARED "%.*s\n%.*s", l->bundle->group, (int)unmarked_length(rest),
            rest, (int)(rest - 1 - host), host);
        tree_add(&l->host_copies, (struct tree_entry){.key = bytes_str(key), .line = (uint32_t)i});
    }
    (void)tree_sort(&l->host_copies);
}

static const char *host_of(const struct tree_entry *copy)
{
    return strrchr((const char *)copy->key.data, '\n') + 1;
}

static bool is_shared(const struct loader *l, const char *path)
{
    _cleanup_free_ char *link = xasprintf("%s" SITE_LINK_MARK, path);

    return loader_find_text(l, path) != NULL || loader_find_text(l, link) != NULL;
}

void loader_list_unshared(const struct loader *l, const char *top, char ***list, size_t *n)
{
    const struct tree_span copies = tree_below(&l->host_copies, bytes_str(top));

    for (const struct tree_entry *e = copies.first; e < copies.end; e++) {
        const char *key = (const char *)e->key.data;
        _cleanup_free_ char *path = xstrndup(key, (size_t)(host_of(e) - 1 - key));
        const bool is_listed = *n > 0 && strcmp((*list)[*n - 1], path) == 0;

        if (!is_listed && !is_shared(l, path)) {
            LIST_ADD(*list, *n) = TAKE_PTR(path);
        }
    }
}

static uint32_t add_to_digest(uint32_t digest, const struct config_text *file)
{
    digest = crc32c(digest, file->path, strlen(file->path) + 1);
    return crc32c(digest, file->text.data, file->text.len);
}

/* Fills with_copy and digest. Returns the copy of this host, or NULL. */
static const struct config_text *find_copies(const struct loader *l, struct service_file *f)
{
    _cleanup_free_ char *prefix = xasprintf("%.*s\n", (int)unmarked_length(f->src), f->src);
    const struct tree *all = &l->host_copies;
    const struct config_text *own = NULL;
    struct file_hosts *h = &f->hosts;

    for (size_t i = tree_seek(all, bytes_str(prefix));
        i < all->n && bytes_starts_with(all->entries[i].key, bytes_str(prefix)); i++) {
        const struct config_text *copy = &l->bundle->files[all->entries[i].line];
        const char *host = host_of(&all->entries[i]);

        LIST_ADD(h->with_copy.items, h->with_copy.n) = xstrdup(host);
        h->digest = add_to_digest(h->digest, copy);
        if (l->from->host.name != NULL && strcmp(host, l->from->host.name) == 0) {
            own = copy;
        }
    }
    return own;
}

static int choose_copy(const struct loader *l, struct service_file *f, struct err *reterr)
{
    const struct config_text *own = find_copies(l, f), *shared;

    if (f->hosts.with_copy.n == 0) {
        return 0;
    }
    shared = loader_find_text(l, f->src);
    if (shared != NULL) {
        f->hosts.digest = add_to_digest(f->hosts.digest, shared);
    }
    if (own == NULL) {
        f->hosts.is_missing = shared == NULL;
        f->hosts.is_off = f->hosts.is_off || (f->hosts.is_missing && f->tree == NULL);
        return 0;
    }
    free(f->src);
    f->src = xasprintf("%s/%s", l->bundle->group, own->path);
    if (f->tree != NULL) {
        f->kind = path_has_link_mark(own->path) ? FILE_LINK : FILE_COPY;
    } else if (path_has_link_mark(own->path) && !f->hosts.is_off) {
        return err_set(reterr, -EINVAL,
            "copy takes no link, but %.*s is one; give this host a section with link and only_on",
            (int)unmarked_length(f->src), f->src);
    }
    return 0;
}

/* ---- sections ---- */

static void replace_sections(struct service *s)
{
    _cleanup_tree_ struct tree anywhere = {0}, here = {0};

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->hosts.only_on.n == 0 || f->tree != NULL) {
            continue;
        }
        tree_add(&anywhere, (struct tree_entry){.key = bytes_str(f->dest)});
        if (!f->hosts.is_off) {
            tree_add(&here, (struct tree_entry){.key = bytes_str(f->dest)});
        }
    }
    (void)tree_sort(&anywhere);
    (void)tree_sort(&here);
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->hosts.only_on.n > 0 || tree_find(&anywhere, bytes_str(f->dest)) == NULL) {
            continue;
        }
        f->hosts.is_replaced = true;
        /* The file of a tree gives way later, since the section inherits from it. */
        if (f->tree == NULL && tree_find(&here, bytes_str(f->dest)) != NULL) {
            f->hosts.is_off = true;
        }
    }
}

/* A setup prepares a host for the rest of its service, and no rollback would undo it. */
static void switch_off_needless_setup(struct service *s)
{
    struct service_file *setup = NULL;

    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->purpose == PURPOSE_SETUP) {
            setup = f;
        } else if (!f->hosts.is_off) {
            return;
        }
    }
    if (setup != NULL && s->n_files > 1) {
        setup->hosts.is_off = true;
    }
}

int loader_choose_for_host(
    struct loader *l, const char *path, struct service *s, struct err *reterr)
{
    replace_sections(s);
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const bool is_copied = f->copy == NULL && (f->kind == FILE_COPY || f->tree != NULL);

        if (is_copied && l->host_copies.n > 0 && choose_copy(l, f, reterr) < 0) {
            err_locate(reterr, AT_LINE(path, f->line));
            return -EINVAL;
        }
    }
    switch_off_needless_setup(s);
    return 0;
}
