#include "claims.h"

#include <string.h>
#include <sys/stat.h>

#include "set_names.h"

static const char *name_of(const char *path)
{
    return strrchr(path, '/') + 1;
}

/* Looks the file up on the host. path is borrowed. */
static struct claim describe(const struct claims *claims, const char *path)
{
    _cleanup_free_ char *dir = xstrndup(path, (size_t)(name_of(path) - path));
    struct claim c = {.path = (char *)(uintptr_t)path};
    struct stat st;

    if (!claims->is_elsewhere && stat(dir, &st) == 0) {
        c.has_dir = true;
        c.dev = st.st_dev;
        c.ino = st.st_ino;
    }
    c.node.hash = bytes_hash(bytes_str(c.has_dir ? name_of(path) : path));
    return c;
}

static const struct claim *find(const struct claims *claims, const struct claim *c)
{
    for (struct hmap_node *n = hmap_first(&claims->all, c->node.hash); n; n = hmap_next_same(n)) {
        const struct claim *other = container_of(n, struct claim, node);

        if (other->has_dir == c->has_dir && other->dev == c->dev && other->ino == c->ino &&
            strcmp(c->has_dir ? name_of(other->path) : other->path,
                c->has_dir ? name_of(c->path) : c->path) == 0) {
            return other;
        }
    }
    return NULL;
}

const struct claim *claims_find(const struct claims *claims, const char *path)
{
    struct claim c = describe(claims, path);

    return find(claims, &c);
}

void claims_add(struct claims *claims, const char *path, const char *service)
{
    struct claim *c = xmalloc(sizeof(*c));

    *c = describe(claims, path);
    decree_assert(find(claims, c) == NULL);
    c->path = xstrdup(path);
    c->service = xstrdup(service);
    hmap_insert(&claims->all, &c->node, c->node.hash);
}

static bool same_directory(const struct claim *a, const struct claim *b)
{
    size_t len = (size_t)(name_of(a->path) - a->path);

    return a->has_dir ? b->has_dir && a->dev == b->dev && a->ino == b->ino
                      : strncmp(a->path, b->path, len) == 0 && name_of(b->path) == b->path + len;
}

char **claims_find_names(const struct claims *claims, const char *dest, size_t *ret_n)
{
    const struct claim set = describe(claims, dest);
    char **names = NULL;

    for (struct hmap_node *n = hmap_iter(&claims->all, NULL); n; n = hmap_iter(&claims->all, n)) {
        const struct claim *c = container_of(n, struct claim, node);
        char *name = strcmp(c->path, dest) == 0 ? NULL
            : set_names_directory(dest)         ? set_name_in(dest, c->path)
            : same_directory(&set, c)           ? set_name_in(name_of(dest), name_of(c->path))
                                                : NULL;

        if (name != NULL) {
            LIST_ADD(names, *ret_n) = name;
        }
    }
    return names;
}

void claims_deinit(struct claims *claims)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&claims->all)) != NULL) {
        struct claim *c = container_of(n, struct claim, node);

        free(c->path);
        free(c->service);
        free(c);
    }
    hmap_deinit(&claims->all);
}
