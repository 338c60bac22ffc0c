/* Real changes and plans share these rules, so that a plan foretells the real change. */
#include "change_tests.h"

#include <errno.h>

#include "argv.h"
#include "found_secrets.h"

enum {
    SHRINK_LINES_MIN = 10, /* shorter files lose a large share of their lines in normal use */
    SHRINK_FILES_MIN = 2,  /* a set may lose its only file, but not several at once */
};

static bool shrinks(size_t before, size_t now, unsigned max_percent)
{
    return before >= SHRINK_LINES_MIN && now < before &&
        (before - now) * 100 > before * max_percent;
}

static bool refuse_shrunk(struct err *reterr, const char *what, size_t before, size_t now)
{
    (void)err_set(reterr, -EINVAL, "%s would go from %zu to %zu", what, before, now);
    return true;
}

static bool file_is_shrunk(
    const struct change *c, const struct change_file *f, const struct rendered_file *now)
{
    const unsigned percent = c->s->shrink_max_percent;
    /* A template that misses its keys may have a typo, so its edit counts too. */
    const bool misses_keys = now->has_empty_list || (now->n_found == 0 && now->n_missed > 0);
    const size_t before = MIN(f->lines_before, misses_keys ? SIZE_MAX : now->lines_by_template);
    const size_t lost = before - MIN(before, f->lines);

    if (before > 0 && f->lines == 0) {
        return true;
    }
    if (now->has_empty_list && now->n_found == 0) {
        return f->lines < f->lines_before && (f->lines == 0 || change_file_is_managed(c, f));
    }
    /* The first file of a service often replaces a long example of the distribution. */
    if (!change_file_is_managed(c, f)) {
        return false;
    }
    /* A single line may depend on a key that comes and goes. */
    if (misses_keys && lost > 1 && lost * 100 > before * percent) {
        return true;
    }
    return shrinks(before, f->lines, percent);
}

bool change_is_shrunk(const struct change *c, const struct rendered *r, struct err *reterr)
{
    unsigned percent = c->s->shrink_max_percent;
    size_t removed = 0;

    if (percent >= 100) {
        return false;
    }
    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *f = &c->files[i];

        if (f->kind == CHANGE_REPLACE && !change_file_is_given_up(f) && !f->is_plain &&
            file_is_shrunk(c, f, &r->files[i])) {
            _cleanup_free_ char *what = xasprintf("the lines of %s", f->dest);

            return refuse_shrunk(reterr, what, f->lines_before, f->lines);
        }
        removed += f->kind == CHANGE_REMOVE && !change_file_is_given_up(f) && !f->is_plain;
    }
    if ((removed >= SHRINK_FILES_MIN && removed == c->n) ||
        shrinks(c->n, c->n - removed, percent)) {
        return refuse_shrunk(reterr, "the number of files", c->n, c->n - removed);
    }
    return false;
}

bool command_names_src(const struct command *c)
{
    for (char **word = c->argv; *word != NULL; word++) {
        if (strstr(*word, ".src") != NULL) {
            return true;
        }
    }
    return false;
}

static bool needs_check(const struct change *c, const struct change_file *f)
{
    if (f->kind != CHANGE_NONE) {
        return true;
    }
    return c->has_new_check && !f->is_left_out && !f->is_absent;
}

/* Of files with the same check, the first changed file runs it, or else the first file. */
static bool goes_first(const struct change_file *f, const struct change_file *other)
{
    const bool is_changed = f->kind != CHANGE_NONE;

    return is_changed == (other->kind != CHANGE_NONE) ? f < other : is_changed;
}

const struct command *change_check_of(
    const struct change *change, const struct rendered *r, size_t index)
{
    const struct rendered_file *files = r->files;
    const struct command *c = &files[index].file->check;

    if (c->argv == NULL || !needs_check(change, &change->files[index])) {
        return NULL;
    }
    for (size_t i = 0; i < r->n && !command_names_src(c); i++) {
        const struct change_file *f = &change->files[i];

        if (!needs_check(change, f) || !goes_first(f, &change->files[index])) {
            continue;
        }
        if (files[i].file->check.argv != NULL && argv_equal(files[i].file->check.argv, c->argv)) {
            return NULL;
        }
    }
    return c;
}

struct trial_file change_trial_file(const struct change_file *f)
{
    return (struct trial_file){.dest = f->dest,
        .is_gone = f->kind == CHANGE_REMOVE,
        .contents = f->huge_path == NULL ? f->contents : (struct bytes){0},
        .source = f->huge_path,
        .attrs = place_wanted_attrs(&f->now, &f->attrs),
        .dirs = f->dirs,
        .inherits = f->now.is_file && f->now.is_trusted};
}

struct trial_file *change_trial_files(const struct change *c)
{
    struct trial_file *files = NULL;

    for (size_t i = 0, n = 0; i < c->n; i++) {
        if (c->files[i].kind != CHANGE_NONE && !c->files[i].is_left_out) {
            LIST_ADD(files, n) = change_trial_file(&c->files[i]);
        }
    }
    return files;
}

static struct change_file change_file_of(const struct rendered_file *f)
{
    return (struct change_file){.dest = f->dest,
        .section = service_file_pattern(f->file),
        .set = service_file_set(f->file),
        .contents = strbuf_bytes(&f->contents),
        .is_secret = f->is_secret,
        .has_private_key = f->has_private_key,
        .n_secret_lines = f->n_secret_lines,
        .secrets = {.needs_mode = rendered_file_needs_mode(f),
            .revisions = f->secret_revisions,
            .n_revisions = f->n_secret_revisions,
            .section_attrs = f->attrs},
        .attrs = f->attrs,
        .dirs = f->dirs,
        .is_absent = f->file->kind == FILE_ABSENT,
        .is_plain = f->file->kind != FILE_TEMPLATE,
        .may_skip = f->file->skips_failed && set_names_directory(f->file->dest),
        .is_unit = f->file->unit != NULL,
        .keeps_backup = f->file->keeps_backup,
        .has_source_check = f->file->check.argv != NULL && command_names_src(&f->file->check),
        .makes_dir = f->file->makes_dir,
        .is_left_out = f->is_left_out};
}

struct change change_of(
    const struct service *s, const struct rendered *r, const struct state_dir *dir)
{
    struct change c = {.dir = dir,
        .s = s,
        .files = xcalloc(r->n + 1, sizeof(*c.files)),
        .paths = {.revision = INT64_MAX, .sets = r->sets, .n_sets = r->n_sets},
        .stamp = r->stamp,
        .timeless = r->timeless,
        .is_off = r->is_off};

    for (size_t i = 0; i < r->n; i++) {
        c.files[c.n++] = change_file_of(&r->files[i]);
    }
    return c;
}

void change_note_left_out(const struct change *c, struct rendered *r)
{
    for (size_t i = 0; i < r->n; i++) {
        if (c->files[i].notes.why_left_out != NULL) {
            rendered_note_left_out(r, r->files[i].member,
                &(struct diagnostic){.cause = c->files[i].notes.why_left_out});
            r->files[i].is_left_out = true;
        }
    }
    for (size_t i = r->n; i < c->n; i++) { /* lost files, which cannot be removed */
        if (c->files[i].notes.why_left_out != NULL) {
            rendered_note_left_out(
                r, c->files[i].dest, &(struct diagnostic){.cause = c->files[i].notes.why_left_out});
        }
    }
}

char *change_describe_kept(const struct change *c)
{
    const char *first = NULL;
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) {
        if (change_file_is_masked(&c->files[i])) {
            return xasprintf("%s is masked, and is left alone", place_name(c->files[i].dest));
        }
        if (change_file_must_stay(&c->files[i]) && c->files[i].now.exists && c->files[i].record->state == PATH_MANAGED) {
            first = n++ == 0 ? c->files[i].dest : first;
        }
    }
    return n == 0
        ? NULL
        : xasprintf("keeps %s%s: it was edited, or the host does not know what was there "
                    "before. An earlier file would be in replaced/ of the state directory",
              first, n > 1 ? " and more" : "");
}
