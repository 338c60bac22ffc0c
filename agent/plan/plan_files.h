/* Describes the files of a compared change for the answer to a plan (plan_keys.h). Blocking calls,
 * for a worker thread. */
#ifndef DECREE_AGENT_PLAN_FILES_H
#define DECREE_AGENT_PLAN_FILES_H

#include "change.h"
#include "plan_answer.h"
#include "service_render.h"

/* The hand-made files in a diff. It always shows the agent's own files. */
enum plan_sight { SEES_NO_OTHERS, SEES_PUBLIC_FILES, SEES_ALL_FILES };

/* Sets the files of the line and their numbers. Their list lies in the arena. Appends to diff,
 * unless it is NULL. */
int plan_files_describe(const struct change *c, struct plan_line *line, struct arena *a,
    struct strbuf *diff, enum plan_sight sight, struct err *reterr);
/* Adds these files of the host to the drift of a described line, and to diff unless it is NULL. */
void plan_files_add_extras(const struct change *c, const struct tree *extras,
    struct plan_line *line, struct arena *a, struct strbuf *diff, enum plan_sight sight);
/* Whether a file to be changed was replaced on the host since the comparison. */
bool plan_files_have_moved(const struct change *c);

#endif
