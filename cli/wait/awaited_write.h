/* The writes of put, del and txn, with --wait. */
#ifndef DECREE_CLI_AWAITED_WRITE_H
#define DECREE_CLI_AWAITED_WRITE_H

#include "arrival.h"

enum write_kind { WRITE_PUT, WRITE_DELETE, WRITE_TXN };

/* Sends the request, prints the reply as cmd_call_print does, and waits if args ask for it. Returns
 * the exit code. */
int awaited_write(const struct cli *cli, const struct args *args, enum write_kind kind,
    json_t *request, void (*print)(const struct cli *cli, const json_t *reply));

#endif
