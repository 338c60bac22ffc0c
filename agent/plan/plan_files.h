/* Describes the files of a compared change for the answer to a plan (plan_keys.h). Blocking calls,
 * for a worker thread. */
#ifndef DECREE_AGENT_PLAN_FILES_H
#define DECREE_AGENT_PLAN_FILES_H

#include "change.h"
#include "plan_answer.h"

/* Sets the files of the line and their numbers. Their list lies in the arena. Appends to diff,
 * unless it is NULL. */
int plan_files_describe(const struct change *c, struct plan_line *line, struct arena *a,
    struct strbuf *diff, struct err *reterr);
/* Whether a file to be changed was replaced on the host since the comparison. */
bool plan_files_have_moved(const struct change *c);

#endif
