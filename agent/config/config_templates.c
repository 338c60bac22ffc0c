/* Reads and parses the templates of services, from the disk or from a bundle. A path within a
 * bundle begins with its group, and never reaches the disk. */
#include <errno.h>

#include "config_loader.h"
#include "crc32c.h"
#include "log.h"
#include "template.h"

/* Read once for all files that use it. */
struct loaded_template {
    struct hmap_node node;
    char *path;
    uint32_t digest;
    struct template *template; /* owned, as by the files */
};

static const struct config_text *find_text(const struct config_bundle *b, const char *path)
{
    size_t len = strlen(b->group);

    if (strncmp(path, b->group, len) != 0 || path[len] != '/') {
        return NULL;
    }
    for (size_t i = 0; i < b->n; i++) {
        if (strcmp(b->files[i].path, path + len + 1) == 0) {
            return &b->files[i];
        }
    }
    return NULL;
}

int loader_read(
    struct loader *l, const char *path, size_t size_max, struct strbuf *ret, struct err *reterr)
{
    const struct config_text *file;

    if (l->bundle == NULL) {
        int rc = config_trust_check(&l->trust, path, reterr);

        return rc < 0 ? rc : file_read(path, size_max, ret, reterr);
    }
    file = find_text(l->bundle, path);
    if (file == NULL) {
        return err_set(reterr, -ENOENT, "the group has no file %s; its templates lie below %s",
            path, l->template_dir);
    }
    if (file->text.len > size_max) {
        return err_set(reterr, -EFBIG, "%s is larger than %zu bytes", path, size_max);
    }
    strbuf_append_bytes(ret, file->text);
    return 0;
}

void loader_warn(struct loader *l, char *text_consume)
{
    if (!l->from->is_elsewhere) {
        log_warn("%s", text_consume);
    }
    LIST_ADD(l->c->warnings, l->c->n_warnings) = text_consume;
}

static void warn_lint(void *data, const char *text)
{
    loader_warn(data, xasprintf("template does what may surprise: %s", text));
}

static int load_template(
    struct loader *l, const char *path, struct loaded_template **ret, struct err *reterr)
{
    uint64_t hash = bytes_hash(bytes_str(path));
    _cleanup_strbuf_ struct strbuf text = {0};
    struct template *parsed;
    int rc;

    for (struct hmap_node *n = hmap_first(&l->templates, hash); n; n = hmap_next_same(n)) {
        *ret = container_of(n, struct loaded_template, node);
        if (strcmp((*ret)->path, path) == 0) {
            return 0;
        }
    }
    rc = loader_read(l, path, CONFIG_TEMPLATE_MAX, &text, reterr);
    if (rc == 0) {
        rc = template_parse(l->bundle != NULL ? path : strrchr(path, '/') + 1, strbuf_bytes(&text),
            &parsed, reterr);
    }
    if (rc < 0) {
        return rc;
    }
    template_lint(parsed, warn_lint, l);
    *ret = xmalloc(sizeof(**ret));
    **ret = (struct loaded_template){
        .path = xstrdup(path), .digest = crc32c(0, text.data, text.len), .template = parsed};
    hmap_insert(&l->templates, &(*ret)->node, hash);
    return 0;
}

int loader_add_templates(struct loader *l, struct service *s, struct err *reterr)
{
    for (size_t i = 0; i < s->n_files; i++) {
        struct loaded_template *t;
        int rc = load_template(l, s->files[i].src, &t, reterr);

        if (rc < 0) {
            return rc;
        }
        s->files[i].template = template_ref(t->template);
        /* The sections of local files may have any order. */
        s->templates_digest = s->templates_digest * (s->group != NULL ? 31 : 1) + t->digest;
        uint64_t digests[] = {s->digest, t->digest};
        s->digest = bytes_hash(bytes_make(digests, sizeof(digests)));
    }
    return 0;
}

void loader_free_templates(struct loader *l)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&l->templates)) != NULL) {
        struct loaded_template *t = container_of(n, struct loaded_template, node);

        template_free(t->template);
        free(t->path);
        free(t);
    }
    hmap_deinit(&l->templates);
}
