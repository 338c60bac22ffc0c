/* consul-template's configuration files. The names of the blocks around a value make its path, such
 * as consul.ssl.verify, which ct_names.h must list. Paths begin anew in a template block. */
#include <dirent.h>
#include <errno.h>
#include <strings.h>
#include <sys/stat.h>

#include "config_trust.h"
#include "ct_settings.h"
#include "file.h"
#include "hcl.h"

struct place {
    struct ct_settings *s;
    struct ct_block *block;
    enum ct_id begin, end; /* the rows of this block */
    const char *file;
    struct err *reterr;
};

static enum ct_id find_row(const struct place *p, const char *path)
{
    for (enum ct_id id = p->begin; id < p->end; id++) {
        if (ct_is_spelling(ct_names[id].in_files, path)) {
            return id;
        }
    }
    return CT_END;
}

static bool is_block(const struct place *p, const char *path)
{
    _cleanup_free_ char *prefix = xasprintf(" %s.", path);

    for (enum ct_id id = p->begin; id < p->end; id++) {
        _cleanup_free_ char *spellings = xasprintf(" %s", ct_names[id].in_files);

        if (strcasestr(spellings, prefix) != NULL) {
            return true;
        }
    }
    return false;
}

/* JSON has no octal numbers, so 420 means 0644. But 644 and 440 have only lost their zero. */
static bool is_decimal_mode(const struct hcl *h)
{
    return h->type == HCL_WORD && ct_is_spelling("[1-5][0-9][0-9]", h->text) &&
        strtoul(h->text, NULL, 10) <= 0777 && !ct_is_spelling("400 440 444 500", h->text);
}

static int take_setting(
    const struct place *p, enum ct_id id, const struct hcl *h, const char *origin)
{
    enum ct_kind kind = ct_names[id].kind;
    bool is_list = h->type == HCL_LIST && (kind == CT_KIND_LIST || kind == CT_KIND_COMMAND);
    _cleanup_free_ char *mode = kind == CT_KIND_MODE && is_decimal_mode(h)
        ? xasprintf("%lo", strtoul(h->text, NULL, 10))
        : NULL;
    int rc = 0;

    if (kind == CT_KIND_COMMAND) {
        p->block->values[id] = NULL;
    }
    for (size_t i = 0; i < (is_list ? h->n : 1) && rc == 0; i++) {
        const char *text = mode != NULL ? mode : is_list ? h->at[i].text : h->text;

        rc = text != NULL
            ? ct_set(
                  p->s, p->block, id, (struct ct_value){.origin = origin, .text = text}, p->reterr)
            : err_set(p->reterr, -EINVAL, "%s: expected a value, not a list or block", origin);
    }
    return rc;
}

static int take(const struct place *p, const char *path, const struct hcl *h);

static int take_block(const struct place *p, const char *path, const struct hcl *h)
{
    int rc = 0;

    for (size_t i = 0; i < h->n && rc == 0; i++) {
        _cleanup_free_ char *inner =
            xasprintf("%s%s%s", path, path[0] != '\0' ? "." : "", h->at[i].name);

        rc = take(p, inner, &h->at[i]);
    }
    return rc;
}

static int take_template(const struct place *p, const struct hcl *h, const char *origin)
{
    struct place inner = *p;

    inner.block = ct_add_template(p->s, origin, p->reterr);
    inner.begin = 0;
    inner.end = CT_TEMPLATE_END;
    return inner.block != NULL ? take_block(&inner, "", h) : -EINVAL;
}

static int take(const struct place *p, const char *path, const struct hcl *h)
{
    _cleanup_free_ char *origin = xasprintf("%s:%d: %s", p->file, h->line, path), *near = NULL;
    enum ct_id id = find_row(p, path);
    int rc = 0;

    if (h->type == HCL_NULL) {
        return 0;
    }
    if (id != CT_END && ct_names[id].kind >= CT_KIND_IGNORED) {
        return ct_set(
            p->s, p->block, id, (struct ct_value){.origin = origin, .text = ""}, p->reterr);
    }
    if (id != CT_END && id != CT_TEMPLATE && (h->text != NULL || !is_block(p, path))) {
        return take_setting(p, id, h, origin);
    }
    if (id == CT_END && !is_block(p, path)) {
        near = ct_suggest(path, (int)p->begin, (int)p->end, false);
        return err_set(p->reterr, -EINVAL, "%s is an unknown name %s a template block%s", origin,
            p->begin == 0 ? "in" : "outside", near);
    }
    if (h->text != NULL) {
        return err_set(p->reterr, -EINVAL, "%s is a block: write { } around its settings", origin);
    }
    if (h->type == HCL_BLOCK) {
        return id == CT_TEMPLATE ? take_template(p, h, origin) : take_block(p, path, h);
    }
    for (size_t i = 0; i < h->n && rc == 0; i++) { /* JSON repeats a block in a list */
        rc = take(p, path, &h->at[i]);
    }
    return rc;
}

int ct_read_text(struct ct_settings *s, const char *file, struct bytes text, struct err *reterr)
{
    const struct place top = {s, &s->top, CT_TOP_BEGIN, CT_END, file, reterr};
    _cleanup_(hcl_deinit) struct hcl all = {0};

    return hcl_parse(file, text, &all, reterr) < 0 ? -EINVAL : take_block(&top, "", &all);
}

/* Leaves out the files of editors and of git, and the second view of a volume of Kubernetes. */
static int is_config(const struct dirent *d)
{
    return !ct_is_spelling(". ..* .#* ._* .*.sw? .git* .DS_Store *~", d->d_name);
}

/* The kernel ends a circle of links with ELOOP. */
int ct_read_path(struct ct_settings *s, const char *path, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_free_ struct dirent **entries = NULL;
    int rc = config_trust_check_file(path, reterr);
    int n = rc == 0 ? scandir(path, &entries, is_config, alphasort) : 0;

    if (n < 0) {
        rc = file_read(path, HCL_TEXT_MAX, &text, reterr);
        if (rc < 0) {
            return rc;
        }
        return ct_read_text(s, path, strbuf_bytes(&text), reterr);
    }
    for (int i = 0; i < n; i++) {
        _cleanup_free_ char *inner = xasprintf("%s/%s", path, entries[i]->d_name);

        if (rc >= 0) {
            rc = ct_read_path(s, inner, reterr);
        }
        free(entries[i]);
    }
    return rc;
}
