/* A trial: a command in a mount namespace of its own, in which staged files stand at their
 * destinations. A regular file is covered by a bind mount of its staged file. For a new or removed
 * file, and in place of a symbolic link, a mount covers the directory. The live directories see
 * nothing of it, and the kernel removes all mounts with the last process of the trial, also after
 * kill -9.
 *
 * A small program, decreed-trial, makes the mounts and then becomes the command. Without it, the
 * agent runs its own program again, which takes longer. The list of files comes from the standard
 * input. */
#ifndef DECREE_AGENT_TRIAL_H
#define DECREE_AGENT_TRIAL_H

#include <stddef.h>

#include "file.h"

struct trial_file {
    const char *dest;   /* absolute */
    const char *staged; /* path of the new file, in the same directory; NULL: the file is gone in
                           the trial */
    /* With TRIAL_IN_MEMORY for `staged`, the new file exists only within the trial. */
    struct bytes contents;
    struct file_attrs attrs;
};

#define TRIAL_IN_MEMORY "/"

struct trial {
    const struct trial_file *files;
    size_t n;
};

/* How a trial ends when its mounts cannot be made. Commands may use the same status, as docker
 * does, so the output begins with the text. */
enum { TRIAL_IMPOSSIBLE = 125 };
#define TRIAL_IMPOSSIBLE_TEXT "decreed-agent: cannot test the files in their places: "

/* The first argument of the program that begins a trial; the command follows. */
#define TRIAL_WORD "trial-exec"

/* Returns a descriptor from which trial_main reads the files, or -errno. The caller's. */
int trial_list(const struct trial *t);
/* Makes the mounts and becomes the command argv[2], argv[3] ... Returns only when that fails: the
 * exit status, after a line on standard error. */
int trial_main(char **argv);

#endif
