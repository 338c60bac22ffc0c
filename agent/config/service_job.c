/* Writes the two units of a job. A line in each unit names the job, so a host knows its jobs by its
 * files alone. */
#include "service_job.h"

#include <errno.h>
#include <inttypes.h>

#include "argv.h"
#include "calendar.h"
#include "cron.h"
#include "job_path.h"
#include "job_record.h"
#include "job_shell.h"
#include "job_unit.h"
#include "service_impl.h"

void service_job_unref(struct service_job *job)
{
    if (job != NULL && --job->n_refs == 0) {
        free(job->name);
        free(job->on);
        free(job->user);
        free(job->run);
        free(job->shell);
        free(job->dir);
        str_list_deinit(&job->variables);
        argv_free(job->argv);
        free(job);
    }
}

bool service_job_is_timer(const struct service_file *f)
{
    return f->job != NULL && strcmp(strrchr(f->dest, '.'), SERVICE_JOB_TIMER) == 0;
}

/* Templates and unit files share these escapes. */
static void append_escaped(struct strbuf *out, char c)
{
    if (c == '"' || c == '\\') {
        strbuf_printf(out, "\\%c", c);
    } else if (c >= ' ' && c <= '~') {
        strbuf_append_char(out, c);
    } else {
        strbuf_printf(out, "\\x%02x", (unsigned char)c);
    }
}

char *service_template_of_keys(const struct service_file *f, char *const *keys, size_t n)
{
    struct strbuf text = {0};

    for (int line = 1; line < f->line; line++) { /* errors then name the line of the section */
        strbuf_append_char(&text, '\n');
    }
    for (size_t i = 0; i < n; i++) {
        strbuf_append_str(&text, "{{- value \"");
        for (const char *c = keys[i]; *c != '\0'; c++) {
            append_escaped(&text, *c);
        }
        strbuf_append_str(&text, "\"}}");
    }
    return strbuf_take_cstr(&text);
}

char *service_job_template(const struct service_file *f)
{
    return f->job->on[0] == '/' ? service_template_of_keys(f, &f->job->on, 1) : xstrdup(f->job->on);
}

/* See "Command lines" in systemd.service(5). */
static void append_word(struct strbuf *out, const char *word)
{
    strbuf_append_str(out, " \"");
    for (const char *c = word; *c != '\0'; c++) {
        append_escaped(out, *c);
        if (*c == '%' || *c == '$') {
            strbuf_append_char(out, *c);
        }
    }
    strbuf_append_char(out, '"');
}

static void append_timer(struct strbuf *out, const char *calendar)
{
    _cleanup_free_ char *exact = calendar_for_systemd(calendar);

    if (strcmp(exact, calendar) != 0) {
        strbuf_printf(out, JOB_LINE_ON "%s\n", calendar);
    }
    strbuf_printf(out, "\n[Timer]\n" JOB_LINE_CALENDAR "%s\n", exact);
    strbuf_append_str(out, "AccuracySec=1ms\nPersistent=true\n");
    strbuf_append_str(out, "\n[Install]\nWantedBy=timers.target\n");
}

static void append_service(struct strbuf *out, const struct service *s,
    const struct service_job *job, const char *calendar)
{
    strbuf_append_str(out, "Wants=network-online.target\n");
    strbuf_append_str(out, "After=network-online.target");
    strbuf_append_str(out, job->is_on_all_hosts ? "\n" : " decreed.service\n");
    strbuf_append_str(out, "StartLimitIntervalSec=0\n");
    strbuf_append_str(out, "\n[Service]\nType=oneshot\n");
    strbuf_printf(out, "Environment=" JOB_VARIABLE "=%s\n", job->name);
    if (job->is_on_all_hosts) {
        strbuf_append_str(out, "Environment=" JOB_HOSTS_VARIABLE "=all\n");
    }
    strbuf_printf(out, "ExecStart=decree once %s --on", job->name);
    append_word(out, calendar);
    if (job->user != NULL) {
        strbuf_append_str(out, " --as");
        append_word(out, job->user);
    }
    if (job->dir != NULL) {
        strbuf_append_str(out, " --dir");
        append_word(out, job->dir);
    }
    if (job->n_retries != 0) {
        strbuf_printf(out, " --retries %u", job->n_retries);
    }
    if (job->ttl_ms != 0) {
        strbuf_printf(out, " --ttl %" PRIu64 "ms", job->ttl_ms);
    }
    strbuf_append_str(out, s->reports_output ? " --report-output --" : " --");
    /* TimeoutStartSec= would count a substitute's wait, and pass a hanging job from host to host.
     * `decree once` reads these words itself. */
    if (job->timeout_ms != 0) {
        strbuf_printf(out, " timeout -k 10 %" PRIu64, (job->timeout_ms + 999) / 1000);
    }
    /* With Environment=, PATH and LD_PRELOAD would also reach `decree once`, which runs as root. */
    for (size_t i = 0; i < job->variables.n; i++) {
        append_word(out, job->variables.items[i]);
    }
    for (char **word = job->argv; *word != NULL; word++) {
        append_word(out, *word);
    }
    strbuf_append_char(out, '\n');
}

int service_job_render(const struct service *s, const struct service_file *f,
    struct strbuf *contents, struct err *reterr)
{
    const struct service_job *job = f->job;
    const bool is_cron = cron_is_schedule(strbuf_bytes(contents));
    _cleanup_free_ char *calendar = NULL;

    if (calendar_clean(strbuf_bytes(contents), &calendar, reterr) < 0) {
        if (job->on[0] == '/') {
            err_prefix(reterr, "the value of %s", job->on);
            err_locate(reterr, AT_LINE(f->src, f->line));
        } else {
            err_prefix(reterr, "on = %s", job->on);
            err_locate(reterr, AT_LINE(f->src, job->on_line));
        }
        return -EINVAL;
    }
    strbuf_clear(contents);
    strbuf_printf(
        contents, "[Unit]\nDescription=Job %s\n" JOB_LINE_NAME "%s\n", job->name, job->name);
    strbuf_append_str(contents, job->is_on_all_hosts ? JOB_LINE_HOSTS "all\n" : "");
    if (service_job_is_timer(f)) {
        strbuf_append_str(contents, is_cron ? JOB_LINE_CRON "yes\n" : "");
        append_timer(contents, calendar);
    } else {
        append_service(contents, s, job, calendar);
    }
    return 0;
}

char *service_job_program(const struct service_job *job, const char *dir)
{
    const char *word = job->argv[0];

    if (job_shell_is_known(job->shell)) {
        _cleanup_free_ char *first = job_shell_program(job->run, dir);

        return xstrdup(first != NULL && first[0] == '/' ? first : word);
    }
    return dir != NULL && job_path_is_relative(word) ? job_path_join(dir, word) : xstrdup(word);
}

const char *service_job_variable(const struct service_job *job, const char *name)
{
    for (size_t i = 0; i < job->variables.n; i++) {
        struct bytes rest = bytes_str(job->variables.items[i]);

        if (bytes_is(bytes_cut(&rest, '='), name)) {
            return job->variables.items[i] + strlen(name) + 1;
        }
    }
    return NULL;
}
