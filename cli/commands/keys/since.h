/* The flag --since of the logs. */
#ifndef DECREE_CLI_SINCE_H
#define DECREE_CLI_SINCE_H

#include "command_line.h"

/* Yields milliseconds since 1970, or leaves *ret_ms alone without the flag. Returns 0 or -EINVAL.
 */
int args_since(const struct args *args, int64_t *ret_ms, struct err *reterr);

#endif
