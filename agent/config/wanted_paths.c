/* A tree has an entry for each of its files, and a further entry for its directory. */
#include "wanted_paths.h"

#include "replace.h"

/* ---- making it ---- */

struct wanted_paths *wanted_paths_new(void)
{
    struct wanted_paths *w = xcalloc(1, sizeof(*w));

    w->n_refs = 1;
    return w;
}

void wanted_paths_add(struct wanted_paths *w, const struct service *s, bool is_loaded)
{
    struct wanted_path entry = {.section = "",
        .service = is_loaded ? text_keep(&w->memory, s->name) : "",
        .is_local = s->group == NULL};

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (strcmp(entry.section, service_file_pattern(f)) != 0) {
            entry.dest = entry.section = text_keep(&w->memory, service_file_pattern(f));
            LIST_ADD(w->all, w->n) = entry;
            if (f->each != NULL || (f->tree != NULL && !is_loaded)) {
                LIST_ADD(w->patterns, w->n_patterns) = entry;
            }
        }
        if (f->tree != NULL && !f->hosts.is_missing) {
            entry.dest = text_keep(&w->memory, f->dest);
            LIST_ADD(w->all, w->n) = entry;
        }
    }
}

void wanted_paths_add_given_up(
    struct wanted_paths *w, const char *group, struct bytes text, const char *host)
{
    _cleanup_free_ char *written = xstrndup((const char *)text.data, text.len);
    _cleanup_free_ char *own = text_replace(written, SERVICE_HOST_NAME, host);

    given_up_parse(&w->given_up, group, bytes_str(own));
    w->digest += bytes_hash(text);
}

/* A loaded service comes before a service with a fault. */
static int by_dest(const void *a, const void *b)
{
    const struct wanted_path *x = a, *y = b;
    const int order = strcmp(x->dest, y->dest);

    return order != 0 ? order : strcmp(y->service, x->service);
}

void wanted_paths_finish(struct wanted_paths *w)
{
    if (w->n > 0) {
        qsort(w->all, w->n, sizeof(*w->all), by_dest);
    }
}

void wanted_paths_replace(struct wanted_paths **slot, struct wanted_paths *w)
{
    struct wanted_paths *old = *slot;

    *slot = w;
    if (w != NULL) {
        w->n_refs++;
    }
    if (old != NULL && --old->n_refs == 0) {
        free(old->all);
        free(old->patterns);
        given_up_deinit(&old->given_up);
        arena_deinit(&old->memory);
        free(old);
    }
}

/* ---- questions ---- */

static size_t seek(const struct wanted_paths *w, const char *dest)
{
    size_t low = 0, high = w->n;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(w->all[middle].dest, dest) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct wanted_path *wanted_paths_find(
    const struct wanted_paths *w, const char *dest, const char *preferred)
{
    const struct wanted_path *found = NULL;

    for (size_t i = seek(w, dest); i < w->n && strcmp(w->all[i].dest, dest) == 0; i++) {
        if (found == NULL || strcmp(w->all[i].service, preferred) == 0) {
            found = &w->all[i];
        }
    }
    return found;
}

/* 0 for an entry that cannot take the path. */
static size_t count_shared_bytes(const struct wanted_path *entry, const char *path)
{
    size_t n = 0;

    while (path[n] != '\0' && path[n] == entry->dest[n]) {
        n++;
    }
    return entry->is_local || entry->service[0] == '\0' ? 0 : n;
}

const struct wanted_path *wanted_paths_nearest(const struct wanted_paths *w, const char *path)
{
    size_t after = seek(w, path), before = after, n_after = 0, n_before = 0;

    while (after < w->n && n_after == 0) {
        n_after = count_shared_bytes(&w->all[after++], path);
    }
    while (before > 0 && n_before == 0) {
        n_before = count_shared_bytes(&w->all[--before], path);
    }
    if (n_after > n_before) {
        return &w->all[after - 1];
    }
    return n_before > 0 ? &w->all[before] : NULL;
}

bool wanted_paths_have_alias(const struct wanted_paths *w, const char *path)
{
    const char *name = place_name(path);
    struct stat own, other;

    if (lstat(path, &own) < 0) {
        return false;
    }
    for (size_t i = 0; i < w->n; i++) {
        const char *dest = w->all[i].dest;

        if (strcmp(place_name(dest), name) != 0 || strcmp(dest, path) == 0) {
            continue;
        }
        if (lstat(dest, &other) == 0 && other.st_dev == own.st_dev && other.st_ino == own.st_ino) {
            return true;
        }
    }
    return false;
}

bool wanted_paths_remove_files(const struct wanted_paths *w)
{
    for (size_t i = 0; w != NULL && i < w->given_up.n; i++) {
        if (w->given_up.lines[i].kind != GIVEN_UP_KEPT) {
            return true;
        }
    }
    return false;
}
