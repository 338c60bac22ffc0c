/* decreed: reads the options and becomes the process chosen by --role. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "first_options.h"
#include "founding_guard.h"
#include "heap.h"
#include "installed_join.h"
#include "joining.h"
#include "log.h"
#include "notify.h"
#include "offline.h"
#include "options.h"
#include "promotion.h"
#include "store_main.h"
#include "supervisor.h"

enum role { ROLE_BOTH, ROLE_STORE, ROLE_AGENT };

static enum role role_named(const char *role)
{
    return strcmp(role, "store") == 0 ? ROLE_STORE
        : strcmp(role, "agent") == 0  ? ROLE_AGENT
                                      : ROLE_BOTH;
}

static enum role role_of(const struct options *o)
{
    return role_named(option_string(o, OPT_ROLE));
}

static enum role role_of_process(const struct options *o)
{
    const char *unit = getenv(UNIT_VARIABLE);

    return unit != NULL ? role_named(unit) : role_of(o);
}

static bool unit_is_unwanted(const struct options *o)
{
    return role_of(o) != ROLE_BOTH && role_of(o) != role_of_process(o);
}

/* For ExecCondition= in copies of older units: 1 leaves the unit inactive. After a mistake in the
 * options the unit starts, so that it fails with the reason. */
static int unit_condition(char **argv)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};

    log_set_level(LOG_LEVEL_ERROR);
    return options_read(&o, FOR_BOTH, 1, argv, &e) == 0 && unit_is_unwanted(&o);
}

/* For ExecStartPost= of the store's unit. */
static int note_start(char **argv)
{
    _cleanup_(options_deinit) struct options o = {};
    _cleanup_close_ int fd = -1;
    int code;

    log_set_level(LOG_LEVEL_ERROR); /* the store has logged the warnings about its options */
    code = options_begin(&o, FOR_BOTH, "decreed", 1, argv);
    if (code != OPTIONS_RUN) {
        return code;
    }
    if (!unit_is_unwanted(&o)) {
        fd = founding_note_open(&o);
        founding_note_write(fd);
    }
    return 0;
}

/* The agent beside a member has no socket, so it needs the member's certificate. */
static void lend_credentials(const struct options *o)
{
    static const char *const variables[][2] = {{"DECREE_CACERT", CREDENTIALS_CA},
        {"DECREE_CERT", CREDENTIALS_CERT}, {"DECREE_KEY", CREDENTIALS_KEY}};
    _cleanup_free_ char *data_dir = option_data_dir(o);

    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        _cleanup_free_ char *path =
            xasprintf("%s/" CREDENTIALS_DIR "/%s", data_dir, variables[i][1]);

        (void)setenv(variables[i][0], path, 0);
    }
}

/* The agent beside a member needs only the pin of a token. */
static bool agent_needs_token(const struct options *o)
{
    _cleanup_join_token_ struct join_token token = {0};

    return join_token_parse(option_string(o, OPT_JOIN), &token, NULL) == 0 &&
        (role_of(o) == ROLE_AGENT || token.pin != NULL);
}

/* Replaces this process by the agent, and passes on the agent's options. */
static _noreturn_ void become_agent(const struct options *o)
{
    _cleanup_free_ char *program = program_path("decreed-agent");
    _cleanup_free_ char *endpoints = option_endpoints(o);
    _cleanup_free_ char *state_dir = option_state_dir(o);
    _cleanup_free_ char *member_dir = option_member_dir(o);
    const char *argv[OPT_END * 2 + 6] = {"decreed-agent"};
    int argc = options_to_argv(o, FOR_AGENT, argv, 1);

    if (agent_needs_token(o)) {
        (void)setenv(JOIN_VARIABLE, option_string(o, OPT_JOIN), 1);
    }
    if (role_of(o) == ROLE_BOTH && !option_is_set(o, OPT_ENDPOINTS)) {
        argv[argc++] = "--endpoints";
        argv[argc++] = endpoints;
    }
    if (member_dir != NULL) {
        (void)setenv(MEMBER_DIR_VARIABLE, member_dir, 1);
    }
    if (role_of(o) == ROLE_BOTH && option_flag(o, OPT_SECURE) &&
        strstr(endpoints, "https://") != NULL) {
        lend_credentials(o);
    }
    if (!option_is_set(o, OPT_STATE_DIR)) {
        argv[argc++] = "--state-dir";
        argv[argc++] = state_dir;
    }
    argv[argc] = NULL;
    (void)execvp(program, (char *const *)argv);
    log_error("cannot start %s: %s", program, strerror(errno));
    _exit(EXIT_USAGE);
}

/* The agent waits for this eventfd of the store, so that it writes nothing in a refused start. */
static int checked_fd = -1;

static void run_store(void *data)
{
    log_set_tag("store");
    _exit(store_main(data, checked_fd));
}

static void run_agent(void *data)
{
    _cleanup_free_ char *state_dir = option_state_dir(data);

    if (checked_fd >= 0) {
        (void)poll(&(struct pollfd){.fd = checked_fd, .events = POLLIN}, 1, -1);
    }
    promotion_finish(data, state_dir);
    (void)unsetenv("NOTIFY_SOCKET"); /* the store says when this host is ready */
    become_agent(data);
}

/* A host without an agent has no conf.d. /etc/decree may exist only for decree.conf. */
static bool has_agent(const void *options)
{
    _cleanup_free_ char *dir = xasprintf("%s/conf.d", option_string(options, OPT_CONF_DIR));

    return access(dir, R_OK | X_OK) == 0 ||
        (errno == ENOENT && option_flag(options, OPT_SERVICES_FROM_STORE));
}

/* Can the directory be written, or be made? Sets errno if not. */
static bool is_usable(const char *dir)
{
    _cleanup_free_ char *path = xstrdup(dir), *inside = xasprintf("%s/.", dir);
    const char *parent = dirname(path);

    return faccessat(AT_FDCWD, inside, W_OK | X_OK, AT_EACCESS) == 0 ||
        (errno == ENOENT && strcmp(parent, dir) != 0 && is_usable(parent));
}

/* With --secure or --auto-tls, the store may have to make the files first. */
static bool has_agents_certificates(const struct options *o)
{
    static const enum option_id files[] = {OPT_CACERT, OPT_CERT, OPT_KEY, OPT_PASSWORD_FILE};

    if (option_flag(o, OPT_SECURE) || option_flag(o, OPT_AUTO_TLS)) {
        return true;
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        const char *path = option_string(o, files[i]);

        if (path[0] != '\0' && access(path, R_OK) < 0) {
            log_error("cannot start: the agent cannot read %s: %s (correct %s)", path,
                strerror(errno), option_origin(o, files[i]));
            return false;
        }
    }
    return true;
}

static int run_both(struct options *o)
{
    const char *dir = option_string(o, OPT_CONF_DIR);
    const struct child_spec children[CHILD_COUNT] = {
        [CHILD_STORE] = {"store", run_store, NULL, o},
        [CHILD_AGENT] = {"agent", run_agent, has_agent, o},
    };
    _cleanup_free_ char *state_dir = option_state_dir(o);
    bool is_missing = !has_agent(o);

    if (is_missing && (errno != ENOENT || option_is_set(o, OPT_CONF_DIR))) {
        log_error(
            "cannot start: the agent cannot read %s/conf.d: %s (correct %s, or start the store "
            "alone with --role=store)",
            dir, strerror(errno),
            option_is_set(o, OPT_CONF_DIR) ? option_origin(o, OPT_CONF_DIR) : "its mode");
        return EXIT_USAGE;
    }
    if (!is_missing && option_is_set(o, OPT_STATE_DIR) &&
        !is_usable(option_string(o, OPT_STATE_DIR))) {
        log_error("cannot start: the agent cannot write to %s: %s (correct %s)",
            option_string(o, OPT_STATE_DIR), strerror(errno), option_origin(o, OPT_STATE_DIR));
        return EXIT_USAGE;
    }
    if (!is_missing && !has_agents_certificates(o)) {
        return EXIT_USAGE;
    }
    if (is_missing) {
        log_info("no agent here: %s/conf.d does not exist. The agent starts when you have made it "
                 "and send SIGHUP. --conf-dir names another directory",
            dir);
    }
    if (strcmp(option_origin(o, OPT_ROLE), PROMOTED_ORIGIN) == 0) {
        log_warn("remove \"role = agent\" from %s, or the store starts only with --join",
            option_config_file(o));
    }
    promotion_prepare(o, state_dir);
    checked_fd = eventfd(0, EFD_CLOEXEC);
    return supervise(children);
}

static int run(struct options *o)
{
    /* ExecCondition= would hide a sandbox that fails. Without READY=1 the unit would fail. */
    if (unit_is_unwanted(o)) {
        notify_ready();
        return 0;
    }
    switch (role_of_process(o)) {
    case ROLE_STORE:
        return store_main(o, -1);
    case ROLE_AGENT:
        become_agent(o);
    case ROLE_BOTH:
        return run_both(o);
    }
    return EXIT_USAGE;
}

int main(int argc, char **argv)
{
    _cleanup_(options_deinit) struct options o = {0};
    int code;

    heap_init();
    log_open();
    if (argc > 1 && strcmp(argv[1], "snapshot") == 0) {
        return backup_main(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "log") == 0) {
        return log_main(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "unit-condition") == 0) {
        return unit_condition(argv);
    }
    if (argc == 2 && strcmp(argv[1], FOUNDING_NOTE_WORD) == 0) {
        return note_start(argv);
    }
    if (argc == 3 && strcmp(argv[1], FIRST_OPTIONS_WORD) == 0) {
        return first_options_main(argv[2]);
    }
    /* A closed terminal and log rotation send SIGHUP. It ends neither this process nor its
     * children, at no moment of their start. The agent reads its configuration again, the store its
     * certificates. */
    (void)signal(SIGHUP, SIG_IGN);
    code = options_begin(&o, FOR_BOTH, "decreed", argc, argv);
    if (code == OPTIONS_RUN && installed_join_is_meant(&o, argv)) {
        return installed_join_main(&o, argv);
    }
    return code == OPTIONS_RUN ? run(&o) : code;
}
