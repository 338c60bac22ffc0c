/* Renders the new templates with the previous values. Keys that the version adds are there too,
 * since the new templates may need them. If this render fails, all lost lines count. */
#include "template_edits.h"

#include "service_inputs.h"

static struct mirror *mirror_without_losses(
    const struct service *s, const struct inputs *kept, const struct inputs *wanted)
{
    _cleanup_inputs_ struct inputs *before = service_adopt_inputs(s, kept),
                                   *all = inputs_new(wanted);

    for (struct input_pair p = {0}; inputs_next(before, wanted, &p);) {
        inputs_add(all, p.before != NULL ? *p.before : *p.after);
    }
    inputs_sort(all);
    return service_mirror(s, all);
}

static int by_dest(const void *dest, const void *file)
{
    return strcmp(dest, ((const struct rendered_file *)file)->dest);
}

void template_edits_measure(const struct service *s, struct rendered *files,
    const struct inputs *kept, const struct inputs *wanted, struct lookups *lookups)
{
    _cleanup_(rendered_deinit) struct rendered control = {0};
    struct mirror *m;

    if (kept == NULL || wanted == NULL || kept->definition == service_definition(s)) {
        return;
    }
    m = mirror_without_losses(s, kept, wanted);
    (void)service_render_ungated(
        s, (struct render_source){.m = m, .lookups = lookups}, NULL, &control, NULL);
    (void)mirror_free(m);
    for (struct rendered_file *f = files->files; f < files->files + files->n && control.n > 0;
         f++) {
        const struct rendered_file *found =
            bsearch(f->dest, control.files, control.n, sizeof(*control.files), by_dest);

        if (found != NULL) {
            f->lines_by_template = count_lines(strbuf_bytes(&found->contents));
        }
    }
}
