/* Renders the new templates with the previous values. Keys that the version adds are there too,
 * since the new templates may need them. If this render fails, all lost lines count.
 *
 * An added key can remove lines too, as a short override does. The previous templates show how
 * many, when they are rendered with and without the added keys. */
#include "template_edits.h"

#include "found_secrets.h"
#include "service_inputs.h"

static struct inputs *values_without_losses(
    const struct inputs *before, const struct inputs *wanted)
{
    struct inputs *all = inputs_new(wanted);

    for (struct input_pair p = {0}; inputs_next(before, wanted, &p);) {
        inputs_add(all, p.before != NULL ? *p.before : *p.after);
    }
    inputs_sort(all);
    return all;
}

static struct rendered render(
    const struct service *s, const struct inputs *values, struct edit_context x)
{
    _cleanup_(readset_deinit) struct readset reads = {.marks = x.marks};
    _cleanup_inputs_ struct inputs *visible = service_adopt_inputs(s, values);
    struct mirror *m = service_mirror(s, visible);
    struct rendered files = {0};

    (void)service_render_ungated(
        s, (struct render_source){.m = m, .lookups = x.lookups}, &reads, &files, NULL);
    (void)mirror_free(m);
    return files;
}

static int by_dest(const void *dest, const void *file)
{
    return strcmp(dest, ((const struct rendered_file *)file)->dest);
}

static const struct rendered_file *find(const struct rendered *r, const char *dest)
{
    return r->n > 0 ? bsearch(dest, r->files, r->n, sizeof(*r->files), by_dest) : NULL;
}

static size_t lines_of(const struct rendered_file *f)
{
    return count_plain_lines(strbuf_bytes(&f->contents), f->n_secret_lines);
}

static size_t count_lost_lines(const struct rendered_file *from, const struct rendered_file *to)
{
    if (from == NULL || to == NULL) {
        return 0;
    }
    return lines_of(from) - MIN(lines_of(from), lines_of(to));
}

static bool may_have_typo(const struct rendered_file *edited, const struct rendered_file *old)
{
    return old != NULL && edited->n_missed > old->n_missed && edited->n_found < old->n_found;
}

void template_edits_measure(const struct service *s, const struct service *previous,
    struct rendered *files, const struct inputs *kept, const struct inputs *wanted,
    struct edit_context x)
{
    _cleanup_(rendered_deinit) struct rendered before = {0}, with_keys = {0}, with_edits = {0};
    _cleanup_inputs_ struct inputs *known = NULL, *all = NULL;

    if (kept == NULL || wanted == NULL || kept->definition == service_definition(s)) {
        return;
    }
    previous = previous != NULL ? previous : s;
    known = service_adopt_inputs(s, kept);
    all = values_without_losses(known, wanted);
    before = render(previous, known, x);
    with_keys = render(previous, all, x);
    with_edits = render(s, all, x);
    for (struct rendered_file *f = files->files; f < files->files + files->n; f++) {
        const struct rendered_file *old = find(&with_keys, f->dest);
        const struct rendered_file *edited = find(&with_edits, f->dest);

        if (edited != NULL && !may_have_typo(edited, old)) {
            f->lines_by_template = lines_of(edited) + count_lost_lines(find(&before, f->dest), old);
        }
    }
}

bool template_edits_recall(const struct service *previous, const struct inputs *kept,
    struct edit_context x, const char *dest, struct strbuf *ret)
{
    _cleanup_(rendered_deinit) struct rendered files = render(previous, kept, x);
    const struct rendered_file *f = find(&files, dest);

    if (f != NULL) {
        strbuf_append_bytes(ret, strbuf_bytes(&f->contents));
    }
    return f != NULL;
}
