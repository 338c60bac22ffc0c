/* No setting marks a unit of Type=simple that only does some work, so its last run must tell. */
#include "unit_kind.h"

#include <fnmatch.h>
#include <signal.h>
#include <uv.h>

#include "buf.h"
#include "subprocess.h"
#include "unit_file.h"

#define OF_TIMER MANAGER_NAME ".Timer"

enum { JOURNAL_DELAY_MS = 100 };

bool unit_is_oneshot(struct unit u)
{
    return unit_has(u, OF_SERVICE, "Type", "oneshot") &&
        unit_number(u, OF_SERVICE, "RemainAfterExit", 'b') == 0;
}

/* ---- timers ---- */

/* TriggeredBy lacks a timer which systemd has not loaded. */
static struct str_list timers_of(struct unit u)
{
    const char *kind = strrchr(u.name, '.');
    _cleanup_free_ char *namesake = xasprintf("%.*s.timer", (int)(kind - u.name), u.name);
    _cleanup_str_list_ struct str_list triggers = unit_texts(u, OF_UNIT, "TriggeredBy");
    struct str_list timers = {0};

    for (size_t i = 0; i < triggers.n; i++) {
        if (unit_name_is(triggers.items[i], ".timer")) {
            str_list_put(&timers, triggers.items[i]);
        }
    }
    if (unit_has((struct unit){u.bus, namesake}, OF_TIMER, "Unit", u.name)) {
        str_list_put(&timers, namesake);
    }
    return timers;
}

bool unit_has_timer(struct unit u)
{
    _cleanup_str_list_ struct str_list timers = timers_of(u);

    return timers.n > 0;
}

static bool repeats(struct unit timer)
{
    _cleanup_message_ sd_bus_message *dates =
        unit_value(timer, OF_TIMER, "TimersCalendar", "a(sst)");
    _cleanup_message_ sd_bus_message *spans =
        unit_value(timer, OF_TIMER, "TimersMonotonic", "a(stt)");
    const char *base;

    if (dates == NULL || spans == NULL) {
        return true;
    }
    (void)sd_bus_message_enter_container(spans, 'a', "(stt)");
    while (sd_bus_message_read(spans, "(stt)", &base, NULL, NULL) > 0) {
        if (bytes_starts_with(bytes_str(base), BYTES_LITERAL("OnUnit"))) {
            return true;
        }
    }
    (void)sd_bus_message_enter_container(dates, 'a', "(sst)");
    return sd_bus_message_at_end(dates, false) == 0;
}

bool unit_is_job(struct unit u)
{
    _cleanup_str_list_ struct str_list timers = timers_of(u);

    if (timers.n == 0 || unit_has(u, OF_SERVICE, "Restart", "always")) {
        return false;
    }
    for (size_t i = 0; i < timers.n; i++) {
        if (repeats((struct unit){u.bus, timers.items[i]})) {
            return true;
        }
    }
    return unit_has(u, OF_SERVICE, "Type", "oneshot");
}

/* ---- daemons ---- */

bool unit_may_end(struct unit u)
{
    _cleanup_str_list_ struct str_list triggers = unit_texts(u, OF_UNIT, "TriggeredBy");

    if (!unit_name_is(u.name, ".service") || triggers.n > 0 || unit_is_oneshot(u)) {
        return true;
    }
    if (unit_number(u, OF_UNIT, "StopWhenUnneeded", 'b') != 0) {
        return true;
    }
    return !unit_has(u, OF_SERVICE, "BusName", "") || unit_has_timer(u);
}

/* CanReload may be outdated until the next daemon-reload. */
bool unit_restarts_to_reload(struct unit u)
{
    if (unit_name_is(u.name, ".timer") || unit_is_stopped(u)) {
        return false;
    }
    return unit_number(u, OF_UNIT, "CanReload", 'b') == 0 ||
        unit_number(u, OF_UNIT, "NeedDaemonReload", 'b') != 0;
}

static bool has_settings_of_daemon(struct unit u)
{
    if (!unit_has(u, OF_SERVICE, "Type", "simple") && !unit_has(u, OF_SERVICE, "Type", "exec")) {
        return true;
    }
    return unit_has(u, OF_SERVICE, "Restart", "always") ||
        unit_number(u, OF_UNIT, "CanReload", 'b') != 0;
}

static void take_job_line(void *data, const char *line)
{
    if (bytes_starts_with(bytes_str(line), BYTES_LITERAL("JOB_TYPE="))) {
        *(bool *)data = strcmp(line, "JOB_TYPE=start") == 0;
    }
}

/* If the journal has no job of the unit, the lack of [Install] speaks against a daemon. */
static bool was_last_started(struct unit u)
{
    _cleanup_free_ char *match = xasprintf("UNIT=%s", u.name);
    const char *const journalctl[] = {"journalctl", "--quiet", "--no-pager", "--boot", "--lines=1",
        "--output=export", "_PID=1", match, "JOB_TYPE=start", "JOB_TYPE=stop", NULL};
    bool ret = unit_has(u, OF_UNIT, "UnitFileState", "static");

    uv_sleep(JOURNAL_DELAY_MS);
    (void)subprocess_run(journalctl, take_job_line, &ret);
    return ret;
}

/* In a stop, the unit leaves the active state before its process exits. But systemd forgets these
 * times if no other unit refers to the unit. */
static bool has_ended_by_itself(struct unit u)
{
    const uint64_t left_us = unit_number(u, OF_UNIT, "ActiveExitTimestampMonotonic", 't');
    const uint64_t exited_us = unit_number(u, OF_SERVICE, "ExecMainExitTimestampMonotonic", 't');

    if (left_us == 0) {
        return was_last_started(u);
    }
    return exited_us <= left_us && unit_number(u, OF_SERVICE, "ExecMainCode", 'i') == CLD_EXITED;
}

/* Lasting connections make systemd kill a stopping proxy, and its unit then counts as failed. After
 * the timeout of a start, the unit has not been active. */
static bool has_outlasted_stop(struct unit u)
{
    if (!unit_has(u, OF_SERVICE, "Result", "timeout")) {
        return false;
    }
    return unit_number(u, OF_UNIT, "ActiveExitTimestampMonotonic", 't') >
        unit_number(u, OF_UNIT, "InactiveExitTimestampMonotonic", 't');
}

bool unit_is_stopped_daemon(struct unit u)
{
    if (!unit_is_stopped(u) && !has_outlasted_stop(u)) {
        return false;
    }
    if (unit_is_oneshot(u) || unit_is_missing(u)) {
        return false;
    }
    return has_settings_of_daemon(u) || !has_ended_by_itself(u);
}

/* ---- its past ---- */

static uint64_t age_us(struct unit u, const char *timestamp)
{
    const uint64_t then_us = unit_number(u, OF_UNIT, timestamp, 't'), now_us = uv_hrtime() / 1000;

    return then_us != 0 ? MAX(now_us, then_us + 1) - then_us : 0;
}

uint64_t unit_start_age_us(struct unit u)
{
    return age_us(u, "InactiveExitTimestampMonotonic");
}

uint64_t unit_end_age_us(struct unit u)
{
    return age_us(u, "InactiveEnterTimestampMonotonic");
}

/* ---- its environment ---- */

/* The setting may have wildcards, and either side may lead through a symbolic link. */
static bool names_file(const char *setting, const char *path)
{
    _cleanup_free_ char *named = NULL, *written = NULL;

    if (fnmatch(setting, path, FNM_PATHNAME | FNM_PERIOD) == 0) {
        return true;
    }
    named = realpath(setting, NULL);
    written = named != NULL ? realpath(path, NULL) : NULL;
    return written != NULL && strcmp(named, written) == 0;
}

bool unit_reads_environment(struct unit u, const struct str_list *paths)
{
    _cleanup_message_ sd_bus_message *files =
        unit_value(u, OF_SERVICE, "EnvironmentFiles", "a(sb)");
    const char *setting;

    if (files == NULL || sd_bus_message_enter_container(files, 'a', "(sb)") <= 0) {
        return false;
    }
    while (sd_bus_message_read(files, "(sb)", &setting, NULL) > 0) {
        for (size_t i = 0; i < paths->n; i++) {
            if (names_file(setting, paths->items[i])) {
                return true;
            }
        }
    }
    return false;
}
