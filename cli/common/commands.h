/* The commands, and functions for several of them. */
#ifndef DECREE_CLI_COMMANDS_H
#define DECREE_CLI_COMMANDS_H

#include <jansson.h>

#include "command_line.h"
#include "rpc.h"

extern const struct command cmd_put, cmd_get, cmd_del, cmd_watch, cmd_txn, cmd_log;
extern const struct command cmd_install_hosts, cmd_connect;
extern const struct command cmd_export, cmd_import, cmd_edit, cmd_diff, cmd_revert;
extern const struct command cmd_secret_add, cmd_secret_remove, cmd_secret_list, cmd_why;
extern const struct command cmd_plan, cmd_plan_put, cmd_plan_del, cmd_plan_import, cmd_plan_txn;
extern const struct command cmd_lease_grant, cmd_lease_revoke, cmd_lease_keep_alive,
    cmd_lease_timetolive, cmd_lease_list;
extern const struct command cmd_lock, cmd_locks, cmd_elect, cmd_observe, cmd_once, cmd_jobs;
extern const struct command cmd_announce, cmd_catalog;
extern const struct command cmd_member_list, cmd_status, cmd_page;
extern const struct command cmd_member_add, cmd_member_remove, cmd_member_update,
    cmd_member_promote, cmd_member_replace, cmd_move_leader;
extern const struct command cmd_alarm_list, cmd_alarm_disarm, cmd_compact, cmd_defrag,
    cmd_log_level;
extern const struct command cmd_snapshot_save, cmd_snapshot_status, cmd_snapshot_restore;
extern const struct command cmd_backup_save, cmd_backup_status, cmd_backup_restore,
    cmd_backup_accept;
extern const struct command cmd_rollout, cmd_rollout_resume, cmd_rollout_retry, cmd_rollout_abort;
extern const struct command cmd_hosts, cmd_hosts_show, cmd_hosts_forget, cmd_hosts_grant;
extern const struct command cmd_agent_status, cmd_agent_render;
extern const struct command cmd_auth_enable, cmd_auth_disable, cmd_auth_status, cmd_auth_explain,
    cmd_login;
extern const struct command cmd_user_add, cmd_user_delete, cmd_user_get, cmd_user_list,
    cmd_user_passwd, cmd_user_grant_role, cmd_user_revoke_role;
extern const struct command cmd_role_add, cmd_role_delete, cmd_role_get, cmd_role_list,
    cmd_role_grant_permission, cmd_role_revoke_permission;
extern const struct command cmd_apply, cmd_site_log, cmd_site_diff, cmd_site_revert,
    cmd_site_export, cmd_site_cluster, cmd_site_unsign, cmd_pin;
/* In no table: `log` and `diff` without a key. */
extern const struct command cmd_log_of_site, cmd_diff_of_site;
extern const struct command cmd_services, cmd_show, cmd_jobs_run;
extern const struct command cmd_site_freeze, cmd_site_unfreeze, cmd_pause, cmd_unpause, cmd_restart;
extern const struct command cmd_version;

/* Beside the outcomes of rpc_call: keys are missing, or somebody else has changed them. */
enum { CMD_SAID_NO = RPC_INTERRUPTED + 1 };

/* Of a file or standard input. The tree in such a text needs several times as much memory. */
enum { INPUT_BYTES_MAX = 1 << 30 };

/* Appends a file, or standard input for "-". Returns 0, or -EINVAL with a text. */
int cmd_read_input(const char *path, struct strbuf *ret, struct err *reterr);

/* Prints the error on standard error and returns the exit code for it. The outcome is negative for
 * usage errors, positive (enum v3_outcome) for answers of the store. */
int cmd_fail(int outcome, const struct err *e);
/* Calls the store, and prints the reply with -o json. Returns 0 with the reply, the caller's; or
 * prints the error and returns the exit code. */
int cmd_call(
    struct cli *cli, enum v3_kind kind, const char *path, json_t *request_consume, json_t **ret);
/* The same for a command that ends with this call. Without -o json, print shows the reply. Returns
 * the exit code. */
int cmd_call_print(struct cli *cli, enum v3_kind kind, const char *path, json_t *request_consume,
    void (*print)(const struct cli *cli, const json_t *reply));
/* Runs the function of a command, or makes its call. Returns the exit code. */
int cmd_run(const struct command *command, struct cli *cli, const struct args *args);
/* Ends a command: prints the value with -o json, and else the text. Returns EXIT_DONE. */
_printf_(3, 4) int cmd_say(const struct cli *cli, json_t *value_consume, const char *fmt, ...);
/* Ends a command with a write. Without -o json, prints the text after a success. Returns the exit
 * code. */
_printf_(4, 5) int cmd_change(
    struct cli *cli, const char *path, json_t *request_consume, const char *fmt, ...);
/* Becomes another program of Decree, with the arguments `first`, `second` (unless it is NULL) and
 * the words. */
_noreturn_ void cmd_become(
    const char *name, const char *first, const char *second, char *const *words, int n);
/* In a child process: becomes a command of the user, which gets the usual handling of signals. Exit
 * codes are a shell's. */
enum { EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };
_noreturn_ void cmd_exec(char *const *argv);
/* The same, but returns the exit code if the command cannot start. */
int cmd_try_exec(char *const *argv);
/* Is a table wanted, by -o table or since a person reads the output? */
static inline bool cmd_wants_table(const struct cli *cli)
{
    return cli->format == OUTPUT_TABLE || (cli->format == OUTPUT_AUTO && cli->terminal);
}
/* Reads the answer to a question from standard input. */
bool cmd_read_yes(void);
/* "USER@MACHINE" of the person at this command, with escapes; the caller's. */
char *cmd_author(void);
/* Splits a list at its commas into an array of strings, the caller's. */
json_t *cmd_split(const char *list);
/* The reverse: the strings of an array as a text, the caller's. */
char *cmd_join(const json_t *strings, const char *separator);
/* One line of JSON to standard output. */
void cmd_print_json(const json_t *value);

/* Each fills in a request, for both the command line and the lines of a txn. Each
 * function fails with -EINVAL and a text. */
int kv_put_request(
    json_t *request, const struct args *args, bool may_read_stdin, struct err *reterr);
int kv_get_request(json_t *request, const struct args *args, struct err *reterr);
/* Reads the three blocks of a txn from standard input into the request. */
int txn_read(json_t *request, struct err *reterr);
/* Adds an operation to a list of a txn. Nested txns let the list exceed TXN_OPS_MAX. */
void txn_add_nested(json_t *list, json_t *operation_consume);
/* Sets key and range_end from KEY [RANGE_END] --prefix --from-key, and switches such as --prev-kv.
 */
int kv_set_range(json_t *request, const struct args *args, struct err *reterr);
/* Prints the key and the value on a line each, as etcdctl does. */
void kv_print_pair(const struct cli *cli, const json_t *kv);
void kv_print_put(const struct cli *cli, const json_t *reply);
void kv_print_range(const struct cli *cli, const struct args *args, const json_t *reply);
void kv_print_del(const struct cli *cli, const json_t *reply);

/* A walk through the journal of a member, from the newest record on. */
struct log_walk {
    const char *path;
    int64_t limit; /* of records */
    /* Gets a Record of journal.proto, with user and detail as text. False ends the walk. */
    bool (*visit)(void *data, json_t *record);
    void *data;
    uint64_t member_id, cursor; /* of the last reply; begin with 0 */
};
/* Outcomes as rpc_call. */
int log_walk(struct rpc *rpc, json_t *request, struct log_walk *w, struct err *reterr);

extern const struct command cmd_token_create, cmd_token_list, cmd_token_revoke, cmd_ca_show,
    cmd_ca_rotate, cmd_program_add;
/* Outcomes as rpc_call. */
int token_list(struct rpc *rpc, json_t **ret, struct err *reterr);
void token_print_list(const json_t *reply, FILE *out);
/* Makes a token for joining. The request is a JoinToken of trust.proto without kind and digest.
 * *ret is the caller's, also after a failure. Outcomes as rpc_call. */
int token_create(struct rpc *rpc, enum join_kind kind, json_t *request_consume,
    struct join_token *ret, struct err *reterr);
/* The command with which a host joins, the caller's. Each of the flags ends with a blank. */
char *token_command(const struct join_token *t, bool takes_site, const char *flags);

#endif
