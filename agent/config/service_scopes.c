/* Which keys a service follows: the keys of its files, the layers of its host, the parts of the
 * catalog that its templates read, and keys that a template of consul-template names itself.
 *
 * For such a key the service follows the whole directory. Rights are given for prefixes, and one
 * watch then serves all keys in it. */
#include "catalog_keys.h"
#include "scope.h"
#include "service_impl.h"
#include "signed_values.h"
#include "site_keys.h"

enum { SIBLINGS_MAX = 8 }; /* more grown directories beside each other become their parent */

void service_scopes_clear(struct service_scopes *list)
{
    texts_free(list->scopes, list->n);
    *list = (struct service_scopes){0};
}

static void add(struct service_scopes *list, const char *scope)
{
    LIST_ADD(list->scopes, list->n) = xstrdup(scope);
}

static void add_all(struct service_scopes *list, char *const *scopes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        add(list, scopes[i]);
    }
}

static void reduce(struct service_scopes *list)
{
    list->n = list->n > 0 ? scopes_reduce(list->scopes, list->n) : 0;
}

/* ---- layers ---- */

size_t service_layer_of(const struct service *s, struct bytes key)
{
    size_t i = 0;

    while (i < s->layers.n && !bytes_starts_with(key, bytes_str(s->layers.scopes[i]))) {
        i++;
    }
    return i;
}

struct bytes service_setting_of(const struct service *s, struct bytes key)
{
    size_t i = service_layer_of(s, key);

    return i < s->layers.n ? bytes_skip(key, strlen(s->layers.scopes[i]) - 1) : key;
}

/* ---- what templates need ---- */

char *service_scope_for(const struct service *s, struct bytes key, bool is_prefix)
{
    char *scope = xstrndup((const char *)key.data, key.len), *slash = strrchr(scope, '/');

    /* A prefix is plain text, so its keys may lie anywhere in the directory. */
    if (is_prefix ? !s->parts.is_narrow : slash != scope) {
        slash[1] = '\0';
    } else if (is_prefix) {
        _cleanup_free_ char *name = scope;

        return scope_below(name);
    }
    return scope;
}

struct finder {
    struct service *s;
    const struct service_file *f;
};

static void add_need(void *data, enum template_need need, const char *name)
{
    const struct finder *x = data;
    struct service_parts *p = &x->s->parts;

    if (need == TEMPLATE_NEEDS_CATALOG) {
        add(&p->catalog, name);
    } else if (need == TEMPLATE_NEEDS_KEY && x->f->finds_keys) {
        _cleanup_free_ char *scope = service_scope_for(x->s, bytes_str(name), false);

        add(&p->fixed, scope);
    }
}

static void add_file(struct service *s, struct service_file *f)
{
    add_all(&s->parts.fixed, f->scopes, f->n_scopes);
    if (f->template != NULL) {
        bool is_consul = template_dialect(f->template) == TEMPLATE_CONSUL;

        f->finds_keys = is_consul && f->n_scopes == 0 && s->group == NULL;
        s->parts.grows = s->parts.grows || f->finds_keys;
        s->parts.has_folders = s->parts.has_folders || is_consul || f->reads_shapes;
        template_each_need(f->template, add_need, &(struct finder){s, f});
    }
}

void service_set_scopes(struct service *s)
{
    struct service_parts *p = &s->parts;
    struct service_scopes all = {0};
    bool needs_derived = service_reads_shapes(s);

    service_scopes_clear(&p->fixed);
    service_scopes_clear(&p->values);
    service_scopes_clear(&p->catalog);
    for (size_t i = 0; i < s->n_files; i++) {
        const struct service_file *f = &s->files[i];

        add_file(s, &s->files[i]);
        needs_derived =
            needs_derived || (f->template != NULL && template_calls(f->template, "groupHosts"));
    }
    if (s->when != NULL) {
        add(&p->fixed, s->when);
    }
    for (size_t i = 0; i < s->verify.keys.n; i++) {
        add(&p->fixed, s->verify.keys.items[i]);
    }
    p->has_folders = p->has_folders || service_has_conditions(s) || s->verify.keys.n > 0;
    reduce(&p->fixed);
    reduce(&p->catalog);
    add_all(&p->values, p->fixed.scopes, p->fixed.n);
    add_all(&p->values, p->grown.scopes, p->grown.n);
    for (size_t i = 0; i < s->layers.n; i++) {
        for (size_t k = 0; k < p->fixed.n; k++) {
            LIST_ADD(p->values.scopes, p->values.n) =
                xasprintf("%s%s", s->layers.scopes[i], p->fixed.scopes[k] + 1);
        }
        if (needs_derived) {
            LIST_ADD(p->values.scopes, p->values.n) =
                xasprintf("%s%s", s->layers.scopes[i], &SITE_DERIVED[1]);
        }
    }
    if (s->signed_values != NULL && s->signed_values->host_list != NULL) {
        add(&p->values, s->signed_values->host_list);
    }
    reduce(&p->values);
    if (p->catalog.n > 0) {
        add(&s->live, CATALOG_KEYS);
        reduce(&s->live);
    }
    add_all(&all, p->values.scopes, p->values.n);
    add_all(&all, p->catalog.scopes, p->catalog.n);
    add_all(&all, s->layers.scopes, s->layers.n);
    reduce(&all);
    texts_free(s->scopes, s->n_scopes);
    s->scopes = all.scopes;
    s->n_scopes = all.n;
}

/* ---- growth ---- */

/* Of the deepest directory above both scopes, with its slash. */
static size_t common_directory_len(const char *a, const char *b)
{
    size_t len = 0;

    for (size_t i = 0; a[i] != '\0' && a[i] == b[i]; i++) {
        len = a[i] == '/' ? i + 1 : len;
    }
    return len;
}

/* Joins the deepest crowd first. The root, with all keys of the store, is the last resort. */
static void join_siblings(struct service_scopes *list)
{
    for (;;) {
        size_t deepest = 0;

        for (size_t i = 0; i + SIBLINGS_MAX < list->n; i++) {
            deepest =
                MAX(deepest, common_directory_len(list->scopes[i], list->scopes[i + SIBLINGS_MAX]));
        }
        if (deepest <= 1 && list->n <= SERVICE_KEYS_MAX) {
            return;
        }
        for (size_t i = 0; i + SIBLINGS_MAX < list->n; i++) {
            if (common_directory_len(list->scopes[i], list->scopes[i + SIBLINGS_MAX]) == deepest) {
                list->scopes[i][deepest] = '\0';
            }
        }
        reduce(list);
    }
}

/* Earlier scopes stay while there is room: a name may come back, and each new scope costs a read of
 * the store. */
bool service_grow(struct service *s, char *const *scopes, size_t n)
{
    struct service_scopes list = {0}, *grown = &s->parts.grown;

    add_all(&list, scopes, n);
    reduce(&list);
    if (list.n + grown->n <= SERVICE_KEYS_MAX) {
        add_all(&list, grown->scopes, grown->n);
        reduce(&list);
    }
    if (!s->parts.is_narrow) {
        join_siblings(&list);
    }
    if (list.n > SERVICE_KEYS_MAX) {
        service_scopes_clear(&list);
        return false;
    }
    service_scopes_clear(grown);
    *grown = list;
    service_set_scopes(s);
    return true;
}

void service_narrow(struct service *s)
{
    s->parts.is_narrow = true;
    service_scopes_clear(&s->parts.grown);
    service_set_scopes(s);
}
