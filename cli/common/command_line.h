/* The command line. Each flag has one row in a table, and each command names its flags. The parser,
 * --help, the man page, completion and the suggestion for a misspelt word all use this table.
 *
 *     decree [flags] COMMAND [flags] [arguments] [-- …]
 *
 * Flags may stand anywhere behind the command; "--" ends them. */
#ifndef DECREE_CLI_COMMAND_LINE_H
#define DECREE_CLI_COMMAND_LINE_H

#include "credentials.h"
#include "duration.h"

/* How decree ends; --help prints the same list. */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_SAID_NO =
        1,          /* no such key, a compare of a txn does not hold, or a status shows a problem */
    EXIT_USAGE = 2, /* the command line or its input is wrong */
    EXIT_UNREACHABLE =
        3,             /* no endpoint could serve the request: unreachable, timed out, no leader */
    EXIT_REFUSED = 4,  /* the server understood and refused */
    EXIT_INTERNAL = 5, /* something on this host: no memory, no such program */
    EXIT_HOST_REFUSED = 6, /* a host has refused the change, or the change is held */
    EXIT_WAIT_OVER = 7,    /* the change is written, but has not reached all hosts in time */
};

/* id, name, letter or 0, the name of its value or NULL for a switch, help */
#define FLAGS(X)                                                                                   \
    X(ENDPOINTS, "endpoints", 0, "URLS",                                                           \
        "https://HOST:PORT, http://… or unix:///PATH, with commas between (DECREE_ENDPOINTS)")     \
    X(TO, "to", 0, "CLUSTER", "use the login of this cluster or member, and no other (DECREE_TO)") \
    X(SSH, "ssh", 0, "HOSTS", "reach the store through these SSH hosts, or none (DECREE_SSH)")     \
    X(CACERT, "cacert", 0, "FILE",                                                                 \
        "CAs of https:// endpoints [the CAs of this host] (DECREE_CACERT)")                        \
    X(CERT, "cert", 0, "FILE", "your certificate, if the store asks for it (DECREE_CERT)")         \
    X(KEY, "key", 0, "FILE", "its key (DECREE_KEY)")                                               \
    X(USER, "user", 0, "NAME:PASSWORD",                                                            \
        "who you are, if the store asks for it; without a password decree asks. See decree login") \
    X(OUTPUT, "output", 'o', "FORMAT",                                                             \
        "simple, table or json [table on a terminal where it helps, else simple]")                 \
    X(TIMEOUT, "timeout", 0, "DURATION", "how long one request may take, like 500ms or 5s [5s]")   \
    X(DEBUG, "debug", 0, NULL, "show the requests and replies on standard error")                  \
    X(HELP, "help", 'h', NULL, "show the help")                                                    \
    X(PREFIX, "prefix", 0, NULL, "all keys that begin with KEY")                                   \
    X(FROM_KEY, "from-key", 0, NULL, "all keys from KEY on")                                       \
    X(PREV_KV, "prev-kv", 0, NULL, "show the previous key and value too")                          \
    X(LEASE, "lease", 0, "ID", "bind the key to this lease (hexadecimal)")                         \
    X(IGNORE_VALUE, "ignore-value", 0, NULL, "keep the value, change the lease only")              \
    X(IGNORE_LEASE, "ignore-lease", 0, NULL, "keep the lease, change the value only")              \
    X(LIMIT, "limit", 0, "N", "at most N keys")                                                    \
    X(RECORDS, "limit", 0, "N", "at most N records, 0 for all [50]")                               \
    X(SINCE, "since", 0, "TIME", "only from this time on: today, yesterday, 2h or 2027-01-31")     \
    X(AS_HOST, "host", 0, "HOST", "the key of the layer from which this host takes the value")     \
    X(AUDIT, "audit", 0, NULL,                                                                     \
        "instead of keys: changes of users, roles and members, and refusals")                      \
    X(REV, "rev", 0, "REVISION", "the keys as they were at this revision")                         \
    X(SORT_BY, "sort-by", 0, "WHAT", "key, version, create, modify or value")                      \
    X(ORDER, "order", 0, "ORDER", "ascend or descend")                                             \
    X(KEYS_ONLY, "keys-only", 0, NULL, "without the values")                                       \
    X(COUNT_ONLY, "count-only", 0, NULL, "print only the number of keys")                          \
    X(PRINT_VALUE_ONLY, "print-value-only", 0, NULL, "without the keys")                           \
    X(SERIALIZABLE, "serializable", 's', NULL,                                                     \
        "let the member answer alone: works without a leader, may be a little old")                \
    X(RAW, "raw", 0, NULL, "exactly the bytes of one value, without a newline")                    \
    X(VALUE_FILE, "file", 0, "FILE", "take the value from this file")                              \
    X(FORMAT, "format", 0, "FORMAT",                                                               \
        "yaml, json or dir [json for NAME.json, dir for NAME/, else yaml]")                        \
    X(LEASED, "leased", 0, NULL, "copy keys with a lease too; the copies are permanent")           \
    X(PRUNE, "prune", 0, NULL, "delete the keys that the source lacks, unless they have a lease")  \
    X(DRY_RUN, "dry-run", 0, NULL, "list the changes, and write nothing")                          \
    X(APPLY, "apply", 0, NULL, "write the change if all hosts agree")                              \
    X(DIFF, "diff", 0, "HOST", "show the changed lines of this host's files")                      \
    X(PLAN_WAIT, "wait", 0, "DURATION", "how long to wait for the hosts, up to 5m [40s]")          \
    X(YES, "yes", 'y', NULL, "do not ask, also not before new permissions are granted")            \
    X(PRUNE_SITE, "prune", 0, NULL,                                                                \
        "delete the services that the directory lacks, and the secrets that --secrets lacks")      \
    X(OVERWRITE, "overwrite", 0, NULL,                                                             \
        "replace values that were put or deleted since the last apply")                            \
    X(NO_PLAN, "no-plan", 0, NULL, "skip the plan's checks; the canaries still go first")          \
    X(WRITE_FIRST, "write-first", 0, NULL, "for emergencies: write before any host has passed")    \
    X(GATE, "gate", 0, "COMMAND",                                                                  \
        "run this shell command here after each canary and wave; if it fails, roll back")          \
    X(GATE_INTERVAL, "gate-interval", 0, "DURATION", "repeat the gate so often in a bake [30s]")   \
    X(WAVES, "waves", 0, "SIZES",                                                                  \
        "overrides site.conf: each wave goes up to a percentage of each group, as 10%,50%")        \
    X(BAKE, "bake", 0, "DURATION",                                                                 \
        "overrides site.conf: the wait after the canaries, and after each wave")                   \
    X(REMOVE_NAME, "remove", 0, NULL, "take the name away")                                        \
    X(IGNORE_FREEZE, "ignore-freeze", 0, NULL, "apply although the site is frozen")                \
    X(REASON, "message", 'm', "REASON", "why; other operators see it")                             \
    X(DRAIN, "drain", 0, NULL, "also take the host out of its balancers, until decree unpause") \
    X(IF_REQUIRED, "if-required", 0, NULL, "only the hosts whose packages ask for a reboot") \
    X(EVEN_IF_LAST, "even-if-last", 0, NULL, "do not wait for another well host; accept an outage") \
    X(LOCK_NAME, "lock", 0, "NAME", "for this host: take this lock in place of the usual locks") \
    X(BOOTED, "booted", 0, NULL, "for decree-reboot-done: test this host, also by the command after --") \
    X(ORDER_OF, "order", 0, "GROUP", "for the agent: obey the order in this group") \
    X(HOLD_FOR, "for", 0, "DURATION", "end by itself after this time, like 2h [never]")            \
    X(ONLY_GROUP, "group", 0, "GROUP", "only the hosts of this group")                             \
    X(STATE_DIR, "state-dir", 0, "DIR", "the state directory of the agent [as in decree.conf]")    \
    X(MAX_FAILURES, "max-failures", 0, "N",                                                        \
        "write the version even if N hosts, or N%, fail after the canaries [0]")                   \
    X(REVERT_ON_REFUSAL, "revert-on-refusal", 0, NULL,                                             \
        "roll back if a host refuses the version after the commit")                                \
    X(KEEP_FILES, "keep-files", 0, NULL,                                                           \
        "leave the files of removed and moved sections on the hosts")                              \
    X(ONLY_VERSION, "only", 0, "VERSION", "undo this version alone, and keep all later versions")  \
    X(KEEP_SECRETS, "keep-secrets", 0, NULL, "leave all secrets as they are now")                  \
    X(BASE, "base", 0, "VERSION", "you have seen this version, and may undo its work")             \
    X(RESTORE_SIGNER, "restore-signer", 0, "NAME",                                                 \
        "let removed keys sign again; commas separate names")                                      \
    X(FORCE, "force", 0, NULL, "write it although the pinned hosts of a signed site ignore it")    \
    X(RENDERED, "rendered", 0, NULL, "compare the files of the hosts, without a cluster")          \
    X(REMOVE_FILES, "remove-files", 0, NULL,                                                       \
        "remove the files of deleted and switched-off sections, despite remove_files = no")        \
    X(SECRETS_FROM, "secrets", 0, "PATH",                                                          \
        "secret values: YAML, a directory, or - for standard input")                               \
    X(MESSAGE, "message", 'm', "TEXT", "a line for decree site log, such as a commit")             \
    X(REPAIR, "repair", 0, NULL, "overwrite the files that were edited by hand on a host")         \
    X(SHOW_DIFF, "diff", 0, NULL,                                                                  \
        "first run the checks on the hosts, as root, and show the changed lines")                  \
    X(SHOW_SECRETS, "with-secrets", 0, NULL,                                                       \
        "let --diff show hand-made files that are not world-readable")                             \
    X(NO_WARNINGS, "strict", 0, NULL, "exit with 1 if there is a warning")                         \
    X(SURVEY, "survey", 0, NULL, "internal: decree adopt runs this on the host")                   \
    X(FOR_GROUP, "group", 0, "NAME", "the group of these hosts [their own, or web]")               \
    X(AS_JOBS, "jobs", 0, NULL, "turn the lines of a crontab into jobs")                           \
    X(HOST_NAME, "host", 0, "NAME", "the host whose files are rendered")                           \
    X(ITS_GROUPS, "group", 0, "GROUPS", "its groups, in their order: web,common")                  \
    X(ITS_ADDRESS, "address", 0, "ADDRESS", "its address, for hostAddress")                        \
    X(ITS_LABELS, "labels", 0, "LABELS", "its labels, for hostLabel: zone=a,rack=7")               \
    X(HOSTS_FROM, "hosts", 0, "FILE", "the output of decree hosts -o json, for groupHosts")        \
    X(OUT, "out", 0, "DIR", "write the files into this new or empty directory")                    \
    X(WAIT_HOSTS, "wait", 0, NULL,                                                                 \
        "wait until the hosts have the change; exit with 6 if refused, 7 on timeout")              \
    X(WAIT_TIMEOUT, "wait-timeout", 0, "DURATION",                                                 \
        "how long to wait for the hosts after the commit [5m]")                                    \
    X(STRICT, "strict", 0, NULL, "wait for silent and broken hosts too")                           \
    X(WITH_SECRETS, "with-secrets", 0, NULL, "include secret keys, with their values unmasked")    \
    X(OF_PLAN, "plan", 0, NULL, "show the failed check of the last plan")                          \
    X(IN_PARTS, "in-parts", 0, NULL,                                                               \
        "allow several transactions if the changes do not fit into one")                           \
    X(FROM_ETCD, "from-etcd", 0, "URL|FILE", "read a running etcd, or a snapshot of etcd")         \
    X(FROM_ZOOKEEPER, "from-zookeeper", 0, "HOST:PORT", "read a running ZooKeeper")                \
    X(ZOOKEEPER_USER, "zookeeper-user", 0, "NAME[:PASSWORD]", "your digest login at ZooKeeper")    \
    X(FROM_CONSUL, "from-consul", 0, "URL|FILE", "read a running Consul, or consul kv export")     \
    X(KEEP_REVISION, "keep-revision", 0, NULL, "do not raise the revision above that of etcd")     \
    X(ETCD_CACERT, "etcd-cacert", 0, "FILE", "CAs of etcd [the CAs of this host]")                 \
    X(ETCD_CERT, "etcd-cert", 0, "FILE", "your certificate for etcd")                              \
    X(ETCD_KEY, "etcd-key", 0, "FILE", "its key")                                                  \
    X(ETCD_USER, "etcd-user", 0, "NAME:PASSWORD",                                                  \
        "your user in etcd; without a password decree asks")                                       \
    X(TO_REV, "to-rev", 0, "REVISION", "the revision of the new side [now]")                       \
    X(TO_FILE, "file", 0, "PATH", "the new side: a value, or with --prefix a tree as for import")  \
    X(START_REV, "rev", 0, "REVISION", "begin with the changes at this revision")                  \
    X(KEYS, "keys", 0, NULL, "list the keys bound to the lease")                                   \
    X(ONCE, "once", 0, NULL, "renew once instead of going on until Ctrl-C")                        \
    X(HOLDERS, "holders", 'n', "N", "how many may hold the lock at a time [1]")                    \
    X(LOCK_WAIT, "wait", 0, "DURATION", "give up after this time; 0 does not wait [no limit]")     \
    X(LOCK_TTL, "ttl", 0, "DURATION", "how long a dead holder keeps the lock [30s; a group: 10m]") \
    X(GROUP, "group", 0, "NAME", "a lock of this host, which outlives decree and a reboot")        \
    X(RELEASE, "release", 0, NULL, "give the lock of the group back, if the command succeeds")     \
    X(EVERY, "every", 0, "DURATION", "the length of a slot, like 5m or 24h")                       \
    X(ON, "on", 0, "CALENDAR", "the due times, like 'Mon..Fri 03:30 Europe/Berlin'")               \
    X(RETRIES, "retries", 0, "N", "repeat a failed run up to N times, after growing pauses [0]")   \
    X(RUN_DIR, "dir", 0, "DIR", "run the command in this directory; ~ is the home of its user")    \
    X(RUN_NOW, "run", 0, NULL, "run the job now on this host, through its unit")                   \
    X(RUN_AS, "as", 0, "USER", "run the command as this user of the host")                         \
    X(AGAIN, "again", 0, NULL, "run the command now, also if it is not due")                       \
    X(REPORT_OUTPUT, "report-output", 0, NULL, "store the end of a failed run's output")           \
    X(MAX_MISSED, "max-missed", 0, "N",                                                            \
        "slots without a result until decree jobs fails; 0: never [5]")                            \
    X(IDENTITY, "identity", 'i', "FILE", "the private key of age or SSH for an encrypted backup")  \
    X(DATA_DIR, "data-dir", 0, "DIR", "the data directory of the member [as in decree.conf]")      \
    X(REPLACE_STORE, "yes", 'y', NULL,                                                             \
        "set the data of this host's store aside, also if it is in use")                           \
    X(PORT, "port", 0, "PORT", "the port of the instance")                                         \
    X(ADDRESS, "address", 0, "ADDRESS", "where other hosts reach it [an address of this host]")    \
    X(TAGS, "tags", 0, "TAGS", "words for choosing among instances: primary,eu")                   \
    X(HEALTH_CHECK, "check", 0, "CHECK", "tcp, a path as /health, or a URL [always passing]")      \
    X(INTERVAL, "interval", 0, "DURATION", "the time between two checks [2s]")                     \
    X(NODE, "node", 0, "NAME", "this host in the catalog [the name of its agent, or its own]")     \
    X(PEER_URLS, "peer-urls", 0, "URLS",                                                           \
        "where the other members reach it: http://HOST:2380, several with commas")                 \
    X(LEARNER, "learner", 0, NULL, "as a learner, without a vote until it is promoted")            \
    X(NAME, "name", 0, "NAME", "name of the new member [the name of OLD]")                         \
    X(STATE, "state", 0, "STATES", "only hosts in these states: refused,silent")                   \
    X(GONE_STATE, "state", 0, "STATE", "silent: all hosts without a living agent")                 \
    X(HOST_USER, "for", 0, "USER", "the user of the host's agent, if decree cannot find it")       \
    X(NO_PASSWORD, "no-password", 0, NULL, "the user logs in by certificate only")                 \
    X(AGENT, "agent", 0, NULL, "for hosts that run only the agent [for members]")                  \
    X(RELAY, "relay", 0, NULL, "a relay: it serves the hosts of a location, and never votes")      \
    X(VIA, "via", 0, "RELAYS", "the agents prefer these relays: fra1,fra2")                        \
    X(HOST_GROUPS, "group", 0, "GROUPS", "the hosts join these groups, in this order: web,lb")     \
    X(READ, "read", 0, "PREFIXES", "the agents or the program may read these keys: /web,/lb")      \
    X(MAY_ANNOUNCE, "announce", 0, "SERVICES", "the hosts may announce these: web,api or '*'")     \
    X(WRITE, "write", 0, "PREFIXES", "the program may read and write these keys")                  \
    X(FORGET_AFTER, "forget-after", 0, "DURATION",                                                 \
        "with --agent: forget and revoke a host that is silent for so long [never]")               \
    X(FOR, "for", 0, "USER", "for a person or a program: a certificate of this user")              \
    X(PRINT_LOGIN, "print", 0, NULL, "print the login as a value for DECREE_LOGIN; keep nothing")  \
    X(USER_ROLES, "role", 0, "ROLE", "with --for: create the user if needed, and grant this role") \
    X(NETWORK, "network", 0, "CIDR", "new members listen only in this network, and on loopback")   \
    X(TARBALL, "tarball", 0, "FILE", "a tarball of this release, for hosts of its architecture")   \
    X(SITE, "site", 0, "DIR", "with --group: pin the hosts to the signers of this site")           \
    X(PRINT_VALUE, "print", 0, NULL, "with --for: print a value for DECREE_LOGIN, and no token")   \
    X(TTL, "ttl", 0, "DURATION", "how long the token is valid [1h]")                               \
    X(WAIT, "wait", 0, "DURATION", "how long to wait for the new member [10m]")

enum flag_id {
#define X(id, ...) FLAG_##id,
    FLAGS(X)
#undef X
        FLAG_END_,
};

/* Written as {FLAG(PREFIX), FLAG(REV)}. */
typedef struct {
    bool has[FLAG_END_];
} flag_set;
#define FLAG(id) .has[FLAG_##id] = true

struct flag_def {
    const char *name;
    char letter;
    const char *value;
    const char *help;
};
extern const struct flag_def flag_defs[FLAG_END_];
extern const flag_set global_flags; /* of every command */

enum output_format { OUTPUT_AUTO, OUTPUT_SIMPLE, OUTPUT_TABLE, OUTPUT_JSON };

/* A parsed command line. All pointers are into argv or static. */
struct args {
    flag_set flags;                /* which were given */
    const char *values[FLAG_END_]; /* of those that take a value */
    char **words; /* words without flags, and without the words of the command's name */
    int n_words;
    char **rest; /* words after "--", NULL-ended, for COMMAND_TAKES_REST; else NULL */
    int n_rest;
};

static inline bool args_has(const struct args *a, enum flag_id id)
{
    return a->flags.has[id];
}

bool args_has_any(const struct args *a, flag_set flags);

struct rpc;

/* Has the command the login of this host? The advice after a failure depends on it. */
enum cli_standing {
    CLI_OTHER,
    CLI_OF_MEMBER,
    CLI_OF_AGENT,
    CLI_OF_VARIABLE,
    CLI_OF_LOGIN, /* a kept login has given the endpoints */
    CLI_SHUT_OUT, /* the host has a login, but this user cannot read it */
};

/* The context of each command. */
struct cli {
    char *last_line; /* owned, or NULL; follows all errors and advice on standard error */
    struct rpc *rpc;
    const char *endpoints; /* as given, or the default */
    bool endpoints_given;
    const char *cluster; /* of --to or its variable; or NULL */
    char *name;          /* owned; of the cluster, if --to has named a member */
    bool acts_as_host;   /* it needs the login of this host, whatever other login the user has */
    bool is_offline;     /* the command needs no store, and so no ssh */
    char *guess;         /* owned; the cluster, if it is one of several and nobody has named it */
    struct tls_files tls;
    struct this_host *host; /* owned; `endpoints` and `tls` may point here */
    enum cli_standing standing;
    struct credentials credentials; /* of a login or of this host's agent; `tls` may point here */
    char *token;                    /* owned; of the login, or NULL */
    bool has_host_login;            /* no other login replaces the login in decree.conf */
    const char *password_file; /* of this host's agent, if the command has read it; in `host` */
    uint64_t timeout_ms; /* of --timeout; 0 = not given, each command has a default of its own */
    enum output_format format;
    bool terminal; /* standard output is one */
};

enum {
    COMMAND_TAKES_REST = 1,   /* the words after "--" go to args.rest */
    COMMAND_RAW = 2,          /* all words after the command are handed over unread */
    COMMAND_KEY_OPTIONAL = 4, /* a flag such as --prefix may stand for the first argument */
    COMMAND_NEEDS_SITE = 16,  /* its argument has a default, which must exist (site_place.h) */
    COMMAND_TAKES_SECRET = 8, /* an unknown flag may be a secret value: errors do not repeat it */
    COMMAND_MULTIPLEXES = 32, /* it has several requests under way, which share a connection */
};

/* Describes a command which is a single call of the store. -o json prints the reply instead of
 * `says` and `print`. */
struct command_call {
    enum v3_kind kind;
    const char *path;
    const char *fields[2]; /* of the request: the arguments are their values */
    const char *says;      /* NULL, or a text in which $1 and $2 stand for the arguments */
    void (*print)(const struct cli *cli, const json_t *reply); /* after `says`; may be NULL */
};

/* Replaces the help of a flag that does more in a command than its row says. */
struct flag_text {
    enum flag_id id;
    const char *help;
};
#define FLAG_TEXTS(...) ((const struct flag_text[]){__VA_ARGS__, {.help = NULL}})
#define DRY_RUN_ON_HOSTS                                                                           \
    {                                                                                              \
        FLAG_DRY_RUN, "change no file; the hosts still run the checks, as root"                    \
    }

struct command {
    const char *name; /* "lease grant" */
    /* "KEY [RANGE_END]" asks for one or two arguments; counting ends at a flag or "<". NULL: no
     * arguments. */
    const char *usage;
    const char *summary; /* one line, for the list of commands */
    const char *details; /* more for its own help, each line ended by a newline; or NULL */
    flag_set flags;
    flag_set unlisted_flags; /* a part of `flags`: they work, but the help leaves them out */
    const struct flag_text *flag_texts; /* FLAG_TEXTS(…), or NULL */
    int traits;                         /* COMMAND_… */
    /* Returns the exit code, after it has printed all output and errors. */
    int (*run)(struct cli *cli, const struct args *args);
    struct command_call call; /* if run is NULL */
};

/* The flags of a command, with the global flags. */
flag_set command_flags(const struct command *command);
/* Says what the flag does in this command, which may be NULL. */
const char *command_flag_help(const struct command *command, enum flag_id id);
/* Reads words as flags and arguments of a command: for the lines of a txn. */
int command_args_parse(
    const struct command *command, int n, char **words, struct args *ret, struct err *reterr);
/* Takes the flag words[*i], with its value if it has one. *i stays at the last word taken. */
int flag_take(const struct command *command, flag_set allowed, int n, char **words, int *i,
    struct args *a, struct err *reterr);

/* Reads a whole number and nothing else. Returns 0 or -EINVAL. */
int number_parse(const char *text, int base, int64_t *ret);
/* Values of flags as numbers; -EINVAL with a text naming the flag. Absent flags leave *ret alone.
 */
int args_int64(const struct args *a, enum flag_id id, int64_t *ret, struct err *reterr);
int args_duration(const struct args *a, enum flag_id id, uint64_t *ret_ms, struct err *reterr);
int args_duration_within(const struct args *a, enum flag_id id, const struct duration_rule *rule,
    uint64_t *ret_ms, struct err *reterr);
/* A lease id as people write it: hexadecimal, not 0. */
int lease_id_parse(const char *text, int64_t *ret, struct err *reterr);
int revision_parse(const char *text, int64_t *ret, struct err *reterr);

#endif
