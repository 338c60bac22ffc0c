/* Tells the lines that an edit of a template removes from the lines that go with lost values. Only
 * the latter count for shrink_max. */
#ifndef DECREE_AGENT_TEMPLATE_EDITS_H
#define DECREE_AGENT_TEMPLATE_EDITS_H

#include "inputs.h"
#include "service_render.h"

/* All borrowed. */
struct edit_context {
    struct lookups *lookups;
    struct bytes marks; /* of secrets */
};

/* Sets lines_by_template in the files, if the definition is new. kept: the values of
 * the present files; previous: their definition, or NULL. Does nothing if kept or wanted is NULL.
 */
void template_edits_measure(const struct service *s, const struct service *previous,
    struct rendered *files, const struct inputs *kept, const struct inputs *wanted,
    struct edit_context x);
/* Appends the file as this definition has made it of the kept values. Returns false if it makes no
 * such file. */
bool template_edits_recall(const struct service *previous, const struct inputs *kept,
    struct edit_context x, const char *dest, struct strbuf *ret);

#endif
