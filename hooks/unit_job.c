/* systemd refuses to start a unit more than StartLimitBurst times in StartLimitIntervalSec, and a
 * refused restart leaves the unit stopped. A unit that crashes with new files uses up its starts by
 * itself. So each start resets the counter first, and a rollback never waits. */
#include "unit_job.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <uv.h>

#include "argv.h"
#include "buf.h"
#include "unit_bus.h"

#define PREFIX "systemd:"
#define UNIT_OPTION "--unit="

enum {
    JOURNAL_DELAY_MS = 100, /* journald stores the last lines of a program a moment later */
    UNIT_NAME_MAX = 240,
};

static const struct verb {
    const char *word;
    const char *method; /* NULL: only asks */
    bool restarts;
    /* A stopped unit is left alone. Unlike with systemctl, a failed unit is started: the new files
     * may be the cause, and the previous files must bring it back. */
    bool spares_stopped;
} verbs[] = {
    {PREFIX "reload", "ReloadUnit", .restarts = false},
    {PREFIX "restart", "RestartUnit", .restarts = true},
    {PREFIX "reload-or-restart", "ReloadOrRestartUnit", .restarts = true},
    {PREFIX "try-restart", "RestartUnit", .restarts = true, .spares_stopped = true},
    {PREFIX "try-reload-or-restart", "ReloadOrRestartUnit", .restarts = true,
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

char *unit_job_stopped_unit(const char *line)
{
    const char *blank = strchr(line, ' ');

    if (blank == nullptr || strcmp(blank + 1, UNIT_STAYS_STOPPED_TEXT) != 0) {
        return nullptr;
    }
    return xstrndup(line, (size_t)(blank - line));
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

/* ---- the helper ---- */

/* The entries of --unit, but with UNIT= from all processes of root. A child of systemd logs why it
 * cannot execute a command, and may be gone before journald has looked up its unit. */
static void add_matches(struct str_list *argv, const char *unit)
{
    static const char *const fields_of_root[] = {"UNIT", "OBJECT_SYSTEMD_UNIT", "COREDUMP_UNIT"};

    for (size_t i = 0; i < ARRAY_SIZE(fields_of_root); i++) {
        LIST_ADD(argv->items, argv->n) = xasprintf("%s=%s", fields_of_root[i], unit);
        LIST_ADD(argv->items, argv->n) = xstrdup("_UID=0");
        LIST_ADD(argv->items, argv->n) = xstrdup("+");
    }
    LIST_ADD(argv->items, argv->n) = xasprintf("_SYSTEMD_SLICE=%s", unit);
    LIST_ADD(argv->items, argv->n) = xstrdup("+");
    LIST_ADD(argv->items, argv->n) = xasprintf("_SYSTEMD_UNIT=%s", unit);
}

/* Only --unit takes a pattern, and journalctl cannot join it to a match by "or". */
static void select_units(struct str_list *argv, const struct str_list *units)
{
    bool has_pattern = false;

    for (size_t i = 0; i < units->n; i++) {
        has_pattern = has_pattern || strchr(units->items[i], '*') != NULL;
    }
    for (size_t i = 0; i < units->n; i++) {
        if (has_pattern) {
            LIST_ADD(argv->items, argv->n) = xasprintf(UNIT_OPTION "%s", units->items[i]);
            continue;
        }
        if (i > 0) {
            LIST_ADD(argv->items, argv->n) = xstrdup("+");
        }
        add_matches(argv, units->items[i]);
    }
}

static _noreturn_ void report(struct unit u, char *const *options)
{
    struct str_list argv = {0}, units = {0};

    LIST_ADD(argv.items, argv.n) = xstrdup("journalctl");
    if (strcmp(u.name, UNIT_JOB_ANY) == 0) {
        (void)fputs("The journal of its units:\n", stderr);
    } else {
        (void)fprintf(stderr, "%s is now %s. %s:\n", u.name, unit_describe_state(u),
            unit_is_active(u) ? "It may have its own log besides this journal" : "Its journal");
        LIST_ADD(units.items, units.n) = xstrdup(u.name);
    }
    for (; *options != NULL; options++) {
        if (strncmp(*options, UNIT_OPTION, strlen(UNIT_OPTION)) == 0) {
            LIST_ADD(units.items, units.n) = *options + strlen(UNIT_OPTION);
        } else {
            LIST_ADD(argv.items, argv.n) = *options;
        }
    }
    select_units(&argv, &units);
    LIST_ADD(argv.items, argv.n) = NULL;
    uv_sleep(JOURNAL_DELAY_MS);
    (void)execvp(argv.items[0], (char *const *)argv.items);
    (void)fprintf(stderr, "cannot run journalctl: %s\n", strerror(errno));
    _exit(1);
}

static void run(struct unit u, const struct verb *verb)
{
    struct unit_request job = {.unit = u.name, .method = verb->method};
    struct err e = {0};

    if (verb->restarts) {
        unit_reset_failed(u);
    }
    if (unit_run_jobs(u.bus, &job, 1, UINT64_MAX, &e) < 0) {
        manager_give_up("%s", e.text);
    }
    if (strcmp(job.result, "invalid") == 0) {
        manager_give_up("%s is not active, and cannot reload: start it, or use " PREFIX
                        "reload-or-restart",
            u.name);
    }
    if (strcmp(job.result, "canceled") == 0) {
        manager_give_up("another job has replaced the job for %s", u.name);
    }
    if (strcmp(job.result, "done") != 0) {
        unit_fail(u, xasprintf("the job ended as '%s'", job.result));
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
static bool has_changed(struct unit u)
{
    _cleanup_free_ char *fragment = unit_text(u, OF_UNIT, "FragmentPath");
    _cleanup_str_list_ struct str_list drop_ins = unit_texts(u, OF_UNIT, "DropInPaths");
    uint64_t loaded_us = 0;
    bool ret;

    (void)sd_bus_get_property_trivial(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        "UnitsLoadTimestamp", NULL, 't', &loaded_us);
    ret = has_moved_since(fragment, loaded_us);
    for (size_t i = 0; i < drop_ins.n; i++) {
        ret = ret || has_moved_since(drop_ins.items[i], loaded_us);
    }
    return ret || unit_number(u, OF_UNIT, "NeedDaemonReload", 'b') != 0 ||
        unit_has(u, OF_UNIT, "LoadState", "bad-setting");
}

/* The new files may be the unit or its drop-ins. A job would succeed with their old contents. */
static void load_changed_unit(struct unit u)
{
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;

    if (has_changed(u) &&
        sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "Reload", &error,
            NULL, "") < 0) {
        manager_give_up(
            "%s has changed, and needs systemctl daemon-reload: %s", u.name, error.message);
    }
    if (unit_has(u, OF_UNIT, "LoadState", "bad-setting")) {
        unit_fail(u, "the unit has a bad setting");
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
    const struct verb *verb = verb_of(words[0]);
    struct unit u = {.bus = manager_connect()};
    const bool reports = strcmp(words[0], UNIT_JOB_REPORT) == 0 && words[1] != NULL;
    struct err e = {0};

    if (!reports && unit_job_check(words, &e) < 0) {
        manager_give_up("%s", e.text);
    }
    u.name = unit_job_full_name(words[1]);
    if (reports) {
        report(u, words + 2);
    }
    if (verb->method != NULL) {
        load_changed_unit(u);
    }
    if (unit_has(u, OF_UNIT, "LoadState", "not-found")) {
        manager_give_up(UNIT_IS_MISSING_TEXT "%s", u.name);
    }
    if (verb->spares_stopped && unit_has(u, OF_UNIT, "ActiveState", "inactive")) {
        (void)fputs(UNIT_JOB_STOPPED_TEXT, stderr);
        _exit(0);
    }
    if (verb->method != NULL) {
        run(u, verb);
    } else if (!unit_stays_active(u)) {
        unit_fail(u, "does not stay active");
    }
    _exit(0);
}
