/* Each build runs commit.cmake, which rewrites commit_name.inc if the commit has changed. */
#include "commit.h"

#include <stdio.h>

#include "commit_name.inc"

const char commit_name[] = COMMIT_NAME;
const char commit_date[] = COMMIT_DATE;

void commit_print(void)
{
    (void)fflush(stdout);
    (void)fprintf(stderr, "commit %s\n", commit_name);
}
