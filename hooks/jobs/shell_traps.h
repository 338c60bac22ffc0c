/* Finds the parts of a shell line that work in a login or a crontab, but not in a job. Pure. */
#ifndef DECREE_HOOKS_SHELL_TRAPS_H
#define DECREE_HOOKS_SHELL_TRAPS_H

#include "bytes.h"

struct shell_traps {
    bool redirects_both; /* &> or &>> */
    bool calls_source;
    struct bytes
        relative; /* in the line: the first relative program or redirection before any cd */
};

struct shell_traps shell_traps_find(const char *line);

#endif
