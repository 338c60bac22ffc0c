/* Finds what cron adds to a crontab on this host: the zone, variables, and each command's
 * directory. It also tests each line as the plan will test its job, so that a broken line stays in
 * cron and fails no apply. */
#include "cron_survey.h"

#include <errno.h>
#include <fnmatch.h>
#include <pwd.h>
#include <shadow.h>

#include "cron_clock.h"
#include "crontab.h"
#include "job_shell.h"
#include "place.h"

#define SPOOL "/var/spool/cron" /* the daemon's own directory */

enum { DAY_S = 24 * 60 * 60 };

/* ---- variables ---- */

/* As pam_env reads its files: # begins a comment anywhere, and nothing is expanded. */
static void add_variable(struct arena *a, char *line, struct texts *variables)
{
    _cleanup_free_ char *assignment = NULL;
    const char *name;

    line[strcspn(line, "#")] = '\0';
    line += strspn(line, " \t");
    if (bytes_starts_with(bytes_str(line), BYTES_LITERAL("export "))) {
        line += strlen("export ");
    }
    if (!job_shell_is_assignment(line)) {
        return;
    }
    name = strsep(&line, "=");
    if (fnmatch("[\"']*[\"']", line, 0) == 0) {
        line[strlen(line) - 1] = '\0';
    }
    assignment = xasprintf("%s=%s", name, line + (line[0] == '"' || line[0] == '\''));
    texts_add(a, variables, assignment);
}

static void read_variables(struct arena *a, const char *name_in_etc, struct texts *variables)
{
    _cleanup_free_ char *text = file_load("/etc", name_in_etc);

    for (char *rest = text; rest != NULL;) {
        add_variable(a, strsep(&rest, "\n"), variables);
    }
}

/* Ubuntu starts cron with -P, which leaves PATH to /etc/environment. */
static bool cron_sets_path(void)
{
    _cleanup_free_ char *unit = file_load("/lib/systemd/system", "cron.service");

    return unit == NULL || strstr(unit, " -P") == NULL;
}

static const char *find_zone(struct arena *a)
{
    struct texts of_daemon = {0};
    const char *configured = NULL;

    read_variables(a, "default/cron", &of_daemon);
    for (size_t i = 0; i < of_daemon.n; i++) {
        if (bytes_starts_with(bytes_str(of_daemon.items[i]), BYTES_LITERAL("TZ="))) {
            configured = of_daemon.items[i] + strlen("TZ=");
        }
    }
    return cron_clock_zone(a, configured);
}

/* ---- lines ---- */

static bool has_expired(const char *user)
{
    const struct spwd *account = getspnam(user);

    return account != NULL && account->sp_expire >= 0 && account->sp_expire <= time(NULL) / DAY_S;
}

static bool may_run(const char *program, const struct passwd *user)
{
    struct stat st;

    if (stat(program, &st) < 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    if (user->pw_uid == 0 || user->pw_uid == st.st_uid) {
        return (st.st_mode & S_IXUSR) != 0;
    }
    return (st.st_mode & (S_IXGRP | S_IXOTH)) != 0;
}

static bool may_enter(const char *directory, const struct passwd *user)
{
    struct stat st;

    if (stat(directory, &st) < 0 || !S_ISDIR(st.st_mode)) {
        return false;
    }
    return user->pw_uid == 0 || user->pw_uid == st.st_uid ||
        (st.st_mode & (S_IXGRP | S_IXOTH)) != 0;
}

static const char *find_obstacle(
    const struct crontab_line *line, const struct passwd *user, const char *directory)
{
    const char *shell = crontab_shell(line);
    _cleanup_free_ char *program = job_shell_program(line->command, directory);

    if (has_expired(line->user)) {
        return "the account of its user has expired, so cron does not run it";
    }
    if (!may_run(shell, user)) {
        return "its shell is missing on the host";
    }
    if (!job_shell_is_known(shell)) {
        return NULL;
    }
    if (job_shell_check(shell, line->command, NULL) == -EINVAL) {
        return line->input[0] != '\0'
            ? "the shell cannot read its command, which ends at the first %; write \\%"
            : "the shell cannot read its command";
    }
    if (program != NULL && program[0] == '/' && !may_run(program, user)) {
        return "its program is missing on the host, or not executable";
    }
    return NULL;
}

static struct surveyed_line survey_command(struct cron_survey *s, struct arena *a,
    const struct crontab_line *line, const struct skipped_hours *skipped)
{
    const struct passwd *user = getpwnam(line->user);
    const char *home, *start;

    if (user == NULL) {
        _cleanup_free_ char *warning = xasprintf(
            "cron ignores the whole file for the unknown user in line %zu, but the jobs will run",
            line->number);

        texts_add(a, &s->warnings, warning);
        return (struct surveyed_line){.obstacle = "its user is missing on the host"};
    }
    if (cron_clock_makes_up(skipped, line->schedule)) {
        return (struct surveyed_line){.obstacle = "daylight saving skips its hour, and only cron "
                                                  "makes up for this run; choose another hour"};
    }
    home = crontab_value(line, "HOME", user->pw_dir);
    start = may_enter(home, user) ? home : SPOOL;
    return (struct surveyed_line){
        find_obstacle(line, user, start), strcmp(start, user->pw_dir) != 0 ? start : NULL};
}

/* ---- the file ---- */

/* Otherwise a user could write a job for another user. */
static bool has_right_owner_and_mode(const struct original *f)
{
    const struct passwd *user;

    if (!crontab_is_of_user(f->path)) {
        return f->attrs.uid == 0 && (f->attrs.mode & (S_IWGRP | S_IWOTH)) == 0;
    }
    if (f->attrs.mode != 0600) {
        return false;
    }
    user = getpwnam(place_name(f->path));
    return f->attrs.uid == 0 || (user != NULL && user->pw_uid == f->attrs.uid);
}

/* As for shop.dpkg-old. */
static bool has_ignored_name(const char *path)
{
    return !crontab_is_of_user(path) && fnmatch("*[!a-zA-Z0-9_-]*", place_name(path), 0) == 0;
}

int cron_survey_take(struct cron_survey *s, struct originals *o, struct err *reterr)
{
    struct arena *a = &o->memory;
    struct skipped_hours skipped;
    struct crontab tab;

    if (o->top_dir != NULL || o->n != 1) {
        return err_set(
            reterr, -EINVAL, "%s is not a regular file; --jobs takes a single crontab", o->top);
    }
    if (!has_right_owner_and_mode(o->files)) {
        return err_set(reterr, -EINVAL,
            "cron ignores %s for its owner or mode. If you trust its lines, give it to %s, and try "
            "again",
            o->top, crontab_is_of_user(o->top) ? "its user with mode 600" : "root with mode 644");
    }
    if (crontab_read(a, o->top, o->files->contents, &tab, reterr) < 0) {
        return -EINVAL;
    }
    s->zone = find_zone(a);
    if (s->zone == NULL) {
        return err_set(reterr, -EINVAL,
            "the time zone of cron has no name; set it with timedatectl set-timezone, and check TZ "
            "in /etc/default/cron");
    }
    read_variables(a, "environment", &s->variables);
    read_variables(a, "default/locale", &s->variables);
    if (cron_sets_path()) {
        texts_add(a, &s->variables, "PATH=/usr/bin:/bin");
    }
    if (file_exists("/usr/sbin", "crond")) {
        texts_add(a, &s->warnings,
            "the jobs follow Debian's cron, but this host has crond; check their PATH and their "
            "backslashes");
    } else if (has_ignored_name(o->top)) {
        texts_add(a, &s->warnings, "cron ignores a file with this name, but the jobs will run");
    }
    skipped = cron_clock_find_skipped(s->zone, time(NULL));
    s->lines = arena_calloc(a, tab.n + 1, sizeof(*s->lines));
    s->n_lines = tab.n;
    for (size_t i = 0; i < tab.n; i++) {
        if (tab.lines[i].kind == CRONTAB_COMMAND) {
            s->lines[i] = survey_command(s, a, &tab.lines[i], &skipped);
        }
    }
    return 0;
}
