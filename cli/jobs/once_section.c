/* The rules that only the unit of a section [job] adds to `decree once`. It has a long lease,
 * queues again after a lost lock, lets other hosts go first while its host is paused, and serves
 * `decree jobs --run`.
 *
 * During an apply, a timer may have a newer calendar than the store. Its call then waits until the
 * version is written or rolled back, so the due time is not lost. */
#include <sys/stat.h>

#include "calendar.h"
#include "file.h"
#include "job_request.h"
#include "job_shell.h"
#include "job_unit.h"
#include "once_job.h"
#include "operator_hold.h"
#include "state_dir.h"
#include "table.h"
#include "this_host.h"
#include "unit_file.h"

enum {
    TTL_MS_MAX = 5 * 60 * 1000, /* enough for the reboot of a member */
    PAUSED_MS = 30 * 1000,
    REQUEST_WAIT_MS = 60 * 60 * 1000, /* for the run of another host */
    ROLLBACK_LOOK_MS = 5000,
};

static bool is_paused(const char *state_dir)
{
    _cleanup_free_ char *text = file_load(state_dir, STATE_PAUSE);
    _cleanup_arena_ struct arena memory = {0};
    const struct operator_hold order =
        operator_hold_parse(&memory, bytes_str(text != NULL ? text : ""));

    return operator_hold_is_active(&order, (int64_t)clock_wall_ms());
}

/* timeout(1) would hide a missing program, and would not limit background processes. */
static void take_timeout(struct job *j)
{
    static const char *const prefix[] = {"timeout", "-k", "10"};
    char *const *rest = j->argv;

    for (size_t i = 0; i < ARRAY_SIZE(prefix); i++, rest++) {
        if (strcmp(rest[0], prefix[i]) != 0 || rest[1] == NULL) {
            return;
        }
    }
    if (rest[0][strspn(rest[0], "0123456789")] == '\0' && rest[1] != NULL) {
        j->section.timeout_ms = strtoull(rest[0], NULL, 10) * 1000;
        j->argv = rest + 1;
    }
}

static void take_variables(struct job *j)
{
    j->as.fills_variables = true;
    for (; job_shell_is_assignment(j->argv[0]) && j->argv[1] != NULL; j->argv++) {
        str_list_put(&j->as.variables, j->argv[0]);
    }
}

void once_section_init(struct job *j, const struct cli *cli)
{
    const int64_t ttl_ms = MIN(j->calendar.period_ms / 2, (int64_t)TTL_MS_MAX);
    struct job_section *s = &j->section;

    s->unit = job_unit_name(j->name, ".service");
    s->is_local = getenv(JOB_HOSTS_VARIABLE) != NULL;
    s->had_timer = job_unit_has_timer(j->name);
    s->agent = lock_host_name(cli);
    s->state_dir = this_host_setting(cli->host, HOST_STATE_DIR);
    s->request = job_request_read(s->state_dir, s->unit);
    s->is_paused = s->request == 0 && is_paused(s->state_dir);
    j->lock.ttl_ms = MAX(j->lock.ttl_ms, (uint64_t)ttl_ms);
    if (s->request != 0) {
        j->calendar.wait_ms += REQUEST_WAIT_MS;
    }
    take_timeout(j);
    take_variables(j);
}

void once_section_deinit(struct job_section *s)
{
    free(s->unit);
    free(s->agent);
}

/* ---- a calendar that is not live yet ---- */

/* When this host got the calendar of the call; 0 if its timer has another calendar by now. */
static int64_t installed_at_ms(const struct job *j)
{
    _cleanup_free_ char *timer = job_unit_name(j->name, ".timer");
    _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%s", timer);
    _cleanup_free_ char *on = job_unit_read_calendar(timer);
    struct stat st;

    if (on == NULL || strcmp(on, j->calendar.on) != 0 || stat(path, &st) < 0) {
        return 0;
    }
    return (int64_t)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
}

/* The due time of this call, if the schedule cannot know it; else 0. */
static int64_t find_moved_time(const struct job *j)
{
    const struct job_schedule *s = &j->calendar.schedule;
    const int64_t called_ms = j->slot.start_ms, installed_ms = installed_at_ms(j);
    const int64_t from_ms = MAX(installed_ms, called_ms - JOB_LATE_MS);
    const bool is_live = strcmp(s->on, j->calendar.on) == 0;
    int64_t due_ms = 0;

    if (installed_ms == 0 || s->mode != JOB_MODE_ACTIVE) {
        return 0;
    }
    if (is_live && s->since_ms < from_ms) {
        return 0;
    }
    if (!is_live && s->since_ms > installed_ms) { /* this host has missed a version */
        return 0;
    }
    if (calendar_next(j->calendar.on, from_ms, &due_ms, NULL) == CALENDAR_FROM_NOW) {
        due_ms = is_live ? 0 : called_ms / 1000 * 1000;
    }
    if (due_ms > called_ms || due_ms <= v3_int(json_array_get(j->runs, 0), "started_ms")) {
        return 0;
    }
    return due_ms;
}

/* Returns 0 when the store has the calendar of this call, or CMD_SAID_NO. */
static int await_calendar(const struct job *j)
{
    const uint64_t end_ms = (uint64_t)(j->slot.end_ms - j->boot_time_ms);
    json_auto_t *range = json_pack("{s:O}", "key", j->schedule_key);

    while (installed_at_ms(j) != 0 && clock_boot_ms() < end_ms) {
        json_auto_t *reply = NULL;
        _cleanup_free_ char *memory = NULL;
        int r = rpc_call(j->lock.rpc, V3_READ, "/kv/range", json_copy(range), &reply, NULL);
        const struct job_schedule s = job_schedule_parse(
            v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory));

        if (strcmp(s.on, j->calendar.on) == 0) {
            return 0;
        }
        if (r == 0) {
            r = lock_await_change(j->lock.rpc, json_copy(range), reply,
                MIN(end_ms, clock_boot_ms() + ROLLBACK_LOOK_MS));
        } else {
            r = rpc_idle(j->lock.rpc, ROLLBACK_LOOK_MS);
        }
        if (r != 0) {
            return r;
        }
    }
    return CMD_SAID_NO;
}

/* ---- the call ---- */

static int take_first_turn(struct job *j, struct err *reterr)
{
    int r;

    if (j->section.is_paused) {
        text_printf(stderr, "decree: this host is paused, so it queues %s late\n",
            text_age(PAUSED_MS).text);
        j->calendar.wait_ms += PAUSED_MS;
        r = rpc_pause(j->lock.rpc, PAUSED_MS);
        if (r != 0) {
            return r;
        }
        return once_take_turn(j, reterr);
    }
    r = once_take_turn(j, reterr);
    j->section.moved_ms = r == CMD_SAID_NO ? find_moved_time(j) : 0;
    if (j->section.moved_ms == 0) {
        return r;
    }
    text_printf(stderr, "decree: %s waits until its new calendar is live\n", j->name);
    once_leave_queue(j);
    r = await_calendar(j);
    if (r != 0) {
        return r;
    }
    return once_take_turn(j, reterr);
}

static int serve_call(struct job *j, struct guard_result *ret, struct err *reterr)
{
    int r = take_first_turn(j, reterr);

    while (r == 0) {
        r = once_run(j, ret, reterr);
        if (r != SESSION_LOST || ret->was_asked_to_end) {
            return r;
        }
        text_printf(stderr, "decree: %s; this host queues again\n", reterr->text);
        *ret = (struct guard_result){0};
        once_leave_queue(j);
        r = once_take_turn(j, reterr);
    }
    return r;
}

/* If the timer fires while its unit serves a request, systemd makes no second call. */
static bool has_hidden_due_time(const struct job *j, const struct guard_result *result)
{
    if (j->section.request == 0 || result->was_asked_to_end) {
        return false;
    }
    return job_schedule_is_due(&j->calendar.schedule, NULL, job_now_ms(j));
}

int once_section_run(struct job *j, struct guard_result *ret, struct err *reterr)
{
    int r = serve_call(j, ret, reterr);

    if (r != 0 || !has_hidden_due_time(j, ret)) {
        return r;
    }
    text_printf(stderr, "decree: %s has become due meanwhile; this host queues again\n", j->name);
    once_leave_queue(j);
    j->called_ms = clock_boot_ms();
    j->section.request = 0;
    j->section.is_paused = is_paused(j->section.state_dir);
    r = serve_call(j, ret, reterr);
    return r == CMD_SAID_NO ? 0 : r;
}
