/* A section without `keys` gets the first part of each path that its template spells out.
 *
 * In a site, `keys` is also the permission of the hosts. So near a secret, a section gets only the
 * exact paths. */
#include "key_inference.h"

#include <ctype.h>

#include "secret_keys.h"
#include "site_keys.h"
#include "survey.h"

struct inference {
    struct bytes marks;
    struct str_list keys;
    bool is_computed;
};

bool key_is_near_secret(struct bytes marks, const char *top)
{
    _cleanup_free_ char *below = xasprintf("%s/", top);

    while (marks.len > 0) {
        const struct bytes mark = layered_key_parse(bytes_cut(&marks, '\n')).setting;

        if (bytes_starts_with(mark, bytes_str(below)) ||
            bytes_starts_with(bytes_str(below), mark)) {
            return true;
        }
    }
    return false;
}

/* Decree's own keys begin with an underscore, and other characters would need quotes. */
static bool is_plain_key(const char *key)
{
    if (key[0] != '/' || strchr("/_.", key[1]) != NULL) {
        return false;
    }
    for (const char *c = key; *c != '\0'; c++) {
        if (isascii(*c) && !isalnum((unsigned char)*c) && strchr("/._-@:+", *c) == NULL) {
            return false;
        }
    }
    return strstr(key, "/..") == NULL;
}

/* The path, up to the part with a wildcard. The caller's; NULL if the template computes it. */
static char *spelled_path(const struct template_read *read)
{
    const bool takes_pattern =
        strcmp(read->function, "gets") == 0 || strcmp(read->function, "getvs") == 0;
    const char *path = read->pattern, *end;

    if (path == NULL || path[0] != '/') {
        return NULL;
    }
    end = strpbrk(path, "*?[");
    if (end == NULL) {
        return xstrdup(path);
    }
    end = memrchr(path, '/', (size_t)(end - path));
    return takes_pattern ? xstrndup(path, (size_t)(end - path)) : NULL;
}

static bool reads_keys(const struct template_read *read)
{
    static const char *const without_keys[] = {"groupHosts", "hostLabel", "hostFact"};

    return names_find(without_keys, ARRAY_SIZE(without_keys), read->function) < 0;
}

static void add_read(void *data, const struct template_read *read)
{
    struct inference *x = data;
    _cleanup_free_ char *path = spelled_path(read), *top = NULL;
    const char *key = "";

    if (!reads_keys(read)) {
        return;
    }
    if (path != NULL && path[0] != '\0') {
        top = xstrndup(path, 1 + strcspn(path + 1, "/"));
        key = key_is_near_secret(x->marks, top) ? path : top;
    }
    x->is_computed = x->is_computed || !is_plain_key(key);
    str_list_put(&x->keys, key);
}

static void add_exact_path(void *paths, const struct template_read *read)
{
    _cleanup_free_ char *path = reads_keys(read) ? spelled_path(read) : NULL;

    for (size_t len = path != NULL ? strlen(path) : 0; len > 1 && path[len - 1] == '/';) {
        path[--len] = '\0';
    }
    if (path != NULL && is_plain_key(path)) {
        str_list_put(paths, path);
    }
}

void key_inference_add_paths(const struct template *t, struct str_list *paths)
{
    template_survey(t, &(struct template_survey){.data = paths, .on_read = add_exact_path});
}

static void add_rendered_path(void *paths, const struct template_read *read)
{
    if (strcmp(read->function, "value") == 0) {
        add_exact_path(paths, read);
    }
}

void key_inference_add_rendered_paths(const struct template *t, struct str_list *paths)
{
    template_survey(t, &(struct template_survey){.data = paths, .on_read = add_rendered_path});
}

static void note_host_layer(void *is_found, const struct template_read *read)
{
    if (read->pattern != NULL &&
        bytes_starts_with(bytes_str(read->pattern), BYTES_LITERAL(SITE_HOST_VALUES))) {
        *(bool *)is_found = true;
    }
}

bool key_inference_reads_host_layer(const struct template *t)
{
    bool is_found = false;

    template_survey(t, &(struct template_survey){.data = &is_found, .on_read = note_host_layer});
    return is_found;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

struct str_list key_inference_list(const struct service_file *f, struct bytes marks)
{
    struct inference x = {.marks = marks};

    if (f->n_scopes > 0 || f->finds_keys) {
        return x.keys;
    }
    template_survey(f->template, &(struct template_survey){.data = &x, .on_read = add_read});
    if (x.is_computed) {
        str_list_deinit(&x.keys);
        return (struct str_list){0};
    }
    if (x.keys.n > 0) {
        qsort(x.keys.items, x.keys.n, sizeof(*x.keys.items), by_text);
    }
    return x.keys;
}
