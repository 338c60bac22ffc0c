/* The mounts that show the files of a trial (trial.h) at their destinations. */
#ifndef DECREE_AGENT_TRIAL_MOUNTS_H
#define DECREE_AGENT_TRIAL_MOUNTS_H

#include "trial.h"

struct trial_place {
    struct trial_file file;
    char *directory;  /* owned; the nearest directory that exists, without symbolic links */
    const char *name; /* the rest of file.dest */
};

/* Each trial copies all mounts of its base, so a base needs as few of them as possible. */
enum trial_layer { TRIAL_BASE, TRIAL_OWN };

/* Needs a private mount namespace. The places are sorted by directory. Changes the working
 * directory. Returns 0, or -errno with a text. */
int trial_mounts_make(const struct trial_place *places, size_t n, enum trial_layer layer,
    bool in_user_namespace, struct err *reterr);

#endif
