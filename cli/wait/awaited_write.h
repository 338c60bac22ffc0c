/* The writes of put, del and txn, with --wait. */
#ifndef DECREE_CLI_AWAITED_WRITE_H
#define DECREE_CLI_AWAITED_WRITE_H

#include "arrival.h"

enum write_kind { WRITE_PUT, WRITE_DELETE, WRITE_TXN };

/* Members of a struct command, with further flags. The lines of a txn share them. */
#define PUT_SYNTAX(...)                                                                            \
    .name = "put", .usage = "KEY [VALUE]", .traits = COMMAND_TAKES_SECRET,                         \
    .flags = {FLAG(LEASE), FLAG(PREV_KV), FLAG(IGNORE_VALUE), FLAG(IGNORE_LEASE),                  \
        FLAG(VALUE_FILE), ARRIVAL_FLAGS, __VA_ARGS__}
/* Its key is not optional: --prefix alone would delete all keys. */
#define DEL_SYNTAX(...)                                                                            \
    .name = "del", .usage = "KEY [RANGE_END]",                                                     \
    .flags = {FLAG(PREFIX), FLAG(FROM_KEY), FLAG(PREV_KV), ARRIVAL_FLAGS, __VA_ARGS__}

/* Outcomes as rpc_call; or CMD_SAID_NO if the hosts would refuse the write. */
typedef int write_sender(
    const struct cli *cli, enum write_kind kind, json_t *request, json_t **ret, struct err *reterr);
write_sender write_send;

/* Sends the request, prints the reply as cmd_call_print does, and waits if args ask for it. Returns
 * the exit code. */
int awaited_write(const struct cli *cli, const struct args *args, enum write_kind kind,
    json_t *request, write_sender *sender,
    void (*print)(const struct cli *cli, const json_t *reply));

#endif
