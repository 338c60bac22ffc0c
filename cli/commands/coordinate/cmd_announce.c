/* announce: keeps an instance in the catalog while decree runs. A command never depends on the
 * store: it starts at once, and goes on whatever the store says. At SIGTERM the instance leaves
 * first, and then the command gets the signal. */
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include "announcer.h"
#include "catalog.h"
#include "cert.h"
#include "coordinate_commands.h"
#include "file.h"
#include "guard.h"
#include "log.h"

static int read_spec(const struct args *args, struct announce_spec *ret, struct err *reterr)
{
    static const enum flag_id flags[ANNOUNCE_FIELD_END] = {[ANNOUNCE_PORT] = FLAG_PORT,
        [ANNOUNCE_ADDRESS] = FLAG_ADDRESS,
        [ANNOUNCE_TAGS] = FLAG_TAGS,
        [ANNOUNCE_CHECK] = FLAG_HEALTH_CHECK,
        [ANNOUNCE_INTERVAL] = FLAG_INTERVAL};

    if (announce_spec_set(ret, ANNOUNCE_SERVICE, args->words[0], reterr) < 0) {
        return -EINVAL;
    }
    for (enum announce_field f = ANNOUNCE_PORT; f < ANNOUNCE_FIELD_END; f++) {
        if (args_has(args, flags[f]) &&
            announce_spec_set(ret, f, args->values[flags[f]], reterr) < 0) {
            err_prefix(reterr, "--%s", flag_defs[flags[f]].name);
            return -EINVAL;
        }
    }
    if (args_has(args, FLAG_INTERVAL) && !args_has(args, FLAG_HEALTH_CHECK)) {
        return err_set(reterr, -EINVAL, "--interval needs a check, as --check tcp");
    }
    return ret->port != 0 ? 0 : err_set(reterr, -EINVAL, "name the port, as --port 8080");
}

/* A host that has joined may write only under the name in its certificate. */
static char *node_name(const struct cli *cli, const struct args *args)
{
    _cleanup_free_ char *cert =
        cli->standing == CLI_OF_AGENT ? file_load(cli->credentials.dir, CREDENTIALS_CERT) : NULL;
    struct cert_facts facts;

    if (args_has(args, FLAG_NODE)) {
        return xstrdup(args->values[FLAG_NODE]);
    }
    if (cert_read(cert, &facts) &&
        bytes_starts_with(bytes_str(facts.name), BYTES_LITERAL(JOIN_HOST_PREFIX))) {
        return xstrdup(facts.name + strlen(JOIN_HOST_PREFIX));
    }
    return xstrdup(address_host_name());
}

static pid_t start_command(char *const *argv)
{
    pid_t parent = getpid(), child = fork();

    if (child == 0) {
        if (prctl(PR_SET_PDEATHSIG, SIGTERM) < 0 || getppid() != parent) {
            _exit(EXIT_CANNOT_RUN);
        }
        cmd_exec(argv);
    }
    return child;
}

static int take_signal(int signal_fd, bool *ret_is_from_terminal)
{
    struct signalfd_siginfo info = {0};
    bool has_come = read(signal_fd, &info, sizeof(info)) > 0 && info.ssi_signo != SIGCHLD;

    *ret_is_from_terminal = info.ssi_code == SI_KERNEL && info.ssi_signo != SIGHUP;
    return has_come ? (int)info.ssi_signo : 0;
}

static bool asks_to_end(int number)
{
    return number == SIGTERM || number == SIGINT || number == SIGQUIT;
}

static int follow_command(struct cli *cli, struct announcer *a, int signal_fd, pid_t child)
{
    int status = 0;

    while (waitpid(child, &status, WNOHANG) == 0) {
        bool is_from_terminal; /* then the command has got the signal too */
        int number;

        rpc_turn(cli->rpc, signal_fd);
        number = take_signal(signal_fd, &is_from_terminal);
        if (asks_to_end(number)) {
            announcer_leave(a);
        }
        if (number != 0 && !is_from_terminal) {
            (void)kill(child, number);
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL_BASE + WTERMSIG(status);
}

static int await_signal(struct cli *cli, struct announcer *a, int signal_fd)
{
    struct sigaction hangup;
    bool is_from_terminal;
    int number = 0;

    (void)sigaction(SIGHUP, NULL, &hangup); /* nohup ignores it, but it is queued all the same */
    while (!asks_to_end(number) && (number != SIGHUP || hangup.sa_handler == SIG_IGN)) {
        if (announcer_is_refused(a)) {
            return EXIT_REFUSED;
        }
        rpc_turn(cli->rpc, signal_fd);
        number = take_signal(signal_fd, &is_from_terminal);
    }
    return EXIT_DONE;
}

static int run_announce(struct cli *cli, const struct args *args)
{
    _cleanup_(announce_spec_deinit) struct announce_spec spec = {0};
    _cleanup_free_ char *node = node_name(cli, args);
    _cleanup_err_ struct err e = {0};
    _cleanup_close_ int signal_fd = guard_catch_signals();
    struct v3_client *client;
    struct announcer *a;
    pid_t child = 0;
    int code;

    if (!catalog_name_is_valid(node)) {
        (void)err_set(&e, -EINVAL, "name this host with --node: letters, digits and _ . -");
    } else if (read_spec(args, &spec, &e) == 0 && args->n_rest > 0) {
        child = start_command(args->rest);
    }
    if (e.code != 0) {
        return cmd_fail(-EINVAL, &e);
    }
    if (signal_fd < 0 || child < 0) {
        return cmd_fail(err_because(&e, -errno, "cannot start"), &e);
    }
    log_open();
    log_set_level(LOG_LEVEL_INFO);
    client = rpc_new_client(cli->rpc, cli->timeout_ms);
    a = announcer_new(rpc_loop(cli->rpc), client, node, NULL);
    announcer_want(a, &spec);
    announcer_commit(a);
    code = child != 0 ? follow_command(cli, a, signal_fd, child) : await_signal(cli, a, signal_fd);
    announcer_leave(a);
    announcer_free(a);
    v3_client_free(client);
    return code;
}

const struct command cmd_announce = {
    .name = "announce",
    .usage = "SERVICE --port PORT [-- COMMAND…]",
    .summary = "keep an instance of a service in the catalog, with its health",
    .details = "The instance stays until Ctrl-C, or as long as the command runs; decree then ends\n"
               "with the command's exit code. If decree or its host dies, the instance leaves\n"
               "within 10 s. While the store is away, decree tries again.\n\n"
               "  decree announce web --port 8080 --check /health -- ./server\n",
    .flags = {FLAG(PORT), FLAG(ADDRESS), FLAG(TAGS), FLAG(HEALTH_CHECK), FLAG(INTERVAL),
        FLAG(NODE)},
    .traits = COMMAND_TAKES_REST,
    .run = run_announce,
};
