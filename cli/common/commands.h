/* Functions for several commands. */
#ifndef DECREE_CLI_COMMANDS_H
#define DECREE_CLI_COMMANDS_H

#include <jansson.h>

#include "command_line.h"
#include "rpc.h"

/* Beside the outcomes of rpc_call: keys are missing, or somebody else has changed them. */
enum { CMD_SAID_NO = RPC_INTERRUPTED + 1 };

/* Of a file or standard input. The tree in such a text needs several times as much memory. */
enum { INPUT_BYTES_MAX = 1 << 30 };

/* Appends a file, or standard input for "-". Returns 0, or -EINVAL with a text. */
int cmd_read_input(const char *path, struct strbuf *ret, struct err *reterr);

/* Prints the error on standard error and returns the exit code for it. The outcome is negative for
 * usage errors, positive (enum v3_outcome) for answers of the store. */
int cmd_fail(int outcome, const struct err *e);
/* Whether this process has called cmd_fail. */
bool cmd_has_failed(void);
/* Whether a missing permission was the cause. */
bool cmd_was_denied(void);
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

/* Adds an operation to a list of a txn. Nested txns let the list exceed TXN_OPS_MAX. */
void txn_add_nested(json_t *list, json_t *operation_consume);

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

#endif
