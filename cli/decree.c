/* The program decree: reads the command line, makes a client for the endpoints, and runs the
 * command. */
#include <errno.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>

#include "access_commands.h"
#include "chosen_cluster.h"
#include "cluster_commands.h"
#include "cluster_name.h"
#include "command_table.h"
#include "commands.h"
#include "complete.h"
#include "coordinate_commands.h"
#include "deploy_commands.h"
#include "dispatch.h"
#include "help.h"
#include "hint.h"
#include "inspect_commands.h"
#include "join_commands.h"
#include "keys_commands.h"
#include "log.h"
#include "login.h"
#include "login_reach.h"
#include "named_login.h"
#include "read_role.h"
#include "site_place.h"
#include "this_host.h"
#include "host_choice.h"
#include "tunnel.h"

static int read_format(const struct args *args, enum output_format *ret, struct err *reterr)
{
    static const char *const names[] = {"", "simple", "table", "json"};
    int i = args_has(args, FLAG_OUTPUT)
        ? names_find(names, ARRAY_SIZE(names), args->values[FLAG_OUTPUT])
        : OUTPUT_AUTO;

    if (args_has(args, FLAG_OUTPUT) && i <= OUTPUT_AUTO) {
        return err_set(reterr, -EINVAL, "--output: choose simple, table or json");
    }
    *ret = (enum output_format)i;
    return 0;
}

/* The value of a flag, or else of its variable, or NULL. */
static const char *read_setting(const struct args *args, enum flag_id id, const char *variable)
{
    return args_has(args, id) ? args->values[id] : getenv(variable);
}

static bool is_dotted_member(const char *name)
{
    return strchr(name, '.') != NULL && join_name_is_valid(name);
}

/* Commands get the name of the cluster, also if --to has named a member. */
static void set_cluster(struct cli *cli, char *name_consume)
{
    if (name_consume != NULL) {
        cli->name = name_consume;
        cli->cluster = cli->name[0] != '\0' ? cli->name : NULL;
    }
}

static int open_given_tunnel(const struct cli *cli, const struct args *args, struct err *reterr)
{
    if (args_has(args, FLAG_SSH)) { /* also for a gate, or the command of a lock */
        if (tunnel_check_hosts(args->values[FLAG_SSH], reterr) < 0) {
            err_prefix(reterr, "--ssh");
            return -EINVAL;
        }
        (void)setenv(TUNNEL_VARIABLE, args->values[FLAG_SSH], 1);
    }
    return cli->is_offline ? 0 : tunnel_use(NULL, reterr);
}

/* An empty flag is an error: a script has probably forgotten to set a variable. */
static int read_cluster(struct cli *cli, const struct args *args, struct err *reterr)
{
    const char *name;

    if (args_has(args, FLAG_TO)) { /* also for a gate, or the command of a lock */
        (void)setenv(CLUSTER_VARIABLE, args->values[FLAG_TO], 1);
    }
    name = getenv(CLUSTER_VARIABLE);
    if (name == NULL || (name[0] == '\0' && !args_has(args, FLAG_TO))) {
        return 0;
    }
    if (!is_dotted_member(name) && cluster_name_check(name, reterr) < 0) {
        err_prefix(reterr, "%s", args_has(args, FLAG_TO) ? "--to" : CLUSTER_VARIABLE);
        return -EINVAL;
    }
    cli->cluster = name;
    return 0;
}

static bool needs_store(const struct command *command, const struct args *args)
{
    static const struct command *const offline[] = {&cmd_site_init, &cmd_site_check,
        &cmd_site_render, &cmd_snapshot_status, &cmd_snapshot_restore, &cmd_backup_status,
        &cmd_backup_restore, &cmd_version};

    for (size_t i = 0; i < ARRAY_SIZE(offline); i++) {
        if (command == offline[i]) {
            return false;
        }
    }
    if (command == &cmd_login && args->n_words > 0 && login_is_token(args->words[0])) {
        return false;
    }
    if (command == &cmd_pause || command == &cmd_unpause) {
        return !host_choice_is_this_host(args);
    }
    return !args_has(args, FLAG_RENDERED);
}

/* The name that the store must have, or NULL. */
static const char *expected_cluster(
    const struct cli *cli, const struct command *command, const struct args *args)
{
    return needs_store(command, args) ? cli->cluster : NULL;
}

static bool is_about_one_member(const struct command *command)
{
    static const struct command *const local[] = {
        &cmd_backup_save, &cmd_backup_restore, &cmd_snapshot_save, &cmd_defrag, &cmd_log_level};

    for (size_t i = 0; i < ARRAY_SIZE(local); i++) {
        if (command == local[i]) {
            return true;
        }
    }
    return false;
}

/* On a member's host, the other members follow its socket, as for its agent. The caller's. */
static char *all_endpoints(const struct cli *cli, const struct command *command)
{
    _cleanup_free_ char *others = NULL;

    if (cli->standing == CLI_OF_MEMBER && !is_about_one_member(command)) {
        others = credentials_load_members(this_host_setting(cli->host, HOST_STATE_DIR));
    }
    if (others == NULL || !login_reach_is_all_tls(others)) {
        return xstrdup(cli->endpoints);
    }
    return xasprintf("%s,%s", cli->endpoints, others);
}

/* Prepares the context of the command. cli->rpc is the caller's to free. */
static int cli_prepare(
    struct cli *cli, const struct command *command, const struct args *args, struct err *reterr)
{
    const char *endpoints = read_setting(args, FLAG_ENDPOINTS, "DECREE_ENDPOINTS");
    _cleanup_free_ char *all = NULL;
    int r;

    *cli = (struct cli){.terminal = isatty(STDOUT_FILENO) == 1, .host = this_host_new()};
    cli->endpoints_given = endpoints != NULL && endpoints[0] != 0;
    cli->endpoints = cli->endpoints_given ? endpoints : "http://127.0.0.1:2379";
    cli->tls = tls_files_of(read_setting(args, FLAG_CACERT, "DECREE_CACERT"),
        read_setting(args, FLAG_CERT, "DECREE_CERT"), read_setting(args, FLAG_KEY, "DECREE_KEY"));
    cli->is_offline = !needs_store(command, args);
    cli->acts_as_host = command == &cmd_reboot && host_choice_is_this_host(args);
    r = read_cluster(cli, args, reterr);
    r = r < 0 ? r : read_format(args, &cli->format, reterr);
    r = r < 0 ? r : args_duration(args, FLAG_TIMEOUT, &cli->timeout_ms, reterr);
    r = r < 0 ? r : open_given_tunnel(cli, args, reterr);
    r = r != 0 ? r
               : login_find_credentials(cli, args, expected_cluster(cli, command, args), reterr);
    if (r != 0) {
        return r;
    }
    all = all_endpoints(cli, command);
    return rpc_new(&(struct v3_options){.endpoints = all,
                       .timeout_ms = cli->timeout_ms,
                       .debug = args_has(args, FLAG_DEBUG),
                       .shares_connection = (command->traits & COMMAND_MULTIPLEXES) != 0,
                       .tls = cli->tls},
        &cli->rpc, reterr);
}

/* An unlisted command counts as a write, so a new command is safe. */
static bool may_write(const struct command *command, const struct args *args)
{
    static const struct command *const readers[] = {&cmd_plan, &cmd_site_init, &cmd_adopt,
        &cmd_site_check, &cmd_site_render, &cmd_site_log, &cmd_site_diff, &cmd_site_export,
        &cmd_pin, &cmd_hosts, &cmd_hosts_show, &cmd_services, &cmd_why, &cmd_show, &cmd_page,
        &cmd_agent_status, &cmd_agent_render, &cmd_rollout, &cmd_token_list, &cmd_group,
        &cmd_group_show, &cmd_get, &cmd_watch, &cmd_log, &cmd_diff, &cmd_export, &cmd_secret_list,
        &cmd_lease_timetolive, &cmd_lease_list, &cmd_catalog, &cmd_locks, &cmd_observe, &cmd_status,
        &cmd_backup_save, &cmd_backup_status, &cmd_snapshot_save, &cmd_snapshot_status,
        &cmd_member_list, &cmd_alarm_list, &cmd_login, &cmd_user_get, &cmd_user_list, &cmd_role_get,
        &cmd_role_list, &cmd_auth_status, &cmd_auth_explain, &cmd_ca_show, &cmd_consul_token_list,
        &cmd_version};

    if (command == &cmd_jobs || command == &cmd_jobs_run) {
        return args_has(args, FLAG_RUN_NOW);
    }
    if (command == &cmd_site_cluster) {
        return false; /* --to needs the name that this command gives */
    }
    for (size_t i = 0; i < ARRAY_SIZE(readers); i++) {
        if (command == readers[i]) {
            return false;
        }
    }
    return !args_has(args, FLAG_DRY_RUN);
}

/* cron mails each line of a job's output. */
static bool must_be_quiet(const struct command *command, const char *first_word)
{
    const bool runs_job = command == &cmd_once || command == &cmd_lock;

    return strcmp(first_word, COMPLETE_WORD) == 0 || (runs_job && isatty(STDERR_FILENO) != 1);
}

/* Whether the exit code may be that of the user's program, and so says nothing about the store. */
static bool runs_program(const struct command *command)
{
    return (command->traits & COMMAND_TAKES_REST) != 0 || command == &cmd_jobs ||
        command == &cmd_jobs_run;
}

/* `decree login` needs no login yet, and `decree once` has advice of its own. */
static bool needs_login(const struct command *command, const struct args *args)
{
    return needs_store(command, args) && command != &cmd_login && command != &cmd_once;
}

int main(int argc, char **argv)
{
    const struct command *command;
    struct args args;
    struct cli cli;
    _cleanup_err_ struct err e = {0};
    char *name = NULL;
    int exit_code;

    log_open();
    (void)setlocale(LC_CTYPE, "");
    log_set_level(LOG_LEVEL_ERROR); /* a person reads the messages of the commands, not the log */
    hint_set_arguments(argc, argv);
    if (argc < 2) {
        help_print(NULL);
        return EXIT_USAGE;
    }
    if (argc > 2 && strcmp(argv[1], COMPLETE_WORD) == 0) {
        exit_code = complete(argc - 2, argv + 2, &command, &args);
        if (command == NULL) {
            return exit_code;
        }
    } else if (command_line_parse(argc, argv, &command, &args, &e) < 0) {
        exit_code = cmd_fail(-EINVAL, &e);
        command_advise(command, exit_code);
        return exit_code;
    }
    if (command == NULL || args_has(&args, FLAG_HELP)) {
        help_print(command);
        return EXIT_DONE;
    }
    if (command == &cmd_help) {
        return help_explain(args.n_words, args.words);
    }
    if (command == &cmd_install_hosts || command == &cmd_connect) { /* they need no login */
        return command->run(NULL, &args);
    }
    if ((command->traits & COMMAND_NEEDS_SITE) != 0 && site_place_check(&args, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    exit_code = cli_prepare(&cli, command, &args, &e);
    exit_code = exit_code < 0 ? -EINVAL : exit_code;
    if (exit_code == 0 && needs_store(command, &args) && may_write(command, &args)) {
        exit_code = chosen_cluster_require(&cli, &e);
    }
    exit_code = exit_code != 0 ? exit_code : login_begin(&cli, &args, &e);
    if (exit_code == 0 && needs_login(command, &args) && login_is_missing(&cli)) {
        exit_code = err_set(&e, V3_UNREACHABLE, "you have no login for the store");
    }
    /* A login can read the name only when it has succeeded. */
    if (exit_code == 0 && command != &cmd_login && expected_cluster(&cli, command, &args) != NULL) {
        struct cluster_name found = {0};

        exit_code = cluster_name_expect(cli.rpc, cli.cluster, &found, &e);
        name = xstrdup(found.text);
    } else if (cli.is_offline && cli.cluster != NULL) {
        name = named_login_cluster_of(cli.cluster);
    }
    if (exit_code == 0 && needs_store(command, &args) && !must_be_quiet(command, argv[1])) {
        chosen_cluster_announce(&cli);
    }
    set_cluster(&cli, name);
    exit_code = exit_code != 0 ? cmd_fail(exit_code, &e) : cmd_run(command, &cli, &args);
    if (!runs_program(command) || cmd_has_failed()) {
        command_advise(command, exit_code);
        login_advise(&cli, exit_code);
    }
    if (cmd_was_denied()) {
        read_role_explain_denial(cli.rpc);
    }
    if (cli.last_line != NULL) {
        hint_printf(stderr, "%s\n", cli.last_line);
        free(cli.last_line);
    }
    login_end(&cli);
    rpc_free(cli.rpc);
    this_host_free(cli.host);
    free(cli.token);
    free(cli.guess);
    free(cli.name);
    credentials_deinit(&cli.credentials);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        (void)fprintf(stderr, "decree: standard output: %s\n", strerror(errno));
        return exit_code != EXIT_DONE ? exit_code : EXIT_INTERNAL;
    }
    return exit_code;
}
