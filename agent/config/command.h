/* A command line of the configuration. */
#ifndef DECREE_AGENT_COMMAND_H
#define DECREE_AGENT_COMMAND_H

#include <stdint.h>

#include "unit_command.h"

enum { COMMAND_TIMEOUT_MS = 30 * 1000 }; /* of a check, unless configured: it reads some files */

struct command {
    char **argv;         /* owned; words before their expansion; NULL: no command */
    uint64_t timeout_ms; /* 0: no limit */
    bool has_urls;       /* of a verify: the words are no command, but pages to ask */
    struct unit_command units; /* owned; what the words say */
    struct str_list keys; /* owned; of the values in its URLs */
};

/* argv_consume may be NULL, which frees the command. The timeout stays. */
void command_set(struct command *c, char **argv_consume);

#endif
