/* A flag wins over the settings file (confd.toml), and that over the default. Flags have one dash
 * or two; a value follows a blank or "=". */
#include "confd_main.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"
#include "buf.h"
#include "commit.h"
#include "config_trust.h"
#include "file.h"
#include "ini_file.h"
#include "log.h"
#include "options.h"
#include "preview.h"
#include "release.h"
#include "stand_in.h"
#include "toml.h"

#define CONF_DIR "/etc/confd"

enum { EXIT_USAGE = 2, INTERVAL_DEFAULT_S = 600, INTERVAL_MAX_S = 365 * 24 * 60 * 60 };

enum kind {
    KIND_TEXT,
    KIND_LIST, /* may be repeated */
    KIND_BOOL,
    KIND_NUMBER,
};

/* id, flag, name in confd.toml, kind, help. A flag without help is for other backends, or has no
 * meaning here. */
#define CONFD_FLAGS(X)                                                                             \
    X(BACKEND, "backend", "backend", TEXT, "etcdv3, etcd (the same), consul, env or file")         \
    X(NODE, "node", "nodes", LIST, "address of the store; may be repeated [127.0.0.1:2379]")       \
    X(FILE, "file", "file", LIST, "YAML or JSON file with the values, for -backend file")          \
    X(CONFDIR, "confdir", "confdir", TEXT, "directory with conf.d and templates [/etc/confd]")     \
    X(CONFIG_FILE, "config-file", NULL, TEXT, "settings [/etc/confd/confd.toml]")                  \
    X(PREFIX, "prefix", "prefix", TEXT, "a part in front of all keys, which templates do not see") \
    X(ONETIME, "onetime", NULL, BOOL, "bring all files up to date, and end")                       \
    X(WATCH, "watch", "watch", BOOL, "follow changes")                                             \
    X(INTERVAL, "interval", "interval", NUMBER, "seconds between two looks at all files [600]")    \
    X(NOOP, "noop", "noop", BOOL, "show what would change, and change nothing")                    \
    X(SYNC_ONLY, "sync-only", "sync-only", BOOL, "run no check_cmd and no reload_cmd")             \
    X(LOG_LEVEL, "log-level", "log-level", TEXT, "debug, info, warn or error")                     \
    X(VERSION, "version", NULL, BOOL, "print the version")                                         \
    X(HELP, "help", NULL, BOOL, "")                                                                \
    X(H, "h", NULL, BOOL, "")                                                                      \
    X(KEEP_STAGE, "keep-stage-file", "keep-stage-file", BOOL, "")                                  \
    X(SCHEME, "scheme", "scheme", TEXT, "http or https, for -backend consul")                      \
    X(FILTER, "filter", "filter", TEXT, "")                                                        \
    X(SEPARATOR, "separator", "separator", TEXT, "")                                               \
    X(SRV_DOMAIN, "srv-domain", "srv_domain", TEXT, "")                                            \
    X(SRV_RECORD, "srv-record", "srv_record", TEXT, "")                                            \
    X(TABLE, "table", "table", TEXT, "")                                                           \
    X(AUTH_TOKEN, "auth-token", "auth_token", TEXT, "")                                            \
    X(AUTH_TYPE, "auth-type", "auth_type", TEXT, "")                                               \
    X(BASIC_AUTH, "basic-auth", "basic_auth", BOOL, "log in with -username and -password")         \
    X(USERNAME, "username", "username", TEXT, "a user of the store")                               \
    X(PASSWORD, "password", "password", TEXT, "the password; safer in confd.toml")                 \
    X(CLIENT_CA_KEYS, "client-ca-keys", "client_cakeys", TEXT, "CAs of the store (PEM)")           \
    X(CLIENT_CERT, "client-cert", "client_cert", TEXT, "certificate of this client (PEM)")         \
    X(CLIENT_KEY, "client-key", "client_key", TEXT, "its key (PEM)")

enum flag_id {
#define X(id, ...) FLAG_##id,
    CONFD_FLAGS(X)
#undef X
        FLAG_END,
};

static const struct {
    const char *name;
    const char *setting;
    enum kind kind;
    const char *help;
} flags[] = {
#define X(id, name, setting, kind, help) {name, setting, KIND_##kind, help},
    CONFD_FLAGS(X)
#undef X
};

struct confd {
    char *values[FLAG_END];    /* owned; NULL: the default holds. A list is separated by commas */
    struct ct_settings consul; /* from the environment */
    struct err *reterr;
};

static const char *value(const struct confd *c, enum flag_id id, const char *otherwise)
{
    return c->values[id] != NULL ? c->values[id] : otherwise;
}

static bool is_on(const struct confd *c, enum flag_id id)
{
    return option_parse_flag(value(c, id, "false")) == 1;
}

/* ---- values ---- */

static bool is_number(const char *text)
{
    return text[0] != '\0' && strlen(text) < 10 && text[strspn(text, "0123456789")] == '\0';
}

static int set(struct confd *c, enum flag_id id, const char *text, const char *origin)
{
    char *old = c->values[id];

    switch (flags[id].kind) {
    case KIND_BOOL:
        text = ini_boolean(text) < 0 ? text : ini_boolean(text) == 1 ? "true" : "false";
        if (option_parse_flag(text) < 0) {
            return err_set(c->reterr, -EINVAL, "%s is true or false, not %s", origin, text);
        }
        break;
    case KIND_NUMBER:
        if (!is_number(text) || strtoul(text, NULL, 10) > INTERVAL_MAX_S) {
            return err_set(c->reterr, -EINVAL, "%s is a number of seconds, not %s", origin, text);
        }
        break;
    default:
        break;
    }
    c->values[id] =
        flags[id].kind == KIND_LIST && old != NULL ? xasprintf("%s,%s", old, text) : xstrdup(text);
    free(old);
    return 0;
}

/* ---- flags ---- */

static int find_flag(const char *name, size_t len)
{
    for (int i = 0; i < FLAG_END; i++) {
        if (bytes_is(bytes_make(name, len), flags[i].name)) {
            return i;
        }
    }
    return -ENOENT;
}

static int read_flags(struct confd *c, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        const char *name = argv[i] + strspn(argv[i], "-"), *equal = strchr(name, '=');
        size_t len = equal != NULL ? (size_t)(equal - name) : strlen(name);
        int id = argv[i][0] == '-' ? find_flag(name, len) : -ENOENT, rc;
        const char *text = equal != NULL ? equal + 1 : NULL;

        if (id < 0) {
            return err_set(c->reterr, -EINVAL, "there is no option %s; -help lists them", argv[i]);
        }
        if (text == NULL && flags[id].kind == KIND_BOOL) {
            text = "true";
        } else if (text == NULL && ++i < argc) {
            text = argv[i];
        } else if (text == NULL) {
            return err_set(c->reterr, -EINVAL, "-%s needs a value", flags[id].name);
        }
        rc = set(c, (enum flag_id)id, text, argv[i]);
        if (rc < 0) {
            return rc;
        }
    }
    return 0;
}

/* ---- confd.toml ---- */

static int take_setting(struct confd *c, enum flag_id id, const struct toml *t, const char *path)
{
    _cleanup_free_ char *origin = xasprintf("%s:%d: %s", path, t->line, flags[id].setting);
    _cleanup_free_ char *number = xasprintf("%lld", (long long)t->number);
    int rc = 0;

    switch (t->type) {
    case TOML_LIST:
        for (size_t i = 0; i < t->n && rc == 0; i++) {
            rc = t->at[i]->type == TOML_STRING
                ? set(c, id, t->at[i]->text, origin)
                : err_set(c->reterr, -EINVAL, "%s is a list of strings", origin);
        }
        return rc;
    case TOML_BOOL:
        return set(c, id, t->number != 0 ? "true" : "false", origin);
    case TOML_INTEGER:
        return set(c, id, number, origin);
    case TOML_STRING:
        return set(c, id, t->text, origin);
    default:
        return err_set(c->reterr, -EINVAL, "%s is %s", origin, toml_type_name(t->type));
    }
}

static int read_settings(struct confd *c)
{
    const char *path = value(c, FLAG_CONFIG_FILE, "/etc/confd/confd.toml");
    _cleanup_strbuf_ struct strbuf text = {0};
    struct toml *settings;
    int rc;

    if (c->values[FLAG_CONFIG_FILE] == NULL && access(path, F_OK) < 0) {
        return 0;
    }
    rc = config_trust_check_file(path, c->reterr);
    rc = rc == 0 ? file_read(path, TOML_TEXT_MAX, &text, c->reterr) : rc;
    rc = rc == 0 ? toml_parse(path, strbuf_bytes(&text), &settings, c->reterr) : rc;
    if (rc < 0) {
        return rc;
    }
    for (int id = 0; id < FLAG_END && rc == 0; id++) {
        const struct toml *t =
            flags[id].setting != NULL ? toml_get(settings, flags[id].setting) : NULL;

        if (t != NULL && c->values[id] == NULL) { /* a flag wins */
            rc = take_setting(c, (enum flag_id)id, t, path);
        }
    }
    toml_free(settings);
    return rc;
}

/* ---- the agent ---- */

/* Yields "" for the environment, the path of a file, or NULL for the store. */
static int find_values(struct confd *c, const char **ret)
{
    const char *backend = value(c, FLAG_BACKEND, "etcd");

    *ret = NULL;
    if (strcmp(backend, "consul") == 0) {
        return ct_read_environment(&c->consul, environ, c->reterr);
    }
    if (strcmp(backend, "env") == 0) {
        *ret = "";
    } else if (strcmp(backend, "file") == 0) {
        *ret = value(c, FLAG_FILE, "");
        if ((*ret)[0] == '\0' || strchr(*ret, ',') != NULL) {
            return err_set(c->reterr, -EINVAL, "-backend file needs one -file");
        }
    } else if (strcmp(backend, "etcd") != 0 && strcmp(backend, "etcdv3") != 0) {
        return err_set(c->reterr, -EINVAL,
            "there is no backend %s here: it is etcdv3, etcd (the same), consul, env or file",
            backend);
    }
    return 0;
}

/* Each -confdir has its own state: it may follow another store. */
static char *find_state_dir(const char *conf_dir)
{
    _cleanup_free_ char *real = realpath(conf_dir, NULL);

    return stand_in_state_dir("confd", real != NULL && strcmp(real, CONF_DIR) != 0 ? real : NULL);
}

static bool reads_consul(const struct confd *c)
{
    return strcmp(value(c, FLAG_BACKEND, ""), "consul") == 0;
}

/* The flags win over Consul's variables. As with confd, only the first node counts. */
static struct consul_options consul_of(
    const struct confd *c, const struct tls_files *tls, const char *node)
{
    struct consul_options o = stand_in_consul(&c->consul.top);

    o.address = node[0] != '\0' ? node : o.address;
    o.uses_tls = o.uses_tls || strcmp(value(c, FLAG_SCHEME, ""), "https") == 0;
    o.tls = tls->ca != NULL || tls->cert != NULL ? *tls : o.tls;
    o.token = value(c, FLAG_AUTH_TOKEN, o.token);
    if (is_on(c, FLAG_BASIC_AUTH)) {
        o.user = value(c, FLAG_USERNAME, "");
        o.password = value(c, FLAG_PASSWORD, "");
    }
    return o;
}

/* As with confd, these files mean TLS for addresses without a scheme. */
static char *endpoints_of(const struct confd *c, const struct tls_files *tls)
{
    _cleanup_free_ char *nodes = xstrdup(value(c, FLAG_NODE, "127.0.0.1:2379"));
    bool has_tls = tls->ca != NULL || tls->cert != NULL;
    _cleanup_strbuf_ struct strbuf out = {0};
    char *rest = nodes;
    const char *node;

    while ((node = strsep(&rest, ",")) != NULL) {
        strbuf_printf(&out, "%s%s%s", out.len > 0 ? "," : "",
            has_tls && strstr(node, "://") == NULL ? "https://" : "", node);
    }
    return strbuf_take_cstr(&out);
}

static void set_log_level(const struct confd *c)
{
    _cleanup_free_ char *text = xstrdup(value(c, FLAG_LOG_LEVEL, "info"));
    enum log_level level = LOG_LEVEL_ERROR; /* also for confd's fatal and panic */

    for (char *p = text; *p != '\0'; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    (void)log_level_parse(strcmp(text, "warning") == 0 ? "warn" : text, &level);
    log_set_level(level);
}

static int run(const struct confd *c, const char *values)
{
    _cleanup_free_ char *state_dir = find_state_dir(value(c, FLAG_CONFDIR, CONF_DIR));
    const struct tls_files tls = tls_files_of(
        c->values[FLAG_CLIENT_CA_KEYS], c->values[FLAG_CLIENT_CERT], c->values[FLAG_CLIENT_KEY]);
    _cleanup_free_ char *endpoints = endpoints_of(c, &tls);
    const char *nodes = value(c, FLAG_NODE, "");
    _cleanup_free_ char *node = xstrndup(nodes, strcspn(nodes, ","));
    const struct consul_options consul = consul_of(c, &tls, node);
    bool is_noop = is_on(c, FLAG_NOOP), is_once = is_noop || is_on(c, FLAG_ONETIME);
    const struct agent_options a = {.name = address_host_name(),
        .endpoints = endpoints,
        .tls = tls,
        .user = is_on(c, FLAG_BASIC_AUTH) ? value(c, FLAG_USERNAME, "") : NULL,
        .password = value(c, FLAG_PASSWORD, ""),
        .login_advice = reads_consul(c)
            ? "Give a token with these permissions in CONSUL_HTTP_TOKEN"
            : "Log in with -basic-auth -username NAME -password PASSWORD, or with "
              "-client-cert and -client-key",
        .consul = reads_consul(c) ? &consul : NULL,
        .values = values,
        .conf_dir = value(c, FLAG_CONFDIR, CONF_DIR),
        .state_dir = state_dir,
        .prefix = value(c, FLAG_PREFIX, ""),
        .interval_ms = is_once || is_on(c, FLAG_WATCH) ? 0
                                                       : 1000 *
                (c->values[FLAG_INTERVAL] != NULL ? strtoul(c->values[FLAG_INTERVAL], NULL, 10)
                                                  : INTERVAL_DEFAULT_S),
        .sync_only = is_on(c, FLAG_SYNC_ONLY),
        .once = is_once,
        .preview = is_noop ? PREVIEW_DIFFS : PREVIEW_NONE};
    int code = agent_run(&a);

    if (is_noop) {
        return code == PREVIEW_FAILED;
    }
    return code == AGENT_CANNOT_START ? 1 : code;
}

static void print_help(void)
{
    (void)printf("Usage of confd (Decree %s):\n", release_version);
    for (size_t i = 0; i < FLAG_END; i++) {
        if (flags[i].help[0] != '\0') {
            (void)printf("  -%-12s %s\n", flags[i].name, flags[i].help);
        }
    }
}

int confd_main(int argc, char **argv)
{
    _cleanup_err_ struct err e = {0};
    struct confd c = {.reterr = &e};
    const char *values = NULL;
    int code;

    stand_in_begin("confd");
    code = read_flags(&c, argc, argv);
    if (is_on(&c, FLAG_HELP) || is_on(&c, FLAG_H) || (argc > 1 && strcmp(argv[1], "help") == 0)) {
        print_help();
        code = 0;
    } else if (code < 0 || read_settings(&c) < 0 || find_values(&c, &values) < 0) {
        (void)fprintf(stderr, "confd: %s\n", e.text);
        code = EXIT_USAGE;
    } else if (is_on(&c, FLAG_VERSION)) {
        (void)printf("confd 0.16.0 (Decree %s)\n", release_version);
        commit_print();
        code = 0;
    } else {
        set_log_level(&c);
        code = run(&c, values);
    }
    for (size_t i = 0; i < FLAG_END; i++) {
        free(c.values[i]);
    }
    ct_settings_deinit(&c.consul);
    return code;
}
