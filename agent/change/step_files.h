/* A *step* is all that a host installs together: the changed files of several services. The check
 * of each service sees the whole step, since services may share a program. */
#ifndef DECREE_AGENT_STEP_FILES_H
#define DECREE_AGENT_STEP_FILES_H

#include "change.h"
#include "trial.h"

/* Begin with {0}. */
struct step_files {
    struct trial_file *files; /* owned; their texts are borrowed, or lie in `memory` */
    const char **services;    /* owned; for each file, likewise */
    size_t n;
    struct arena memory;
};

/* Adds the changed files, and borrows their texts from the change. */
void step_files_add(struct step_files *step, const struct change *c);
/* The same with copies of the texts. */
void step_files_add_copies(struct step_files *step, const struct change *c);
/* Adds the files of all other services, and borrows their texts. */
void step_files_add_others(
    struct step_files *step, const struct step_files *from, const char *service);
void step_files_deinit(struct step_files *step);

#endif
