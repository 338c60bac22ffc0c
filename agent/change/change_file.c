/* Rules about a single file of a change. The comparison and the swap both apply them, since the
 * swap looks at each file again. */
#include "change.h"
#include "unit_file.h"

/* ---- owner and mode ---- */

bool change_is_revert(const struct change *c)
{
    if (c->version.reverts_to == 0) {
        return false;
    }
    return c->checkpoint != NULL || c->record.revision <= c->version.planned_at;
}

static bool gets_first_secret(const struct change *c, const struct change_file *f)
{
    if (c->is_look && change_file_is_known(f)) {
        return false;
    }
    if (f->now.digest == digest_of(f->contents)) {
        return false;
    }
    if (f->known == NULL || f->known->lacks_secret) {
        return true;
    }
    /* A package may have put its public file in the place of the private file. */
    return f->known->hides_secret && !change_file_is_known(f);
}

static bool is_newer_secret(const struct change *c, const struct change_file *f, int64_t revision)
{
    if (change_is_revert(c)) {
        return version_place_lacked(c->version, c->stored_at, revision);
    }
    /* The host has missed the rollback and a later version. It cannot tell which secrets the
     * rollback has restored, so each later write counts. */
    return f->secrets.attrs_go_back_to != 0 && revision > f->secrets.attrs_go_back_to;
}

static bool has_newer_secret(const struct change *c, const struct change_file *f)
{
    for (size_t i = 0; i < f->secrets.n_revisions; i++) {
        if (is_newer_secret(c, f, f->secrets.revisions[i])) {
            return true;
        }
    }
    return false;
}

static bool section_has_new_attrs(const struct change_file *f)
{
    const struct file_attrs before = f->known->held_against, now = f->secrets.section_attrs;

    return before.mode != now.mode || before.uid != now.uid || before.gid != now.gid;
}

/* Held attributes last until a version changes the service. With `rollout = all`, no version is
 * ever proposed, so only the section tells of a new owner or mode. */
static const struct file_attrs *held_attrs(const struct change *c, const struct change_file *f)
{
    if (f->known == NULL || !f->known->has_held_attrs || c->is_proposed) {
        return NULL;
    }
    if (f->is_lost || f->is_absent || S_ISLNK(f->attrs.mode) || section_has_new_attrs(f)) {
        return NULL;
    }
    return &f->known->held_attrs;
}

void change_file_choose_access(const struct change *c, struct change_file *f)
{
    const bool has_secret = f->secrets.needs_mode && f->first == NULL;
    const struct file_access access = file_access_choose(&(struct access_facts){.asked = f->attrs,
        .names_mode = (f->set_attrs & ATTR_MODE) != 0,
        .now = f->now,
        .reads_secret = f->is_secret,
        .has_secret = has_secret,
        .is_first_secret = has_secret && gets_first_secret(c, f),
        .is_exempt = c->s->is_confd || c->is_of_earlier_release,
        .has_newer_secret = has_newer_secret(c, f),
        .held = held_attrs(c, f)});

    f->attrs = access.attrs;
    if (access.cause != ACCESS_AS_ASKED) { /* a second look finds the attributes of the first */
        f->secrets.access = access.cause;
    }
}

/* ---- the file and its record ---- */

bool change_file_is_known(const struct change_file *f)
{
    return f->known != NULL && f->known->digest == f->now.digest;
}

bool change_file_adopts(const struct change *c, const struct change_file *f)
{
    if (c->s->group == NULL || f->is_left_out) {
        return false;
    }
    return f->known == NULL && f->now.exists;
}

bool change_file_is_managed(const struct change *c, const struct change_file *f)
{
    if (f->known == NULL || f->known->state != PATH_MANAGED) {
        return false;
    }
    if (c->s->group == NULL) {
        return strcmp(f->known->service, c->s->name) == 0;
    }
    return f->known->service[0] != '\0';
}

bool change_file_is_masked(const struct change_file *f)
{
    return f->is_unit && f->now.digest == digest_of_link(bytes_str(UNIT_FILE_MASK));
}
