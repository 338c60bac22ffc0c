/* Brings the saved tasks of a service into effect: links, one daemon-reload, sockets, and then all
 * other units together. The tasks stay until the units are judged, so a repetition and a rollback
 * know which units shall run. */
#include "unit_helper.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

#include "file.h"
#include "unit_check.h"
#include "unit_file.h"
#include "unit_judge.h"
#include "unit_plan.h"

#define TIMER_STAMPS "/var/lib/systemd/timers"
#define RELOAD_IS_DUE ".daemon-reload"

struct helper {
    sd_bus *bus;
    int state_fd;
    const char *service;
    bool is_live;
    struct str_list paths, restarted;
    struct unit_tasks tasks;
};

bool unit_helper_is_named(const char *word)
{
    return bytes_starts_with(bytes_str(word), BYTES_LITERAL("units:"));
}

bool unit_helper_only_asks(const char *word)
{
    return strcmp(word, UNITS_JUDGE) == 0 || strcmp(word, UNITS_VERIFY) == 0;
}

static _noreturn_ void fail(const char *text)
{
    (void)fputs(text, stderr);
    _exit(1);
}

static void save(const struct helper *h)
{
    (void)unit_tasks_save(h->state_fd, h->service, &h->tasks);
}

/* ---- loading ---- */

static void settle_links(const struct helper *h, struct unit_task *t)
{
    const struct unit u = {h->bus, t->unit};
    struct err e = {0};

    if (h->is_live && t->run == RUN_RESTART && unit_is_stopped(u) && !unit_is_oneshot(u)) {
        t->run = RUN_NOTHING;
        t->links = t->links == LINKS_ENABLE ? LINKS_KEEP : t->links;
    }
    if (t->run == RUN_STOP || t->links == LINKS_DISABLE) {
        unit_reset_failed(u);
    }
    if ((t->links == LINKS_ENABLE || t->links == LINKS_RENEW) && unit_enable(u, &e) < 0) {
        fail(e.text);
    }
    t->links = LINKS_KEEP;
}

/* Helpers of several services which wait here together share the next daemon-reload. */
static void reload_daemon(const struct helper *h)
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

/* ---- starting ---- */

/* A job which another job has replaced is left to the judge. */
static void run_jobs(const struct helper *h, struct unit_request *jobs, size_t n)
{
    struct err e = {0};

    if (unit_run_jobs(h->bus, jobs, n, UINT64_MAX, &e) < 0) {
        fail(e.text);
    }
    for (size_t i = 0; i < n; i++) {
        if (strcmp(jobs[i].result, "done") != 0 && strcmp(jobs[i].result, "canceled") != 0) {
            unit_fail((struct unit){h->bus, jobs[i].unit},
                xasprintf("the job ended as '%s'", jobs[i].result));
        }
    }
}

/* systemd starts no socket whose service runs. */
static void stop_service_of_socket(struct helper *h, struct unit_task socket)
{
    const struct unit u = {h->bus, socket.unit};
    _cleanup_str_list_ struct str_list services = unit_texts(u, OF_UNIT, "Triggers");

    if (unit_number(u, MANAGER_NAME ".Socket", "Accept", 'b') != 0) {
        return;
    }
    if (socket.run == RUN_START && unit_is_active(u)) {
        return;
    }
    for (size_t i = 0; i < services.n; i++) {
        if (!unit_is_stopped((struct unit){h->bus, services.items[i]})) {
            unit_tasks_get(&h->tasks, services.items[i])->run = RUN_START;
            save(h);
            run_jobs(h, &(struct unit_request){services.items[i], .method = "StopUnit"}, 1);
        }
    }
}

/* A persistent timer fires at its start if a due time lies after its stamp. */
static void skip_missed_times(struct unit timer)
{
    _cleanup_free_ char *stamp = xasprintf(TIMER_STAMPS "/stamp-%s", timer.name);

    (void)utimensat(AT_FDCWD, stamp, NULL, 0);
}

/* The restart of a target would restart its unchanged parts. */
static const char *method_of(const struct unit_task *t)
{
    return t->run == RUN_RESTART && !unit_name_is(t->unit, ".target") ? "RestartUnit" : "StartUnit";
}

static void start_units(struct helper *h, bool are_sockets)
{
    _cleanup_free_ struct unit_request *jobs = NULL;
    size_t n = 0;

    for (size_t i = 0; i < h->tasks.n; i++) {
        struct unit_task *t = &h->tasks.list[i];
        const struct unit u = {h->bus, t->unit};

        if (!unit_task_starts(t) || unit_name_is(t->unit, ".socket") != are_sockets) {
            continue;
        }
        if (unit_is_masked(u) || unit_is_job(u) || unit_has(u, OF_UNIT, "LoadState", "not-found")) {
            t->run = RUN_NAME;
            continue;
        }
        if (unit_name_is(t->unit, ".timer")) {
            skip_missed_times(u);
        }
        unit_reset_failed(u);
        LIST_ADD(jobs, n) = (struct unit_request){.unit = t->unit, .method = method_of(t)};
        t->run = RUN_START; /* a drop-in of the agent's own unit must restart it only once */
    }
    save(h);
    run_jobs(h, jobs, n);
}

static void apply(struct helper *h, bool restarts_all)
{
    for (size_t i = 0; i < h->tasks.n; i++) {
        settle_links(h, &h->tasks.list[i]);
    }
    if (h->tasks.needs_daemon_reload) {
        reload_daemon(h);
        h->tasks.needs_daemon_reload = false;
    }
    if (restarts_all) {
        unit_plan_refresh(h->bus, &h->paths, &h->tasks);
    }
    for (size_t i = 0; i < h->tasks.n; i++) {
        const struct unit_task t = h->tasks.list[i];

        if (unit_task_starts(&t) && unit_name_is(t.unit, ".socket")) {
            stop_service_of_socket(h, t);
        }
    }
    start_units(h, true);
    start_units(h, false);
}

void unit_helper_main(char *const *words)
{
    struct helper h = {.service = words[2], .is_live = strcmp(words[3], UNITS_LIVE) == 0};

    for (char *const *word = words + UNIT_HELPER_WORDS_MIN; *word != NULL; word++) {
        struct str_list *list = **word == '/' ? &h.paths : &h.restarted;

        LIST_ADD(list->items, list->n) = *word;
    }
    if (strcmp(words[0], UNITS_CHECK) == 0) {
        _exit(unit_check(&h.paths) ? 0 : 1);
    }
    h.bus = manager_connect();
    h.state_fd = open(words[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    h.tasks = unit_tasks_load(h.state_fd, h.service);
    if (strcmp(words[0], UNITS_VERIFY) == 0) {
        unit_judge_files(h.bus, &h.paths);
    } else if (strcmp(words[0], UNITS_JUDGE) == 0) {
        unit_judge_tasks(h.bus, &h.tasks, &h.restarted);
        unit_tasks_remove(h.state_fd, h.service);
    } else {
        apply(&h, strcmp(words[0], UNITS_RESTART) == 0);
    }
    _exit(0);
}
