/* No apply runs a job, so without these tests a mistake would wait for the first due time. */
#include "job_check.h"

#include <errno.h>
#include <pwd.h>
#include <time.h>

#include "calendar.h"
#include "clock.h"
#include "job_path.h"
#include "job_shell.h"
#include "job_unit.h"
#include "service_impl.h"
#include "service_job.h"

#define SYSTEMD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { USER_BYTES_MAX = 16 * 1024 };

#define refuse(f, reterr, fmt, ...)                                                                \
    err_at(reterr, -EINVAL, AT_LINE((f)->src, (f)->line), fmt, ##__VA_ARGS__)

static const struct change_file *find_file(const struct change *c, const char *dest)
{
    for (size_t i = 0; i < c->n; i++) {
        if (strcmp(c->files[i].dest, dest) == 0) {
            return &c->files[i];
        }
    }
    return NULL;
}

/* NULL unless the change writes this unit of a job. */
static const struct change_file *written_unit(const struct change *c, const struct service_file *f)
{
    const struct change_file *unit = f->job != NULL ? find_file(c, f->dest) : NULL;

    if (unit == NULL || unit->is_lost || unit->is_absent) {
        return NULL;
    }
    return unit->kind == CHANGE_CREATE || unit->kind == CHANGE_REPLACE ? unit : NULL;
}

/* An empty file is a mask. The unit of a job may come from another service. */
static bool is_other_unit(const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_free_ char *job = NULL;

    (void)file_read(path, SERVICE_TEXT_MAX, &text, NULL);
    job = job_unit_find(strbuf_bytes(&text), JOB_LINE_NAME);
    return text.len > 0 && job == NULL;
}

static int check_name(const struct change *c, const struct service_file *f, struct err *reterr)
{
    static const char *const directories[] = {UNIT_FILE_DIRECTORY, "/run/systemd/system/",
        "/run/systemd/transient/", "/run/systemd/generator/", "/run/systemd/generator.late/",
        "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/"};
    const struct path_record *known = record_set_find(&c->record, f->dest);

    if (known != NULL && known->state == PATH_MANAGED) {
        return 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        _cleanup_free_ char *path = xasprintf("%s%s", directories[i], f->unit);

        if (is_other_unit(path)) {
            return refuse(f, reterr, "this host has another unit %s; rename the job", path);
        }
    }
    return 0;
}

int job_check_names(const struct change *c, struct err *reterr)
{
    for (const struct service_file *f = c->s->files; f < c->s->files + c->s->n_files; f++) {
        if (written_unit(c, f) != NULL && check_name(c, f, reterr) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

/* The texts of *ret lie in `memory`, which has USER_BYTES_MAX bytes. */
static bool find_user(const char *user, char *memory, struct passwd *ret)
{
    struct passwd *found = NULL;
    unsigned id;

    if (service_parse_id(user, &id)) {
        (void)getpwuid_r(id, ret, memory, USER_BYTES_MAX, &found);
    } else {
        (void)getpwnam_r(user, ret, memory, USER_BYTES_MAX, &found);
    }
    return found != NULL;
}

/* The user may be in the file's group, or have an entry in its ACL. */
static bool may_run(struct file_attrs file, uid_t user)
{
    const mode_t of_owner = user == 0 || user == file.uid ? S_IXUSR : 0;

    return (file.mode & (of_owner | S_IXGRP | S_IXOTH)) != 0;
}

static bool is_program(const struct change *c, const char *path, uid_t user)
{
    const struct change_file *own = find_file(c, path);
    struct stat st;

    if (own != NULL && !own->is_absent && !own->is_lost) {
        return may_run(place_wanted_attrs(&own->now, &own->attrs), user);
    }
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    return may_run((struct file_attrs){st.st_mode, st.st_uid, st.st_gid}, user);
}

static bool has_program(
    const struct change *c, const struct service_job *job, const char *program, uid_t user)
{
    const char *own_path = service_job_variable(job, "PATH");
    struct bytes rest = bytes_str(own_path != NULL ? own_path : SYSTEMD_PATH);

    if (program[0] == '/') {
        return is_program(c, program, user);
    }
    while (rest.len > 0) {
        const struct bytes dir = bytes_cut(&rest, ':');
        _cleanup_free_ char *path =
            xasprintf("%.*s/%s", (int)dir.len, (const char *)dir.data, program);

        if (path[0] != '/' || is_program(c, path, user)) { /* a relative entry is not tested */
            return true;
        }
    }
    return false;
}

/* The change may create the directory. On NFS, root may see less than the user. */
static bool lacks_directory(const struct change *c, const char *dir)
{
    _cleanup_free_ char *prefix = job_path_join(dir, "");
    struct stat st;

    for (size_t i = 0; i < c->n; i++) {
        const struct change_file *own = &c->files[i];
        _cleanup_free_ char *path = job_path_join(own->dest, ""); /* it may be a link */

        if (!own->is_absent && !own->is_lost && strncmp(path, prefix, strlen(prefix)) == 0) {
            return false;
        }
    }
    return stat(prefix, &st) < 0 && errno != EACCES;
}

static int check_program(const struct change *c, const struct service_file *f, const char *program,
    const struct passwd *user, struct err *reterr)
{
    if (has_program(c, f->job, program, user->pw_uid)) {
        return 0;
    }
    return refuse(f, reterr,
        "this host has no program '%s' that %s may run; install it with a setup, or add it to this "
        "service with mode = 0755",
        program, user->pw_name);
}

static int check_command(const struct change *c, const struct service_file *f, struct err *reterr)
{
    const struct service_job *job = f->job;
    const char *name = job->user != NULL ? job->user : "root";
    _cleanup_free_ char *memory = xmalloc(USER_BYTES_MAX), *dir = NULL, *program = NULL;
    _cleanup_err_ struct err e = {0};
    struct passwd user;

    if (!find_user(name, memory, &user)) {
        return refuse(f, reterr,
            "this host has no user '%s'; create the user first, perhaps with a setup", name);
    }
    if (job->shell != NULL && check_program(c, f, job->shell, &user, reterr) < 0) {
        return -EINVAL;
    }
    if (job_shell_is_known(job->shell) && job_shell_check(job->shell, job->run, &e) == -EINVAL) {
        return refuse(f, reterr, "%s", e.text);
    }
    dir = job->dir != NULL ? job_path_expand(job->dir, user.pw_dir) : NULL;
    if (dir != NULL && lacks_directory(c, dir)) {
        return refuse(f, reterr,
            "this host has no directory '%s'; create it first, perhaps with a setup, or change dir",
            dir);
    }
    program = service_job_program(job, dir);
    return check_program(c, f, program, &user, reterr);
}

static void append_time(struct strbuf *note, int64_t time_ms)
{
    const time_t time_s = (time_t)(time_ms / 1000);
    char text[sizeof("2026-01-31T23:59:59Z")] = "";

    (void)strftime(text, sizeof(text), "%FT%TZ", gmtime_r(&time_s, &(struct tm){0}));
    strbuf_append_str(note, text);
}

/* A daily job that moves to a time which has just passed has no run on this day. */
static void name_dropped_run(
    const char *timer, const char *calendar, int64_t next_ms, struct strbuf *note)
{
    _cleanup_free_ char *present = job_unit_read_calendar(timer);
    int64_t present_ms = 0;

    if (present == NULL || strcmp(present, calendar) == 0) {
        return;
    }
    (void)calendar_next(present, (int64_t)clock_wall_ms(), &present_ms, NULL);
    if (present_ms != 0 && present_ms != next_ms) {
        strbuf_append_str(note, present_ms < next_ms ? ", and skips its run at " : ", instead of ");
        append_time(note, present_ms);
    }
}

static int check_calendar(
    const struct service_file *f, struct bytes timer, struct strbuf *note, struct err *reterr)
{
    _cleanup_free_ char *calendar = job_unit_find_calendar(timer);
    _cleanup_free_ char *cron = job_unit_find(timer, JOB_LINE_CRON);
    _cleanup_err_ struct err e = {0};
    int64_t next_ms = 0;

    if (calendar == NULL) { /* an edit by hand stays */
        return 0;
    }
    if (calendar_next(calendar, (int64_t)clock_wall_ms(), &next_ms, &e) < 0) {
        return refuse(f, reterr, "on = %s: %s", f->job->on, e.text);
    }
    if (next_ms == 0) {
        return refuse(
            f, reterr, "on = %s: this time never comes; to suspend a job, use when", f->job->on);
    }
    strbuf_printf(note, "%s%s is next due at ", note->len > 0 ? "; " : "", f->job->name);
    append_time(note, next_ms);
    if (cron != NULL) {
        strbuf_printf(note, " (%s)", calendar);
    }
    name_dropped_run(f->unit, calendar, next_ms, note);
    return 0;
}

int job_check_plan(const struct change *c, struct strbuf *ret_note, struct err *reterr)
{
    for (size_t i = 0; i < c->s->n_files; i++) {
        const struct service_file *timer = &c->s->files[i], *service = timer + 1;

        /* Each change of a job changes its service unit, which has the calendar too. */
        if (!service_job_is_timer(timer) || written_unit(c, service) == NULL) {
            continue;
        }
        if (check_calendar(timer, find_file(c, timer->dest)->contents, ret_note, reterr) < 0 ||
            check_command(c, service, reterr) < 0) {
            return -EINVAL;
        }
    }
    return job_check_names(c, reterr);
}
