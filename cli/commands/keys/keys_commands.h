/* Read and write keys: put, get, watch and txn, leases and marks of secrets, and whole trees of
 * keys by import, export, edit and revert. Most speak only etcd's API, and so need no site. */
#ifndef DECREE_CLI_KEYS_COMMANDS_H
#define DECREE_CLI_KEYS_COMMANDS_H

#include "commands.h"

extern const struct command cmd_put, cmd_get, cmd_del, cmd_watch, cmd_txn, cmd_log, cmd_edit,
    cmd_diff, cmd_revert, cmd_export, cmd_import, cmd_secret_add, cmd_secret_remove,
    cmd_secret_list, cmd_plan_put, cmd_plan_del, cmd_plan_import, cmd_plan_txn, cmd_lease_grant,
    cmd_lease_revoke, cmd_lease_keep_alive, cmd_lease_timetolive, cmd_lease_list;

/* Each fills in a request, for both the command line and the lines of a txn. Each
 * function fails with -EINVAL and a text. */
int kv_put_request(
    json_t *request, const struct args *args, bool may_read_stdin, struct err *reterr);
int kv_get_request(json_t *request, const struct args *args, struct err *reterr);
/* Reads the three blocks of a txn from standard input into the request. */
int txn_read(json_t *request, struct err *reterr);
/* Sets key and range_end from KEY [RANGE_END] --prefix --from-key, and switches such as --prev-kv.
 */
int kv_set_range(json_t *request, const struct args *args, struct err *reterr);
/* Prints the key and the value on a line each, as etcdctl does. */
void kv_print_pair(const struct cli *cli, const json_t *kv);
void kv_print_put(const struct cli *cli, const json_t *reply);
void kv_print_range(const struct cli *cli, const struct args *args, const json_t *reply);
void kv_print_del(const struct cli *cli, const json_t *reply);

#endif
