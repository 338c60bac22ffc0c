/* Settings come from the environment, then from the files of -config, then from the flags. A reload
 * reads them again, for the templates, for Consul and for the program. The rest stays as it was at
 * the start. */
#include "consul_template_main.h"

#include <errno.h>
#include <stdio.h>

#include "agent.h"
#include "argv.h"
#include "commit.h"
#include "ct_commands.h"
#include "ct_services.h"
#include "escape.h"
#include "log.h"
#include "release.h"
#include "stand_in.h"

#define NAME "consul-template"

enum { EXIT_FLAGS = 13, EXIT_CONFIG = 15 };

struct run {
    char **argv;
    char **variables;             /* owned; the environment before the exports */
    struct ct_settings flags;     /* alone */
    struct ct_settings first;     /* all settings at the start */
    struct ct_settings latest;    /* of the last reload */
    struct services_config ready; /* for the start of the agent */
    bool has_started;
    struct consul_options consul;
    struct program_spec program; /* owns its lists */
};

static bool is_on(const struct ct_settings *s, enum ct_id id)
{
    return ct_number(&s->top, id, 0) != 0;
}

/* Returns as ct_make_services. */
static int read_all(
    const struct run *r, struct ct_settings *s, struct services_config *ret, struct err *reterr)
{
    int rc = ct_read_environment(s, r->variables, reterr);

    for (const struct ct_value *v = r->flags.top.values[CT_CONFIG]; v != NULL; v = v->next) {
        if (rc < 0) {
            return rc;
        }
        rc = ct_read_path(s, v->text, reterr);
    }
    if (rc < 0) {
        return rc;
    }
    rc = ct_read_flags(s, r->argv, reterr);
    if (rc == 0 && s->n_templates == 0 && !ct_has_program(&s->top) &&
        s->top.values[CT_CONFIG] == NULL) {
        return err_set(reterr, -EINVAL, "there is nothing to do: give -template or -config");
    }
    if (rc == 0 && r->has_started && ct_has_program(&s->top) != ct_has_program(&r->first.top)) {
        return err_set(reterr, -EINVAL, "exec begins and ends only with a restart of " NAME);
    }
    if (rc < 0) {
        return rc;
    }
    return ct_make_services(s, ret, reterr);
}

static void apply(struct run *r, const struct ct_block *top)
{
    log_set_level((enum log_level)ct_number(top, CT_LOG_LEVEL, LOG_LEVEL_WARN));
    for (size_t id = 0; id < CT_END; id++) {
        if (ct_names[id].kind == CT_KIND_NOTED && top->values[id] != NULL) {
            log_warn("%s is ignored: %s", top->values[id]->origin, ct_names[id].help);
        }
    }
    r->consul = stand_in_consul(top);
    if (!r->has_started) { /* for commands; later, threads read the environment */
        (void)setenv("CONSUL_HTTP_ADDR", r->consul.address, 1);
        (void)setenv("CONSUL_HTTP_SSL", r->consul.uses_tls ? "true" : "false", 1);
        (void)setenv(
            "CONSUL_HTTP_SSL_VERIFY", ct_number(top, CT_SSL_VERIFY, 1) != 0 ? "true" : "false", 1);
    }
    if (ct_has_program(top)) {
        argv_free(r->program.argv);
        argv_free(r->program.env);
        r->program = ct_program(top);
    }
}

static int load(void *data, struct services_config *ret, struct err *reterr)
{
    struct run *r = data;
    struct ct_settings s = {0};

    if (!r->has_started) {
        r->has_started = true;
        *ret = r->ready;
        r->ready = (struct services_config){0};
        return 0;
    }
    if (read_all(r, &s, ret, reterr) < 0) {
        ct_settings_deinit(&s);
        return -EINVAL;
    }
    ct_settings_deinit(&r->latest);
    r->latest = s;
    apply(r, &s.top);
    return 0;
}

/* The same flags in the same directory find the same state. */
static char *find_state_dir(const struct run *r)
{
    const char *named = ct_text(&r->first.top, CT_STATE_DIR, NULL);
    _cleanup_free_ char *cwd = getcwd(NULL, 0);
    _cleanup_strbuf_ struct strbuf instance = {0};

    if (named != NULL) {
        return named[0] == '/' || cwd == NULL ? xstrdup(named) : xasprintf("%s/%s", cwd, named);
    }
    strbuf_append_str(&instance, cwd != NULL ? cwd : "");
    for (const struct ct_value *v = r->flags.top.values[CT_CONFIG]; v != NULL; v = v->next) {
        strbuf_printf(&instance, "\n%s", v->text);
    }
    for (size_t i = 0; i < r->flags.n_templates; i++) {
        strbuf_printf(&instance, "\n%s", ct_text(&r->flags.templates[i], CT_DESTINATION, ""));
    }
    return stand_in_state_dir(NAME, strbuf_cstr(&instance));
}

static int run_agent(struct run *r)
{
    const struct ct_block *top = &r->first.top;
    bool is_dry = is_on(&r->first, CT_DRY);
    _cleanup_free_ char *state_dir = is_dry ? xstrdup("/dev/null") : find_state_dir(r);
    const char *endpoints = ct_text(top, CT_ENDPOINTS, NULL);
    const struct agent_ct ct = {.load = load,
        .data = r,
        .reload_signal = (int)ct_number(top, CT_RELOAD_SIGNAL, SIGHUP),
        .kill_signal = (int)ct_number(top, CT_KILL_SIGNAL, SIGINT)};
    const struct agent_options a = {.name = ct_text(top, CT_NAME, address_host_name()),
        .endpoints = endpoints,
        .tls = tls_files_of(ct_text(top, CT_STORE_CA, ""), ct_text(top, CT_STORE_CERT, ""),
            ct_text(top, CT_STORE_KEY, "")),
        .user = ct_text(top, CT_STORE_USER, NULL),
        .password = ct_text(top, CT_STORE_PASSWORD, ""),
        .login_advice = endpoints != NULL
            ? "Set cert and key, or username and password, in the block decree"
            : "Give a token with these permissions by -consul-token-file or CONSUL_HTTP_TOKEN",
        .consul = endpoints == NULL ? &r->consul : NULL,
        .program = ct_has_program(top) && !is_dry ? &r->program : NULL,
        .ct = &ct,
        .conf_dir = ct_text(top, CT_CONFIG, "-"),
        .state_dir = state_dir,
        .prefix = "",
        .once = is_on(&r->first, CT_ONCE),
        .preview = is_dry ? PREVIEW_DRY : PREVIEW_NONE};

    return agent_run(&a);
}

static int write_pid(const char *path, struct err *reterr)
{
    _cleanup_close_ int fd =
        open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);

    return fd >= 0 && dprintf(fd, "%d", getpid()) > 0
        ? 0
        : err_because(reterr, -errno, "cannot write the pid_file %s", path);
}

static int run(struct run *r, struct err *reterr)
{
    int rc = read_all(r, &r->first, &r->ready, reterr);
    const char *pid_file = ct_text(&r->first.top, CT_PID_FILE, NULL);

    if (rc < 0) {
        return rc == -EBADMSG ? AGENT_CT_FAILED : EXIT_CONFIG;
    }
    apply(r, &r->first.top);
    if (is_on(&r->first, CT_PARSE_ONLY)) {
        return 0;
    }
    if (pid_file != NULL && write_pid(pid_file, reterr) < 0) {
        return AGENT_CT_FAILED;
    }
    rc = run_agent(r);
    if (pid_file != NULL) {
        (void)unlink(pid_file);
    }
    return rc;
}

int consul_template_main(char **argv)
{
    _cleanup_err_ struct err e = {0};
    struct run r = {.argv = argv, .variables = argv_copy(environ)};
    int code = 0;

    stand_in_begin(NAME);
    if (ct_read_flags(&r.flags, argv, &e) < 0) {
        code = EXIT_FLAGS;
    } else if (is_on(&r.flags, CT_HELP)) {
        (void)printf("Usage of " NAME " (Decree %s):\n", release_version);
        ct_print_flags();
    } else if (is_on(&r.flags, CT_VERSION)) {
        (void)printf(NAME " v0.42.1 (Decree %s)\n", release_version);
        commit_print();
    } else {
        code = run(&r, &e);
    }
    if (e.text != NULL) {
        text_printf(stderr, NAME ": %s\n", e.text);
    }
    services_config_deinit(&r.ready);
    ct_settings_deinit(&r.flags);
    ct_settings_deinit(&r.first);
    ct_settings_deinit(&r.latest);
    argv_free(r.program.argv);
    argv_free(r.program.env);
    argv_free(r.variables);
    return code;
}
