/* The first files of a change are the rendered files, in the same order. */
#include "change_hazards.h"

#include <errno.h>

#include "found_secrets.h"

/* ---- secrets ---- */

static bool has_new_contents(const struct change_file *f)
{
    if (f->kind == CHANGE_NONE || f->now.digest == f->digest) {
        return false;
    }
    return f->known == NULL || f->known->digest != f->digest;
}

static bool is_public(const struct change_file *f, enum exposure_view view)
{
    if (f->secrets.access == ACCESS_CLOSED) {
        return view == EXPOSED_UNLESS_CLOSED || f->kind == CHANGE_NONE;
    }
    return (place_wanted_attrs(&f->now, &f->attrs).mode & S_IROTH) != 0;
}

static struct hazard exposure_of(
    const struct change *c, const struct rendered *r, size_t i, enum exposure_view view)
{
    const struct change_file *f = &c->files[i];

    return (struct hazard){.kind = rendered_file_exposure(&r->files[i], is_public(f, view)),
        .service = c->s->name,
        .path = f->dest,
        .is_old = !has_new_contents(f)};
}

void change_list_exposures(const struct change *c, const struct rendered *r,
    enum exposure_view view, struct arena *a, struct hazards *ret)
{
    for (size_t i = 0; i < r->n && i < c->n; i++) {
        const struct hazard h = exposure_of(c, r, i, view);

        if (h.kind != HAZARD_NONE) {
            hazards_add(a, ret, h);
        }
    }
}

static bool may_have_had_secret(const struct change_file *f)
{
    return f->known != NULL && !f->known->lacks_secret;
}

static int check_first_secret(
    const struct change *c, const struct rendered *r, size_t i, struct err *reterr)
{
    const struct hazard h = exposure_of(c, r, i, EXPOSED_UNLESS_CLOSED);
    _cleanup_free_ char *cause = NULL;

    if (h.kind == HAZARD_NONE || h.is_old || may_have_had_secret(&c->files[i])) {
        return 0;
    }
    cause = hazard_describe(&h);
    return err_set(reterr, -EINVAL, "%s. %s", cause, hazard_remedy(h.kind));
}

/* ---- missing values ---- */

/* printf and join write a missing value as <nil>. */
static size_t count_missing_values(struct bytes text)
{
    static const struct bytes signs[] = {BYTES_INIT("<no value>"), BYTES_INIT("<nil>")};
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_SIZE(signs); i++) {
        for (size_t at = 0; (at = bytes_find(text, signs[i], at)) < text.len; at++) {
            n++;
        }
    }
    return n;
}

static int check_values(
    const struct change_file *f, const struct rendered_file *rendered, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    _cleanup_strbuf_ struct strbuf present = {0};
    struct place_look look;

    if (!rendered->has_no_value || f->kind == CHANGE_NONE) {
        return 0;
    }
    if (place_dir_visit_any(&d, f->dest, NULL) == 0) {
        (void)place_look(&d, f->dest, f->attrs.uid, &look, &present, NULL);
    }
    if (count_missing_values(f->contents) <= count_missing_values(strbuf_bytes(&present))) {
        return 0;
    }
    return err_set(reterr, -EINVAL, "this adds <no value> to %s; correct %s or its values", f->dest,
        rendered->file->src);
}

int change_check_values(const struct change *c, const struct rendered *r, struct err *reterr)
{
    for (size_t i = 0; i < r->n && i < c->n && !c->only_drift; i++) {
        if (check_values(&c->files[i], &r->files[i], reterr) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

/* ---- puts ---- */

int change_check_put(const struct change *c, const struct rendered *r, struct err *reterr)
{
    for (size_t i = 0; i < r->n && i < c->n && !c->s->is_confd; i++) {
        const bool is_own_dialect = r->files[i].file->dialect == TEMPLATE_DECREE;

        if (!has_new_contents(&c->files[i])) {
            continue;
        }
        if (check_first_secret(c, r, i, reterr) < 0) {
            return -EINVAL;
        }
        if (is_own_dialect && check_values(&c->files[i], &r->files[i], reterr) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}
