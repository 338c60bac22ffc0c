/* Prints the new service, the files in need of a decision, and the next command.
 * Each function adds its part to the text and to the JSON. */
#include <unistd.h>

#include "init_state.h"
#include "shell_word.h"
#include "site_place.h"
#include "table.h"

static json_t *list_paths(struct tree *paths, const char *label, struct strbuf *text)
{
    json_t *list = json_array();

    (void)tree_sort(paths);
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_free_ char *path = text_escaped(paths->entries[i].key);
        const char *why = (const char *)paths->entries[i].value.data;

        strbuf_printf(text, "%s %s: %s\n", label, path, why);
        json_array_append_new(list, json_pack("{s:s, s:s}", "path", path, "reason", why));
    }
    return list;
}

void init_report_other_owners(struct adoption *a, json_t *json, struct strbuf *text)
{
    const bool has_own =
        json_object_size(a->paths[ADOPTED_OWN]) + json_object_size(a->paths[ADOPTED_DIFFERS]) > 0;

    (void)json_object_set_new(json, "other_owners", list_paths(&a->of_others, "look at", text));
    if (a->of_others.n > 0) {
        strbuf_printf(text,
            "Decree and another program would undo each other's changes. To leave such a file "
            "out,\n"
            "delete it from %s/%s, and any section for it from %s.\n",
            a->source_path, has_own ? " and the hosts' directories" : "", a->conf_path);
    }
}

void init_report_own_names(struct server_survey *s, json_t *json, struct strbuf *text)
{
    (void)json_object_set_new(json, "other_readers", list_paths(&s->foreign, "look at", text));
    (void)json_object_set_new(json, "host_specific", list_paths(&s->of_host, "look at", text));
    if (s->of_host.n > 0) {
        strbuf_append_str(text,
            "All hosts would get this host's text. If it must differ, make the file a template.\n");
    }
}

static json_t *list_lines(struct texts lines, const char *label, struct strbuf *text)
{
    for (size_t i = 0; i < lines.n; i++) {
        strbuf_printf(text, "%s %s\n", label, lines.items[i]);
    }
    return texts_json(lines);
}

/* They will run as root on all hosts of the group. */
static void name_commands(const struct adopted_program *p, json_t *json, struct strbuf *text)
{
    json_t *commands = json_object(), *failed = json_object();

    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        const struct adopted_step *step = &p->steps[i];
        const char *name = recipe_step_names[i];

        if (step->failure != NULL) {
            _cleanup_free_ char *cause =
                xasprintf("%s%s", step->failure, step->quote != NULL ? step->quote : "");

            strbuf_printf(text, "  %s is only a comment, since %s\n", name, cause);
            field_set_text(failed, name, cause);
        } else if (step->line != NULL) {
            strbuf_printf(text, "  %-6s = %s\n", name, step->line);
            field_set_text(commands, name, step->line);
        }
    }
    field_set_text(json, "recipe", p->recipe);
    (void)json_object_set_new(json, "commands", commands);
    (void)json_object_set_new(json, "failed", failed);
    (void)json_object_set_new(json, "notes", list_lines(p->notes, "note:", text));
    if (p->recipe == NULL) {
        strbuf_printf(text, "Fill in its check%s.\n",
            adopted_program_is_undecided(p) ? " and its reload" : "");
    }
}

static void name_pages(const struct adopted_program *p, json_t *json, struct strbuf *text)
{
    (void)json_object_set_new(json, "verify", list_lines(p->urls, "verify asks", text));
    (void)json_object_set_new(json, "not_verified", list_lines(p->omitted, "not in verify:", text));
    if (p->urls.n == 0) {
        strbuf_append_str(text,
            "No front page works here. Fill in verify, or a wrong upstream reaches all "
            "hosts.\n");
    } else if (p->omitted.n > 0) {
        strbuf_append_str(text, "Add a page of each further application to verify.\n");
    }
}

/* Files below a home directory are rarely secrets, so the operator must decide. */
static void name_private_parent(const char *path, json_t *json, struct strbuf *text)
{
    field_set_text(json, "private_parent", path);
    strbuf_append_str(text, "Other users cannot enter ");
    text_escape(text, bytes_str(path));
    strbuf_append_str(text, ", so look for passwords in the site before you commit it.\n");
}

static void warn_of_second_site(const struct init *x, struct strbuf *text)
{
    _cleanup_free_ char *site = shell_word(x->request.directory);

    if (x->is_new_site && x->servers->survey.runs_a_site) {
        strbuf_printf(text,
            "warning: this host runs a site already. The new site would replace it, and may have\n"
            "copies of its rendered files. To add to the running site, remove the new "
            "directories,\n"
            "run decree site export %s, and repeat this command.\n",
            site);
    }
}

static json_t *list_staying_lines(const struct cron_move *move, struct strbuf *text)
{
    json_t *list = json_array();

    for (const struct moved_line *l = move->lines; l < move->lines + move->n; l++) {
        if (l->job == NULL) {
            strbuf_printf(text, "line %zu stays in cron: %s\n", l->number, l->why_stays);
            json_array_append_new(list,
                json_pack("{s:I, s:s}", "line", (json_int_t)l->number, "reason", l->why_stays));
        }
    }
    return list;
}

void init_report_jobs(const struct server *s, json_t *json, struct strbuf *text)
{
    const struct cron_move *move = &s->move;
    const struct cron_survey *cron = &s->survey.cron;
    json_t *jobs = json_array();

    for (const struct moved_line *l = move->lines; l < move->lines + move->n; l++) {
        if (l->job != NULL) {
            strbuf_printf(text, "line %zu becomes the job %s\n", l->number, l->job);
            json_array_append_new(
                jobs, json_pack("{s:I, s:s}", "line", (json_int_t)l->number, "name", l->job));
        }
    }
    (void)json_object_set_new(json, "jobs", jobs);
    (void)json_object_set_new(json, "in_cron", list_staying_lines(move, text));
    (void)json_object_set_new(json, "warnings", list_lines(move->warnings, "warning:", text));
    field_set_text(json, "host", cron->host);
    field_set_text(json, "zone", cron->zone);
    if (move->n_jobs == 0) {
        strbuf_append_str(text, "No line moves, so the crontab stays as it is.\n");
        return;
    }
    strbuf_printf(text,
        "The service %s has %zu job%s, only for the host %s, in the time zone %s.\n",
        s->adoption.conf_path, move->n_jobs, move->n_jobs == 1 ? "" : "s", cron->host, cron->zone);
}

void init_report_job_rules(struct strbuf *text)
{
    strbuf_append_str(text,
        "An apply replaces the crontab by a copy in which the moved lines are comments.\n"
        "Jobs send no mail: the journal has their output, and decree jobs shows their failures.\n"
        "Unlike in cron, the runs of a job do not overlap, and leave no process behind. decree "
        "jobs\n"
        "shows when that has held up a run or stopped a process.\n"
        "Decree only guesses what a password looks like, so read the jobs before you commit "
        "them.\n");
}

void init_report_service(const struct server *s, json_t *json, struct strbuf *text)
{
    const struct adoption *a = &s->adoption;

    if (s->survey.program.is_proxy) {
        name_pages(&s->survey.program, json, text);
    }
    strbuf_printf(text, "The service %s has %zu file%s.\n", a->conf_path, a->n_files,
        a->n_files == 1 ? "" : "s");
    if (!a->has_units) {
        name_commands(&s->survey.program, json, text);
    }
}

void init_report_privacy(const struct init *x, json_t *json, struct strbuf *text)
{
    const struct server *first = x->servers;
    const size_t n_secrets = x->new_secrets.n;
    _cleanup_free_ char *secrets = shell_word(x->secrets);

    if (n_secrets > 0) {
        field_set_text(json, "secrets", x->secrets);
        strbuf_printf(text, "%zu private file%s in %s; keep this directory out of git.\n",
            n_secrets, n_secrets == 1 ? " is" : "s are", secrets);
    }
    if (n_secrets < first->adoption.n_files && first->survey.private_parent != NULL) {
        name_private_parent(first->survey.private_parent, json, text);
    }
    warn_of_second_site(x, text);
}

void init_report_plan(const struct cli *cli, const struct init *x, struct strbuf *text)
{
    _cleanup_free_ char *site = site_place_word(x->request.directory);
    _cleanup_free_ char *secrets = shell_word(x->secrets);
    _cleanup_str_list_ struct str_list clusters = site_conf_clusters(x->site);

    strbuf_printf(text, "\n\n  decree plan%s", site);
    if (clusters.n > 1) {
        strbuf_printf(text, " --to %s", cli->cluster != NULL ? cli->cluster : "CLUSTER");
    }
    /* The secrets of an earlier adoption may not be in the store yet. With --yes, the hosts get a
     * permission for the time of the plan. */
    if (access(x->secrets, F_OK) == 0) {
        strbuf_printf(text, " --yes --secrets %s", secrets);
    }
}
