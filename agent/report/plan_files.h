/* Describes the files of a compared change for the answer to a plan (plan_keys.h). Blocking calls,
 * for a worker thread. */
#ifndef DECREE_AGENT_PLAN_FILES_H
#define DECREE_AGENT_PLAN_FILES_H

#include <jansson.h>

#include "change.h"

/* Sets "files", "n_files", "added" and "removed". Appends to diff, unless it is NULL. */
int plan_files_describe(
    const struct change *c, json_t *answer, struct strbuf *diff, struct err *reterr);
/* Whether a file to be changed was replaced on the host since the comparison. */
bool plan_files_have_moved(const struct change *c);

#endif
