/* The settings of consul-template ("ct"). A row has: id, kind, names in files, flags, variables of
 * the environment, and help. Blanks separate old spellings from the first, and * is a wildcard. */
#ifndef DECREE_DAEMON_CT_NAMES_H
#define DECREE_DAEMON_CT_NAMES_H

enum ct_kind {
    CT_KIND_TEXT,
    CT_KIND_BOOL,
    CT_KIND_DURATION,
    CT_KIND_SIGNAL,
    CT_KIND_LEVEL,
    CT_KIND_MODE,
    CT_KIND_LIST,    /* further values add up */
    CT_KIND_COMMAND, /* a line, or a list of words */
    CT_KIND_PAIR,    /* "A[:B]" sets the next two rows */
    CT_KIND_IGNORED,
    CT_KIND_NOTED, /* ignored with a warning, which is the help */
};

/* clang-format off */

/* The same in a template block and outside. */
#define CT_COMMON_NAMES(X) \
    X(WAIT, PAIR, "wait", "wait", "", "MIN[:MAX]: write a file when its values have been quiet for so long") \
    X(WAIT_MIN, DURATION, "wait.min", "", "", "") \
    X(WAIT_MAX, DURATION, "wait.max", "", "", "") \
    X(WAIT_ENABLED, BOOL, "wait.enabled", "", "", "") \
    X(EXEC, COMMAND, "exec.command", "exec", "", "a program to start when all files are written") \
    X(EXEC_ENABLED, BOOL, "exec.enabled", "", "", "") \
    X(EXEC_TIMEOUT, DURATION, "exec.timeout", "", "", "") \
    X(EXEC_RELOAD_SIGNAL, SIGNAL, "exec.reload_signal", "exec-reload-signal", "", "tells the program of a change; SIGNULL leaves it alone [restart it]") \
    X(EXEC_KILL_SIGNAL, SIGNAL, "exec.kill_signal", "exec-kill-signal", "", "ends the program [SIGINT]") \
    X(EXEC_KILL_TIMEOUT, DURATION, "exec.kill_timeout", "exec-kill-timeout", "", "then SIGKILL follows [30s]") \
    X(EXEC_SPLAY, DURATION, "exec.splay", "exec-splay", "", "longest random wait before a signal or restart") \
    X(ENV_PRISTINE, BOOL, "exec.env.pristine", "exec-env-pristine", "", "the program inherits no variables") \
    X(ENV_CUSTOM, LIST, "exec.env.custom", "exec-env-custom", "", "NAME=VALUE for the program") \
    X(ENV_ALLOW, LIST, "exec.env.allowlist exec.env.whitelist", "exec-env-allowlist", "", "pattern of the only variables to inherit") \
    X(ENV_DENY, LIST, "exec.env.denylist exec.env.blacklist", "exec-env-denylist", "", "pattern of variables not to inherit")

#define CT_TEMPLATE_NAMES(X) \
    X(SOURCE, TEXT, "source", "", "", "") \
    X(CONTENTS, TEXT, "contents", "", "", "") \
    X(DESTINATION, TEXT, "destination", "", "", "") \
    X(COMMAND, COMMAND, "command", "", "", "") \
    X(COMMAND_TIMEOUT, DURATION, "command_timeout", "", "", "") \
    X(PERMS, MODE, "perms", "", "", "") \
    X(USER, TEXT, "user uid", "", "", "") \
    X(GROUP, TEXT, "group gid", "", "", "") \
    X(BACKUP, BOOL, "backup", "", "", "") \
    X(CREATE_DIRS, BOOL, "create_dest_dirs", "", "", "") \
    X(STRICT, BOOL, "error_on_missing_key", "", "", "") \
    X(LEFT, TEXT, "left_delimiter", "", "", "") \
    X(RIGHT, TEXT, "right_delimiter", "", "", "") \
    X(FUNCTION_DENY, LIST, "function_denylist function_blacklist", "", "", "") \
    X(SANDBOX, TEXT, "sandbox_path", "", "", "") \
    X(ERROR_FATAL, IGNORED, "error_fatal", "", "", "") \
    X(CHECK, COMMAND, "check", "", "", "") \
    X(VERIFY, COMMAND, "verify", "", "", "") \
    X(VERIFY_TIMEOUT, DURATION, "verify_timeout", "", "", "") \
    X(ROLLOUT, TEXT, "rollout", "", "", "")

#define CT_TOP_NAMES(X) \
    X(EXEC_SETTLE, DURATION, "exec.settle", "exec-settle", "", "an end so soon after a change undoes the change [1s]") \
    X(CONFIG, LIST, "", "config", "", "a file of HCL or JSON, or a directory of them; may be repeated") \
    X(TEMPLATE, LIST, "template", "template", "", "SOURCE:DESTINATION[:COMMAND]; may be repeated") \
    X(ONCE, BOOL, "once", "once", "", "write all files, run their commands, and end") \
    X(DRY, BOOL, "", "dry", "", "print the files that would change, and run nothing") \
    X(PARSE_ONLY, BOOL, "", "parse-only", "", "only read configuration and templates") \
    X(ADDRESS, TEXT, "consul.address consul", "consul-addr consul", "CONSUL_HTTP_ADDR", "Consul, or Decree's address for Consul's API [127.0.0.1:8500]") \
    X(TOKEN, TEXT, "consul.token token", "consul-token token", "CONSUL_TOKEN CONSUL_HTTP_TOKEN", "a token; safer in a file") \
    X(TOKEN_FILE, TEXT, "consul.token_file", "consul-token-file", "CONSUL_TOKEN_FILE CONSUL_HTTP_TOKEN_FILE", "a file with the token") \
    X(NAMESPACE, TEXT, "consul.namespace", "", "CONSUL_NAMESPACE", "") \
    X(AUTH, PAIR, "consul.auth auth", "consul-auth auth", "CONSUL_HTTP_AUTH", "USER[:PASSWORD] for basic authentication") \
    X(AUTH_USER, TEXT, "consul.auth.username auth.username", "", "", "") \
    X(AUTH_PASSWORD, TEXT, "consul.auth.password auth.password", "", "", "") \
    X(AUTH_ENABLED, BOOL, "consul.auth.enabled auth.enabled", "", "", "") \
    X(SSL, BOOL, "consul.ssl.enabled ssl.enabled ssl", "consul-ssl ssl", "CONSUL_HTTP_SSL", "use TLS") \
    X(SSL_VERIFY, BOOL, "consul.ssl.verify ssl.verify", "consul-ssl-verify ssl-verify", "CONSUL_HTTP_SSL_VERIFY", "verify the server's certificate [true]") \
    X(SSL_CA, TEXT, "consul.ssl.ca_cert ssl.ca_cert", "consul-ssl-ca-cert ssl-ca-cert", "CONSUL_CACERT", "CAs of the server (PEM)") \
    X(SSL_CA_TEXT, TEXT, "consul.ssl.ca_cert_bytes", "", "", "") \
    X(SSL_CA_PATH, TEXT, "consul.ssl.ca_path ssl.ca_path", "consul-ssl-ca-path ssl-ca-path", "CONSUL_CAPATH", "a directory of CAs, after openssl rehash") \
    X(SSL_CERT, TEXT, "consul.ssl.cert ssl.cert", "consul-ssl-cert ssl-cert", "CONSUL_CLIENT_CERT", "certificate of this client (PEM)") \
    X(SSL_KEY, TEXT, "consul.ssl.key ssl.key", "consul-ssl-key ssl-key", "CONSUL_CLIENT_KEY", "its key (PEM)") \
    X(SSL_NAME, TEXT, "consul.ssl.server_name ssl.server_name", "consul-ssl-server-name ssl-server-name", "CONSUL_TLS_SERVER_NAME", "the name in the server's certificate") \
    X(QUERY_WAIT, DURATION, "block_query_wait", "", "", "") \
    X(ENDPOINTS, TEXT, "decree.endpoints", "decree-endpoints", "", "read Decree's store at these URLs instead: for rollouts, plans and decree hosts") \
    X(STORE_CA, TEXT, "decree.ca_cert", "decree-ca-cert", "", "CAs of that store (PEM)") \
    X(STORE_CERT, TEXT, "decree.cert", "decree-cert", "", "certificate for that store (PEM)") \
    X(STORE_KEY, TEXT, "decree.key", "decree-key", "", "its key (PEM)") \
    X(STORE_USER, TEXT, "decree.username", "", "", "") \
    X(STORE_PASSWORD, TEXT, "decree.password", "", "", "") \
    X(NAME, TEXT, "decree.name", "decree-name", "", "the name of this host [its host name]") \
    X(STATE_DIR, TEXT, "decree.state_dir", "decree-state-dir", "", "where the agent remembers what it wrote") \
    X(DEFAULT_LEFT, TEXT, "default_delimiters.left", "default-left-delimiter", "", "begins an action in templates [{{]") \
    X(DEFAULT_RIGHT, TEXT, "default_delimiters.right", "default-right-delimiter", "", "ends it [}}]") \
    X(RELOAD_SIGNAL, SIGNAL, "reload_signal", "reload-signal", "", "reads configuration and templates again [SIGHUP]") \
    X(KILL_SIGNAL, SIGNAL, "kill_signal", "kill-signal", "", "ends the agent and its program [SIGINT]") \
    X(PID_FILE, TEXT, "pid_file", "pid-file", "", "a file for the id of the process") \
    X(LOG_LEVEL, LEVEL, "log_level", "log-level", "CT_LOG CONSUL_TEMPLATE_LOG CONSUL_TEMPLATE_LOG_LEVEL", "debug, info, warn or err [warn]") \
    X(VERSION, BOOL, "", "version v", "", "print the version") \
    X(HELP, BOOL, "", "help h", "", "") \
    X(TUNING, IGNORED, "consul.retry consul.transport retry max_stale template_error_fatal err_on_failed_lookup reap dump_signal", \
        "consul-retry consul-retry-* consul-transport-* retry max-stale template-error-fatal reap dump-signal", "", "") \
    X(VAULT, NOTED, "vault nomad", "vault-*", "", "Decree reads neither Vault nor Nomad") \
    X(LOGGING, NOTED, "syslog log_file", "syslog syslog-* log-file log-rotate-*", "", "the log goes to standard error") \
    X(DEDUP, NOTED, "deduplicate", "dedup", "", "each host renders its own files")

/* Ignored flags that take no value. */
#define CT_IGNORED_SWITCHES "*-retry *-disable-keep-alives template-error-fatal reap syslog dedup " \
    "vault-renew-token vault-unwrap-token vault-ssl vault-ssl-verify"

#define CT_NAMES(X) CT_TEMPLATE_NAMES(X) CT_COMMON_NAMES(X) CT_TOP_NAMES(X)

enum ct_id {
#define X(id, ...) CT_##id,
    CT_NAMES(X)
#undef X
    CT_END,
    CT_TOP_BEGIN = CT_WAIT,
    CT_TEMPLATE_END = CT_EXEC_SETTLE,
};

/* clang-format on */

struct ct_name {
    enum ct_kind kind;
    const char *in_files, *flags, *variables, *help;
};

extern const struct ct_name ct_names[CT_END];

#endif
