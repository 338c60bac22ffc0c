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
bool step_files_have_others(const struct step_files *step, const char *service);
void step_files_deinit(struct step_files *step);

/* The base for the trials of a step. Begin with {0}, and end with trial_base_close. */
struct step_base {
    struct trial_base trial;
    uint64_t id; /* the caller's number for these files */
    unsigned put_mark;
};

/* A real change takes the mounts on its files away, so a base lasts only until the next write. */
bool step_base_is_current(const struct step_base *b, uint64_t id);
void step_base_renew(struct step_base *b, const struct step_files *step, uint64_t id);

#endif
