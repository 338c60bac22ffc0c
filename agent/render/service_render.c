/* A template sees the keys of its file's scopes, without the prefix. */
#include "service_render.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "gopath.h"
#include "minimums.h"
#include "rollout_change.h"
#include "scope.h"
#include "secret_keys.h"
#include "service_impl.h"
#include "service_inputs.h"
#include "template.h"

struct view {
    const struct service *s;
    const struct service_file *f;
    const struct mirror *m;
    struct readset *reads;
    struct lookups *lookups;
    size_t prefix_len;
    struct strbuf key;        /* scratch: a full key */
    size_t n_found, n_missed; /* all four as in struct rendered_file */
    bool has_empty_list, is_secret;
    /* of a walk */
    bool begins_list; /* `ls` goes on with further walks */
    struct bytes from;
    bool (*visit)(void *arg, struct bytes key, struct bytes value);
    void *visit_arg;
    struct bytes scope;
    bool is_stopped;
};

/* ---- the template's environment ---- */

static struct bytes full_key(struct view *v, struct bytes key)
{
    strbuf_clear(&v->key);
    strbuf_append(&v->key, v->f->prefix, v->prefix_len);
    strbuf_append_bytes(&v->key, key);
    return strbuf_bytes(&v->key);
}

static bool in_scope(const struct view *v, struct bytes full)
{
    return scopes_cover(v->f->scopes, v->f->n_scopes, full);
}

static void note_found(struct view *v, struct bytes full)
{
    v->n_found++;
    v->is_secret = v->is_secret || (v->reads != NULL && secret_is_marked(v->reads->marks, full));
}

static bool view_get(void *data, struct bytes key, struct bytes *ret_value)
{
    struct view *v = data;
    struct bytes full = full_key(v, key);
    const struct mirror_entry *e;

    e = in_scope(v, full) ? mirror_get(v->m, full) : NULL;
    *ret_value = e != NULL ? mirror_value(e) : *ret_value;
    if (e != NULL) {
        note_found(v, full);
    }
    v->n_missed += e == NULL;
    return e != NULL;
}

/* A region may hold other scopes, and keys between a scope's key and the keys below it. */
static bool visit_entry(void *arg, const struct mirror_entry *e)
{
    struct view *v = arg;
    struct bytes key = mirror_key(e);

    if (scope_covers(v->scope, key) && key.len >= v->prefix_len) {
        if (bytes_starts_with(key, v->from)) {
            note_found(v, key);
        }
        v->is_stopped = !v->visit(v->visit_arg,
            bytes_make(key.data + v->prefix_len, key.len - v->prefix_len), mirror_value(e));
    }
    return !v->is_stopped;
}

static void view_walk(void *data, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct view *v = data;
    _cleanup_strbuf_ struct strbuf start = {0};
    size_t n_before = v->n_found;

    strbuf_append_bytes(&start, full_key(v, from));
    v->from = strbuf_bytes(&start);
    v->visit = visit;
    v->visit_arg = arg;
    v->is_stopped = false;
    for (size_t i = 0; i < v->f->n_scopes && !v->is_stopped; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};
        struct bytes begin = strbuf_bytes(&start);

        v->scope = bytes_str(v->f->scopes[i]);
        scope_end(v->scope, &end);
        if (bytes_cmp(begin, v->scope) < 0) {
            begin = v->scope;
        }
        if (bytes_cmp(begin, strbuf_bytes(&end)) < 0) {
            mirror_walk(v->m, begin, strbuf_bytes(&end), visit_entry, v);
        }
    }
    v->has_empty_list = v->has_empty_list || (v->begins_list && v->n_found == n_before);
    v->begins_list = false;
}

/* Other hosts may get another answer, or this host later, without a canary. */
static void note_personal(struct view *v)
{
    if (v->reads != NULL) {
        v->reads->is_personal = true;
    }
}

static bool has_scope_below(const struct service_scopes *list, struct bytes prefix)
{
    for (size_t i = 0; i < list->n; i++) {
        if (bytes_starts_with(bytes_str(list->scopes[i]), prefix)) {
            return true;
        }
    }
    return false;
}

static void view_read(void *data, struct bytes key, bool is_prefix)
{
    struct view *v = data;
    struct bytes full = full_key(v, key);
    bool is_news = is_prefix ? readset_add_prefix(v->reads, full) : readset_add_key(v->reads, full);
    enum input_kind kind = service_kind_of(v->s, full);

    v->begins_list = is_prefix && kind != INPUT_LIVE;
    if (is_news && kind == INPUT_SHARED) {
        v->reads->trace ^= rollout_hash(rollout_key_id(full), is_prefix);
    }
    if (kind != INPUT_SHARED ||
        (is_prefix && (has_scope_below(&v->s->own, full) || has_scope_below(&v->s->live, full)))) {
        note_personal(v);
    }
}

static bool view_may_read(void *data, struct bytes key)
{
    struct view *v = data;

    return in_scope(v, full_key(v, key));
}

/* Templates belong to root, so they may read the environment. */
static const char *view_getenv(void *data, const char *name)
{
    note_personal(data);
    return getenv(name);
}

static int64_t view_now_ns(void *data)
{
    struct timespec t;

    (void)data;
    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void view_local_zone(void *data, int64_t unix_s, int32_t *ret_offset_s, char ret_name[16])
{
    time_t t = (time_t)unix_s;
    struct tm tm = {0};

    (void)data;
    (void)localtime_r(&t, &tm);
    *ret_offset_s = (int32_t)tm.tm_gmtoff;
    (void)snprintf(ret_name, 16, "%s", tm.tm_zone != NULL ? tm.tm_zone : "");
}

static bool view_file_exists(void *data, const char *path)
{
    struct stat st;

    note_personal(data);
    return stat(path, &st) == 0 || errno != ENOENT;
}

static size_t view_resolve(
    void *data, const char *name, bool is_srv, const struct template_record **ret)
{
    return lookups_resolve(((struct view *)data)->lookups, name, is_srv, ret);
}

bool service_render_reads(const struct readset *reads, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf clean = {0};

    if (key_is_clean(key)) {
        return readset_has(reads, key);
    }
    path_clean(&clean, key);
    return readset_has(reads, strbuf_bytes(&clean));
}

/* ---- files ---- */

static struct rendered_file *add_file(
    struct rendered *r, const struct service_file *f, const char *dest)
{
    LIST_ADD(r->files, r->n) = (struct rendered_file){.file = f, .dest = xstrdup(dest)};
    return &r->files[r->n - 1];
}

/* name and key belong to a file of a set, else they are NULL. */
static int render_file(struct view *v, const char *name, const char *key, struct rendered_file *ret)
{
    static const char *const field_names[] = {"name", "key"};
    const char *const field_values[] = {name, key};
    const struct template_env env = {.data = v,
        .get = view_get,
        .walk = view_walk,
        .read = v->reads != NULL ? view_read : NULL,
        .may_read = view_may_read,
        .hides_built_keys = !v->s->is_previewed,
        .getenv = view_getenv,
        .now_ns = view_now_ns,
        .file_exists = view_file_exists,
        .local_zone = view_local_zone,
        .resolve = v->lookups != NULL ? view_resolve : NULL,
        .n_fields = name != NULL ? ARRAY_SIZE(field_names) : 0,
        .field_names = field_names,
        .field_values = field_values};
    struct err e = {0};
    int rc;

    v->n_found = v->n_missed = 0;
    v->has_empty_list = v->is_secret = false;
    rc = template_render(v->f->template, &env, &(struct template_limits){0}, &ret->contents, &e);
    ret->n_found = v->n_found;
    ret->n_missed = v->n_missed;
    ret->has_empty_list = v->has_empty_list;
    ret->is_secret = v->is_secret;
    ret->error = e.text;
    return rc;
}

/* ---- sets of files ---- */

struct names {
    struct strbuf parent; /* the key of the set as templates see it, with a slash at its end */
    char **list;          /* owned, with its strings */
    size_t n;
};

/* Adds the part of the key behind the parent. Keys with the same part are neighbours. */
static bool add_name(void *arg, struct bytes key, struct bytes value)
{
    struct names *names = arg;
    size_t skip = names->parent.len, len = 0;
    const char *last = names->n > 0 ? names->list[names->n - 1] : "";

    (void)value;
    if (!bytes_starts_with(key, strbuf_bytes(&names->parent))) {
        return false;
    }
    while (skip + len < key.len && key.data[skip + len] != '/') {
        len++;
    }
    if (strlen(last) != len || memcmp(last, key.data + skip, len) != 0) {
        LIST_ADD(names->list, names->n) = xstrndup((const char *)key.data + skip, len);
    }
    return true;
}

/* The last part of a key becomes a part of a path. Commands would take a file "-x" for an option.
 */
static bool is_file_name(const char *name, size_t len_max)
{
    size_t len = strlen(name);

    for (size_t i = 0; i < len; i++) {
        if ((unsigned char)name[i] < ' ' || name[i] == 0x7f) {
            return false;
        }
    }
    return len > 0 && len <= len_max && name[0] != '.' && name[0] != '-';
}

static bool is_taken(const struct service_file *f, const char *name)
{
    size_t i = 0;

    while (i < f->n_taken_names && strcmp(f->taken_names[i], name) != 0) {
        i++;
    }
    return i < f->n_taken_names;
}

static int render_set(struct view *v, struct rendered *ret)
{
    const char *dest = v->f->dest, *at = strstr(dest, SERVICE_SET_NAME);
    size_t fixed = strlen(strrchr(dest, '/') + 1) - strlen(SERVICE_SET_NAME);
    struct names names = {0};
    int rc = 0;

    strbuf_printf(&names.parent, "%s/", v->f->each + v->prefix_len);
    if (v->reads != NULL) {
        view_read(v, strbuf_bytes(&names.parent), true);
    }
    view_walk(v, strbuf_bytes(&names.parent), add_name, &names);
    for (size_t i = 0; i < names.n && rc == 0; i++) {
        const char *name = names.list[i];
        _cleanup_free_ char *path =
            xasprintf("%.*s%s%s", (int)(at - dest), dest, name, at + strlen(SERVICE_SET_NAME));
        _cleanup_free_ char *key = xasprintf("%s%s", strbuf_cstr(&names.parent), name);
        struct rendered_file *f = add_file(ret, v->f, path);

        if (!is_file_name(name, SERVICE_FILE_NAME_MAX - MIN(fixed, SERVICE_FILE_NAME_MAX))) {
            f->error = xasprintf(
                "the last part of the key %s cannot be a part of a file name: it is empty, too "
                "long, begins with a dot or a hyphen, or has control characters. Delete the key",
                key);
            rc = -EINVAL;
        } else if (is_taken(v->f, name)) {
            f->error = xasprintf("the key %s would replace %s, which another section of the "
                                 "configuration makes: delete the key",
                key, path);
            rc = -EEXIST;
        } else {
            rc = render_file(v, name, key, f);
        }
    }
    texts_free(names.list, names.n);
    strbuf_deinit(&names.parent);
    return rc;
}

/* ---- the service ---- */

static int by_dest(const void *a, const void *b)
{
    return strcmp(((const struct rendered_file *)a)->dest, ((const struct rendered_file *)b)->dest);
}

/* Sorts the files, and finds two with the same destination. */
static int sort_files(struct rendered *r, struct err *reterr)
{
    if (r->n > 0) {
        qsort(r->files, r->n, sizeof(*r->files), by_dest);
    }
    for (size_t i = 1; i < r->n; i++) {
        if (strcmp(r->files[i - 1].dest, r->files[i].dest) == 0) {
            return err_set(reterr, -EINVAL, "%s and %s both make the file %s",
                r->files[i - 1].file->name, r->files[i].file->name, r->files[i].dest);
        }
    }
    return 0;
}

static int render_files(const struct service *s, const struct mirror *m, struct lookups *lookups,
    struct readset *reads, struct rendered *ret, struct err *reterr)
{
    size_t n_failed = 0;

    for (size_t i = 0; i < s->n_files; i++) {
        const struct service_file *f = &s->files[i];
        struct view v = {.s = s,
            .f = f,
            .m = m,
            .lookups = lookups,
            .reads = reads,
            .prefix_len = strlen(f->prefix)};
        int rc = f->each != NULL ? render_set(&v, ret)
                                 : render_file(&v, NULL, NULL, add_file(ret, f, f->dest));

        strbuf_deinit(&v.key);
        n_failed += rc < 0;
        if (rc < 0 && (!s->is_confd || n_failed == s->n_files)) {
            return err_set(reterr, rc, "%s", ret->files[ret->n - 1].error);
        }
    }
    return sort_files(ret, reterr);
}

int service_render(const struct service *s, const struct mirror *m, struct lookups *lookups,
    struct readset *reads, struct rendered *ret, struct err *reterr)
{
    int rc;

    *ret = (struct rendered){0};
    if (reads != NULL) {
        readset_clear(reads);
    }
    rc = minimums_check(s, m, reterr);
    rc = rc == 0 ? render_files(s, m, lookups, reads, ret, reterr) : rc;
    if (lookups != NULL && lookups_are_missing(lookups)) {
        rc = SERVICE_RENDER_WAITS; /* a template may have failed only for want of an answer */
    }
    if (rc != 0) {
        rendered_deinit(ret);
    }
    return rc;
}

bool rendered_equal(const struct rendered *a, const struct rendered *b)
{
    bool ret = a->n == b->n;

    for (size_t i = 0; i < a->n && ret; i++) {
        ret = strcmp(a->files[i].dest, b->files[i].dest) == 0 &&
            bytes_eq(strbuf_bytes(&a->files[i].contents), strbuf_bytes(&b->files[i].contents));
    }
    return ret;
}

void rendered_deinit(struct rendered *r)
{
    for (size_t i = 0; i < r->n; i++) {
        free(r->files[i].dest);
        free(r->files[i].error);
        strbuf_deinit(&r->files[i].contents);
    }
    free(r->files);
    *r = (struct rendered){0};
}
