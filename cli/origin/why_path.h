/* `decree why` for a value, a file or a line: [HOST:]PATH[:LINE], or HOST and PATH[:LINE]. */
#ifndef DECREE_CLI_WHY_PATH_H
#define DECREE_CLI_WHY_PATH_H

#include "commands.h"

/* Returns the exit code. */
int why_path(struct cli *cli, const struct args *args);

#endif
