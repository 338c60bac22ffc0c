/* At a terminal, numbers mean versions unless a key has or had such a name. A script always gets
 * the keys, as in earlier releases, since its result must not depend on the contents of the store.
 */
#include "version_numbers.h"

#include "commands.h"
#include "deploy_commands.h"
#include "hint.h"
#include "keys_commands.h"
#include "selection.h"

enum { RECORDS_MAX = 50 }; /* are searched, since the first records may be gaps */

const flag_set flags_of_keys = {FLAG(PREFIX), FLAG(AUDIT), FLAG(REV), FLAG(TO_REV), FLAG(TO_FILE),
    FLAG(KEYS_ONLY), FLAG(WITH_SECRETS)};

static bool are_numbers(const struct args *args)
{
    for (int i = 0; i < args->n_words; i++) {
        int64_t number;

        if (number_parse(args->words[i], 10, &number) < 0 || number <= 0) {
            return false;
        }
    }
    return args->n_words > 0;
}

/* Returns NULL if the command line cannot mean versions. */
static const struct command *command_for_versions(
    const struct command *command, const struct args *args)
{
    if (!are_numbers(args) || args_has_any(args, flags_of_keys)) {
        return NULL;
    }
    if (command == &cmd_log && args->n_words == 1) {
        return &cmd_site_log;
    }
    return command == &cmd_diff ? &cmd_site_diff : NULL;
}

static bool note_record(void *data, json_t *record)
{
    bool *was_key = data;

    /* A gap in the journal is no record of this key. */
    *was_key = strcmp(v3_text(record, "action"), "gap") != 0;
    return !*was_key;
}

/* A denied read finds no key. The command for keys could show nothing to this user either. */
static bool is_or_was_key(struct rpc *rpc, const char *name)
{
    const struct selection key = {name, false};
    json_auto_t *request = selection_keys(key), *reply = NULL;
    bool was_key = false;
    struct log_walk walk = {
        .path = "/journal/log", .limit = RECORDS_MAX, .visit = note_record, .data = &was_key};

    if (rpc_call(rpc, V3_READ, "/kv/range", selection_keys(key), &reply, NULL) != 0) {
        return false;
    }
    if (v3_int(reply, "count") > 0) {
        return true;
    }
    (void)log_walk(rpc, request, &walk, NULL);
    return was_key;
}

static bool means_keys(const struct cli *cli, const struct args *args)
{
    if (!cli->terminal || cli->format != OUTPUT_AUTO) {
        return true;
    }
    for (int i = 0; i < args->n_words; i++) {
        if (is_or_was_key(cli->rpc, args->words[i])) {
            return true;
        }
    }
    return false;
}

const struct command *version_numbers_choose(
    const struct command *command, const struct cli *cli, const struct args *args)
{
    const struct command *for_versions = command_for_versions(command, args);
    const bool has_two = args->n_words > 1;

    if (for_versions == NULL) {
        return command;
    }
    if (!means_keys(cli, args)) {
        return command == &cmd_log ? &cmd_log_of_site : for_versions;
    }
    hint_printf(stderr, "decree: this is about keys; for versions, run: decree %s %s%s%s\n",
        for_versions->name, args->words[0], has_two ? " " : "", has_two ? args->words[1] : "");
    return command;
}
