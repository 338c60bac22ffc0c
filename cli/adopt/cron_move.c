/* The service has a job for each line that can move, and a copy of the crontab in which these lines
 * are comments. The files of a service change together, so either cron or a timer has each line.
 * The service is on for the surveyed host alone, by only_on.
 *
 * cron needs no reload. It wakes within the first seconds of each minute, and rereads the files
 * with a new mtime before it starts any command. */
#include "cron_move.h"

#include <errno.h>
#include <fnmatch.h>

#include "cron_section.h"
#include "crontab_rules.h"
#include "ini_file.h"
#include "site.h"
#include "unit_file.h"

#define OWN_HEAD                                                                                   \
    "# To run a job on all hosts of the group, move its section into a service file without "      \
    "only_on.\n"                                                                                   \
    "# To run it on any one host, also delete its line `hosts = all`.\n"                           \
    "[service]\n"                                                                                  \
    "only_on = %s\n"

#define COPY_NOTICE                                                                                \
    "# Decree writes this file. Change it in the site, and not here or with crontab.\n"

/* The agent stops all leaving units before it restores a file. */
static const char handover_unit[] =
    "# A timer fires at the start of a minute, and cron a second or two later. If a rollback "
    "restored\n"
    "# the crontab in between, both would run the line. So the rollback waits for this unit to "
    "stop.\n"
    "[Unit]\n"
    "Description=Handover of jobs to cron\n"
    "DefaultDependencies=no\n"
    "\n"
    "[Service]\n"
    "Type=oneshot\n"
    "RemainAfterExit=yes\n"
    "ExecStart=/bin/true\n"
    "ExecStop=/bin/sh -c 'while date +%%S | grep -qE \"59|0[0-3]\"; do sleep 1; done'\n"
    "\n"
    "[Install]\n"
    "WantedBy=multi-user.target\n";

struct moving {
    struct adoption *a;
    struct server_survey *survey;
    struct originals *o;
    const struct cron_survey *cron;
    const char *group;
    struct crontab tab;
    const struct crontab_verdict *verdicts;
    struct cron_move *result;
    json_t *taken; /* owned: {PATH: any} for the group's files and the new units */
    struct strbuf sections, copy;
};

static void moving_deinit(struct moving *m)
{
    json_decref(m->taken);
    strbuf_deinit(&m->sections);
    strbuf_deinit(&m->copy);
}

/* ---- lines ---- */

/* With its number, the name fits into the 64 bytes of a job. */
static const char *take_unit_name(struct moving *m, const char *topic)
{
    _cleanup_free_ char *stem = xasprintf("%.30s-%.24s", m->a->service, topic);

    for (int n = 1;; n++) {
        _cleanup_free_ char *name = n == 1 ? xstrdup(stem) : xasprintf("%s-%d", stem, n);
        _cleanup_free_ char *path = xasprintf(UNIT_FILE_DIRECTORY "%s.service", name);

        if (json_object_get(m->taken, path) == NULL) {
            field_set_flag(m->taken, path, true);
            return text_keep(&m->o->memory, name);
        }
    }
}

/* A single comment above a line describes it. A block is mostly the header of the file. */
static void copy_description(struct moving *m, size_t at)
{
    const struct crontab_line *lines = m->tab.lines;

    if (at == 0 || lines[at - 1].text[0] != '#' || m->verdicts[at - 1].has_password) {
        return;
    }
    if (at > 1 && lines[at - 2].text[0] == '#') {
        return;
    }
    if (crontab_is_printable(lines[at - 1].text)) {
        strbuf_printf(&m->sections, "%s\n", lines[at - 1].text);
    }
}

/* cron ignores exit codes, so a healthy line may exit with 1. */
static void warn_of_false_alarm(struct moving *m, const struct crontab_line *line)
{
    static const char *const forms[] = {"test *&&*", "\\[*&&*", "command -v *&&*", "*|*grep *"};

    if (strstr(line->command, "||") != NULL) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        if (fnmatch(forms[i], line->command, 0) == 0) {
            _cleanup_free_ char *text =
                xasprintf("line %zu may exit with 1 if its test or grep finds nothing, and its job "
                          "then counts as failed; put an if around it",
                    line->number);

            texts_add(&m->o->memory, &m->result->warnings, text);
            return;
        }
    }
}

/* Such a line is mostly the scheduler of a framework, whose tasks run side by side. */
static bool runs_each_minute(const struct crontab_line *line)
{
    static const char *const minutes[] = {"*", "*/1", "0-59", "0-59/1"};
    _cleanup_free_ char *first = xstrndup(line->schedule, strcspn(line->schedule, " "));

    return names_find(minutes, ARRAY_SIZE(minutes), first) >= 0;
}

static struct moved_line move_line(struct moving *m, size_t at)
{
    const struct crontab_line *line = &m->tab.lines[at];
    const char *obstacle = m->cron->lines[at].obstacle;
    struct moved_line moved = {line->number, .why_stays = m->verdicts[at].why_stays};
    _cleanup_strbuf_ struct strbuf options = {0};
    _cleanup_free_ char *topic = NULL;

    if (moved.why_stays == NULL && runs_each_minute(line)) {
        moved.why_stays = "it runs each minute, and the runs of a job cannot overlap";
    }
    if (moved.why_stays == NULL) {
        moved.why_stays = obstacle != NULL ? obstacle : cron_section_write(line, m->cron, &options);
    }
    if (moved.why_stays != NULL) {
        return moved;
    }
    warn_of_false_alarm(m, line);
    topic = cron_section_topic(line);
    moved.job = take_unit_name(m, topic);
    strbuf_append_char(&m->sections, '\n');
    copy_description(m, at);
    strbuf_printf(&m->sections, "[job %s]\n%s", moved.job, strbuf_cstr(&options));
    strbuf_printf(&m->copy, "# Decree runs this as the job %s: ", moved.job);
    m->result->n_jobs++;
    return moved;
}

static int move_lines(struct moving *m, struct err *reterr)
{
    struct cron_move *result = m->result;

    result->lines = arena_calloc(&m->o->memory, m->tab.n + 1, sizeof(*result->lines));
    for (size_t i = 0; i < m->tab.n; i++) {
        const struct crontab_line *line = &m->tab.lines[i];

        if (line->kind == CRONTAB_COMMAND || line->kind == CRONTAB_INVALID) {
            result->lines[result->n++] = move_line(m, i);
        }
        strbuf_printf(&m->copy, "%s\n", line->text);
        if (m->sections.len > INI_BYTES_MAX) {
            return err_set(reterr, -EINVAL,
                "the jobs exceed the %d MiB of a service file; split the crontab",
                INI_BYTES_MAX >> 20);
        }
    }
    return 0;
}

static void add_warnings(struct moving *m)
{
    struct texts *warnings = &m->result->warnings;

    if (m->tab.is_repaired) {
        texts_add(&m->o->memory, warnings,
            "cron needs LF after each line and no byte order mark, so it may have ignored or "
            "misread this file. The jobs and the corrected copy will run");
    }
    for (size_t i = 0; i < m->tab.n; i++) {
        if (m->verdicts[i].is_malformed) {
            _cleanup_free_ char *text = xasprintf(
                "if cron rejects line %zu, it ignores the whole file, but the jobs will run",
                i + 1);

            texts_add(&m->o->memory, warnings, text);
            return;
        }
    }
}

/* ---- the service ---- */

static void add_file(struct moving *m, char *path_consume, const char *text)
{
    tree_add(&m->a->files,
        (struct tree_entry){.key = bytes_str(path_consume), .value = bytes_str(text)});
    free(path_consume);
}

/* The owner and the mode stay, since cron insists on them. */
static void replace_original(struct moving *m)
{
    struct original *f = m->o->files;

    strbuf_append_str(&m->copy, COPY_NOTICE); /* at the end, so that the lines keep their numbers */
    f->contents = arena_copy(&m->o->memory, strbuf_bytes(&m->copy));
    f->is_secret = secret_has_private_key(f->contents);
    for (size_t i = 0; i < m->tab.n; i++) {
        f->is_secret |= m->verdicts[i].has_password;
    }
}

static int add_service(struct moving *m, struct err *reterr)
{
    const char *service = m->a->service, *handover = take_unit_name(m, "handover");
    const struct adoption_input in = {.group = m->group,
        .hosts = &(struct adopted_host){.survey = m->survey},
        .n_hosts = 1,
        .copies_all = true};
    _cleanup_strbuf_ struct strbuf conf = {0};

    strbuf_printf(&conf, OWN_HEAD, m->cron->host);
    strbuf_append_bytes(&conf, strbuf_bytes(&m->sections));
    strbuf_append_str(&conf, "\n# The crontab, in which the lines of these jobs are comments.");
    if (adoption_add_files(m->a, &in, &conf, reterr) < 0) {
        return -EINVAL;
    }
    strbuf_append_str(&conf, "\n# Keeps cron from repeating a run after a rollback.\n");
    strbuf_printf(&conf, "[unit %s.service]\ncopy  = %s/%s.service\n", handover, service, handover);
    add_file(m, xasprintf("%s/%s.service", m->a->source_path, handover), handover_unit);
    add_file(m, xstrdup(m->a->conf_path), strbuf_cstr(&conf));
    return 0;
}

/* The survey may come from another machine. */
static bool is_complete(const struct moving *m)
{
    const struct cron_survey *cron = m->cron;

    return cron->host != NULL && cron->zone != NULL && cron->n_lines == m->tab.n;
}

static int read_crontab(struct moving *m, struct err *reterr)
{
    struct originals *o = m->o;
    const bool is_file = o->top_dir == NULL && o->n == 1 && crontab_is_printable(o->top);

    if (is_file && crontab_read(&o->memory, o->top, o->files->contents, &m->tab, reterr) < 0) {
        return -EINVAL;
    }
    if (!is_file || !is_complete(m)) {
        return err_set(reterr, -EINVAL,
            "the server has described no crontab; check the path, and upgrade Decree there");
    }
    if (fnmatch("*[!a-zA-Z0-9._-]*", m->cron->host, 0) == 0) {
        return err_set(reterr, -EINVAL,
            "'%s' is not a valid name for a host; set name in its decree.conf", m->cron->host);
    }
    if (json_object_get(o->managed, o->top) != NULL) {
        return err_set(reterr, -EINVAL,
            "a service of the group %s has %s already. Add the jobs to this service by hand; or, "
            "for the crontab of another host, use decree adopt",
            m->group, o->top);
    }
    m->verdicts = crontab_judge(&o->memory, &m->tab, m->cron->variables);
    return 0;
}

int cron_move_make(struct adoption *a, struct server_survey *s, const char *group,
    struct cron_move *ret, struct err *reterr)
{
    _cleanup_(moving_deinit) struct moving m = {
        a, s, &s->originals, &s->cron, group, .result = ret, .taken = json_object()};

    *ret = (struct cron_move){.warnings = s->cron.warnings};
    (void)json_object_update(m.taken, m.o->managed);
    if (read_crontab(&m, reterr) < 0 || move_lines(&m, reterr) < 0) {
        return -EINVAL;
    }
    if (ret->n_jobs == 0) {
        return 0;
    }
    add_warnings(&m);
    replace_original(&m);
    return add_service(&m, reterr);
}
