/* A service owns a directory if it has been adopted from there, and a file if it writes that file
 * or has a tree around it. */
#include "site_owner.h"

#include <fnmatch.h>

#include "adoption_name.h"
#include "replace.h"
#include "scope.h"
#include "services_config.h"

#define for_each_file(s, f, g)                                                                     \
    for (struct service * *(s) = (g)->config->services;                                            \
        (s) != NULL && (s) < (g)->config->services + (g)->config->n; (s)++)                        \
        for (const struct service_file *(f) = (*(s))->files;                                       \
            (f) < (*(s))->files + (*(s))->n_files; (f)++)

enum claim_rank { NO_CLAIM, BY_TREE_AROUND, BY_SOURCE, BY_SECTION, BY_FILE_OF_TREE, BY_TREE };

void site_owner_deinit(struct site_owner *o)
{
    free(o->service);
    free(o->root);
}

/* Whether the section is named as an adoption of the directory names it. */
static bool is_adopted_from(const struct service *s, const struct service_file *f, const char *top)
{
    const char *rest = f->dest + strlen(top);
    _cleanup_free_ char *plain = adoption_plain_name(bytes_str(rest));
    _cleanup_free_ char *source = f->kind == FILE_COPY
        ? xasprintf("%s/" SITE_FILES_DIRECTORY "/%s%s", s->group, s->name, rest)
        : xasprintf("%s/templates/%s/%s.tmpl", s->group, s->name, plain);

    return f->src != NULL && strcmp(f->src, source) == 0;
}

static enum claim_rank rank_of(
    const struct service *s, const struct service_file *f, const char *top, bool is_directory)
{
    _cleanup_free_ char *below = scope_below(top);
    const bool has_file = scope_covers(bytes_str(top), bytes_str(f->dest));

    if (f->each != NULL || f->job != NULL) {
        return NO_CLAIM;
    }
    if (f->tree == NULL) {
        if (strcmp(f->dest, top) == 0) {
            return BY_SECTION;
        }
        return has_file && is_adopted_from(s, f, top) ? BY_SOURCE : NO_CLAIM;
    }
    if (!bytes_starts_with(bytes_str(below), bytes_str(f->tree_dest))) {
        return NO_CLAIM;
    }
    if (strcmp(below, f->tree_dest) == 0) {
        return BY_TREE;
    }
    if (has_file) {
        return BY_FILE_OF_TREE;
    }
    /* A new directory may belong to another program, or to its next version. */
    return is_directory ? NO_CLAIM : BY_TREE_AROUND;
}

static char *root_of(const struct service *s, const char *top, enum claim_rank rank)
{
    _cleanup_free_ char *below = scope_below(top);
    size_t len = 0;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->tree != NULL && bytes_starts_with(bytes_str(below), bytes_str(f->tree_dest))) {
            len = MAX(len, strlen(f->tree_dest));
        }
    }
    if (len > 0) {
        return xstrndup(top, len - 1);
    }
    return rank == BY_SECTION ? xstrndup(top, (size_t)(strrchr(top, '/') - top)) : xstrdup(top);
}

struct site_owner site_owner_find(const struct site_group *g, const char *top, bool is_directory)
{
    const struct service *owner = NULL;
    enum claim_rank best = NO_CLAIM;

    if (g == NULL) {
        return (struct site_owner){0};
    }
    for_each_file(s, f, g)
    {
        const enum claim_rank rank = rank_of(*s, f, top, is_directory);

        if (rank > best) {
            best = rank;
            owner = *s;
        }
    }
    if (owner == NULL) {
        return (struct site_owner){0};
    }
    return (struct site_owner){xstrdup(owner->name), root_of(owner, top, best)};
}

json_t *site_owner_list_others(const struct site_group *g, const struct site_owner *owner)
{
    json_t *others = g != NULL ? json_copy(g->dests) : NULL;
    _cleanup_free_ char *tree = owner->root != NULL ? xasprintf("%s/", owner->root) : NULL;

    if (g == NULL || tree == NULL) {
        return others;
    }
    for_each_file(s, f, g)
    {
        const bool is_in_draft =
            f->tree != NULL ? strcmp(f->tree_dest, tree) == 0 : f->each == NULL && f->job == NULL;

        if (is_in_draft && strcmp((*s)->name, owner->service) == 0) {
            (void)json_object_del(others, f->dest);
        }
    }
    return others;
}

bool site_dests_may_match(const json_t *dests, const char *host, const char *path)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach((json_t *)dests, dest, unused)
    {
        _cleanup_free_ char *for_host = NULL, *pattern = NULL;

        if (strstr(dest, "{{") == NULL) {
            continue;
        }
        for_host = text_replace(dest, SITE_HOST_WORD, host);
        pattern = text_replace(for_host, SERVICE_SET_NAME, "*");
        if (fnmatch(pattern, path, FNM_PATHNAME) == 0) {
            return true;
        }
    }
    return false;
}

const char *site_owner_on_host(
    const struct site_group *g, const char *dest, const char *host, bool *ret_is_named)
{
    if (g == NULL) {
        return NULL;
    }
    for_each_file(s, f, g)
    {
        *ret_is_named = str_list_has(&f->hosts.only_on, host);
        if (strcmp(f->dest, dest) == 0 && (*ret_is_named || f->hosts.only_on.n == 0)) {
            return (*s)->name;
        }
    }
    return NULL;
}
