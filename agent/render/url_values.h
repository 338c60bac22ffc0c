/* Fills the values into the URLs of a `verify`. */
#ifndef DECREE_AGENT_URL_VALUES_H
#define DECREE_AGENT_URL_VALUES_H

#include "view.h"

/* Sets given.result->urls. given: the first block of a view, without file and shapes. Returns 0, or
 * -EINVAL with a text. */
int url_values_render(struct view given, struct err *reterr);
/* The URLs with these values, for argv_free; NULL with a text if a value does not fit. The values
 * of a signed service must have passed the gate. */
char **url_values_fill(
    const struct service *s, const struct mirror *m, struct bytes marks, struct err *reterr);

#endif
