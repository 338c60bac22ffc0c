/* A due time counts only if it follows both the newest run and the arrival of the timer. So no time
 * runs twice, and a job that is new, rescheduled or restored by a rollback makes up for nothing.
 *
 * The kernel drops the lock on NAME:lock when a runner dies, which tells a lost run from a long
 * run. */
#include "local_job.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "file.h"
#include "job_unit.h"
#include "unit_file.h"
#include "unit_tasks.h"

#define RUNS UNIT_TASKS_DIRECTORY "/.local-runs"

enum { FUTURE_MS = 60 * 60 * 1000 }; /* a later time comes from a clock that was wrong */

char *local_job_directory(const char *state_dir)
{
    _cleanup_free_ char *parent = xasprintf("%s/" UNIT_TASKS_DIRECTORY, state_dir);
    char *path = xasprintf("%s/" RUNS, state_dir);

    (void)mkdir(parent, 0700);
    (void)mkdir(path, 0700);
    return path;
}

static int open_lock(struct local_job job, int flags)
{
    _cleanup_free_ char *path = xasprintf("%s/" RUNS "/%s:lock", job.state_dir, job.name);

    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

int local_job_hold(struct local_job job)
{
    const struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    _cleanup_close_ int fd = -1;

    free(local_job_directory(job.state_dir));
    fd = open_lock(job, O_WRONLY | O_CREAT);
    return fd < 0 || fcntl(fd, F_SETLK, &whole) < 0 ? -errno : TAKE_FD(fd);
}

static bool is_held(struct local_job job)
{
    _cleanup_close_ int fd = open_lock(job, O_RDONLY);
    struct flock whole = {.l_type = F_RDLCK, .l_whence = SEEK_SET};

    return fd >= 0 && fcntl(fd, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
}

static json_t *load_runs(struct local_job job)
{
    _cleanup_free_ char *directory = xasprintf("%s/" RUNS, job.state_dir);
    _cleanup_free_ char *text = file_load(directory, job.name);
    json_auto_t *runs = json_of_text(bytes_str(text != NULL ? text : ""));

    return json_is_array(runs) ? TAKE_PTR(runs) : json_array();
}

static int64_t unless_future(int64_t time_ms, int64_t now_ms)
{
    return time_ms - now_ms > FUTURE_MS ? 0 : time_ms;
}

static struct job_schedule read_timer(const char *job, const json_t *run, int64_t now_ms)
{
    _cleanup_free_ char *timer = job_unit_name(job, ".timer");
    _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%s", timer);
    _cleanup_free_ char *name = NULL, *hosts = NULL, *on = NULL;
    _cleanup_strbuf_ struct strbuf text = {0};
    const int64_t started_ms = unless_future(field_count(run, "started_ms"), now_ms);
    int64_t arrived_ms;
    struct stat st;

    if (file_read(path, UNIT_FILE_BYTES_MAX, &text, NULL) < 0 || stat(path, &st) < 0) {
        return (struct job_schedule){0};
    }
    name = job_unit_find(strbuf_bytes(&text), JOB_LINE_NAME);
    if (name == NULL || strcmp(name, job) != 0) {
        return (struct job_schedule){0};
    }
    hosts = job_unit_find(strbuf_bytes(&text), JOB_LINE_HOSTS);
    on = job_unit_find_calendar(strbuf_bytes(&text));
    if (hosts == NULL || on == NULL) {
        return (struct job_schedule){0};
    }
    /* A rollback may restore the old mtime. */
    arrived_ms = unless_future((int64_t)st.st_ctim.tv_sec * 1000, now_ms);
    return job_schedule_begin(on, MAX(arrived_ms, started_ms), 0);
}

struct job_host local_job_read(struct local_job job, int64_t now_ms)
{
    const bool was_held = is_held(job); /* a run may begin or end during the read */
    struct job_host h = {.runs = load_runs(job)};
    const json_t *run = json_array_get(h.runs, 0);

    if (json_object_get(run, "took_ms") == NULL && (was_held || is_held(job))) {
        h.holder = field_count(run, "token");
    }
    h.schedule = read_timer(job.name, run, now_ms);
    return h;
}

int local_job_save(struct local_job job, const json_t *runs)
{
    _cleanup_free_ char *text = json_dumps(runs, JSON_COMPACT);
    _cleanup_close_ int state_fd = open(job.state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return state_fd < 0 ? -errno : unit_state_write(state_fd, RUNS, job.name, bytes_str(text));
}
