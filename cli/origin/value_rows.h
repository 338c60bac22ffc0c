/* The layers of a value in the live version: their files, their hosts and their age. */
#ifndef DECREE_CLI_VALUE_ROWS_H
#define DECREE_CLI_VALUE_ROWS_H

#include "live_site.h"

/* Appends {"key", "setting", "value", "from", "hosts", "since"} for each value at or below the
 * setting; a file also gives "file" and "line", and a kept version "version". Secrets are masked.
 * only: just the values of this host; or NULL. Adds the puts to live->site.values. Outcomes as
 * rpc_call. */
int value_rows_read(struct live_site *live, struct rpc *rpc, const char *setting,
    const struct host_record *only, json_t *ret, struct err *reterr);
void value_rows_print(const json_t *rows, const char *setting);

#endif
