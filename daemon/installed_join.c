/* The host changes only after the cluster has accepted the token:
 *
 *     is the store unused or removed? --> get credentials, into DIR/next --> stop the units
 *       --> move the old files to DIR/replaced-XXXXXX, take the credentials, keep the flags
 *       --> start the units
 *
 * A host that has joined before asks first whether the token brings anything new (join_news.h).
 *
 * Nothing is deleted, since a client may write a key between the question and the stop. The token
 * is kept only while the name of an agent is taken. The store's user controls the data directory,
 * so a child of this user works there, and root follows none of its links. */
#include "installed_join.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "cert.h"
#include "file.h"
#include "join_flags.h"
#include "join_news.h"
#include "log.h"
#include "node_notes.h"
#include "offline.h"
#include "pin_file.h"
#include "privileges.h"
#include "promotion.h"
#include "secure.h"
#include "store_unused.h"
#include "wal_disk.h"

#define STORE_USER "decree"
#define STORE_UNIT "decreed.service"
#define AGENT_UNIT "decreed-agent.service"
#define SOCKET_UNIT "decreed.socket"
#define NEXT "next"
#define HAS_AN_AGENT "this host is a member of the token's cluster, and has an agent already"
#define SYSTEMCTL(reterr, ...)                                                                     \
    offline_run((const char *const[]){"systemctl", "--quiet", __VA_ARGS__, NULL}, reterr)

enum {
    PATIENCE_MS = 60 * 1000, /* for the cluster's data; the store itself waits without a limit */
};

/* The outcomes of a step of the store's user, and the exit codes of its process. */
enum {
    STEP_DONE,
    STEP_FAILED,
    STORE_OF_TOKEN,
    STORE_OF_OTHER_CLUSTER,
    STORE_OF_UNKNOWN_CLUSTER,
    MEMBER_LACKS_GROUP,
};

struct host {
    const struct options *o;
    struct join_flags flags;
    struct join_token token;
    bool is_member; /* afterwards */
    const char *data_dir, *state_dir;
    char *agent_name; /* owned; NULL unless the host has joined as an agent */
};

/* An error without a text is from a child, which has printed its reason. */
static void report(const struct err *e)
{
    if (e->text != NULL) {
        (void)fprintf(stderr, "decreed: %s\n", e->text);
    }
}

/* Before version 248, systemd does not name the main process of a unit. */
static bool is_process_of_unit(void)
{
    const char *pid = getenv("SYSTEMD_EXEC_PID");

    if (pid != NULL) {
        return strtol(pid, NULL, 10) == getpid();
    }
    return getenv("INVOCATION_ID") != NULL && getppid() == 1;
}

bool installed_join_is_meant(const struct options *o, char *const *argv)
{
    const struct join_flags f = {.o = o, .argv = argv};

    if (join_flags_have(&f, OPT_DATA_DIR) || join_flags_have(&f, OPT_STATE_DIR) ||
        join_flags_have(&f, OPT_CONFIG_FILE)) {
        return false;
    }
    return join_flags_have(&f, OPT_JOIN) && !is_process_of_unit() &&
        program_is_installed("sbin/decreed");
}

/* ---- directories ---- */

static int move(const char *from_dir, const char *name, const char *to_dir, struct err *reterr)
{
    _cleanup_free_ char *from = xasprintf("%s/%s", from_dir, name);
    _cleanup_free_ char *to = xasprintf("%s/%s", to_dir, name);
    int rc = rename(from, to) < 0 ? -errno : dir_sync_parent(to);

    rc = rc == 0 ? dir_sync_parent(from) : rc;
    return rc < 0 ? err_because(reterr, rc, "cannot move %s to %s", from, to) : 0;
}

/* Moves the files in `names`, which ends with NULL, out of the way. */
static int replace_files(
    const char *dir, const char *const *names, bool has_next, struct err *reterr)
{
    _cleanup_free_ char *aside = xasprintf("%s/replaced-XXXXXX", dir);
    _cleanup_free_ char *next = xasprintf("%s/" NEXT, dir);
    int rc = dir_make(dir, reterr);

    if (rc == 0 && mkdtemp(aside) == NULL) {
        return err_because(reterr, -errno, "cannot create a directory in %s", dir);
    }
    for (; rc == 0 && *names != NULL; names++) {
        rc = file_exists(dir, *names) ? move(dir, *names, aside, reterr) : 0;
    }
    rc = rc == 0 && has_next ? move(next, CREDENTIALS_DIR, dir, reterr) : rc;
    (void)rmdir(aside); /* if it is empty */
    (void)rmdir(next);
    return rc;
}

/* ---- the steps of the store's user ---- */

static int examine_store(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *cas = file_load(h->data_dir, CREDENTIALS_DIR "/" CREDENTIALS_ALL_CAS);
    _cleanup_free_ char *found = cert_find(cas != NULL ? cas : "", &h->token.ca);
    int rc = wal_disk_check(h->data_dir, reterr);

    /* Without this file the store would take the directories of later steps for foreign data. */
    if (rc == 0 && !file_exists(h->data_dir, "LOCK")) {
        rc = file_save(h->data_dir, "LOCK", BYTES_LITERAL(""), reterr);
    }
    return rc < 0                                     ? rc
        : file_exists(h->data_dir, NODE_REMOVED_FILE) ? STEP_DONE
        : found != NULL                               ? STORE_OF_TOKEN
        : rc == WAL_DISK_HAS_LOG                      ? STORE_OF_OTHER_CLUSTER
                                                      : STEP_DONE;
}

/* The same CA does not prove the same cluster: a restored cluster keeps the CA. */
static int ask_cluster(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *program = program_path("decreed-agent");
    int rc = offline_run(
        (const char *const[]){program, STORE_LISTED_WORD, h->token.endpoints, h->data_dir, NULL},
        reterr);

    return rc < 0                ? rc
        : rc == STORE_LISTED     ? STORE_OF_TOKEN
        : rc == STORE_NOT_LISTED ? STORE_OF_OTHER_CLUSTER
                                 : STORE_OF_UNKNOWN_CLUSTER;
}

/* Returns an enum join_news. The token goes through the environment, as for secure_enrol. */
static int ask_for_news(const struct host *h, const char *dir, struct err *reterr)
{
    _cleanup_free_ char *program = program_path("decreed-agent");
    int rc;

    (void)setenv(JOIN_VARIABLE, option_string(h->o, OPT_JOIN), 1);
    rc = offline_run((const char *const[]){program, JOIN_NEWS_WORD, dir, NULL}, reterr);
    (void)unsetenv(JOIN_VARIABLE);
    return rc;
}

static int ask_for_groups(const struct host *h, struct err *reterr)
{
    int rc = ask_for_news(h, h->data_dir, reterr);

    return rc < 0 ? rc : rc == JOIN_NEWS_SOME ? MEMBER_LACKS_GROUP : STEP_DONE;
}

/* The name of the replaced store does not count: all clones of a disk image have it. */
static const char *name_of(const struct host *h)
{
    bool is_named =
        option_is_set(h->o, OPT_NAME) && strcmp(option_origin(h->o, OPT_NAME), KEPT_NAME_FILE) != 0;

    if (h->agent_name != NULL) {
        return h->agent_name;
    }
    return is_named ? option_string(h->o, OPT_NAME) : address_host_name();
}

static int enrol_member(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *next = xasprintf("%s/" NEXT, h->data_dir);
    struct addresses a = {.agent.fd = -1};
    int rc = addresses_advertise(h->o, &a, reterr);

    rc = rc == 0 ? secure_enrol(h->o, next, name_of(h), &a.peer_urls, reterr) : rc;
    addresses_close(&a);
    return rc;
}

/* The log goes first: after a crash, the repeated command then finds no store to ask. */
static int replace_store(const struct host *h, struct err *reterr)
{
    static const char *const names[] = {"wal", "snap", "journal", "incarnation",
        "forced-new-cluster", "agent.sock", CREDENTIALS_DIR, NODE_REMOVED_FILE, NULL};

    return replace_files(h->data_dir, names, h->is_member, reterr);
}

/* Other processes of the store's user can take over a program that the child starts. They must not
 * find root's terminal, open files or environment there. */
static int leave_session(int out_fd, struct err *reterr)
{
    if (setsid() < 0 || chdir("/") < 0 || clearenv() != 0 || dup2(out_fd, STDOUT_FILENO) < 0 ||
        dup2(out_fd, STDERR_FILENO) < 0 || freopen("/dev/null", "r", stdin) == NULL) {
        return err_because(reterr, -errno, "cannot leave the session of root");
    }
    closefrom(STDERR_FILENO + 1);
    log_open();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* Ctrl-C reaches only the parent now */
    return 0;
}

static void show_output(int fd)
{
    for (unsigned char c; read(fd, &c, 1) == 1;) {
        (void)fputc(isprint(c) || c == '\n' ? c : '?', stderr);
    }
}

/* Returns the outcome of the step; or -ECANCELED without a text, since the child has printed it. */
static int as_store_user(
    const struct host *h, int (*step)(const struct host *h, struct err *reterr), struct err *reterr)
{
    int status, output[2] = {-1, -1};
    pid_t pid = pipe(output) == 0 ? fork() : -1;

    if (pid == 0) {
        int rc = leave_session(output[1], reterr);

        rc = rc == 0 ? privileges_drop(STORE_USER, h->data_dir, NULL, NULL, reterr) : rc;
        rc = rc == 0 ? step(h, reterr) : rc;
        if (rc < 0) {
            report(reterr);
        }
        _exit(rc < 0 ? STEP_FAILED : rc);
    }
    cleanup_close_(&output[1]);
    show_output(output[0]);
    cleanup_close_(&output[0]);
    if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status)) {
        return err_set(reterr, -ECHILD, "the process of the user " STORE_USER " has failed");
    }
    return WEXITSTATUS(status) == STEP_FAILED ? -ECANCELED : WEXITSTATUS(status);
}

/* ---- the steps of root ---- */

static int check_unused(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *program = program_path("decreed-agent");
    _cleanup_free_ char *path = option_agent_socket(h->o);

    if (path == NULL || SYSTEMCTL(NULL, "start", STORE_UNIT) != 0) {
        return err_set(reterr, -EBUSY,
            "the store of this host may have keys, and does not start: systemctl status decreed "
            "says "
            "why. Nothing was changed. To give up its data: " STORE_GIVE_UP,
            h->data_dir, h->data_dir);
    }
    return offline_run(
        (const char *const[]){program, STORE_UNUSED_WORD, path, h->data_dir, NULL}, reterr);
}

static int enrol_agent(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *next = xasprintf("%s/" NEXT, h->state_dir);
    _cleanup_free_ char *credentials = xasprintf("%s/" CREDENTIALS_DIR, next);
    _cleanup_free_ char *key = file_load(h->state_dir, CREDENTIALS_DIR "/" CREDENTIALS_KEY);
    _cleanup_free_ char *cert = file_load(h->state_dir, CREDENTIALS_DIR "/" CREDENTIALS_CERT);
    _cleanup_free_ char *user = xasprintf(JOIN_HOST_PREFIX "%s", name_of(h));
    struct cert_facts facts;
    bool is_own_key = key != NULL && (!cert_read(cert, &facts) || strcmp(facts.name, user) == 0);
    int rc = dir_make(h->state_dir, reterr);

    rc = rc == 0 ? dir_make(credentials, reterr) : rc;
    /* If the host has joined this cluster before, its name belongs to this key. The key of another
     * name may come from a disk image. */
    rc = rc == 0 && is_own_key ? file_save(credentials, CREDENTIALS_KEY, bytes_str(key), reterr)
                                : rc;
    return rc < 0 ? rc : secure_enrol(h->o, next, name_of(h), &(struct str_list){0}, reterr);
}

/* The cluster revokes the agent of a promoted host, so the agent takes its leave first. */
static int enrol_as_member(const struct host *h, struct err *reterr)
{
    bool is_promoted = h->o->agent_key != NULL;
    int rc = is_promoted ? SYSTEMCTL(reterr, "stop", AGENT_UNIT) : 0;

    rc = rc == 0 ? as_store_user(h, enrol_member, reterr) : rc;
    if (rc != 0 && is_promoted) {
        (void)SYSTEMCTL(NULL, "start", AGENT_UNIT);
    }
    return rc;
}

/* Takes the files in DIR/next. */
static int change_cluster(const struct host *h, struct err *reterr)
{
    static const char *const agent_files[] = {"mirror", "members", CREDENTIALS_DIR, NULL};
    int rc = SYSTEMCTL(reterr, "stop", AGENT_UNIT, SOCKET_UNIT, STORE_UNIT);

    rc = rc == 0 ? pin_file_take_token(h->state_dir, &h->token, name_of(h), reterr) : rc;
    /* After a crash, a store in the data directory must find options with which it can start. */
    rc = rc == 0 && h->is_member ? join_flags_save(&h->flags, reterr) : rc;
    rc = rc == 0 ? replace_files(h->state_dir, agent_files, !h->is_member, reterr) : rc;
    rc = rc == 0 ? as_store_user(h, replace_store, reterr) : rc;
    rc = rc == 0 && !h->is_member ? SYSTEMCTL(reterr, "disable", SOCKET_UNIT) : rc;
    return rc == 0 && !h->is_member ? join_flags_save(&h->flags, reterr) : rc;
}

/* The cluster has accepted the token, but not the name. The agent goes on with the join, also after
 * a reboot, so no script hangs here. */
static int leave_to_agent(const struct host *h, struct err *reterr)
{
    _cleanup_free_ char *dir = xasprintf("%s/" NEXT "/" CREDENTIALS_DIR, h->state_dir);
    int rc;

    err_clear(reterr);
    rc = file_save(dir, CREDENTIALS_PENDING, bytes_str(option_string(h->o, OPT_JOIN)), reterr);
    rc = rc == 0 ? change_cluster(h, reterr) : rc;
    rc = rc == 0 ? SYSTEMCTL(reterr, "enable", "--now", "--no-block", AGENT_UNIT) : rc;
    return rc != 0 ? rc
                   : err_set(reterr, -EADDRINUSE,
                         "this host has not joined yet. Its agent keeps trying until the name is "
                         "free, or the token expires");
}

/* The store removes the file CREDENTIALS_CLUSTER when it has its vote. */
static bool await_vote(const struct host *h)
{
    _cleanup_free_ char *dir = xasprintf("%s/" CREDENTIALS_DIR, h->data_dir);
    _cleanup_close_ int fd = inotify_init1(IN_CLOEXEC);
    struct pollfd p = {.fd = fd, .events = POLLIN};
    char events[sizeof(struct inotify_event) + NAME_MAX + 1];

    (void)inotify_add_watch(fd, dir, IN_DELETE);
    while (file_exists(dir, CREDENTIALS_CLUSTER) && poll(&p, 1, PATIENCE_MS) > 0 &&
        read(fd, events, sizeof(events)) > 0) {}
    return !file_exists(dir, CREDENTIALS_CLUSTER);
}

static int start_units(const struct host *h, struct err *reterr)
{
    if (!h->is_member) {
        return SYSTEMCTL(reterr, "enable", "--now", AGENT_UNIT);
    }
    (void)fputs("Waiting for the cluster's data. The members must reach the peer port (2380) of "
                "this host.\n"
                "After Ctrl-C the store goes on waiting.\n",
        stderr);
    if (SYSTEMCTL(NULL, "enable", "--now", STORE_UNIT, AGENT_UNIT) != 0 || !await_vote(h)) {
        return err_set(reterr, -EHOSTUNREACH,
            "this host is not ready yet: journalctl -u decreed -u decreed-agent says why. Members "
            "must reach each other's peer port (2380). Repeat this command to go on");
    }
    return 0;
}

static int finish(const struct host *h, struct err *reterr)
{
    int rc = start_units(h, reterr);

    if (rc == 0) {
        (void)printf("This host is %s of the cluster, also after a reboot. See: decree status\n",
            h->token.kind == JOIN_RELAY ? "a relay"
                : h->is_member          ? "a member"
                                        : "an agent");
    }
    return rc;
}

/* After a restore, the old members must not start: they would form a second cluster. */
static int join_again(const struct host *h, struct err *reterr)
{
    int rc;

    if (file_exists(h->data_dir, CREDENTIALS_DIR "/" CREDENTIALS_CLUSTER)) {
        return h->is_member ? finish(h, reterr) : err_set(reterr, -EEXIST, HAS_AN_AGENT);
    }
    rc = as_store_user(h, ask_cluster, reterr);
    if (rc < 0) {
        return rc;
    }
    if (rc == STORE_OF_OTHER_CLUSTER) {
        return err_set(reterr, -EEXIST,
            "this host has the data of a former member, as after a restore, and nothing was "
            "changed. Set the data aside, and repeat this command:\n    " STORE_GIVE_UP,
            h->data_dir, h->data_dir);
    }
    if (rc != STORE_OF_TOKEN && SYSTEMCTL(NULL, "is-active", STORE_UNIT) != 0) {
        return err_set(reterr, -EHOSTUNREACH,
            "this host has joined before, and its store stays stopped. Unless the cluster was "
            "restored from a backup since then, run: systemctl start decreed");
    }
    rc = rc == STORE_OF_TOKEN ? as_store_user(h, ask_for_groups, reterr) : 0;
    if (rc < 0) {
        return rc;
    }
    if (join_flags_change(&h->flags, OPT_SERVICES_FROM_STORE)) {
        (void)fprintf(stderr,
            "decreed: the options of a member stay. Set services-from-store in %s, and restart "
            "decreed-agent\n",
            option_config_file(h->o));
        rc = MEMBER_LACKS_GROUP;
    }
    if (rc == MEMBER_LACKS_GROUP && !h->is_member) {
        return err_set(reterr, -EEXIST, HAS_AN_AGENT);
    }
    (void)puts("This host has joined before, and keeps its data. See: decree status");
    return SYSTEMCTL(reterr, "enable", "--now", STORE_UNIT, AGENT_UNIT);
}

/* The token brings nothing new. Only a valid token lets the command change options. */
static int stay_agent(const struct host *h, enum join_news news, struct err *reterr)
{
    bool has_new_flags = join_flags_change_any(&h->flags);
    int rc;

    if (has_new_flags && news == JOIN_NEWS_NONE) {
        rc = join_flags_save(&h->flags, reterr);
        rc = rc == 0 ? SYSTEMCTL(reterr, "restart", AGENT_UNIT) : rc;
        return rc == 0 ? finish(h, reterr) : rc;
    }
    if (has_new_flags) {
        (void)fprintf(stderr,
            "decreed: the token has expired, so the new flags were not saved. Write them into %s, "
            "and restart decreed-agent\n",
            option_config_file(h->o));
    }
    (void)printf("This host has joined before, as %s. Nothing was changed. See: decree status\n",
        h->agent_name);
    return start_units(h, reterr);
}

static int join_as_agent(const struct host *h, struct err *reterr)
{
    int rc = enrol_agent(h, reterr);

    /* A host that works under another name must not lose its certificate. */
    if (rc == -EADDRINUSE && !file_exists(h->state_dir, CREDENTIALS_DIR "/" CREDENTIALS_CA)) {
        return leave_to_agent(h, reterr);
    }
    rc = rc == 0 ? change_cluster(h, reterr) : rc;
    return rc == 0 ? finish(h, reterr) : rc;
}

static int join_as_member(const struct host *h, struct err *reterr)
{
    int rc = enrol_as_member(h, reterr);

    rc = rc == 0 ? change_cluster(h, reterr) : rc;
    return rc == 0 ? finish(h, reterr) : rc;
}

static int join(const struct host *h, struct err *reterr)
{
    int rc = as_store_user(h, examine_store, reterr);

    if (rc == STORE_OF_TOKEN) {
        return join_again(h, reterr);
    }
    if (rc == STEP_DONE && !h->is_member && h->agent_name != NULL) {
        int news = ask_for_news(h, h->state_dir, NULL);

        if (news == JOIN_NEWS_NONE || news == JOIN_NEWS_EXPIRED) {
            return stay_agent(h, (enum join_news)news, reterr);
        }
    }
    rc = rc == STORE_OF_OTHER_CLUSTER ? check_unused(h, reterr) : rc;
    if (rc != 0) {
        return rc;
    }
    return h->is_member ? join_as_member(h, reterr) : join_as_agent(h, reterr);
}

int installed_join_main(struct options *o, char *const *argv)
{
    struct host h = {.o = o,
        .data_dir =
            option_is_set(o, OPT_DATA_DIR) ? option_string(o, OPT_DATA_DIR) : DATA_DIR_DEFAULT,
        .state_dir = option_is_set(o, OPT_STATE_DIR) ? option_string(o, OPT_STATE_DIR)
                                                     : DATA_DIR_DEFAULT "-agent"};
    _cleanup_err_ struct err e = {0};
    int rc;

    log_set_level(LOG_LEVEL_WARN);
    (void)join_token_parse(option_string(o, OPT_JOIN), &h.token, NULL);
    h.is_member = join_kind_has_store(h.token.kind);
    h.flags = (struct join_flags){o, argv, h.is_member};
    promotion_prepare(o, h.state_dir);
    h.agent_name = !h.is_member || o->agent_key != NULL ? promotion_agent_name(o, h.state_dir) : NULL;
    rc = geteuid() == 0
        ? join(&h, &e)
        : err_set(&e, -EPERM, "only root can let this host join: run the command with sudo");
    join_token_deinit(&h.token);
    free(h.agent_name);
    report(&e);
    return rc == 0 ? 0 : EXIT_USAGE;
}
