/* Finds the lines that a failed check names in its output, and their templates. */
#ifndef DECREE_AGENT_REJECTED_LINES_H
#define DECREE_AGENT_REJECTED_LINES_H

#include "change.h"
#include "service_render.h"

/* All borrowed. */
struct rejection {
    const struct change *change;
    const struct rendered *rendered;
    const struct rendered_file *checked; /* the file of the failed check; or NULL */
    struct render_source from;           /* of `rendered` */
};

/* Appends the output, with each rejected line and its origin below the line that names it. The
 * result is not masked.
 *
 * With report_output, users without access to files get the output too. So the added lines then
 * come last, and the function returns their number. Otherwise it returns 0. */
size_t rejected_lines_explain(const struct rejection *x, struct bytes output, struct strbuf *out);

#endif
