/* A command line of the configuration. */
#ifndef DECREE_AGENT_COMMAND_H
#define DECREE_AGENT_COMMAND_H

#include <stdint.h>

enum { COMMAND_TIMEOUT_MS = 30 * 1000 }; /* of a check, unless configured: it reads some files */

struct command {
    char **argv;         /* owned; words before their expansion; NULL: no command */
    uint64_t timeout_ms; /* 0: no limit */
};

#endif
