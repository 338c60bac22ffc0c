/* The path that {{.src}} names during a check in a trial. A check may hand this path to a program
 * outside the trial, as `docker run -v` does, so it must lead to the new file there too:
 *
 *     /run/decree-check-XXXXXX/new/NAME    outside: a copy of the new file, in a private directory
 *                                          within:  `new` is a link to the directory of dest
 *
 * Begin with {0}. */
#ifndef DECREE_AGENT_CHECK_SOURCE_H
#define DECREE_AGENT_CHECK_SOURCE_H

#include "change.h"

struct check_source {
    char *top;  /* owned; the private directory, or NULL */
    char *path; /* owned; NULL if no copy could be made */
};

/* Blocks, but syncs nothing. */
void check_source_make(struct check_source *s, const struct change_file *f);
void check_source_remove(struct check_source *s);

#endif
