/* Each property is a call of its own (org.freedesktop.systemd1(5)). systemd loads a unit when it is
 * asked for, so a unit without a file has properties too. */
#include "unit_bus.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <uv.h>

#include "buf.h"

enum {
    STEADY_MS = 1000, /* most programs with a wrong file end sooner after their start */
    POLL_MS = 50,
    REQUESTED_RESTARTS_MAX = 5,
};

/* ---- properties ---- */

static char *path_of(struct unit u)
{
    char *path = NULL;

    (void)sd_bus_path_encode(MANAGER_PATH "/unit", u.name, &path);
    return path;
}

char *unit_text(struct unit u, const char *interface, const char *name)
{
    _cleanup_free_ char *path = path_of(u);
    char *text = NULL;

    (void)sd_bus_get_property_string(u.bus, MANAGER_NAME, path, interface, name, NULL, &text);
    return text != NULL ? text : xstrdup("");
}

bool unit_has(struct unit u, const char *interface, const char *name, const char *value)
{
    _cleanup_free_ char *text = unit_text(u, interface, name);

    return strcmp(text, value) == 0;
}

struct str_list unit_texts(struct unit u, const char *interface, const char *name)
{
    _cleanup_free_ char *path = path_of(u);
    _cleanup_free_ char **texts = NULL;
    struct str_list list = {0};

    (void)sd_bus_get_property_strv(u.bus, MANAGER_NAME, path, interface, name, NULL, &texts);
    for (char **text = texts; text != NULL && *text != NULL; text++) {
        LIST_ADD(list.items, list.n) = *text;
    }
    return list;
}

uint64_t unit_number(struct unit u, const char *interface, const char *name, char type)
{
    _cleanup_free_ char *path = path_of(u);
    uint64_t wide = 0;
    uint32_t narrow = 0;

    (void)sd_bus_get_property_trivial(u.bus, MANAGER_NAME, path, interface, name, NULL, type,
        type == 't' ? (void *)&wide : (void *)&narrow);
    return wide + narrow;
}

sd_bus_message *unit_value(struct unit u, const char *interface, const char *name, const char *type)
{
    _cleanup_free_ char *path = path_of(u);
    sd_bus_message *reply = NULL;

    (void)sd_bus_get_property(u.bus, MANAGER_NAME, path, interface, name, NULL, &reply, type);
    return reply;
}

/* ---- states ---- */

bool unit_is_active(struct unit u)
{
    _cleanup_free_ char *state = unit_text(u, OF_UNIT, "ActiveState");

    return strcmp(state, "active") == 0 || strcmp(state, "reloading") == 0;
}

/* A proxy may take minutes to finish its connections, and a new job would replace the stop. */
bool unit_is_stopped(struct unit u)
{
    _cleanup_free_ char *state = unit_text(u, OF_UNIT, "ActiveState");

    if (strcmp(state, "deactivating") == 0) {
        return unit_has(u, OF_SERVICE, "Result", "success");
    }
    return strcmp(state, "inactive") == 0;
}

bool unit_is_skipped(struct unit u)
{
    return unit_is_stopped(u) && unit_number(u, OF_UNIT, "ConditionResult", 'b') == 0;
}

bool unit_is_missing(struct unit u)
{
    return unit_has(u, OF_UNIT, "LoadState", "not-found");
}

bool unit_is_busy(struct unit u)
{
    _cleanup_message_ sd_bus_message *value = unit_value(u, OF_UNIT, "Job", "(uo)");
    uint32_t job = 0;

    return value != NULL && sd_bus_message_read(value, "(uo)", &job, NULL) > 0 && job != 0;
}

static bool is_down(struct unit u)
{
    _cleanup_free_ char *state = unit_text(u, OF_UNIT, "ActiveState");

    return strcmp(state, "inactive") == 0 || strcmp(state, "failed") == 0;
}

/* A restart may begin or end between two questions. */
bool unit_has_ended(struct unit u)
{
    if (!is_down(u) || unit_is_busy(u)) {
        return false;
    }
    return is_down(u);
}

bool unit_is_masked(struct unit u)
{
    return unit_has(u, OF_UNIT, "LoadState", "masked");
}

bool unit_has_processes(struct unit u)
{
    _cleanup_message_ sd_bus_message *reply = NULL;

    if (sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "GetUnitProcesses",
            NULL, &reply, "s", u.name) < 0) {
        return false;
    }
    (void)sd_bus_message_enter_container(reply, 'a', "(sus)");
    return sd_bus_message_at_end(reply, false) == 0;
}

struct str_list unit_list_loaded(sd_bus *bus, const char *pattern)
{
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    struct str_list names = {0};
    const char *name;

    if (sd_bus_call_method(bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
            "ListUnitsByPatterns", NULL, &reply, "asas", 0, 1, pattern) < 0) {
        return names;
    }
    (void)sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
    while (sd_bus_message_read(reply, "(ssssssouso)", &name, NULL, NULL, NULL, NULL, NULL, NULL,
               NULL, NULL, NULL) > 0) {
        LIST_ADD(names.items, names.n) = xstrdup(name);
    }
    return names;
}

uint64_t unit_active_since_us(struct unit u)
{
    return unit_number(u, OF_UNIT, "ActiveEnterTimestampMonotonic", 't');
}

static bool lasts_a_second(struct unit u)
{
    const uint64_t since_us = unit_active_since_us(u);
    const uint64_t age_ms = (uv_hrtime() / 1000 - since_us) / 1000;

    if (unit_has(u, OF_SERVICE, "Type", "oneshot") &&
        unit_has(u, OF_UNIT, "ActiveState", "inactive")) {
        return true; /* it has done its work */
    }
    if (age_ms < STEADY_MS) {
        uv_sleep((unsigned)(STEADY_MS - age_ms));
    }
    return unit_is_active(u) && unit_active_since_us(u) == since_us;
}

static uint64_t count_automatic_restarts(struct unit u)
{
    return unit_number(u, OF_SERVICE, "NRestarts", 'u');
}

/* systemd passes the restart of a unit on to the units that require it. */
bool unit_stays_active(struct unit u)
{
    const uint64_t n_restarts = count_automatic_restarts(u);

    for (int i = 0; i < REQUESTED_RESTARTS_MAX; i++) {
        if (lasts_a_second(u)) {
            return true;
        }
        if (unit_has(u, OF_UNIT, "SubState", "auto-restart")) {
            return false;
        }
        while (unit_is_busy(u) && count_automatic_restarts(u) <= n_restarts) {
            uv_sleep(POLL_MS);
        }
        if (!unit_is_active(u) || count_automatic_restarts(u) > n_restarts) {
            return false;
        }
    }
    return false;
}

char *unit_describe_state(struct unit u)
{
    const bool runs = unit_is_active(u);
    _cleanup_free_ char *result = unit_text(u, OF_SERVICE, runs ? "ReloadResult" : "Result");
    _cleanup_free_ char *state = unit_text(u, OF_UNIT, "SubState");
    const uint64_t status = unit_number(u, OF_SERVICE, "ExecMainStatus", 'i');
    struct strbuf text = {0};

    strbuf_append_str(&text, state);
    if (result[0] != '\0' && strcmp(result, "success") != 0) {
        strbuf_printf(&text, ", result %s", result);
    }
    if (!runs && status != 0) {
        const bool has_exited = unit_number(u, OF_SERVICE, "ExecMainCode", 'i') == CLD_EXITED;

        strbuf_printf(&text, ", %s %" PRIu64, has_exited ? "status" : "signal", status);
    }
    return strbuf_take_cstr(&text);
}

void unit_fail(struct unit u, const char *trouble)
{
    const char *state = unit_describe_state(u), *source = unit_text(u, OF_UNIT, "SourcePath");

    if (state[0] == '\0') {
        manager_give_up("cannot read the state of %s", u.name);
    }
    if (fnmatch("*/init.d/*", source, 0) == 0) {
        trouble = xasprintf("%s (it runs the init script %s)", trouble, source);
    }
    (void)fprintf(stderr, "%s: %s; the unit is %s" MANAGER_FAILED_UNIT_TEXT "%s", u.name, trouble,
        state, u.name);
    _exit(1);
}

/* ---- links ---- */

/* The property UnitFileState may be older than the links. */
bool unit_file_is(struct unit u, const char *wanted)
{
    _cleanup_message_ sd_bus_message *reply = NULL;
    const char *state = "";

    if (sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "GetUnitFileState",
            NULL, &reply, "s", u.name) >= 0) {
        (void)sd_bus_message_read(reply, "s", &state);
    }
    return strcmp(state, wanted) == 0;
}

char *unit_real_name(struct unit u)
{
    return unit_file_is(u, "alias") ? unit_text(u, OF_UNIT, "Id") : xstrdup(u.name);
}

int unit_enable(struct unit u, struct err *reterr)
{
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    const int rc = sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        "EnableUnitFiles", &error, NULL, "asbb", 1, u.name, false, false);

    if (rc >= 0) {
        return 0;
    }
    return err_set(reterr, rc, "cannot enable %s: %s%s", u.name, error.message,
        rc == -ENOENT ? " Install its package with a setup." : "");
}

/* path: a removed link, such as /etc/systemd/system/sockets.target.wants/app.socket. */
static void restore_link_of_other(struct unit u, const char *path)
{
    _cleanup_free_ char *directory = xstrdup(path);
    const bool is_wanted = fnmatch("/*.wants/*", path, 0) == 0;
    const char *name;

    if (!is_wanted && fnmatch("/*.requires/*", path, 0) != 0) {
        return;
    }
    name = strrchr(path, '/') + 1;
    if (strcmp(name, u.name) == 0) {
        return;
    }
    *strrchr(directory, '/') = '\0';
    *strrchr(directory, '.') = '\0';
    (void)sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        "AddDependencyUnitFiles", NULL, NULL, "asssbb", 1, name, strrchr(directory, '/') + 1,
        is_wanted ? "Wants" : "Requires", false, false);
}

void unit_disable(struct unit u)
{
    _cleanup_message_ sd_bus_message *changes = NULL;
    const char *path;

    if (sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, "DisableUnitFiles",
            NULL, &changes, "asb", 1, u.name, false) < 0) {
        return;
    }
    (void)sd_bus_message_enter_container(changes, 'a', "(sss)");
    while (sd_bus_message_read(changes, "(sss)", NULL, &path, NULL) > 0) {
        restore_link_of_other(u, path);
    }
}

/* The answer of systemd would not name the links that an interrupted helper has made. */
void unit_sync_links(void)
{
    glob_t found = {0};

    (void)glob("/etc/systemd/system/*/", 0, NULL, &found);
    (void)glob("/etc/systemd/system", GLOB_APPEND, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        _cleanup_close_ int fd = open(found.gl_pathv[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        (void)fsync(fd);
    }
    globfree(&found);
}

/* ---- jobs ---- */

void unit_reset_failed(struct unit u)
{
    (void)sd_bus_call_method(u.bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE,
        "ResetFailedUnit", NULL, NULL, "s", u.name);
}

struct batch {
    struct unit_request *requests;
    size_t n, n_running;
};

static int on_job_removed(sd_bus_message *m, void *data, sd_bus_error *error _unused_)
{
    struct batch *b = data;
    const char *result;
    uint32_t job;

    if (sd_bus_message_read(m, "uoss", &job, NULL, NULL, &result) < 0) {
        return 0;
    }
    for (struct unit_request *r = b->requests; r < b->requests + b->n; r++) {
        if (r->job == job && r->result[0] == '\0') {
            (void)snprintf(r->result, sizeof(r->result), "%s", result);
            b->n_running--;
        }
    }
    return 0;
}

static int queue_job(sd_bus *bus, struct unit_request *r, struct err *reterr)
{
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *path = "/";
    int rc = sd_bus_call_method(bus, MANAGER_NAME, MANAGER_PATH, MANAGER_INTERFACE, r->method,
        &error, &reply, "ss", r->unit, "replace");

    if (rc < 0) {
        return err_set(reterr, rc, "%s", error.message);
    }
    rc = sd_bus_message_read(reply, "o", &path);
    r->job = (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10);
    return rc >= 0 ? 0 : err_because(reterr, rc, "lost the job for %s", r->unit);
}

void unit_queue_stop(struct unit u)
{
    (void)queue_job(u.bus, &(struct unit_request){u.name, .method = "StopUnit"}, NULL);
}

int unit_run_jobs(
    sd_bus *bus, struct unit_request *requests, size_t n, uint64_t timeout_us, struct err *reterr)
{
    _cleanup_(sd_bus_slot_unrefp) sd_bus_slot *slot = NULL;
    struct batch b = {requests, n, 0};
    int rejection = 0;
    /* On a bus, strangers can send signals too. */
    int rc = sd_bus_match_signal(bus, &slot, sd_bus_is_bus_client(bus) ? MANAGER_NAME : NULL,
        MANAGER_PATH, MANAGER_INTERFACE, "JobRemoved", on_job_removed, &b);

    for (size_t i = 0; i < n && rc >= 0; i++) {
        if (requests[i].job == 0) {
            const int queued = queue_job(bus, &requests[i], reterr);

            requests[i].result[0] = '\0';
            b.n_running += queued == 0;
            rejection = queued < 0 ? queued : rejection;
        }
    }
    while (rc >= 0 && b.n_running > 0) {
        rc = sd_bus_process(bus, NULL);
        if (rc == 0 && sd_bus_wait(bus, timeout_us) == 0) {
            rc = -ETIMEDOUT;
        }
    }
    return rc >= 0 ? rejection : err_because(reterr, rc, "cannot follow the jobs of systemd");
}
