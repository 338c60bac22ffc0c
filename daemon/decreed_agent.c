/* decreed-agent: the agent of a host, as a program of its own. With --render it prints the changes
 * that the agent would make. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "agent.h"
#include "agent_identity.h"
#include "alloc.h"
#include "base64.h"
#include "confd_main.h"
#include "config_trust.h"
#include "consul_template_main.h"
#include "credentials.h"
#include "file.h"
#include "first_process.h"
#include "haproxy_update.h"
#include "join_news.h"
#include "key_memory.h"
#include "open_connections.h"
#include "log.h"
#include "options.h"
#include "outside.h"
#include "pin_file.h"
#include "program.h"
#include "reload_guard.h"
#include "services_config.h"
#include "setup.h"
#include "store_unused.h"
#include "trial.h"
#include "unit_helper.h"
#include "unit_job.h"

enum { LOG_LINES = 10000 /* in a minute: a thousand files change at once */ };

/* The umask of init systems for their services. The commands of services inherit it. The agent
 * sets the modes of its own files explicitly. */
enum { UMASK = 022 };

/* A machine from the disk image of a host has the host's credentials, and often the same token. It
 * joins under its own name. After a failure it stays a copy, which `decree hosts` shows. */
static void leave_original(struct credentials *c, const struct credentials_request *request)
{
    _cleanup_free_ char *original = agent_identity_name(c->dir);
    _cleanup_err_ struct err e = {0};

    if (agent_identity_is_copied(c->dir) && request->token != NULL && original != NULL &&
        strcmp(original, request->name) != 0 && credentials_join(c, request, &e) != 0) {
        log_warn("this machine is a copy of %s, and cannot join as %s: %s", original, request->name,
            e.text);
    }
}

static const char *wanted_name(const struct options *o)
{
    return address_host_name()[0] != '\0' && !option_is_set(o, OPT_NAME) ? address_host_name()
                                                                         : option_string(o, OPT_NAME);
}

/* A member's agent has no credentials of its own, so its token is new until it has a site. */
static bool is_about_to_join(const char *state_dir, const struct join_token *token)
{
    _cleanup_credentials_ struct credentials c = {0};

    if (token->kind != JOIN_AGENT) {
        return !file_exists(state_dir, "site");
    }
    return !credentials_init(&c, state_dir) || !credentials_are_from(&c, token) || agent_identity_is_copied(c.dir);
}

/* Before the first contact with the store. */
static int take_pin(const struct options *o, struct err *reterr)
{
    const bool only_looks = option_flag(o, OPT_DIFF) || option_flag(o, OPT_RENDER) || option_flag(o, OPT_CHECK_CONFIG);
    _cleanup_free_ char *state_dir = option_state_dir(o);
    _cleanup_join_token_ struct join_token token = {0};

    (void)join_token_parse(option_string(o, OPT_JOIN), &token, NULL);
    if (only_looks || token.pin == NULL || !is_about_to_join(state_dir, &token)) {
        return 0;
    }
    return pin_file_take_token(state_dir, &token, wanted_name(o), reterr);
}

/* A host that has joined may report only under the name in its certificate, also after a change of
 * the host name. token may be NULL. The result is the caller's. */
static char *agent_name(
    const struct options *o, const char *state_dir, const struct join_token *token, bool is_preview)
{
    _cleanup_credentials_ struct credentials c = {0};
    bool has_joined =
        credentials_init(&c, state_dir) && (token == NULL || credentials_are_from(&c, token));
    const char *name = wanted_name(o);
    char *joined = NULL;

    if (has_joined && !is_preview) {
        leave_original(&c, &(struct credentials_request){.token = token, .name = name});
    }
    if (has_joined && !option_is_set(o, OPT_NAME)) {
        joined = agent_identity_name(c.dir);
    }
    return joined != NULL ? joined : xstrdup(name);
}

/* `decreed --join` leaves its token to the agent if the name is taken. */
static bool find_token(const struct options *o, const char *state_dir, struct join_token *ret)
{
    _cleanup_free_ char *pending = file_load(state_dir, CREDENTIALS_DIR "/" CREDENTIALS_PENDING);
    bool is_pending = pending != NULL && !option_is_set(o, OPT_JOIN);

    return join_token_parse(is_pending ? pending : option_string(o, OPT_JOIN), ret, NULL) == 0 &&
        ret->kind == JOIN_AGENT;
}

/* Ends when the host has joined, or can never join with this token. A signal ends the process. */
static void await_name(const struct agent_options *a)
{
    enum { AGAIN_S = 2 };
    const struct credentials_request request = {.token = a->token, .name = a->name};
    _cleanup_credentials_ struct credentials c = {0};
    int rc = CREDENTIALS_NAME_TAKEN;

    log_warn("keeps trying until the name is free, or the token expires name=%s", a->name);
    (void)signal(SIGHUP, SIG_IGN);
    (void)credentials_init(&c, a->state_dir);
    while (rc == CREDENTIALS_NAME_TAKEN || rc == V3_UNREACHABLE) {
        (void)sleep(AGAIN_S);
        rc = credentials_join(&c, &request, NULL);
    }
}

static int run_with_name(const struct agent_options *a)
{
    int code;

    while ((code = agent_run(a)) == AGENT_NAME_TAKEN) {
        await_name(a);
    }
    return code;
}

/* A file, since all users see the command line, and the commands of services get the environment.
 */
static int read_password(const struct options *o, char **ret, struct err *reterr)
{
    enum { FILE_BYTES_MAX = 4096 };
    const char *path = option_string(o, OPT_PASSWORD_FILE);
    _cleanup_strbuf_ struct strbuf text = {0};

    if ((path[0] == '\0') != (option_string(o, OPT_USERNAME)[0] == '\0')) {
        return err_set(reterr, -EINVAL, "a login needs both --username and --password-file");
    }
    if (path[0] == '\0') {
        return 0;
    }
    if (file_read(path, FILE_BYTES_MAX, &text, reterr) < 0) {
        err_prefix(reterr, "%s", option_origin(o, OPT_PASSWORD_FILE));
        return -EINVAL;
    }
    text.len = strcspn(strbuf_cstr(&text), "\r\n");
    *ret = strbuf_take_cstr(&text);
    return 0;
}

static int read_signal(const struct options *o, enum option_id id, int *ret, struct err *reterr)
{
    *ret = program_parse_signal(option_string(o, id));
    return *ret >= 0 ? 0
                     : err_set(reterr, -EINVAL, "%s: \"%s\" is not a signal, such as HUP",
                           option_origin(o, id), option_string(o, id));
}

/* words follow "--", and may be none. */
static int read_program(
    const struct options *o, char **words, struct program_spec *ret, struct err *reterr)
{
    *ret = (struct program_spec){.argv = words,
        .kill_timeout_ms = option_number(o, OPT_EXEC_KILL_TIMEOUT),
        .settle_ms = option_number(o, OPT_EXEC_SETTLE)};
    if (option_flag(o, OPT_EXEC) != (words[0] != NULL)) {
        return err_set(reterr, -EINVAL, "to run a program, write: --exec -- PROGRAM [ARGUMENT]...");
    }
    return read_signal(o, OPT_EXEC_RELOAD_SIGNAL, &ret->reload_signal, reterr) < 0
        ? -EINVAL
        : read_signal(o, OPT_EXEC_KILL_SIGNAL, &ret->kill_signal, reterr);
}

/* The caller's, or NULL. The commands of services must not inherit the variable. */
static char *take_member_dir(const struct options *o)
{
    const char *passed = getenv(MEMBER_DIR_VARIABLE);
    char *dir = passed != NULL ? xstrdup(passed) : option_member_dir(o);

    (void)unsetenv(MEMBER_DIR_VARIABLE);
    return dir;
}

/* password is NULL without a login. */
static int run_agent(
    const struct options *o, const char *password, const struct program_spec *program)
{
    bool has_diff = option_flag(o, OPT_DIFF), is_preview = has_diff || option_flag(o, OPT_RENDER);
    _cleanup_free_ char *endpoints = option_endpoints(o);
    _cleanup_free_ char *state_dir = option_state_dir(o);
    _cleanup_free_ char *member_dir = take_member_dir(o);
    _cleanup_join_token_ struct join_token token = {0};
    bool joins = find_token(o, state_dir, &token);
    _cleanup_free_ char *name = agent_name(o, state_dir, joins ? &token : NULL, is_preview);
    const struct agent_options a = {
        .name = name,
        .endpoints = endpoints,
        .tls = option_tls_files(o),
        .user = password != NULL ? option_string(o, OPT_USERNAME) : NULL,
        .password = password,
        .login_advice = password != NULL
            ? "Correct --username or --password-file, and start the agent again"
            : "Start the agent with --join TOKEN (decree token create --agent), with --username "
              "and --password-file, or with --cert and --key",
        .token = joins ? &token : NULL,
        .endpoints_are_default = !option_is_set(o, OPT_ENDPOINTS),
        .member_dir = member_dir,
        .conf_dir = option_string(o, OPT_CONF_DIR),
        .state_dir = state_dir,
        .drain_file = option_string(o, OPT_DRAIN_FILE),
        .prefix = "",
        .program = option_flag(o, OPT_EXEC) && !is_preview ? program : NULL,
        .address = option_string(o, OPT_ADDRESS),
        .labels = option_string(o, OPT_LABELS),
        .is_sandboxed = getenv(UNIT_VARIABLE) != NULL && geteuid() == 0,
        .takes_site = option_flag(o, OPT_SERVICES_FROM_STORE),
        .once = is_preview || option_flag(o, OPT_ONCE),
        .preview = has_diff ? PREVIEW_DIFFS
            : is_preview    ? PREVIEW_FILES
                            : PREVIEW_NONE,
    };

    if (is_preview && !option_is_set(o, OPT_LOG_LEVEL)) {
        log_set_level(LOG_LEVEL_WARN); /* a person wants to see the files, not the log */
    }
    if (joins && !is_preview && !option_is_set(o, OPT_CONF_DIR)) {
        _cleanup_free_ char *services = xasprintf("%s/conf.d", a.conf_dir);

        /* A new host joins before it has services. The agent reports a failure. */
        (void)mkdir(a.conf_dir, 0755);
        (void)mkdir(services, 0755);
    }
    return run_with_name(&a);
}

/* For ExecReload=: a signal has no answer. */
static int check_config(const char *conf_dir)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (services_config_load(&(struct config_sources){.conf_dir = conf_dir}, &c, &e) < 0) {
        log_error("%s", e.text);
        return 1;
    }
    for (size_t i = 0; i < c.n_faults; i++) {
        log_error("%s service=%s", c.faults[i].text, c.faults[i].name);
    }
    return c.n_faults > 0;
}

static int run(const struct options *o, char **program_words)
{
    struct program_spec program;
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *password = NULL;

    log_set_tag("agent");
    log_set_limit(LOG_LINES);
    (void)umask(UMASK);
    /* Memory contains keys: no core dumps. Commands do not inherit this, unlike a limit. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    if (config_trust_check_file(option_config_file(o), &e) < 0 ||
        read_program(o, program_words, &program, &e) < 0 || take_pin(o, &e) < 0 ||
        (!option_flag(o, OPT_CHECK_CONFIG) && read_password(o, &password, &e) < 0)) {
        log_error("cannot start: %s", e.text);
        return AGENT_CANNOT_START;
    }
    return option_flag(o, OPT_CHECK_CONFIG) ? check_config(option_string(o, OPT_CONF_DIR))
                                            : run_agent(o, password, &program);
}

/* For the store, see JOIN_MEMBER_WORD. */
static int join_member(int argc, char **argv)
{
    const char *text = getenv(JOIN_VARIABLE), *agent_text = getenv(JOIN_AGENT_KEY_VARIABLE);
    _cleanup_strbuf_ struct strbuf agent_key = {0};
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_err_ struct err e = {0};
    struct credentials_request request = {.token = &token,
        .name = argv[3],
        .peer_urls = (const char *const *)argv + 4,
        .n_peer_urls = (size_t)argc - 4};
    int rc;

    log_open();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)credentials_init(&c, argv[2]);
    (void)base64_decode(&agent_key, bytes_str(agent_text != NULL ? agent_text : ""));
    request.agent_key = strbuf_bytes(&agent_key);
    rc = join_token_parse(text != NULL ? text : "", &token, &e);
    rc = rc < 0 ? rc : credentials_join(&c, &request, &e);
    if (rc != 0) {
        log_error("cannot join: %s", e.text);
        if (rc == CREDENTIALS_NAME_TAKEN) {
            return JOIN_EXIT_NAME_TAKEN;
        }
        return rc == V3_UNREACHABLE ? EX_TEMPFAIL : AGENT_CANNOT_START;
    }
    return 0;
}

/* For the store, see RENEW_RELAY_WORD. The saved endpoints may be newer than the store's list. */
static int renew_relay(int argc, char **argv)
{
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *saved = NULL;
    const struct credentials_relay relay = {
        .proof = argv[4], .hosts = (const char *const *)argv + 5, .n_hosts = (size_t)argc - 5};

    log_open();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)credentials_init(&c, argv[2]);
    if (c.endpoints == NULL || strcmp(c.endpoints, argv[3]) != 0) {
        saved = c.endpoints;
        c.endpoints = xasprintf("%s,%s", saved != NULL ? saved : "", argv[3]);
    }
    if (credentials_renew_relay(&c, &relay, &e) != 0) {
        log_warn("the relay gets no certificate from the client port of a voter: %s", e.text);
        return EX_TEMPFAIL;
    }
    return 0;
}

int main(int argc, char **argv)
{
    _cleanup_(options_deinit) struct options o = {0};
    int code, n_own = 1;

    if (argc > 1 && strcmp(argv[1], TRIAL_WORD) == 0) {
        return trial_main(argv);
    }
    if (argc > 3 && strcmp(argv[1], OUTSIDE_PROXY_WORD) == 0) {
        outside_proxy_main(argv);
    }
    if (argc > 2 && strcmp(argv[1], OUTSIDE_RUNNER_WORD) == 0) {
        outside_runner_main(argv);
    }
    if (argc > 2 && strcmp(argv[1], RELOAD_GUARD_WORD) == 0) {
        reload_guard_main(argv + 2);
    }
    if (argc == SETUP_WORDS + 1 && strcmp(argv[1], SETUP_WORD) == 0) {
        setup_main(argv + 1);
    }
    if (argc == 4 && strcmp(argv[1], KEY_MEMORY_WAIT_WORD) == 0) {
        key_memory_wait_main(argv[2], argv[3]);
    }
    if (argc >= 4 && strcmp(argv[1], OPEN_CONNECTIONS_WORD) == 0) {
        open_connections_main(argv + 2);
    }
    if (argc == 3 && strcmp(argv[1], HAPROXY_UPDATE_WORD) == 0) {
        haproxy_update_main(argv[2]);
    }
    if (argc > UNIT_HELPER_WORDS_MIN && unit_helper_is_named(argv[1])) {
        unit_helper_main(argv + 1);
    }
    if (argc > 1 && unit_job_is_named(argv[1])) {
        unit_job_main(argv + 1);
    }
    if (argc > 3 && strcmp(argv[1], JOIN_MEMBER_WORD) == 0) {
        return join_member(argc, argv);
    }
    if (argc > 4 && strcmp(argv[1], RENEW_RELAY_WORD) == 0) {
        return renew_relay(argc, argv);
    }
    if (argc == 3 && strcmp(argv[1], JOIN_NEWS_WORD) == 0) {
        return (int)join_news_main(argv[2]);
    }
    if (argc == 4 && strcmp(argv[1], STORE_UNUSED_WORD) == 0) {
        return store_unused_main(argv[2], argv[3]);
    }
    if (argc == 4 && strcmp(argv[1], STORE_LISTED_WORD) == 0) {
        return store_listed_main(argv[2], argv[3]);
    }
    first_process_leave();
    if (strcmp(program_invocation_short_name, "confd") == 0) {
        return confd_main(argc, argv);
    }
    if (strcmp(program_invocation_short_name, "consul-template") == 0) {
        return consul_template_main(argv);
    }
    while (n_own < argc && strcmp(argv[n_own], "--") != 0) {
        n_own++;
    }
    log_open();
    code = options_begin(&o, FOR_AGENT_PROGRAM, "decreed-agent", n_own, argv);
    return code == OPTIONS_RUN ? run(&o, argv + MIN(n_own + 1, argc)) : code;
}
