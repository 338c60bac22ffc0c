/* `decree log 9` and `decree diff 7 9` may mean versions of the site, or keys with these names. */
#ifndef DECREE_CLI_VERSION_NUMBERS_H
#define DECREE_CLI_VERSION_NUMBERS_H

#include "command_line.h"

/* With any of these flags, `log` and `diff` mean keys. */
extern const flag_set flags_of_keys;

/* Returns the command to run: `site log` or `site diff` if the words mean versions, and else the
 * given command. It may read the store, and print a hint on standard error. */
const struct command *version_numbers_choose(
    const struct command *command, const struct cli *cli, const struct args *args);

#endif
