/* The mounts that show the files of a trial (trial.h) at their destinations. */
#ifndef DECREE_AGENT_TRIAL_MOUNTS_H
#define DECREE_AGENT_TRIAL_MOUNTS_H

#include "file.h"

struct trial_place {
    const char *name;      /* of the file, in its directory */
    const char *staged;    /* name of the new file, in the same directory; NULL: the file is gone */
    char *directory;       /* owned; the path has no symbolic links */
    struct bytes contents; /* if `staged` is "": the file comes from memory */
    struct file_attrs attrs;
};

/* Needs a private mount namespace. The places are sorted by directory. Changes the working
 * directory. Returns 0, or -errno with a text. */
int trial_mounts_make(
    const struct trial_place *places, size_t n, bool in_user_namespace, struct err *reterr);

#endif
