/* Finds the command of a command line. Flags of every command may stand before its name, and the
 * words behind the name go to the command's own parser. For an unknown name, the error suggests a
 * similar name, or the name that Decree has for a command of etcdctl or the shell. */
#include "dispatch.h"

#include <errno.h>
#include <string.h>

#include "alloc.h"
#include "buf.h"
#include "cluster_commands.h"
#include "command_table.h"
#include "commands.h"
#include "deploy_commands.h"
#include "habits.h"
#include "hint.h"
#include "inspect_commands.h"
#include "keys_commands.h"
#include "suggest.h"

static bool group_help_wanted(int n, char *const *words, const struct args *a)
{
    bool flag_follows = n == 2 && (strcmp(words[1], "--help") == 0 || strcmp(words[1], "-h") == 0);

    return command_group_exists(words[0]) && (flag_follows || (n == 1 && args_has(a, FLAG_HELP)));
}

/* Names that people expect, mostly from other tools. */
static const char *other_name(const char *word)
{
    static const char *const names[][2] = {{"set", "put"}, {"rm", "del"}, {"remove", "del"},
        {"ls", "get --prefix"}, {"list", "get --prefix"}, {"health", "status"},
        {"endpoint", "status"}, {"restore", "backup restore"}, {"undo", "rollback"},
        {"deploy", "apply"}, {"resume", "unpause"}, {"validate", "check"}, {"lint", "check"},
        {"test", "check"}, {"preview", "plan"}, {"template", "render"}, {"history", "log"},
        {"versions", "log"}, {"freeze", "site freeze"}, {"unfreeze", "site unfreeze"},
        {"nodes", "hosts"}, {"inventory", "hosts"}, {"ping", "hosts"}, {"ps", "hosts"},
        {"cron", "jobs"}, {"web", "page"}, {"dashboard", "page"}, {"ui", "page"},
        {"member-list", "member list"}, {"site check", "check"}, {"site render", "render"},
        {"site init", "init"}, {"site revert", "rollback"}};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(word, names[i][0]) == 0) {
            return names[i][1];
        }
    }
    return NULL;
}

void command_advise(const struct command *command, int exit_code)
{
    if (command != NULL && exit_code == EXIT_USAGE && habit_of_command(command->name) != NULL) {
        hint_printf(stderr, "%s\n", habit_of_command(command->name));
    }
}

static int command_unknown(int n, char *const *words, struct err *reterr)
{
    struct suggestion s = {0};
    _cleanup_strbuf_ struct strbuf group = {0};
    _cleanup_free_ char *two = n > 1 ? xasprintf("%s %s", words[0], words[1]) : xstrdup(words[0]);
    _cleanup_free_ char *help_command = xasprintf("help %s", words[0]);

    for (const struct command_row *row = commands; row->command != NULL; row++) {
        suggestion_offer(&s, words[0], row->command->name);
        suggestion_offer(&s, two, row->command->name);
        if (command_is_in_group(row->command, words[0])) {
            strbuf_printf(&group, "%s%s", group.len != 0 ? ", " : "", row->command->name);
        }
    }
    if (other_name(two) != NULL) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command; did you mean \"%s\"?", two, other_name(two));
    }
    if (group.len != 0) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command; there is: %s", two, strbuf_cstr(&group));
    }
    if (habit_of_command(words[0]) != NULL) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command. %s", words[0], habit_of_command(words[0]));
    }
    if (other_name(words[0]) != NULL) {
        s.best = other_name(words[0]);
    } else if (command_topic_find(words[0]) != NULL) {
        s.best = help_command;
    }
    if (s.best != NULL) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a command; did you mean \"%s\"?", words[0], s.best);
    }
    return err_set(reterr, -EINVAL, "\"%s\" is not a command; see decree help", words[0]);
}

/* With any of these flags, `log` and `diff` mean keys. */
static const flag_set flags_of_keys = {FLAG(PREFIX), FLAG(AUDIT), FLAG(REV), FLAG(TO_REV),
    FLAG(TO_FILE), FLAG(KEYS_ONLY), FLAG(WITH_SECRETS)};

static bool are_all_numbers(const struct args *a)
{
    for (int i = 0; i < a->n_words; i++) {
        int64_t number;

        if (number_parse(a->words[i], 10, &number) < 0 || number <= 0) {
            return false;
        }
    }
    return true;
}

/* With numbers or nothing, log and diff mean the site. With a name, status is why. */
static int choose_subject(const struct command **command, const struct args *a, struct err *reterr)
{
    const bool means_site = are_all_numbers(a) && !args_has_any(a, flags_of_keys);

    if (args_has(a, FLAG_HELP)) {
        return 0;
    }
    if (*command == &cmd_log && means_site && a->n_words < 2) {
        *command = &cmd_log_of_site;
    } else if (*command == &cmd_diff && means_site) {
        *command = a->n_words == 0 ? &cmd_diff_of_site : &cmd_site_diff;
    } else if (*command == &cmd_diff && a->n_words == 0) {
        return err_set(reterr, -EINVAL, "not enough arguments: decree diff KEY [OTHER]");
    } else if (*command == &cmd_status && a->n_words > 0) {
        *command = &cmd_why;
    }
    return 0;
}

int command_line_parse(
    int argc, char **argv, const struct command **ret_command, struct args *ret, struct err *reterr)
{
    const struct command_row *row;
    int i = 1, used, r;

    *ret = (struct args){0};
    *ret_command = NULL;
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        *ret_command = &cmd_version;
        return 0;
    }
    for (; i < argc && argv[i][0] == '-'; i++) {
        r = flag_take(NULL, global_flags, argc, argv, &i, ret, reterr);
        if (r < 0) {
            return r;
        }
    }
    if (i == argc) {
        return args_has(ret, FLAG_HELP)
            ? 0
            : err_set(reterr, -EINVAL, "no command given; see decree help");
    }
    row = command_find(argc - i, argv + i, &used);
    if (row == NULL && group_help_wanted(argc - i, argv + i, ret)) {
        /* "agent --help", "--help agent": the same as "help agent" */
        *ret_command = &cmd_help;
        *ret = (struct args){.words = argv + i, .n_words = 1};
        return 0;
    }
    if (row == NULL) {
        return command_unknown(argc - i, argv + i, reterr);
    }
    if (row->command == &cmd_hosts && argc - i > 2) {
        _cleanup_free_ char *two = xasprintf("%s %s", argv[i], argv[i + 1]);

        if (habit_of_command(two) != NULL && argv[i + 2][0] != '-') {
            return err_set(
                reterr, -EINVAL, "\"%s\" is not a command. %s", two, habit_of_command(two));
        }
    }
    *ret_command = row->command;
    r = command_args_parse(*ret_command, argc - i - used, argv + i + used, ret, reterr);
    if (r < 0) {
        return r;
    }
    return choose_subject(ret_command, ret, reterr);
}
