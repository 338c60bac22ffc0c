/* Each build runs commit.cmake, which rewrites commit_name.inc if the commit has changed. */
#include "commit.h"

#include <stdio.h>

const char commit_name[] =
#include "commit_name.inc"
    ;

void commit_print(void)
{
    (void)fflush(stdout);
    (void)fprintf(stderr, "commit %s\n", commit_name);
}
