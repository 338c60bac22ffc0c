/* The section [job NAME]. The parser reads it as the file NAME.timer, and adds NAME.service at its
 * end. service_ini_names.c has the rows of its names. */
#include <ctype.h>
#include <errno.h>

#include "argv.h"
#include "calendar.h"
#include "cron.h"
#include "duration.h"
#include "job_path.h"
#include "job_record.h"
#include "job_shell.h"
#include "service_ini.h"
#include "service_job.h"

enum { NAME_BYTES_MAX = 64 };

static bool is_job_name(const char *name)
{
    for (const char *c = name; *c != '\0'; c++) {
        if (!isalnum((unsigned char)*c) && strchr("-_", *c) == NULL) {
            return false;
        }
    }
    return name[0] != '-' && strlen(name) <= NAME_BYTES_MAX;
}

static void make_unit(struct parser *p, const char *name, const char *suffix)
{
    p->file->src = xstrdup(p->path);
    p->file->unit = xasprintf("%s%s", name, suffix);
    p->file->dest = xasprintf(UNIT_FILE_DIRECTORY "%s", p->file->unit);
    p->file->attrs.mode = 0644;
}

int service_ini_begin_job(struct parser *p, const char *name)
{
    const char *group = p->s.group;

    if (!is_job_name(name)) {
        return fail(p,
            "a job must have a name of up to %d letters, digits, - and _, as [job invoices]",
            NAME_BYTES_MAX);
    }
    make_unit(p, name, SERVICE_JOB_TIMER);
    p->file->job = xmalloc(sizeof(*p->file->job));
    *p->file->job = (struct service_job){
        .name = group != NULL ? xasprintf("%s.%s", group, name) : xstrdup(name), .n_refs = 1};
    return 0;
}

int service_ini_set_on(struct parser *p, const char *value)
{
    _cleanup_err_ struct err e = {0};

    p->file->job->on_line = p->line;
    if (strstr(value, "{{") != NULL) {
        return fail(p, "on must be a calendar or a key without braces, as in: on = /report/at");
    }
    if (value[0] == '/' && value[strspn(value, "/")] != '\0') {
        p->file->job->on = clean_key(value, strlen(value));
        return 0;
    }
    /* The render translates it, so a suspended job loads with any schedule. */
    if (cron_is_schedule(bytes_str(value))) {
        p->file->job->on = xstrdup(value);
        return 0;
    }
    if (calendar_clean(bytes_str(value), &p->file->job->on, &e) < 0) {
        return fail(p, "on: %s", e.text);
    }
    return 0;
}

int service_ini_set_run(struct parser *p, const char *value)
{
    p->file->job->run = xstrdup(value);
    p->file->job->run_line = p->line;
    return 0;
}

static bool is_quoted_whole(const char *line)
{
    const char *closing = strchr(line + 1, line[0]);

    if (strchr("'\"", line[0]) == NULL || closing == NULL) {
        return false;
    }
    return closing[1] == '\0' && strchr(line, ' ') != NULL;
}

static int wrap_in_shell(struct parser *p, struct service_job *job)
{
    static char option[] = "-c";

    if (is_quoted_whole(job->run)) {
        return fail(p, "quotes make the whole command the name of a program; remove the quotes");
    }
    job->argv = argv_copy((char *[]){job->shell, option, job->run, NULL});
    return 0;
}

static int split_run(struct parser *p, struct service_job *job)
{
    _cleanup_err_ struct err e = {0};
    const char *program;

    if (argv_split_advising(job->run, "add shell = yes to this section", &job->argv, &e) < 0) {
        return fail(p, "the command cannot be split into words: %s", e.text);
    }
    program = job->argv[0];
    if (program[0] != '/' && strchr(program, ' ') != NULL) {
        return fail(p, "quotes make the whole command the name of a program; remove the quotes");
    }
    if (program[0] == '~' && job->dir != NULL) {
        return fail(p, "only a shell expands ~ in run; write a path from dir, or add shell = yes");
    }
    if (job->dir == NULL && job_path_is_relative(program)) {
        return fail(p,
            "run begins with the name or the absolute path of a program, unless the section has "
            "dir or shell = yes; this is '%s'",
            program);
    }
    return 0;
}

int service_ini_set_job_shell(struct parser *p, const char *value)
{
    const int meaning = ini_boolean(value);

    if (meaning >= 0) {
        p->file->job->shell = meaning == 1 ? xstrdup(JOB_SHELL) : NULL;
        return 0;
    }
    if (value[0] != '/' || strpbrk(value, " \t") != NULL) {
        return fail(p,
            "shell must be yes, no or a path such as /bin/bash, without options; this is '%s'",
            value);
    }
    p->file->job->shell = xstrdup(value);
    return 0;
}

int service_ini_set_dir(struct parser *p, const char *value)
{
    if (strstr(value, "{{") != NULL) {
        return fail(p, "dir is not a template; write the path itself");
    }
    if (value[0] != '/' && !job_path_is_in_home(value)) {
        return fail(p,
            "dir must be an absolute path, ~ for the home of the job's user, or ~/PATH; this is "
            "'%s'",
            value);
    }
    p->file->job->dir = xstrdup(value);
    return 0;
}

static int add_variable(struct parser *p, const char *word)
{
    struct service_job *job = p->file->job;
    _cleanup_free_ char *name = xstrndup(word, strcspn(word, "="));

    if (!job_shell_is_assignment(word)) {
        return fail(p, "env takes words NAME=VALUE, as in: env = LANG=C TITLE='two words'");
    }
    if (service_job_variable(job, name) != NULL) {
        return fail(p, "env sets %s a second time", name);
    }
    if (job->variables.n == SERVICE_JOB_VARIABLES_MAX) {
        return fail(p, "a job may have at most %d variables", SERVICE_JOB_VARIABLES_MAX);
    }
    str_list_put(&job->variables, word);
    return 0;
}

int service_ini_set_env(struct parser *p, const char *value)
{
    _cleanup_err_ struct err e = {0};
    char **words = NULL;
    int r = 0;

    if (argv_split_advising(value, "set the variable in run, with shell = yes", &words, &e) < 0) {
        return fail(p, "env: %s", e.text);
    }
    for (char **word = words; *word != NULL && r == 0; word++) {
        r = add_variable(p, *word);
    }
    argv_free(words);
    return r;
}

int service_ini_set_hosts(struct parser *p, const char *value)
{
    p->file->job->is_on_all_hosts = strcasecmp(value, "all") == 0;
    if (!p->file->job->is_on_all_hosts && strcasecmp(value, "one") != 0) {
        return fail(
            p, "hosts must be one or all, and when chooses among them; this is '%s'", value);
    }
    return 0;
}

int service_ini_set_user(struct parser *p, const char *value)
{
    p->file->job->user = xstrdup(value);
    return 0;
}

int service_ini_set_job_timeout(struct parser *p, const char *value)
{
    static const struct duration_rule rule = {
        .min_ms = 1000, .max_ms = UINT64_C(366) * 24 * 60 * 60 * 1000};
    _cleanup_err_ struct err e = {0};

    if (strcasecmp(value, "none") == 0) {
        return 0;
    }
    if (duration_parse(value, &rule, &p->file->job->timeout_ms, &e) < 0) {
        return fail(p, "timeout: %s", e.text);
    }
    return 0;
}

int service_ini_set_retries(struct parser *p, const char *value)
{
    char *end;
    const long n = strtol(value, &end, 10);

    if (*end != '\0' || n < 0 || n > JOB_RETRIES_MAX) {
        return fail(p, "retries takes a number from 0 to %d", JOB_RETRIES_MAX);
    }
    p->file->job->n_retries = (unsigned)n;
    return 0;
}

/* The store grants no longer lease to an agent. */
int service_ini_set_job_ttl(struct parser *p, const char *value)
{
    static const struct duration_rule rule = {.min_ms = 2000, .max_ms = UINT64_C(10) * 60 * 1000};
    _cleanup_err_ struct err e = {0};

    if (duration_parse(value, &rule, &p->file->job->ttl_ms, &e) < 0) {
        return fail(p, "ttl: %s", e.text);
    }
    return 0;
}

static int add_calendar_key(struct parser *p)
{
    const char *on = p->file->job->on;

    return on[0] == '/' ? service_ini_add_key(p, xstrdup(on)) : 0;
}

int service_ini_complete_timer(struct parser *p)
{
    struct service_job *job = p->file->job;

    p->line = job->run_line;
    if (job->run != NULL && (job->shell != NULL ? wrap_in_shell : split_run)(p, job) < 0) {
        return -EINVAL;
    }
    p->line = p->section_line;
    if (job->is_on_all_hosts && job->ttl_ms != 0) {
        return fail(p, "a job with hosts = all has no lock; remove ttl");
    }
    if (job->on == NULL || job->argv == NULL) {
        return fail(
            p, "the section [%s] has no '%s'", p->file->name, job->on == NULL ? "on" : "run");
    }
    return add_calendar_key(p);
}

int service_ini_add_job_service(struct parser *p)
{
    const struct service_file timer = *p->file;
    _cleanup_free_ char *name = xasprintf("%s" SERVICE_JOB_SERVICE, timer.name);

    p->file = service_add_file(&p->s, name);
    make_unit(p, timer.name + strlen("job "), SERVICE_JOB_SERVICE);
    p->file->when = timer.when != NULL ? xstrdup(timer.when) : NULL;
    str_list_put_all(&p->file->hosts.only_on, &timer.hosts.only_on);
    p->file->job = timer.job;
    timer.job->n_refs++;
    for (size_t i = 0; i < timer.n_scopes; i++) {
        if (service_ini_add_key(p, xstrdup(timer.scopes[i])) < 0) {
            return -EINVAL;
        }
    }
    return add_calendar_key(p);
}
