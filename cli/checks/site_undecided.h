/* Services for which adoption has found no reload, until the user decides. */
#ifndef DECREE_CLI_SITE_UNDECIDED_H
#define DECREE_CLI_SITE_UNDECIDED_H

#include "site.h"

#define SITE_UNDECIDED_LINE "# reload = ?"

/* Appends a line for each such service. */
void site_note_undecided(const struct site *s, struct diagnostics *out);
/* {"GROUP/SERVICE": a sentence} for each such service that differs from the last version, or reads
 * a key in `writes`. The caller's. */
json_t *site_find_undecided_changes(
    const struct site *s, const struct site *last, const struct tree *writes);

#endif
