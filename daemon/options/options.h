/* The options of the daemons, each in one row. The row makes the flag (--data-dir), the environment
 * variables (DECREE_DATA_DIR, and ETCD_DATA_DIR if etcd has the option), the key in the INI file
 * (data-dir = …) and the line of --help. A flag wins over DECREE_*, that over ETCD_*, that over the
 * file, and the file over the default. */
#ifndef DECREE_DAEMON_OPTIONS_H
#define DECREE_DAEMON_OPTIONS_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>

#include "address.h"
#include "fleet_keys.h"

enum option_kind {
    OPTION_STRING,
    OPTION_NAME,     /* may stand in --initial-cluster */
    OPTION_CHOICE,   /* hint lists what may stand there, separated by | */
    OPTION_NUMBER,   /* whole, within min and max */
    OPTION_BYTES,    /* a number, optionally with K, M or G (1024) */
    OPTION_DURATION, /* base/text/duration.h; a number without a unit is milliseconds */
    OPTION_FLAG,     /* see option_parse_flag; the flag alone means yes */
    OPTION_LIST,     /* words separated by commas, possibly none */
    /* Addresses separated by commas, possibly none. base/os/address.h has the forms for each use.
     */
    OPTION_ENDPOINTS,
    OPTION_CLIENT_URLS,
    OPTION_PEER_URLS,
};

/* The readers of an option, a set. decreed accepts FOR_BOTH, decreed-agent FOR_AGENT_PROGRAM. */
enum option_program {
    FOR_STORE = 1,
    FOR_AGENT = 2,
    FOR_AGENT_TOOL = 4, /* only for decreed-agent run by hand */
    FOR_RESTORE = 8,    /* decreed snapshot restore: options stored in the new data directory */
    FOR_BOTH = FOR_STORE | FOR_AGENT,
    FOR_MEMBER = FOR_STORE | FOR_RESTORE,
    FOR_AGENT_PROGRAM = FOR_AGENT | FOR_AGENT_TOOL,
};

/* id, flag, program, kind, default, hint, min, max, help */
#define DAEMON_OPTIONS(X)                                                                          \
    X(ROLE, "role", FOR_STORE, CHOICE, "both", "both|store|agent", 0, 0,                           \
        "run the store, the agent of this host, or both under one supervisor")                     \
    X(NAME, "name", FOR_BOTH | FOR_RESTORE, NAME, "default", "NAME", 0, 0,                         \
        "name of this member or agent, unique in the cluster")                                     \
    X(DATA_DIR, "data-dir", FOR_BOTH | FOR_RESTORE, STRING, "NAME.decree", "DIR", 0, 0,            \
        "directory of the log, the snapshots and the agent's state; made with mode 0700")          \
    X(CONFIG_FILE, "config-file", FOR_BOTH | FOR_RESTORE, STRING, "", "FILE", 0, 0,                \
        "INI file with these options as keys, without the dashes; or etcd's YAML file")            \
    X(LOG_LEVEL, "log-level", FOR_BOTH | FOR_RESTORE, CHOICE, "info", "error|warn|info|debug", 0,  \
        0, "detail of the log on standard error")                                                  \
    X(SECURE, "secure", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                                     \
        "found a cluster with its own CA, TLS and authentication, on all addresses of this host")  \
    X(JOIN, "join", FOR_BOTH, STRING, "", "TOKEN", 0, 0,                                           \
        "join such a cluster as a member, or with --role=agent as an agent; needed only once")     \
    X(CERT_TTL, "cert-ttl", FOR_STORE, DURATION, "2160h", "2160h", 4000, 157680000000,             \
        "life of certificates of the cluster's own CA; they are renewed after half of it")         \
    X(LISTEN_CLIENT_URLS, "listen-client-urls", FOR_STORE, CLIENT_URLS, "http://127.0.0.1:2379",   \
        "URLS", 0, 0,                                                                              \
        "URLs to listen on for clients: https://HOST:PORT, http://HOST:PORT or unix:///PATH")      \
    X(LISTEN_CLIENT_HTTP_URLS, "listen-client-http-urls", FOR_STORE, CLIENT_URLS, "", "URLS", 0,   \
        0, "more URLs to listen on for clients; they are not advertised")                          \
    X(ADVERTISE_CLIENT_URLS, "advertise-client-urls", FOR_STORE, CLIENT_URLS, "", "URLS", 0, 0,    \
        "client URLs that the cluster announces [the URLs listened on]")                           \
    X(DNS_NAME, "dns-name", FOR_STORE, STRING, "", "NAME", 0, 0,                                   \
        "a name of all members; hosts try it too, and so find a restored cluster")                 \
    X(LISTEN_METRICS_URLS, "listen-metrics-urls", FOR_STORE, CLIENT_URLS, "", "URLS", 0, 0,        \
        "more URLs to listen on, for /metrics and /health only")                                   \
    X(ENABLE_V2, "enable-v2", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                               \
        "also serve etcd's v2 API, on the same keys")                                              \
    X(ENABLE_CONSUL, "enable-consul", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                       \
        "also serve Consul's HTTP API, on the same keys and URLs")                                 \
    X(CONSUL_DATACENTER, "consul-datacenter", FOR_STORE, STRING, "dc1", "NAME", 0, 0,              \
        "the name of this cluster for Consul's clients")                                           \
    X(HOST_WHITELIST, "host-whitelist", FOR_STORE, LIST, "", "NAMES", 0, 0,                        \
        "names for browsers, besides addresses, localhost and advertised names; * for any")        \
    X(CERT_FILE, "cert-file", FOR_STORE, STRING, "", "FILE", 0, 0,                                 \
        "certificate for https:// client URLs, with its chain (PEM); read again when it changes")  \
    X(KEY_FILE, "key-file", FOR_STORE, STRING, "", "FILE", 0, 0, "its key (PEM)")                  \
    X(AUTO_TLS, "auto-tls", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                                 \
        "make a certificate for https:// client URLs: DATA-DIR/auto-tls.crt")                      \
    X(CLIENT_CERT_AUTH, "client-cert-auth", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                 \
        "the common name of a client's certificate is its user; needs --trusted-ca-file")          \
    X(TRUSTED_CA_FILE, "trusted-ca-file", FOR_STORE, STRING, "", "FILE", 0, 0,                     \
        "CAs for certificates of clients (PEM); with this option all clients need one")            \
    X(CLIENT_CRL_FILE, "client-crl-file", FOR_STORE, STRING, "", "FILE", 0, 0,                     \
        "revoked certificates of these CAs (PEM)")                                                 \
    X(CLIENT_CERT_ALLOWED_HOSTNAME, "client-cert-allowed-hostname", FOR_STORE, STRING, "",         \
        "NAMES", 0, 0, "certificates of clients must be valid for one of these host names")        \
    X(CIPHER_SUITES, "cipher-suites", FOR_STORE, LIST, "", "NAMES", 0, 0,                          \
        "ciphers of TLS 1.2, such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 [OpenSSL's choice]")  \
    X(TLS_MIN_VERSION, "tls-min-version", FOR_STORE, CHOICE, "TLS1.2", "TLS1.2|TLS1.3", 0, 0,      \
        "oldest version of TLS")                                                                   \
    X(LISTEN_PEER_URLS, "listen-peer-urls", FOR_MEMBER, PEER_URLS, "http://127.0.0.1:2380",        \
        "URLS", 0, 0, "URLs to listen on for other members")                                       \
    X(PEER_CERT_FILE, "peer-cert-file", FOR_STORE, STRING, "", "FILE", 0, 0,                       \
        "certificate for https:// peer URLs, with its chain (PEM); read again when it changes")    \
    X(PEER_KEY_FILE, "peer-key-file", FOR_STORE, STRING, "", "FILE", 0, 0, "its key (PEM)")        \
    X(PEER_CLIENT_CERT_FILE, "peer-client-cert-file", FOR_STORE, STRING, "", "FILE", 0, 0,         \
        "certificate with which this member dials other members [--peer-cert-file]")               \
    X(PEER_CLIENT_KEY_FILE, "peer-client-key-file", FOR_STORE, STRING, "", "FILE", 0, 0,           \
        "its key (PEM)")                                                                           \
    X(PEER_AUTO_TLS, "peer-auto-tls", FOR_STORE, FLAG, "no", "yes|no", 0, 0,                       \
        "make a certificate for https:// peer URLs: it encrypts, and keeps nobody out")            \
    X(PEER_CLIENT_CERT_AUTH, "peer-client-cert-auth", FOR_STORE, FLAG, "no", "yes|no", 0, 0,       \
        "members need a certificate; needs --peer-trusted-ca-file")                                \
    X(PEER_TRUSTED_CA_FILE, "peer-trusted-ca-file", FOR_STORE, STRING, "", "FILE", 0, 0,           \
        "CAs for certificates of members (PEM); with this option all members need one")            \
    X(PEER_CRL_FILE, "peer-crl-file", FOR_STORE, STRING, "", "FILE", 0, 0,                         \
        "revoked certificates of these CAs (PEM)")                                                 \
    X(PEER_CERT_ALLOWED_CN, "peer-cert-allowed-cn", FOR_STORE, LIST, "", "NAMES", 0, 0,            \
        "certificates of members must have one of these common names")                             \
    X(PEER_CERT_ALLOWED_HOSTNAME, "peer-cert-allowed-hostname", FOR_STORE, STRING, "", "NAMES", 0, \
        0, "certificates of dialling members must be valid for one of these host names")           \
    X(PEER_SKIP_CLIENT_SAN_VERIFICATION, "peer-skip-client-san-verification", FOR_STORE, FLAG,     \
        "no", "yes|no", 0, 0,                                                                      \
        "a dialling member's certificate need not be valid for a host of its peer URLs")           \
    X(INITIAL_ADVERTISE_PEER_URLS, "initial-advertise-peer-urls", FOR_MEMBER, PEER_URLS, "",       \
        "URLS", 0, 0, "this member's peer URLs for the other members [the URLs listened on]")      \
    X(INITIAL_CLUSTER, "initial-cluster", FOR_MEMBER, STRING, "", "NAME=URL,…", 0, 0,              \
        "all founding members; used at the very first start only [this member alone]")             \
    X(INITIAL_CLUSTER_STATE, "initial-cluster-state", FOR_STORE, CHOICE, "new", "new|existing", 0, \
        0, "found a new cluster, or join a cluster that has added this member")                    \
    X(INITIAL_CLUSTER_TOKEN, "initial-cluster-token", FOR_MEMBER, STRING, "", "TOKEN", 0, 0,       \
        "distinguishes clusters with the same founding members [etcd-cluster]")                    \
    X(FORCE_NEW_CLUSTER, "force-new-cluster", FOR_STORE, FLAG, "no", "yes|no", 0, 0,               \
        "after the majority is lost for good: forget all other members, keep the data")            \
    X(BUMP_REVISION, "bump-revision", FOR_RESTORE, NUMBER, "1000000000", "N", 1, INT64_MAX / 4,    \
        "revisions to skip, so that all watchers of the old cluster read the keys again")          \
    X(HEARTBEAT_INTERVAL, "heartbeat-interval", FOR_STORE, DURATION, "100ms", "MS", 1, 60000,      \
        "time between two heartbeats of the leader")                                               \
    X(ELECTION_TIMEOUT, "election-timeout", FOR_STORE, DURATION, "1s", "MS", 10, 600000,           \
        "silence of the leader before an election begins; at least 5 heartbeats")                  \
    X(SNAPSHOT_COUNT, "snapshot-count", FOR_STORE, NUMBER, "0", "N", 0, 1000000000,                \
        "log entries between two snapshots; 0 for 100000, and more in a large store")              \
    X(QUOTA_BACKEND_BYTES, "quota-backend-bytes", FOR_STORE, BYTES, "2G", "BYTES", 0, INT64_MAX,   \
        "size of the keyspace above which writes are refused (NOSPACE); 0 for 2G, -1 for none")    \
    X(MAX_TXN_OPS, "max-txn-ops", FOR_STORE, NUMBER, "128", "N", 0, INT64_MAX,                     \
        "operations in a txn, up to 10000")                                                        \
    X(MAX_REQUEST_BYTES, "max-request-bytes", FOR_STORE, BYTES, "1536K", "BYTES", 0, INT64_MAX,    \
        "size of a write, up to 10M")                                                              \
    X(AUTO_COMPACTION_MODE, "auto-compaction-mode", FOR_STORE, CHOICE, "periodic",                 \
        "periodic|revision", 0, 0, "whether history is kept by age or by number of revisions")     \
    X(AUTO_COMPACTION_RETENTION, "auto-compaction-retention", FOR_STORE, STRING, "",               \
        "HOURS|30m|N", 0, 0,                                                                       \
        "history to keep, within 3/4 of the free quota; 0 for all [1 hour, within 1/16]")          \
    X(JOURNAL_BYTES, "journal-bytes", FOR_STORE, BYTES, "64M", "BYTES", 0, 1 << 30,                \
        "disk space for the audit log of decree log, raised to 1M; 0 turns it off")                \
    X(WATCH_PROGRESS_NOTIFY_INTERVAL, "watch-progress-notify-interval", FOR_STORE, DURATION,       \
        "10m", "10m", 100, 86400000, "time between two progress messages of a quiet watch")        \
    X(AUTH_TOKEN, "auth-token", FOR_STORE, LIST, "simple", "simple|jwt,ttl=10m", 0, 0,             \
        "as in etcd, but only ttl counts: tokens are always signed with the cluster's own key")    \
    X(AUTH_TOKEN_TTL, "auth-token-ttl", FOR_STORE, NUMBER, "86400", "SECONDS", 1, 315360000,       \
        "how long a login is valid after its last use at this member")                             \
    X(BCRYPT_COST, "bcrypt-cost", FOR_STORE, NUMBER, "10", "N", 4, 31,                             \
        "work to hash a new password, and to check it: one more doubles the time")                 \
    X(PASSWORD_MIN_LENGTH, "password-min-length", FOR_STORE, NUMBER, "1", "BYTES", 1, 72,          \
        "shortest new password that this member accepts")                                          \
    X(BACKUP_DIR, "backup-dir", FOR_STORE, STRING, "/var/backups/decree", "DIR", 0, 0,             \
        "where decree backup save writes; it reads the backup options from the file only")         \
    X(BACKUP_KEEP, "backup-keep", FOR_STORE, NUMBER, "7", "N", 0, 100000,                          \
        "so many backups stay there, and the first of so many days; 0 for no daily backups")       \
    X(BACKUP_RECIPIENT, "backup-recipient", FOR_STORE, STRING, "", "KEYS", 0, 0,                   \
        "public keys for which age encrypts each backup: age1…, or ssh-ed25519 …")                 \
    X(BACKUP_HOOK, "backup-hook", FOR_STORE, STRING, "", "PROGRAM", 0, 0,                          \
        "runs with the path of each new backup, to copy it elsewhere; needs a recipient")          \
    X(BACKUP_UNENCRYPTED, "backup-unencrypted", FOR_STORE, FLAG, "no", "yes|no", 0, 0,             \
        "the hook may get a backup without encryption, with the key of the CA")                    \
    X(USER, "user", FOR_STORE, STRING, "", "NAME", 0, 0,                                           \
        "user that the store becomes after a start as root; the agent stays root")                 \
    X(AGENT_SOCKET, "agent-socket", FOR_BOTH, STRING, "DATA-DIR/agent.sock", "PATH", 0, 0,         \
        "unix socket between store and agent")                                                     \
    X(ENDPOINTS, "endpoints", FOR_AGENT, ENDPOINTS, "", "URLS", 0, 0,                              \
        "endpoints of the store for the agent: URLs as in listen-client-urls [the agent socket]")  \
    X(CACERT, "cacert", FOR_AGENT, STRING, "", "FILE", 0, 0,                                       \
        "CAs of https:// endpoints (PEM) [the CAs of this host]")                                  \
    X(CERT, "cert", FOR_AGENT, STRING, "", "FILE", 0, 0,                                           \
        "the agent's certificate for https:// endpoints that ask for it (PEM)")                    \
    X(KEY, "key", FOR_AGENT, STRING, "", "FILE", 0, 0, "its key (PEM)")                            \
    X(USERNAME, "username", FOR_AGENT, STRING, "", "NAME", 0, 0,                                   \
        "user of the store as whom the agent logs in, with --password-file")                       \
    X(PASSWORD_FILE, "password-file", FOR_AGENT, STRING, "", "FILE", 0, 0,                         \
        "file with the password of --username in its first line")                                  \
    X(CONF_DIR, "conf-dir", FOR_AGENT, STRING, "/etc/decree", "DIR", 0, 0,                         \
        "the agent's configuration: conf.d/*.conf and templates/")                                 \
    X(SERVICES_FROM_STORE, "services-from-store", FOR_AGENT, FLAG, "no", "yes|no", 0, 0,           \
        "take the services of this host's groups; whoever may deploy can run commands here")       \
    X(ADDRESS, "address", FOR_AGENT, STRING, "", "ADDRESS", 0, 0,                                  \
        "this host's address for templates; by default that of the default route")                 \
    X(LABELS, "labels", FOR_AGENT, STRING, "", "NAME=VALUE,...", 0, 0,                             \
        "this host's labels, for templates and for spread")                                        \
    X(STATE_DIR, "state-dir", FOR_AGENT, STRING, "DATA-DIR/agent", "DIR", 0, 0,                    \
        "directory of the agent's state; with --user, DATA-DIR-agent")                             \
    X(DRAIN_FILE, "drain-file", FOR_AGENT, STRING, FLEET_DRAIN_FILE, "FILE", 0, 0,                 \
        "exists while a drain takes this whole host out of its balancers")                         \
    X(ONCE, "once", FOR_AGENT_TOOL, FLAG, "no", "yes|no", 0, 0,                                    \
        "bring all files up to date and exit, with 0 if this succeeded for all")                   \
    X(EXEC, "exec", FOR_AGENT_TOOL, FLAG, "no", "yes|no", 0, 0,                                    \
        "write all files, then run the program after --, and exit with its code")                  \
    X(EXEC_RELOAD_SIGNAL, "exec-reload-signal", FOR_AGENT_TOOL, STRING, "", "SIGNAL", 0, 0,        \
        "tells the program of changed files; without it, the program is restarted")                \
    X(EXEC_KILL_SIGNAL, "exec-kill-signal", FOR_AGENT_TOOL, STRING, "TERM", "SIGNAL", 0, 0,        \
        "ends the program for a restart")                                                          \
    X(EXEC_KILL_TIMEOUT, "exec-kill-timeout", FOR_AGENT_TOOL, DURATION, "30s", "30s", 100,         \
        86400000, "time that the program has to end, before SIGKILL")                              \
    X(EXEC_SETTLE, "exec-settle", FOR_AGENT_TOOL, DURATION, "1s", "1s", 100, 3600000,              \
        "a program that ends so soon after a change gets its previous files back")                 \
    X(CHECK_CONFIG, "check-config", FOR_AGENT_TOOL, FLAG, "no", "yes|no", 0, 0,                    \
        "read conf.d and the templates, change nothing; exit 1 if they have an error")             \
    X(RENDER, "render", FOR_AGENT_TOOL, FLAG, "no", "yes|no", 0, 0,                                \
        "print all files as they would be, change nothing; exit 1 if a file would change")         \
    X(DIFF, "diff", FOR_AGENT_TOOL, FLAG, "no", "yes|no", 0, 0,                                    \
        "with --render: print only what would change, as a diff")

enum option_id {
#define X(id, ...) OPT_##id,
    DAEMON_OPTIONS(X)
#undef X
        OPT_END,
};

struct options {
    char *values[OPT_END];          /* owned; NULL = the default holds */
    char *origins[OPT_END];         /* owned; "--data-dir", "DECREE_DATA_DIR", "FILE:7" */
    struct str_list lists[OPT_END]; /* see option_list */
    enum option_program program;
    char *agent_key; /* owned; see promotion.h */
};

enum {
    OPTION_ITEMS_MAX = 16, /* addresses to listen on, or to advertise */
};

/* The units of systemd set this variable to "store" or "agent": the half of the host's role that
 * the process takes. The directories are then below /var/lib, unless options name others. */
#define UNIT_VARIABLE "DECREE_UNIT"
/* Among the credentials of a secured member: its name, which outlives a change of the host name.
 * Also the origin of a name from this file. */
#define KEPT_NAME_FILE "member-name"
#define JOIN_VARIABLE "DECREE_JOIN"
/* decreed passes option_member_dir to its agent, for which the socket looks like a given endpoint.
 */
#define MEMBER_DIR_VARIABLE "DECREED_MEMBER_DIR"
/* The origin of "role = both", if a token for members overrules "role = agent" in the file. */
#define PROMOTED_ORIGIN "the token"
/* decreed-agent JOIN_MEMBER_WORD DATA-DIR NAME PEER-URL…: gets the credentials of a new host. */
#define JOIN_MEMBER_WORD "--internal-join"
#define JOIN_AGENT_KEY_VARIABLE "DECREED_AGENT_KEY" /* for this command: options.agent_key */
enum { JOIN_EXIT_NAME_TAKEN = 3 };                  /* of this command */
/* decreed-agent RENEW_RELAY_WORD DATA-DIR ENDPOINTS PROOF HOST…: gets the certificate of a relay.
 */
#define RENEW_RELAY_WORD "--internal-renew"

enum { OPTIONS_HELP = 1, OPTIONS_VERSION = 2 };

/* Reads the flags, the environment, and the file named by --config-file, or else
 * /etc/decree/decree.conf if it exists. One file serves both programs, so the environment and the
 * file may contain options of the other program; flags may not. Returns 0, OPTIONS_HELP or
 * OPTIONS_VERSION for these flags, or -EINVAL or -errno with a text that names the flag, variable
 * or FILE:LINE and the allowed values. A member with --join or with credentials in its data
 * directory gets --secure, which changes the defaults of its name, its data directory and its URLs.
 */
int options_read(struct options *o, enum option_program program, int argc, char *const *argv,
    struct err *reterr);
/* Reads the options of a process, and sets its log level. Returns OPTIONS_RUN; or the exit code
 * after it has printed the help, the version or the mistake. */
enum { OPTIONS_RUN = -1 };
int options_begin(
    struct options *o, enum option_program program, const char *name, int argc, char *const *argv);
void options_deinit(struct options *o);

/* Reads yes, no, and the forms of Go's strconv.ParseBool, which etcd and confd take. Returns 1, 0
 * or -EINVAL. */
int option_parse_flag(const char *text);

/* Values have been checked by options_read: these cannot fail. Strings are o's. */
const char *option_config_file(const struct options *o); /* the file may be missing */
const char *option_string(const struct options *o, enum option_id id);
bool option_is_set(const struct options *o, enum option_id id);
/* Numbers, bytes, and durations in milliseconds. */
uint64_t option_number(const struct options *o, enum option_id id);
bool option_flag(const struct options *o, enum option_id id);
/* The values of data-dir, state-dir, agent-socket and endpoints, also when they are not set: their
 * defaults depend on other options. The caller's to free. option_agent_socket returns NULL if the
 * data directory's path is too long for a socket in it; the agent then uses the client URLs. */
char *option_data_dir(const struct options *o);
char *option_state_dir(const struct options *o);
char *option_agent_socket(const struct options *o);
char *option_endpoints(const struct options *o);
/* The data directory, if the agent's endpoint is by default the socket of a member; else NULL. */
char *option_member_dir(const struct options *o);
/* Of the agent. The strings are o's. */
struct tls_files option_tls_files(const struct options *o);
/* At most OPTION_ITEMS_MAX words or URLs, the URLs without a slash at their end. Not for endpoints.
 */
const struct str_list *option_list(const struct options *o, enum option_id id);
/* "--data-dir" */
const char *option_name(enum option_id id);
/* How much history to keep: an age or a number of revisions, 0 for no such limit. -EINVAL if
 * auto-compaction-retention does not fit auto-compaction-mode; options_read has checked this. */
int option_retention(
    const struct options *o, uint64_t *ret_ms, uint64_t *ret_revisions, struct err *reterr);
/* How long a login is valid: the ttl in auth-token, or else auth-token-ttl. -EINVAL if auth-token
 * has none of etcd's forms; options_read has checked this. */
int option_token_ttl(const struct options *o, uint64_t *ret_s, struct err *reterr);
/* The source of the value for messages: "--data-dir", "DECREE_DATA_DIR" or "FILE:7". */
const char *option_origin(const struct options *o, enum option_id id);

/* Appends "--flag", "value" for each option that is set and read by `program`, to start this
 * program with the same options. Leaves out the secret --join. argv has room for OPT_END * 2 more
 * pointers; the strings belong to o or are static. Returns the new argc. */
int options_to_argv(
    const struct options *o, enum option_program program, const char **argv, int argc);

#endif
