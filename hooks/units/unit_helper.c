/* Brings the saved tasks of a service into effect: stops, links, one daemon-reload, and then the
 * starts. The tasks stay until the units are judged, so a repetition and a rollback
 * know which units shall run. */
#include "unit_helper.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

#include "file.h"
#include "job_judge.h"
#include "timer_guard.h"
#include "unit_check.h"
#include "unit_jobs.h"
#include "unit_judge.h"
#include "unit_plan.h"
#include "unit_remarks.h"

#define RELOAD_IS_DUE ".daemon-reload"

struct helper {
    struct unit_host host;
    bool is_live, is_back, excuses_dependents;
    struct str_list paths;
    struct unit_command named;
    struct unit_tasks tasks;
    struct unit_grace grace;
    struct str_list exited;
    struct job_change version; /* zeroed for any other change */
};

bool unit_helper_is_named(const char *word)
{
    return bytes_starts_with(bytes_str(word), BYTES_LITERAL("units:"));
}

bool unit_helper_stays_inside(const char *word)
{
    static const char *const verbs[] = {
        UNITS_STOP, UNITS_NOTE, UNITS_JUDGE, UNITS_RUNNING, UNITS_VERIFY};

    return names_find(verbs, ARRAY_SIZE(verbs), word) >= 0;
}

/* ---- applying the tasks ---- */

static void spare_if_stopped(const struct helper *h, struct unit_task *t)
{
    const struct unit u = {h->host.bus, t->unit};

    if (t->run != RUN_RESTART || !unit_is_stopped(u) || unit_is_oneshot(u)) {
        return;
    }
    if (!unit_counts_as_running(&h->host, u.name)) {
        t->run = RUN_NOTHING;
        t->links = t->links == LINKS_ENABLE ? LINKS_KEEP : t->links;
    }
}

/* Mostly they have stopped before the swap. A new unit may need their ports. */
static void finish_stops(const struct helper *h)
{
    _cleanup_str_list_ struct str_list units = {0};

    for (size_t i = 0; i < h->tasks.n; i++) {
        if (unit_task_stops(&h->tasks.list[i])) {
            str_list_put(&units, h->tasks.list[i].unit);
        }
    }
    unit_jobs_stop(&h->host, &units);
}

static void settle_links(const struct helper *h, struct unit_task *t)
{
    const struct unit u = {h->host.bus, t->unit};
    struct err e = {0};

    if (t->run == RUN_STOP || t->links == LINKS_DISABLE) {
        unit_reset_failed(u);
    }
    if ((t->links == LINKS_ENABLE || t->links == LINKS_RENEW) && unit_enable(u, &e) < 0) {
        (void)fputs(e.text, stderr);
        _exit(1);
    }
    t->links = LINKS_KEEP;
}

/* Helpers of several services which wait here together share the next daemon-reload. */
static void reload_daemon(const struct unit_host *h)
{
    _cleanup_close_ int fd = openat(h->state_fd, UNIT_TASKS_DIRECTORY, O_RDONLY | O_CLOEXEC);
    const bool is_noted = file_write_at(fd, RELOAD_IS_DUE, BYTES_LITERAL("")) == 0;
    sd_bus_error error = SD_BUS_ERROR_NULL;

    (void)flock(fd, LOCK_EX);
    if (unlinkat(fd, RELOAD_IS_DUE, 0) < 0 && is_noted) {
        return;
    }
    if (sd_bus_call_method(h->bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "Reload", &error,
            NULL, "") < 0) {
        (void)file_write_at(fd, RELOAD_IS_DUE, BYTES_LITERAL(""));
        manager_give_up("daemon-reload has failed: %s", error.message);
    }
}

static void guard_timer(struct helper *h, const char *timer)
{
    struct err e = {0};

    if (timer_guard_begin(h->host.service, timer, &e) < 0) {
        (void)fputs(e.text, stderr);
        _exit(1);
    }
    h->tasks.needs_daemon_reload = true;
}

static bool starts_timer_again(const struct helper *h, const struct unit_task *t)
{
    const struct unit u = {h->host.bus, t->unit};

    if (!unit_name_is(u.name, ".timer") || !unit_task_starts(t) || unit_is_active(u)) {
        return false;
    }
    return t->run == RUN_RESTART || unit_start_age_us(u) != 0;
}

/* A command of the service may restart a timer too. */
static void guard_timers(struct helper *h)
{
    for (size_t i = 0; i < h->tasks.n; i++) {
        if (starts_timer_again(h, &h->tasks.list[i])) {
            guard_timer(h, h->tasks.list[i].unit);
        }
    }
    for (const struct unit_use *use = h->named.uses; use < h->named.uses + h->named.n; use++) {
        const struct unit u = {h->host.bus, use->unit};
        const bool may_restart = (use->verb & UNIT_MAY_RESTART) != 0;

        if (may_restart && unit_name_is(u.name, ".timer") && unit_is_active(u)) {
            guard_timer(h, u.name);
        }
    }
}

static void apply(struct helper *h, bool restarts_all)
{
    for (size_t i = 0; h->is_live && i < h->tasks.n; i++) {
        spare_if_stopped(h, &h->tasks.list[i]);
    }
    finish_stops(h);
    guard_timers(h);
    for (size_t i = 0; i < h->tasks.n; i++) {
        settle_links(h, &h->tasks.list[i]);
    }
    if (h->tasks.needs_daemon_reload) {
        unit_sync_links();
        reload_daemon(&h->host);
        h->tasks.needs_daemon_reload = false;
    }
    if (restarts_all) {
        unit_plan_refresh(&h->host, &h->paths, &h->tasks);
    }
    (void)unit_dependents_note(&h->host, &h->tasks);
    unit_jobs_start(&h->host, &h->tasks, h->is_back);
}

/* ---- the other verbs ---- */

/* Interrupted units count as a task, which lasts until they run again. */
static void note_named_units(const struct helper *h)
{
    const struct unit_host *host = &h->host;
    _cleanup_unit_tasks_ struct unit_tasks coming = {0};

    for (const struct unit_use *use = h->named.uses; use < h->named.uses + h->named.n; use++) {
        unit_plan_command((struct unit){host->bus, use->unit}, use->verb, &coming);
    }
    if (h->is_live) { /* they must add nothing to the test of a held version */
        (void)unit_dependents_note_interrupted(host, &coming);
    } else {
        (void)unit_dependents_note(host, &coming);
    }
    if (unit_note_exists(host->state_fd, NOTE_INTERRUPTED, host->service)) {
        (void)unit_tasks_save(host->state_fd, host->service, &h->tasks);
    }
}

static void resume_changed(const struct unit_host *h)
{
    _cleanup_str_list_ struct str_list failed = unit_jobs_resume(h, NOTE_CHANGED);

    if (failed.n > 0) {
        unit_fail((struct unit){h->bus, failed.items[0]}, "does not start again");
    }
}

/* A dependent may be broken by itself. So it keeps no task open, and fails no rollback: each retry
 * would restart a healthy unit. */
static void end_tasks(const struct helper *h)
{
    _cleanup_str_list_ struct str_list failed = unit_jobs_resume(&h->host, NOTE_INTERRUPTED);

    unit_tasks_remove(h->host.state_fd, h->host.service);
    for (size_t i = 0; i < failed.n; i++) {
        const struct unit u = {h->host.bus, failed.items[i]};

        if (h->excuses_dependents) {
            (void)fprintf(stderr, "%s does not start with the previous files either\n", u.name);
        } else if (unit_has_ended(u)) {
            unit_fail(u, "depends on a changed unit, and does not start again");
        }
    }
    if (!h->excuses_dependents) {
        unit_judge_interrupted(&h->host, h->grace);
    }
}

static void judge(struct helper *h)
{
    if (timer_guard_end(h->host.service)) {
        reload_daemon(&h->host);
    }
    if (h->is_back) {
        resume_changed(&h->host);
    }
    unit_judge_tasks(&h->host, &h->tasks);
    unit_judge_processes(&h->host, h->is_back);
    end_tasks(h);
    for (size_t i = 0; i < h->named.n && !h->is_live; i++) {
        if (h->named.uses[i].verb == UNIT_RESTARTS) { /* it may only wait for its lock */
            (void)unit_tasks_get(&h->tasks, h->named.uses[i].unit);
        }
    }
    for (size_t i = 0; i < h->tasks.n; i++) {
        unit_remarks_print((struct unit){h->host.bus, h->tasks.list[i].unit}, &h->tasks.list[i]);
    }
    if (h->version.began_ms != 0) {
        job_judge_begin(&h->host, &h->paths, &h->tasks, h->version);
    }
}

static void run(struct helper *h, const char *verb)
{
    if (strcmp(verb, UNITS_STOP) == 0) {
        _cleanup_str_list_ struct str_list units =
            unit_note_load(h->host.state_fd, NOTE_TO_STOP, h->host.service);

        unit_jobs_stop(&h->host, &units);
    } else if (strcmp(verb, UNITS_NOTE) == 0) {
        note_named_units(h);
    } else if (strcmp(verb, UNITS_JUDGE) == 0) {
        judge(h);
    } else if (strcmp(verb, UNITS_RUNNING) == 0) {
        unit_judge_changed(&h->host);
        for (size_t i = 0; i < h->exited.n; i++) {
            unit_judge_retries(&h->host, h->exited.items[i], h->grace);
        }
        job_judge_runs(&h->host);
    } else if (strcmp(verb, UNITS_VERIFY) == 0) {
        job_judge_look(&h->host, &h->paths);
        unit_judge_files(h->host.bus, &h->paths);
        unit_judge_changed(&h->host);
    } else {
        apply(h, strcmp(verb, UNITS_RESTART) == 0);
    }
}

static void read_word(struct helper *h, char *word)
{
    if (word[0] == '/') {
        LIST_ADD(h->paths.items, h->paths.n) = word;
    } else if (bytes_starts_with(bytes_str(word), BYTES_LITERAL(UNITS_BEGAN))) {
        h->version.began_ms = strtoll(word + strlen(UNITS_BEGAN), NULL, 10);
    } else if (bytes_starts_with(bytes_str(word), BYTES_LITERAL(UNITS_GRACE))) {
        h->grace.since_ms = strtoull(word + strlen(UNITS_GRACE), &word, 10);
        h->grace.until_ms = strtoull(word + strspn(word, ","), NULL, 10);
    } else if (bytes_starts_with(bytes_str(word), BYTES_LITERAL(UNITS_EXITED))) {
        str_list_put(&h->exited, word + strlen(UNITS_EXITED));
    } else if (strcmp(word, UNITS_OTHER_FILES) == 0) {
        h->version.has_other_files = true;
    } else if (strcmp(word, UNITS_EXCUSE_DEPENDENTS) == 0) {
        h->excuses_dependents = true;
    } else if (strchr(word, '=') != NULL) {
        char *unit = strsep(&word, "=");
        const long verb = strtol(word, NULL, 10);

        LIST_ADD(h->named.uses, h->named.n) = (struct unit_use){unit, (enum unit_verb)verb};
    }
}

void unit_helper_main(char *const *words)
{
    struct helper h = {.host.service = words[2],
        .is_live = strcmp(words[3], UNITS_LIVE) == 0,
        .is_back = strcmp(words[3], UNITS_BACK) == 0};

    h.excuses_dependents = h.is_back;
    for (char *const *word = words + UNIT_HELPER_WORDS_MIN; *word != NULL; word++) {
        read_word(&h, *word);
    }
    if (strcmp(words[0], UNITS_CHECK) == 0) {
        _exit(unit_check(&h.paths) ? 0 : 1);
    }
    h.host.bus = manager_connect();
    h.host.state_fd = open(words[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    h.tasks = unit_tasks_load(h.host.state_fd, h.host.service);
    run(&h, words[0]);
    _exit(0);
}
