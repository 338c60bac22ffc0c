/* An operator who has copied an edit into the site may change further lines with the same version.
 * So an edit is lost only if the new file lacks its lines. The agent keeps only a digest of the
 * file before the edit, and renders it again to learn these lines. */
#include "plan_hazards.h"

#include "change_hazards.h"
#include "kept_lines.h"
#include "saved_values.h"

/* Neither the file of a stranger nor a file from before the service is an operator's edit. */
static bool replaces_edit(const struct change *c, const struct change_file *f)
{
    if (f->kind == CHANGE_NONE || !f->is_edited || f->now.digest == f->digest) {
        return false;
    }
    if (c->only_drift || c->repairs_drift) {
        return false;
    }
    return f->now.exists && f->now.is_trusted && change_file_is_managed(c, f);
}

static bool keeps_lines_of_edit(const struct change *c, const struct change_file *f,
    const struct service *present, struct edit_context x)
{
    _cleanup_inputs_ struct inputs *kept = saved_values_load(c->dir, c->s->name);
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    _cleanup_strbuf_ struct strbuf written = {0}, edited = {0};
    struct place_look look;

    if (present == NULL || kept == NULL || f->kind != CHANGE_REPLACE) {
        return false;
    }
    if (!template_edits_recall(present, kept, x, f->dest, &written) ||
        digest_of(strbuf_bytes(&written)) != f->known->digest) {
        return false;
    }
    if (place_dir_visit_any(&d, f->dest, NULL) < 0 ||
        place_look(&d, f->dest, f->attrs.uid, &look, &edited, NULL) < 0) {
        return false;
    }
    return lines_keep_change(strbuf_bytes(&written), strbuf_bytes(&edited), f->contents);
}

struct hazards plan_hazards_find(const struct change *c, const struct rendered *r,
    const struct service *present, struct edit_context x, struct arena *a)
{
    const enum exposure_view view =
        change_is_revert(c) ? EXPOSED_AS_WRITTEN : EXPOSED_UNLESS_CLOSED;
    struct hazards list = {0};
    size_t n_lost = 0;

    change_list_exposures(c, r, view, a, &list);
    for (size_t i = 0; i < c->n && n_lost < HAZARDS_MAX; i++) {
        const struct change_file *f = &c->files[i];

        if (replaces_edit(c, f) && !keeps_lines_of_edit(c, f, present, x)) {
            hazards_add(a, &list, (struct hazard){HAZARD_LOST_EDIT, c->s->name, f->dest, false});
            n_lost++;
        }
    }
    return list;
}

void plan_hazards_warn(struct hazards list, struct rendered *r)
{
    for (size_t i = 0; i < list.n; i++) {
        _cleanup_free_ char *text = hazard_describe(&list.all[i]);

        if (!list.all[i].is_old) {
            rendered_warn(r, &(struct diagnostic){.cause = text});
        }
    }
}

void plan_hazards_name_access(const struct change *c, struct rendered *r)
{
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        _cleanup_free_ char *text = NULL;

        if (f->secrets.access == ACCESS_HELD) {
            text = xasprintf("%s keeps its owner and mode, since it has a newer secret", f->dest);
        } else if (f->secrets.access == ACCESS_CLOSED) {
            text = xasprintf("%s gets a secret, so other users can no longer read it", f->dest);
        }
        if (text != NULL && change_is_revert(c)) {
            rendered_warn(r, &(struct diagnostic){.cause = text});
        }
    }
}
