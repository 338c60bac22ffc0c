/* The flags of the command that `decree token create` prints. Pure. */
#ifndef DECREE_CLI_INSTALL_JOIN_H
#define DECREE_CLI_INSTALL_JOIN_H

#include "fleet_json.h"

#define INSTALL_HOOK_OPTION "backup-hook" /* the only shared option that is a command */

/* In the arena. */
struct join_flags {
    struct texts words; /* for decreed, without --join */
    const char *hook;   /* or NULL */
};

/* Takes any text. False unless it is decreed with the flags of a join. */
bool join_flags_parse(struct arena *a, const char *command, struct join_flags *ret);

#endif
