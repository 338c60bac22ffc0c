/* systemd refuses to start a unit more than StartLimitBurst times in StartLimitIntervalSec, and
 * does not tell how many starts are left. A refused restart leaves the unit stopped. So:
 *
 * - A running unit is restarted only when its share of the interval has passed. One start of each
 *   interval stays free for the way back to the previous files.
 * - A unit that crashes with new files may use up its starts by itself. The start with the previous
 *   files is then repeated until the interval is over. The counter is never reset. */
#include "unit_job.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <uv.h>

#include "argv.h"
#include "buf.h"
#include "manager.h"

#define PREFIX "systemd:"
#define UNIT MANAGER_NAME ".Unit"
#define SERVICE MANAGER_NAME ".Service"

enum {
    STEADY_MS = 1000,            /* most programs with a wrong file end sooner after their start */
    WAIT_MAX_MS = 5 * 60 * 1000, /* for a start limit; later changes wait meanwhile */
    JOURNAL_DELAY_MS = 100,      /* journald stores the last lines of a program a moment later */
    TRIES_PER_INTERVAL = 10,
    UNIT_NAME_MAX = 240,
};

static const struct verb {
    const char *word;
    const char *method; /* NULL: only asks */
    bool reloads, restarts;
    /* A stopped unit is left alone. Unlike with systemctl, a failed unit is started: the new files
     * may be the cause, and the previous files must bring it back. */
    bool spares_stopped;
} verbs[] = {
    {PREFIX "reload", "ReloadUnit", .reloads = true},
    {PREFIX "restart", "RestartUnit", .restarts = true},
    {PREFIX "reload-or-restart", "ReloadOrRestartUnit", .reloads = true, .restarts = true},
    {PREFIX "try-restart", "RestartUnit", .restarts = true, .spares_stopped = true},
    {PREFIX "try-reload-or-restart", "ReloadOrRestartUnit", .reloads = true, .restarts = true,
        .spares_stopped = true},
    {PREFIX "is-active", .method = NULL},
    {PREFIX "is-active-or-stopped", .spares_stopped = true},
};

/* ---- the command line ---- */

static const struct verb *verb_of(const char *word)
{
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
        if (strcmp(word, verbs[i].word) == 0) {
            return &verbs[i];
        }
    }
    return NULL;
}

bool unit_job_is_named(const char *text)
{
    return strncmp(text, PREFIX, strlen(PREFIX)) == 0;
}

bool unit_job_is_unit_name(const char *name)
{
    size_t len =
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@");

    return len > 0 && len <= UNIT_NAME_MAX && name[len] == '\0';
}

int unit_job_check(char *const *words, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf known = {0};

    if (verb_of(words[0]) == NULL) {
        for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
            strbuf_printf(&known, "%s%s", i > 0 ? ", " : "", verbs[i].word + strlen(PREFIX));
        }
        return err_set(reterr, -EINVAL, "unknown command '%s'; " PREFIX " knows %s", words[0],
            strbuf_cstr(&known));
    }
    if (words[1] == NULL || words[2] != NULL || !unit_job_is_unit_name(words[1])) {
        return err_set(
            reterr, -EINVAL, "%s takes the name of one unit, such as nginx.service", words[0]);
    }
    return 0;
}

char **unit_job_verification(char *const *words)
{
    char **ret = xcalloc(3, sizeof(*ret));

    ret[0] = xstrdup(
        verb_of(words[0])->spares_stopped ? PREFIX "is-active-or-stopped" : PREFIX "is-active");
    ret[1] = xstrdup(words[1]);
    return ret;
}

char **unit_job_restart(char *const *words)
{
    char **ret = xcalloc(3, sizeof(*ret));

    ret[0] = xstrdup(verb_of(words[0])->spares_stopped ? PREFIX "try-restart" : PREFIX "restart");
    ret[1] = xstrdup(words[1]);
    return ret;
}

bool unit_job_only_asks(char *const *words)
{
    const struct verb *verb = verb_of(words[0]);

    return verb != NULL && verb->method == NULL;
}

/* ---- the unit ---- */

struct job {
    sd_bus *bus;
    const struct verb *verb;
    char *unit, *unit_path; /* owned */
    const char *path;       /* of the job, while it runs */
    char *result;           /* owned; NULL while the job runs */
};

/* The caller's. Empty if the unit has no such property: it need not be a service. */
static char *text_of(const struct job *j, const char *interface, const char *name)
{
    char *text = NULL;
    int rc = sd_bus_get_property_string(
        j->bus, MANAGER_NAME, j->unit_path, interface, name, NULL, &text);

    if (rc < 0 && strcmp(interface, UNIT) == 0) {
        manager_give_up("cannot read the state of %s: %s", j->unit, strerror(-rc));
    }
    return rc >= 0 ? text : xstrdup("");
}

static bool has(const struct job *j, const char *interface, const char *name, const char *value)
{
    _cleanup_free_ char *text = text_of(j, interface, name);

    return strcmp(text, value) == 0;
}

/* type: D-Bus's letter for a boolean, or for a number of 32 or 64 bits. 0 after an error. */
static uint64_t number_of(const struct job *j, const char *interface, const char *name, char type)
{
    uint64_t wide = 0;
    uint32_t narrow = 0;

    (void)sd_bus_get_property_trivial(j->bus, MANAGER_NAME, j->unit_path, interface, name, NULL,
        type, type == 't' ? (void *)&wide : (void *)&narrow);
    return wide + narrow;
}

static bool is_active(const struct job *j)
{
    _cleanup_free_ char *state = text_of(j, UNIT, "ActiveState");

    return strcmp(state, "active") == 0 || strcmp(state, "reloading") == 0;
}

static uint64_t active_since_us(const struct job *j)
{
    return number_of(j, UNIT, "ActiveEnterTimestampMonotonic", 't');
}

/* Each start that systemd allows gives the unit a new id. Returns a part of the id. */
static uint64_t invocation(const struct job *j)
{
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const void *bytes;
    size_t len = 0;
    uint64_t id = 0;

    if (sd_bus_get_property(
            j->bus, MANAGER_NAME, j->unit_path, UNIT, "InvocationID", NULL, &reply, "ay") >= 0 &&
        sd_bus_message_read_array(reply, 'y', &bytes, &len) >= 0 && len >= sizeof(id)) {
        memcpy(&id, bytes, sizeof(id));
    }
    return id;
}

static void wait_for_age(const struct job *j, uint64_t ms)
{
    uint64_t since_us = active_since_us(j), age_ms = (uv_hrtime() / 1000 - since_us) / 1000;

    if (age_ms < ms) {
        uv_sleep((unsigned)(ms - age_ms));
    }
}

static void print_state(const struct job *j)
{
    bool runs = is_active(j);
    _cleanup_free_ char *result = text_of(j, SERVICE, runs ? "ReloadResult" : "Result");
    _cleanup_free_ char *state = text_of(j, UNIT, "SubState");
    uint64_t status = number_of(j, SERVICE, "ExecMainStatus", 'i');

    (void)fputs(state, stderr);
    if (result[0] != '\0' && strcmp(result, "success") != 0) {
        (void)fprintf(stderr, ", result %s", result);
    }
    if (!runs && status != 0) {
        (void)fprintf(stderr, ", %s %" PRIu64,
            number_of(j, SERVICE, "ExecMainCode", 'i') == CLD_EXITED ? "status" : "signal", status);
    }
}

static _noreturn_ void fail(const struct job *j, const char *what)
{
    (void)fprintf(stderr, "%s: %s; the unit is ", j->unit, what);
    print_state(j);
    (void)fprintf(stderr, "; see journalctl -u %s", j->unit);
    _exit(1);
}

static _noreturn_ void report(const struct job *j, char *const *options)
{
    char **argv = NULL;
    size_t n = 0;

    (void)fprintf(stderr, "%s is now ", j->unit);
    print_state(j);
    (void)fputs(
        is_active(j) ? ". It may have its own log besides this journal:\n" : ". Its journal:\n",
        stderr);
    LIST_ADD(argv, n) = xstrdup("journalctl");
    LIST_ADD(argv, n) = xasprintf("--unit=%s", j->unit);
    for (; *options != NULL; options++) {
        LIST_ADD(argv, n) = *options;
    }
    LIST_ADD(argv, n) = NULL;
    uv_sleep(JOURNAL_DELAY_MS);
    (void)execvp(argv[0], argv);
    (void)fprintf(stderr, "cannot run journalctl: %s\n", strerror(errno));
    _exit(1);
}

static void verify(const struct job *j)
{
    uint64_t since_us = active_since_us(j);

    if (has(j, SERVICE, "Type", "oneshot") && has(j, UNIT, "ActiveState", "inactive")) {
        return; /* it has done its work */
    }
    wait_for_age(j, STEADY_MS);
    if (!is_active(j) || active_since_us(j) != since_us) {
        fail(j, "does not stay active");
    }
}

/* ---- the job ---- */

static int on_job_removed(sd_bus_message *m, void *data, sd_bus_error *error _unused_)
{
    struct job *j = data;
    const char *path, *result;

    if (sd_bus_message_read(m, "uoss", NULL, &path, NULL, &result) >= 0 && j->result == NULL &&
        strcmp(path, j->path) == 0) {
        j->result = xstrdup(result);
    }
    return 0;
}

static void run_once(struct job *j)
{
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    int rc = sd_bus_call_method(j->bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        j->verb->method, &error, &reply, "ss", j->unit, "replace");

    if (rc < 0) {
        manager_give_up("%s", error.message);
    }
    free(TAKE_PTR(j->result));
    rc = sd_bus_message_read(reply, "o", &j->path);
    while (rc >= 0 && j->result == NULL) {
        rc = sd_bus_process(j->bus, NULL);
        rc = rc == 0 ? sd_bus_wait(j->bus, UINT64_MAX) : rc;
    }
    if (rc < 0) {
        manager_give_up("lost the job for %s: %s", j->unit, strerror(-rc));
    }
}

static void run_within_limit(struct job *j)
{
    uint64_t interval_ms = number_of(j, UNIT, "StartLimitIntervalUSec", 't') / 1000;
    uint64_t burst = number_of(j, UNIT, "StartLimitBurst", 'u');
    bool runs = is_active(j);

    if (!j->verb->restarts || interval_ms == 0 || burst == 0 ||
        (runs && j->verb->reloads && number_of(j, UNIT, "CanReload", 'b') != 0)) {
        run_once(j);
        return;
    }
    if (runs) {
        wait_for_age(j, MIN(interval_ms / (burst > 1 ? burst - 1 : 1), (uint64_t)WAIT_MAX_MS));
    }
    for (int i = 0; i <= TRIES_PER_INTERVAL; i++) {
        uint64_t before = invocation(j);

        /* The unit's Result does not show a refusal after an earlier failure. */
        run_once(j);
        if (strcmp(j->result, "failed") != 0 || invocation(j) != before) {
            return;
        }
        uv_sleep((unsigned)MIN(interval_ms, (uint64_t)WAIT_MAX_MS) / TRIES_PER_INTERVAL);
    }
    manager_give_up(
        "%s has reached its start limit: run systemctl reset-failed %s", j->unit, j->unit);
}

static void run(struct job *j)
{
    /* On a bus, strangers can send signals too. */
    int rc = sd_bus_match_signal(j->bus, NULL, sd_bus_is_bus_client(j->bus) ? MANAGER_NAME : NULL,
        MANAGER_PATH, MANAGER_INTERFACE, "JobRemoved", on_job_removed, j);

    if (rc < 0) {
        manager_give_up("cannot follow jobs: %s", strerror(-rc));
    }
    run_within_limit(j);
    if (strcmp(j->result, "invalid") == 0) {
        manager_give_up("%s is not active, and cannot reload: start it, or use " PREFIX
                        "reload-or-restart",
            j->unit);
    }
    if (strcmp(j->result, "canceled") == 0) {
        manager_give_up("another job has replaced the job for %s", j->unit);
    }
    if (strcmp(j->result, "done") != 0) {
        fail(j, xasprintf("the job ended as '%s'", j->result));
    }
}

/* A rename sets the ctime. A ctime from the future would cause a reload for each job. */
static bool has_moved_since(const char *path, uint64_t time_us)
{
    struct stat st;

    return time_us != 0 && lstat(path, &st) == 0 && st.st_ctim.tv_sec <= time(NULL) + 1 &&
        (uint64_t)st.st_ctim.tv_sec * 1000000 + (uint64_t)st.st_ctim.tv_nsec / 1000 > time_us;
}

/* NeedDaemonReload misses three changes (unit_need_daemon_reload in systemd's src/core/unit.c): a
 * symbolic link to an older file, a drop-in beside a drop-in from the future, and the drop-ins of a
 * unit with a bad setting. */
static bool has_changed(const struct job *j)
{
    _cleanup_free_ char *fragment = text_of(j, UNIT, "FragmentPath");
    char **drop_ins = NULL;
    uint64_t loaded_us = 0;
    bool ret;

    (void)sd_bus_get_property_trivial(j->bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        "UnitsLoadTimestamp", NULL, 't', &loaded_us);
    (void)sd_bus_get_property_strv(
        j->bus, MANAGER_NAME, j->unit_path, UNIT, "DropInPaths", NULL, &drop_ins);
    ret = has_moved_since(fragment, loaded_us);
    for (char **path = drop_ins; path != NULL && *path != NULL; path++) {
        ret = ret || has_moved_since(*path, loaded_us);
    }
    argv_free(drop_ins);
    return ret || number_of(j, UNIT, "NeedDaemonReload", 'b') != 0 ||
        has(j, UNIT, "LoadState", "bad-setting");
}

/* The new files may be the unit or its drop-ins. A job would succeed with their old contents. */
static void load_changed_unit(const struct job *j)
{
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;

    if (has_changed(j) &&
        sd_bus_call_method(j->bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "Reload", &error,
            NULL, "") < 0) {
        manager_give_up(
            "%s has changed, and needs systemctl daemon-reload: %s", j->unit, error.message);
    }
    if (has(j, UNIT, "LoadState", "bad-setting")) {
        fail(j, "the unit has a bad setting");
    }
}

/* php8.2-fpm means php8.2-fpm.service, as for systemctl. */
char *unit_job_full_name(const char *name)
{
    static const char *const kinds[] = {".service", ".socket", ".target", ".timer", ".path",
        ".mount", ".automount", ".swap", ".slice"};
    const char *dot = strrchr(name, '.');

    for (size_t i = 0; dot != NULL && i < ARRAY_SIZE(kinds); i++) {
        if (strcmp(dot, kinds[i]) == 0) {
            return xstrdup(name);
        }
    }
    return xasprintf("%s.service", name);
}

void unit_job_main(char *const *words)
{
    struct job j = {.bus = manager_connect(), .verb = verb_of(words[0])};
    const bool reports = strcmp(words[0], UNIT_JOB_REPORT) == 0 && words[1] != NULL;
    struct err e = {0};

    if (!reports && unit_job_check(words, &e) < 0) {
        manager_give_up("%s", e.text);
    }
    j.unit = unit_job_full_name(words[1]);
    (void)sd_bus_path_encode(MANAGER_PATH "/unit", j.unit, &j.unit_path);
    if (reports) {
        report(&j, words + 2);
    }
    if (j.verb->method != NULL) {
        load_changed_unit(&j);
    }
    if (has(&j, UNIT, "LoadState", "not-found")) {
        manager_give_up("this host has no unit %s", j.unit);
    }
    if (j.verb->spares_stopped && has(&j, UNIT, "ActiveState", "inactive")) {
        (void)fputs(UNIT_JOB_STOPPED_TEXT, stderr);
        _exit(0);
    }
    if (j.verb->method != NULL) {
        run(&j);
    } else {
        verify(&j);
    }
    _exit(0);
}
