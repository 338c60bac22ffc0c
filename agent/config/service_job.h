/* A section [job NAME]. It stands for two files of its service: NAME.timer, and NAME.service with
 * `decree once`. The template of both files only prints the calendar, so a calendar from a key
 * follows the rules of all values. */
#ifndef DECREE_AGENT_SERVICE_JOB_H
#define DECREE_AGENT_SERVICE_JOB_H

#include "service.h"
#include "str_list.h"
#include "unit_file.h"

#define SERVICE_JOB_TIMER ".timer"
#define SERVICE_JOB_SERVICE ".service"

enum { SERVICE_JOB_VARIABLES_MAX = 100 };

/* Owns all its members. */
struct service_job {
    char *name; /* in the store: GROUP.NAME, or NAME in a local service */
    char *on;   /* a clean calendar, a schedule of cron, or a key */
    char *user; /* or NULL */
    char *run;  /* as written */
    char **argv;
    char *shell;               /* an absolute path, or NULL */
    char *dir;                 /* begins with / or ~; or NULL */
    struct str_list variables; /* NAME=VALUE */
    bool is_on_all_hosts;
    int on_line, run_line;
    unsigned n_retries;
    uint64_t ttl_ms;     /* 0: by the time between runs */
    uint64_t timeout_ms; /* 0: none */
    unsigned n_refs;
};

/* NULL is accepted. */
void service_job_unref(struct service_job *job);
bool service_job_is_timer(const struct service_file *f);
/* The text of the template, the caller's. */
char *service_job_template(const struct service_file *f);
/* Replaces the output of the template by the unit. Returns -EINVAL with a text for a bad value. */
int service_job_render(const struct service *s, const struct service_file *f,
    struct strbuf *contents, struct err *reterr);

/* The program that each host needs, the caller's: a name or an absolute path. dir: the absolute
 * directory of the job, or NULL if that is unknown; the result may then be a relative path. */
char *service_job_program(const struct service_job *job, const char *dir);
/* The value from the option env, borrowed; or NULL. */
const char *service_job_variable(const struct service_job *job, const char *name);

#endif
