/* Reads and parses the templates of services, from the disk or from a bundle. A path within a
 * bundle begins with its group, and never reaches the disk. */
#include <errno.h>

#include "config_loader.h"
#include "crc32c.h"
#include "diagnostic.h"
#include "key_inference.h"
#include "lfs_pointer.h"
#include "log.h"
#include "path_clean.h"
#include "saved_text.h"
#include "service_impl.h"
#include "service_job.h"
#include "site_keys.h"
#include "suggest.h"
#include "survey.h"

enum { INCLUDE_DEPTH_MAX = 16, TYPO_LETTERS_MAX = 2 };

/* Read once for all files that use it. */
struct loaded_template {
    struct hmap_node node;
    char *id;                  /* its syntax and its path */
    uint32_t digest;           /* also of its includes */
    struct template *template; /* owned, as by the files */
};

size_t loader_seek(const struct loader *l, const char *path)
{
    size_t low = 0, high = l->bundle->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(l->sorted[middle]->path, path) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct config_text *loader_find_text(const struct loader *l, const char *path)
{
    size_t len = strlen(l->bundle->group), i;

    if (strncmp(path, l->bundle->group, len) != 0 || path[len] != '/') {
        return NULL;
    }
    i = loader_seek(l, path + len + 1);
    return i < l->bundle->n && strcmp(l->sorted[i]->path, path + len + 1) == 0 ? l->sorted[i]
                                                                               : NULL;
}

/* The name of a file in the same directory, or NULL. */
static const char *find_similar(const struct loader *l, const char *path)
{
    const char *group = l->bundle->group, *name = strrchr(path, '/');
    const bool is_in_group =
        strncmp(path, group, strlen(group)) == 0 && name > path + strlen(group);
    const char *below = path + strlen(group) + 1;
    struct suggestion near = {0};

    for (size_t i = 0; i < l->bundle->n && is_in_group; i++) {
        const char *other = l->sorted[i]->path;
        const size_t len = (size_t)(name + 1 - below);

        if (strncmp(other, below, len) == 0 && strchr(other + len, '/') == NULL) {
            suggestion_offer(&near, name + 1, other + len);
        }
    }
    return near.distance <= TYPO_LETTERS_MAX ? near.best : NULL;
}

int loader_read(
    struct loader *l, const char *path, size_t size_max, struct strbuf *ret, struct err *reterr)
{
    const struct config_text *file;

    if (l->bundle == NULL) {
        const size_t start = ret->len;
        int rc = config_trust_check(&l->trust, path, reterr);

        if (rc < 0) {
            return rc;
        }
        rc = file_read(path, size_max, ret, reterr);
        return rc < 0 ? rc : lfs_pointer_refuse(bytes_skip(strbuf_bytes(ret), start), path, reterr);
    }
    file = loader_find_text(l, path);
    if (file == NULL && find_similar(l, path) != NULL) {
        return err_set(reterr, -ENOENT, "the group has no file %s; did you mean %s?", path,
            find_similar(l, path));
    }
    if (file == NULL) {
        return err_set(reterr, -ENOENT,
            "the group has no file %s; its templates lie below %s, and its copies below "
            "%s/" SERVICE_FILES_DIRECTORY ". A directory needs a [tree]",
            path, l->template_dir, l->conf_dir);
    }
    if (file->text.len > size_max) {
        return err_set(reterr, -EFBIG, "%s is larger than %zu bytes", path, size_max);
    }
    strbuf_append_bytes(ret, file->text);
    return 0;
}

void loader_warn(struct loader *l, const struct diagnostic *warning)
{
    if (!l->from->is_elsewhere) {
        _cleanup_free_ char *text = diagnostic_text(warning);

        log_warn("%s", text);
    }
    (void)diagnostics_add_copy(&l->c->warnings, warning);
}

static void warn_lint(void *data, const struct diagnostic *found)
{
    struct loader *l = data;
    struct diagnostic warning = *found;

    warning.context = l->from->is_elsewhere ? nullptr : "template does what may surprise";
    loader_warn(l, &warning);
}

/* A template that is being loaded. An included file has the syntax of the outer file. */
struct loading {
    struct loader *l;
    const struct template_syntax *syntax;
    const char *path;
    const struct loading *outer; /* includes it; or NULL */
    uint32_t digest;
};

static int load_template(struct loading *x, struct template **ret, struct err *reterr);

static int load_included(void *data, const char *name, struct template **ret, struct err *reterr)
{
    struct loading *outer = data, x = {.l = outer->l, .syntax = outer->syntax, .outer = outer};
    _cleanup_free_ char *whole = xasprintf("%s/%s", x.l->template_dir, name);
    _cleanup_strbuf_ struct strbuf path = {0};
    int depth = 0, rc;

    if (name[0] == '/' || strstr(whole + strlen(x.l->template_dir), "/../") != NULL) {
        return err_set(reterr, -EINVAL, "include takes a path below %s, without ..; this is '%s'",
            x.l->template_dir, name);
    }
    path_clean(&path, bytes_str(whole));
    x.path = strbuf_cstr(&path);
    for (const struct loading *o = outer; o != NULL; o = o->outer) {
        if (strcmp(o->path, x.path) == 0) {
            return err_set(
                reterr, -ELOOP, "%s includes itself; for a recursion use {{define}}", name);
        }
        if (++depth > INCLUDE_DEPTH_MAX) {
            return err_set(reterr, -ELOOP, "includes nest more than %d deep", INCLUDE_DEPTH_MAX);
        }
    }
    rc = load_template(&x, ret, reterr);
    outer->digest = outer->digest * 31 + x.digest;
    return rc;
}

static int parse(struct loading *x, struct template **ret, struct err *reterr)
{
    const char *name =
        x->l->bundle != NULL || x->outer != NULL ? x->path : strrchr(x->path, '/') + 1;
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = loader_read(x->l, x->path, CONFIG_TEMPLATE_MAX, &text, reterr);

    if (rc == 0 && x->l->bundle == nullptr) { /* the command has checked a site's templates */
        rc = saved_text_check_template(strbuf_bytes(&text), x->path, reterr);
    }
    if (rc == 0) {
        rc = template_parse_as(name, strbuf_bytes(&text), x->syntax, ret, reterr);
    }
    if (rc < 0) {
        return rc;
    }
    x->digest = crc32c(x->digest, text.data, text.len);
    template_lint(*ret, x->l->bundle == NULL, warn_lint, x->l);
    rc = template_load_includes(*ret, load_included, x, reterr);
    if (rc != 0) {
        *ret = template_free(*ret);
    }
    return rc;
}

/* Sets x->digest. The template belongs to the loader. */
static int load_template(struct loading *x, struct template **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf id = {0};
    struct loaded_template *t;
    uint64_t hash;
    int rc;

    strbuf_append_str(&id, x->syntax->dialect == TEMPLATE_CONSUL ? "consul\n" : "");
    strbuf_append_str(&id, x->syntax->trims_blocks ? "trim_blocks\n" : "");
    if (x->syntax->left_delimiter != NULL) {
        strbuf_printf(&id, "%s %s\n", x->syntax->left_delimiter, x->syntax->right_delimiter);
    }
    x->digest = id.len > 0 ? crc32c(0, id.data, id.len) : 0;
    strbuf_append_str(&id, x->path);
    hash = bytes_hash(strbuf_bytes(&id));
    for (struct hmap_node *n = hmap_first(&x->l->templates, hash); n; n = hmap_next_same(n)) {
        t = container_of(n, struct loaded_template, node);
        if (bytes_is(strbuf_bytes(&id), t->id)) {
            x->digest = t->digest;
            *ret = t->template;
            return 0;
        }
    }
    rc = parse(x, ret, reterr);
    if (rc == 0) {
        t = xmalloc(sizeof(*t));
        *t = (struct loaded_template){
            .id = strbuf_take_cstr(&id), .digest = x->digest, .template = *ret};
        hmap_insert(&x->l->templates, &t->node, hash);
    }
    return rc;
}

static void note_keys(void *reads_keys, enum template_need need, const char *name _unused_)
{
    *(bool *)reads_keys = *(bool *)reads_keys || need == TEMPLATE_NEEDS_KEYS;
}

/* The command has inferred the keys of a site's services already. */
static void infer_local_keys(struct service *s)
{
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        _cleanup_str_list_ struct str_list keys = {0};
        struct service_scopes own = {0};

        if (s->group == NULL && !s->is_confd && f->dialect != TEMPLATE_CONSUL) {
            keys = key_inference_list(f, (struct bytes){0});
        }
        for (size_t i = 0; i < keys.n; i++) {
            LIST_ADD(s->named.scopes, s->named.n) = xstrdup(keys.items[i]);
            LIST_ADD(own.scopes, own.n) = xstrdup(keys.items[i]);
        }
        if (own.n > 0) {
            service_file_set_keys(f, own.scopes, own.n);
        }
    }
}

/* Without keys, each list of the template would be empty in silence. */
static int check_keys(const char *path, const struct service *s, struct err *reterr)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        bool reads_keys = false;

        if (f->n_scopes == 0 && !f->finds_keys) {
            template_each_need(f->template, note_keys, &reads_keys);
        }
        if (reads_keys && s->group != NULL && key_inference_reads_host_layer(f->template)) {
            return err_at(reterr, -EINVAL, AT_LINE(path, f->line),
                "the template reads below " SITE_HOST_VALUES
                ", but no host may read the values of another. " OTHER_HOSTS_ADVICE);
        }
        if (reads_keys) {
            return err_at(reterr, -EINVAL, AT_LINE(path, f->line),
                "the section [%s %s] has neither 'keys' nor 'prefix': name the keys that "
                "the template may read, as in keys = /app",
                f->unit != NULL ? "unit" : "file", f->name);
        }
    }
    return 0;
}

static int check_stamp(const char *path, const struct service *s, struct err *reterr)
{
    for (char **word = s->verify.argv; !s->has_stamp && word != NULL && *word != NULL; word++) {
        if (strstr(*word, SERVICE_STAMP) != NULL || strstr(*word, "DECREE_STAMP") != NULL) {
            return err_at(reterr, -EINVAL, AT_FILE(path),
                "verify waits for " SERVICE_STAMP ", but no template of the service prints it; "
                "let the program answer with " SERVICE_STAMP);
        }
    }
    return 0;
}

static void note_field(void *data, struct source_place at _unused_, struct bytes name)
{
    struct service_file *f = data;

    f->has_value_field = f->has_value_field || bytes_is(name, "value");
}

static int add_template(
    struct loader *l, struct service_file *f, uint32_t *ret_digest, struct err *reterr)
{
    const struct template_syntax syntax = {.dialect = f->dialect,
        .left_delimiter = f->left_delimiter,
        .right_delimiter = f->right_delimiter,
        .trims_blocks = f->trims_blocks};
    struct loading x = {.l = l, .syntax = &syntax, .path = f->src};
    const bool reads_fields = f->name_field != NULL || f->filter.field != NULL;
    struct template *t = NULL;
    int rc = load_template(&x, &t, reterr);

    if (rc < 0) {
        return rc;
    }
    f->template = template_ref(t);
    if (f->each != NULL) {
        template_survey(t, &(struct template_survey){.data = f, .on_field = note_field});
    }
    f->reads_shapes = reads_fields || f->has_value_field || template_calls(t, "value");
    f->reads_shapes = f->reads_shapes || f->instances != NULL;
    *ret_digest = x.digest;
    return 0;
}

static int add_contents(
    struct loader *l, struct service_file *f, uint32_t *ret_digest, struct err *reterr)
{
    _cleanup_free_ char *text = NULL;

    if (f->kind != FILE_TEMPLATE) {
        return loader_add_plain(l, f, ret_digest, reterr);
    }
    if (f->job == NULL && f->purpose == PURPOSE_SECTION) {
        return add_template(l, f, ret_digest, reterr);
    }
    /* The template of `keys` is never rendered, but tells the checks of a site what is read. */
    text = f->job != NULL ? service_job_template(f)
                          : service_template_of_keys(f, f->scopes, f->n_scopes);
    f->reads_shapes = f->n_scopes > 0;
    return template_parse(f->src, bytes_str(text), &f->template, reterr);
}

int loader_add_templates(struct loader *l, const char *path, struct service *s, struct err *reterr)
{
    if (loader_expand_trees(l, path, s, reterr) < 0) {
        return -EINVAL;
    }
    for (struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        uint32_t digest = 0;
        int rc = add_contents(l, f, &digest, reterr);
        const uint64_t digests[] = {s->digest, digest};

        if (rc == -ENOENT && s->group != NULL) {
            err_locate(reterr, AT_LINE(path, f->src_line != 0 ? f->src_line : f->line));
            return rc;
        }
        if (rc < 0) {
            err_locate(reterr, AT_FILE(path));
            return rc;
        }
        /* The sections of local files may have any order. */
        s->templates_digest = s->templates_digest * (s->group != NULL ? 31 : 1) + digest;
        s->digest = bytes_hash(bytes_make(digests, sizeof(digests)));
    }
    infer_local_keys(s);
    service_set_scopes(s);
    s->has_stamp = service_calls(s, "stamp");
    s->reads_time = service_calls(s, "datetime") || service_calls(s, "timestamp");
    if (check_stamp(path, s, reterr) < 0) {
        return -EINVAL;
    }
    return l->from->may_lack_keys ? 0 : check_keys(path, s, reterr);
}

void loader_free_templates(struct loader *l)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&l->templates)) != NULL) {
        struct loaded_template *t = container_of(n, struct loaded_template, node);

        template_free(t->template);
        free(t->id);
        free(t);
    }
    hmap_deinit(&l->templates);
    template_free(l->blank);
}
