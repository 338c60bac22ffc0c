/* A trial: a command in a mount namespace of its own, in which the new files stand at their
 * destinations. A regular file is covered by a bind mount of a file in memory. For a new or removed
 * file, and in place of a symbolic link, a mount covers the directory. The live directories see
 * nothing of it, and the kernel removes all mounts with the last process of the trial, also after
 * kill -9.
 *
 * A small program, decreed-trial, makes the mounts and then runs the command. Without it, the
 * agent runs its own program again, which takes longer. The list of files comes from the standard
 * input. */
#ifndef DECREE_AGENT_TRIAL_H
#define DECREE_AGENT_TRIAL_H

#include <stddef.h>

#include "place.h"
#include "trial_base.h"

struct trial_file {
    const char *dest;      /* absolute */
    bool is_gone;          /* the trial has no file there */
    struct bytes contents; /* of the file, or the target of the link */
    const char *source;    /* unless NULL: the absolute path of a file that stands there instead */
    struct file_attrs attrs;
    struct dir_attrs dirs; /* for missing directories */
    bool inherits;         /* the access list and the extended attributes of the live file */
};

struct trial {
    const struct trial_file *files;
    size_t n;
    /* Unless `alias` is NULL: within the trial, this directory has only TRIAL_ALIAS_NAME, a link to
     * the directory of the file `aliased`. */
    const char *alias, *aliased;
    const struct trial_base *base; /* further files, below those of this trial; or NULL */
    bool disarms_chown; /* it succeeds, and does nothing */
};

#define TRIAL_ALIAS_NAME "new"

/* How a trial ends when its mounts cannot be made. Commands may use the same status, as docker
 * does, so the output begins with the text. */
enum { TRIAL_IMPOSSIBLE = 125 };
#define TRIAL_IMPOSSIBLE_TEXT "decreed-agent: cannot test the files in their places: "

enum { TRIAL_NOT_STARTED = 126, TRIAL_NOT_FOUND = 127 }; /* as in a shell */
/* Ends the output if the command has opened none of the new files. */
#define TRIAL_UNREAD_TEXT "\ndecree-trial: no new file was opened"

/* The first argument of the program that begins a trial; the command follows. */
#define TRIAL_WORD "trial-exec"

/* Returns a descriptor from which trial_main reads the files, or -errno. The caller's. */
int trial_list(const struct trial *t);
/* Makes the mounts and runs the command argv[2], argv[3] ... Returns the exit status. */
int trial_main(char **argv);

#endif
