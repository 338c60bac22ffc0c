/* The unit of a section [job] also succeeds if another host had the run, and fails if the store is
 * away. So `decree once` reports its runs itself, and systemd only tells whether it could start.
 * For any other job, systemd's result is the result of the run. */
#include "job_results.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>

#include "clock.h"
#include "job_unit.h"
#include "unit_tasks.h"

#define REPORTED UNIT_TASKS_DIRECTORY "/.reported-runs"
#define SEEN UNIT_TASKS_DIRECTORY "/.seen-runs"
#define BLAMED UNIT_TASKS_DIRECTORY "/.blamed-runs"

/* See "Process Exit Codes" in systemd.exec(5). */
enum { SETUP_STATUS_MIN = 200, SETUP_STATUS_MAX = 245 };

static struct job_results load(int state_fd, const char *directory, const char *unit)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, unit);
    _cleanup_str_list_ struct str_list lines = unit_state_read(state_fd, path);
    struct job_results r = {0};
    int64_t *const members[] = {&r.good_ms, &r.failed_ms, &r.failing_since_ms};

    for (size_t i = 0; i < MIN(lines.n, ARRAY_SIZE(members)); i++) {
        *members[i] = strtoll(lines.items[i], NULL, 10);
    }
    return r;
}

static void save(int state_fd, const char *directory, const char *unit, struct job_results r)
{
    _cleanup_free_ char *text = xasprintf(
        "%" PRId64 "\n%" PRId64 "\n%" PRId64 "\n", r.good_ms, r.failed_ms, r.failing_since_ms);

    (void)unit_state_write(state_fd, directory, unit, bytes_str(text));
}

void job_results_report(const char *state_dir, const char *unit, struct job_results news)
{
    _cleanup_close_ int state_fd = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct job_results r = load(state_fd, REPORTED, unit);

    if (news.good_ms != 0) {
        r.good_ms = news.good_ms;
    }
    if (news.failed_ms != 0) {
        r.failed_ms = news.failed_ms;
        r.failing_since_ms = news.failing_since_ms;
    }
    save(state_fd, REPORTED, unit, r);
}

void job_results_blame_version(int state_fd, const char *unit)
{
    save(state_fd, BLAMED, unit, (struct job_results){.failed_ms = (int64_t)clock_wall_ms()});
}

int64_t job_results_blamed_ms(const char *state_dir, const char *unit)
{
    _cleanup_close_ int state_fd = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return load(state_fd, BLAMED, unit).failed_ms;
}

/* ---- as systemd sees it ---- */

/* If systemd cannot even fork, as without an EnvironmentFile=, the unit never leaves the inactive
 * state. But each start tests the conditions. */
static int64_t last_start_ms(struct unit u)
{
    const bool has_begun = !unit_has(u, OF_SERVICE, "Result", "resources");
    const char *property = has_begun ? "InactiveExitTimestamp" : "ConditionTimestamp";

    return (int64_t)(unit_number(u, OF_UNIT, property, 't') / 1000);
}

static bool was_aborted(struct unit u)
{
    return unit_has(u, OF_SERVICE, "Result", "signal") &&
        unit_number(u, OF_SERVICE, "ExecMainStatus", 'i') == SIGTERM;
}

static bool has_failed_to_start(struct unit u)
{
    const uint64_t status = unit_number(u, OF_SERVICE, "ExecMainStatus", 'i');

    if (status >= SETUP_STATUS_MIN && status <= SETUP_STATUS_MAX) {
        return true;
    }
    return unit_has(u, OF_SERVICE, "Result", "resources") ||
        unit_number(u, OF_SERVICE, "ExecMainPID", 'u') == 0;
}

static struct job_results look(int state_fd, struct unit u, bool is_section)
{
    const struct job_results known = load(state_fd, SEEN, u.name);
    const int64_t began_ms = last_start_ms(u);
    const bool has_failed = unit_has(u, OF_UNIT, "ActiveState", "failed");
    struct job_results r = known;

    if (began_ms == 0 || began_ms == r.good_ms || began_ms == r.failed_ms) {
        return known;
    }
    if (was_aborted(u) || (!has_failed && !unit_has(u, OF_UNIT, "ActiveState", "inactive"))) {
        return known;
    }
    if (has_failed && (!is_section || has_failed_to_start(u))) {
        const int64_t healthy_ms = MAX(r.good_ms, load(state_fd, BLAMED, u.name).failed_ms);

        r.failing_since_ms = healthy_ms > r.failed_ms ? began_ms : r.failing_since_ms;
        r.failed_ms = began_ms;
    } else {
        r.good_ms = began_ms;
    }
    if (last_start_ms(u) != began_ms) { /* the answers are about two runs */
        return known;
    }
    save(state_fd, SEEN, u.name, r);
    return r;
}

struct job_results job_results_read(int state_fd, struct unit u)
{
    _cleanup_free_ char *job = job_unit_read(u.name, JOB_LINE_NAME);
    struct job_results seen = look(state_fd, u, job != NULL), reported;

    if (job == NULL) {
        return seen;
    }
    reported = load(state_fd, REPORTED, u.name);
    seen.good_ms = reported.good_ms;
    return seen.failing_since_ms > reported.failing_since_ms ? seen : reported;
}
