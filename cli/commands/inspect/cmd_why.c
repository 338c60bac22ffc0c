/* why: a row for each failed service, from the records. If a service has the output of a
 * command, the host is asked for it. A word with a slash is a value or a file (why_path.h). */
#include <errno.h>

#include "advice.h"
#include "clock.h"
#include "cmd_services.h"
#include "coordinate_commands.h"
#include "failed_checks.h"
#include "fleet_pages.h"
#include "hint.h"
#include "inspect_commands.h"
#include "job_record.h"
#include "job_rows.h"
#include "reboot_words.h"
#include "replace.h"
#include "shell_word.h"
#include "site_words.h"
#include "table.h"
#include "version_keys.h"
#include "why_inquiry.h"
#include "why_jobs.h"
#include "why_path.h"

/* The file of an earlier failure may still be there. A held host quotes another host. */
static bool has_output(const struct service_line *line)
{
    return line->has_journal ||
        (line->reason.output_path[0] != '\0' && line->state != SERVICE_HELD);
}

static void add_row(struct inquiry *x, const struct host_record *host, const char *service)
{
    const struct service_line *line = host_record_service(host, service);
    json_t *row = json_pack("{s:o, s:o, s:s}", "host", text_json(host->head.name), "service",
        text_json(service), "state", x->is_of_plan ? "the last plan" : line->state_name);

    reason_write(x->is_of_plan ? &(struct reason){0} : &line->reason, row, "reason");
    (void)json_array_append_new(x->rows, row);
    if (x->is_of_plan || has_output(line)) {
        inquiry_want_output(x, row, host);
    }
}

/* Nothing cancels a setup, so a hanging one needs an operator. */
static void add_setup(struct inquiry *x, const struct host_head *host)
{
    const struct host_setup *setup = &host->setup;
    _cleanup_free_ char *cause = xasprintf(
        "it has run for %s. If it hangs, stop it there (kill -- -%" PRId64 ")",
        text_age(MAX((int64_t)clock_wall_ms() - setup->since_ms, (int64_t)0)).text, setup->group);
    json_t *row = json_pack("{s:o, s:o, s:s}", "host", text_json(host->name), "service",
        text_json(setup->service), "state", "setup");

    reason_write(&(struct reason){.cause = cause, .output_path = setup->log_path}, row, "reason");
    (void)json_array_append_new(x->rows, row);
}

static void add_host(struct inquiry *x, const struct host_record *host, const struct args *args)
{
    if (host->head.setup.group > 1 && !x->is_of_plan) {
        add_setup(x, &host->head);
    }
    if (args->n_words > 1) {
        if (x->is_of_plan || host_record_service(host, args->words[1]) != NULL) {
            add_row(x, host, args->words[1]);
        }
        return;
    }
    host_record_for_each (s, host) {
        bool is_waiting = s->state == SERVICE_HELD || service_state_has(s->state, TRAIT_PENDING);

        if (s->state != SERVICE_OK && (!is_waiting || args->n_words > 0)) {
            add_row(x, host, s->name);
        }
    }
}

static void print_rows(const json_t *rows)
{
    const char *previous = NULL;

    v3_for_each (row, rows) {
        /* With `report_output = yes`, the cause has the lines of a command. */
        _cleanup_free_ char *cause = text_replace(v3_text(row, "cause"), "\n", "\n    ");
        const char *output = v3_text(row, "output");
        const char *path = *output == '\0' ? v3_text(row, "output_path") : "";

        hint_printf(stdout, "%s%s, %s: %s%s%s%s%s%s\n", previous != NULL ? "\n" : "",
            v3_text(row, "host"), v3_text(row, "service"), v3_text(row, "state"),
            *cause != '\0' ? ": " : "", cause, *path != '\0' ? "; see " : "", path,
            *path != '\0' ? " on the host" : "");
        for (struct bytes rest =
                 bytes_str(*output != '\0' && previous != NULL && strcmp(previous, output) == 0
                         ? "(the same output)"
                         : output);
            rest.len > 0;) {
            struct bytes line = bytes_cut(&rest, '\n');

            (void)printf("    %.*s\n", (int)line.len, (const char *)line.data);
        }
        if (*v3_text(row, "note") != '\0') {
            hint_printf(stdout, "    (%s)\n", v3_text(row, "note"));
        }
        previous = output;
    }
}

/* ---- the last failed apply ---- */

static void add_failed_hosts(
    struct inquiry *x, const struct report_row *failure, const struct fleet *fleet)
{
    json_auto_t *names = report_row_hosts(failure);

    v3_for_each (name, names) {
        const struct host_record *host = fleet_find(fleet, json_string_value(name));
        json_t *row;

        if (host == NULL) {
            continue;
        }
        row = json_pack("{s:O, s:o, s:o}", "host", name, "service", text_json(failure->service),
            "state", text_json(failure->reason));
        (void)json_array_append_new(x->rows, row);
        if (failure->service[0] != '\0' && x->apply != 0) {
            inquiry_want_output(x, row, host);
        }
    }
}

/* service NULL: all. */
static void add_failures(struct inquiry *x, const struct apply_report *report,
    const struct fleet *fleet, const char *service)
{
    x->apply = report->plan;
    for (const struct report_row *row = report->rows; row < report->rows + report->n_rows; row++) {
        if (row->result == REPORT_FAILED &&
            (service == NULL || strcmp(row->service, service) == 0)) {
            add_failed_hosts(x, row, fleet);
        }
    }
}

/* Its hosts have rolled back, so their records show no failure. Scripts take each row of -o json
 * for a present failure, so only people get this part, and it leaves the exit code alone. */
static void show_failed_apply(
    struct rpc *rpc, const struct fleet *fleet, const struct args *args, bool is_well)
{
    _cleanup_site_state_ struct site_state site = {0};
    json_auto_t *rows = json_array(), *questions = json_object();
    struct inquiry x = {.rows = rows, .questions = questions};
    _cleanup_err_ struct err e = {0};

    if (site_state_read(rpc, &site, NULL) == 0 && site.timeline.failed != NULL) {
        add_failures(
            &x, &site.timeline.failed->report, fleet, args->n_words > 1 ? args->words[1] : NULL);
    }
    if (!is_well && fleet->has_majority) {
        advice_print(rpc, &site, fleet);
    }
    if (site.timeline.failed == NULL || (json_array_size(rows) == 0 && args->n_words > 0)) {
        (void)fputs(is_well ? "No service has failed\n" : "", stdout);
        return;
    }
    (void)fputs(is_well ? "No service is failing now.\n" : "", stdout);
    (void)inquiry_ask(&x, rpc, &e);
    (void)putchar('\n');
    site_entry_print_failure(site.timeline.failed, json_array_size(rows) == 0);
    (void)fputs(json_array_size(rows) > 0 ? "\n" : "", stdout);
    print_rows(rows);
    if (e.text != NULL) {
        hint_printf(stdout, "    (%s)\n", e.text);
    }
}

static void name_silent_hosts(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_record *host = fleet->hosts[i];

        if (!host->is_alive) {
            _cleanup_free_ char *remedy = fleet_silence_remedy(host->head.name, host);

            hint_printf(stdout, "%s is silent: %s\n", host->head.name, remedy);
        }
    }
}

/* They are no failures, so they leave -o json and the exit code alone. service NULL: all. */
static void name_left_setups(const struct fleet *fleet, const char *service)
{
    json_auto_t *by_service = json_object();
    const char *name;
    json_t *hosts;

    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_head *host = &fleet->hosts[i]->head;

        for (size_t k = 0; k < host->left_setups.n; k++) {
            name = host->left_setups.items[k];
            if (json_object_get(by_service, name) == NULL) {
                (void)json_object_set_new_nocheck(by_service, name, json_array());
            }
            (void)json_array_append_new(json_object_get(by_service, name), text_json(host->name));
        }
    }
    json_object_foreach(by_service, name, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts);

        if (service == NULL || strcmp(service, name) == 0) {
            hint_printf(stdout, "%s, %s: setup: " LEFT_SETUP_TEXT "\n", names, name);
        }
    }
}

static void print_past(
    struct cli *cli, const struct fleet *fleet, const struct args *args, bool is_well)
{
    const bool has_bad_boot = reboot_words_print_failed(fleet);

    name_left_setups(fleet, args->n_words > 1 ? args->words[1] : NULL);
    show_failed_apply(cli->rpc, fleet, args, is_well && !has_bad_boot);
    if (fleet->has_majority) {
        failed_checks_show_dry_run(cli->rpc, fleet, args->n_words > 1 ? args->words[1] : NULL);
    }
}

static void advise_on_edits(const json_t *rows)
{
    v3_for_each (row, rows) {
        if (strcmp(v3_text(row, "state"), service_state_name(SERVICE_EDITED)) == 0) {
            _cleanup_free_ char *host = shell_word(v3_text(row, "host"));

            hint_printf(
                stdout, "For the edited lines, run in the site: decree plan --diff %s\n", host);
            return;
        }
    }
}

static int read_hosts(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr)
{
    struct read_list hosts = {.is_serializable = true}, failures = {0};
    int r;

    fleet_pages_want(&hosts, pattern, false);
    rpc_read_ahead(cli->rpc, &hosts);
    r = fleet_read(cli, pattern, ret, reterr);
    if (r == 0 && ret->has_majority && cli->format != OUTPUT_JSON) {
        read_list_add(&failures, JOB_KEYS);
        site_state_want(&failures);
        read_list_add(&failures, VERSIONS_DRY_RUN);
        read_list_add(&failures, VERSIONS_HEAD);
        rpc_read_ahead(cli->rpc, &failures);
    }
    return r;
}

/* ---- a service or a job on all hosts ---- */

/* A job without a failed run shows its runs. */
static int explain_job(struct cli *cli, const struct args *args)
{
    _cleanup_(job_rows_deinit) struct job_rows jobs = {0};
    _cleanup_err_ struct err e = {0};

    (void)job_rows_read(cli, &jobs, NULL);
    v3_for_each (job, jobs.all) {
        if (!job_has_name(v3_text(job, "job"), args->words[0])) {
            continue;
        }
        if (cli->format == OUTPUT_JSON) {
            (void)puts("[]");
        } else {
            (void)cmd_jobs.run(cli, args);
        }
        return EXIT_DONE;
    }
    return cmd_fail(err_set(&e, CMD_SAID_NO,
                        "there is no host \"%s\", and no such service or job; see decree hosts, "
                        "decree services and decree jobs",
                        args->words[0]),
        &e);
}

static int explain_name(struct cli *cli, const struct args *args)
{
    char *words[] = {(char[]){"*"}, args->words[0]};
    const struct args on_all = {.words = words, .n_words = 2};
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *rows = json_array(), *questions = json_object(), *services = NULL, *jobs = NULL;
    struct inquiry x = {.rows = rows, .questions = questions};
    int r = read_hosts(cli, NULL, &fleet, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    for (size_t i = 0; i < fleet.n; i++) {
        const struct service_line *s = host_record_service(fleet.hosts[i], words[1]);

        if (s != NULL && s->state != SERVICE_OK) {
            add_row(&x, fleet.hosts[i], s->name);
        }
    }
    services = services_list(&fleet, words[1]);
    jobs = why_jobs(cli, &fleet, &on_all);
    if (json_array_size(services) + json_array_size(jobs) == 0) {
        return explain_job(cli, args);
    }
    (void)json_array_extend(rows, jobs);
    r = inquiry_ask(&x, cli->rpc, &e);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        if (json_array_size(services) > 0) {
            services_print(services);
            (void)fputs(json_array_size(rows) > 0 ? "\n" : "", stdout);
        }
        print_rows(rows);
        print_past(cli, &fleet, &on_all, json_array_size(rows) == 0);
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

/* ---- the command ---- */

static int explain_hosts(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *rows = json_array(), *questions = json_object(), *jobs = NULL;
    struct inquiry x = {
        .is_of_plan = args_has(args, FLAG_OF_PLAN), .rows = rows, .questions = questions};
    const char *pattern = args->n_words > 0 ? args->words[0] : NULL;
    int r = x.is_of_plan && args->n_words < 2
        ? err_set(&e, -EINVAL, "--plan needs HOST and SERVICE, as the plan has named them")
        : read_hosts(cli, pattern, &fleet, &e);

    for (size_t i = 0; i < fleet.n; i++) {
        add_host(&x, fleet.hosts[i], args);
    }
    rpc_catch_interrupts(cli->rpc); /* an open question would keep plans waiting */
    if (r == 0 && args->n_words == 1 && fleet.n == 0) {
        return explain_name(cli, args);
    }
    if (r == 0 && !x.is_of_plan && fleet.has_majority) {
        jobs = why_jobs(cli, &fleet, args);
        (void)json_array_extend(rows, jobs);
    }
    if (r == 0 && pattern != NULL && fleet.n == 0) {
        r = err_set(&e, CMD_SAID_NO, "there is no host \"%s\"; see decree hosts", pattern);
    } else if (r == 0 && args->n_words > 1 && json_array_size(rows) == 0) {
        r = err_set(&e, CMD_SAID_NO, "%s has no service \"%s\"; see decree agent status", pattern,
            args->words[1]);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = inquiry_ask(&x, cli->rpc, &e);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        if (pattern != NULL) {
            name_silent_hosts(&fleet);
        }
        print_rows(rows);
        advise_on_edits(rows);
        if (r == 0 && !x.is_of_plan) {
            print_past(cli, &fleet, args, json_array_size(rows) == 0);
        }
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

static int run_why(struct cli *cli, const struct args *args)
{
    /* After a host, any other word is the name of a service. */
    const bool has_path = args->n_words > 1
        ? args->words[1][0] == '/'
        : args->n_words > 0 && strchr(args->words[0], '/') != NULL;

    return has_path && !args_has(args, FLAG_OF_PLAN) ? why_path(cli, args)
                                                     : explain_hosts(cli, args);
}

const struct command cmd_why = {
    .name = "why",
    .usage = "[SUBJECT] [SERVICE]",
    .summary = "explain a failure, or find the origin of a value, a file or a line",
    .details = "Without SUBJECT it shows all failed services, with the output of their commands.\n"
               "\n"
               "  web3, 'web*'       the failures of these hosts, or only of their SERVICE\n"
               "  nginx, invoices    a service or a job, on all hosts\n"
               "  /web/port          a value: its files, its hosts, and its templates\n"
               "  /etc/motd          a file: its service and its template\n"
               "  web3:/etc/motd:7   a line: the line of its template, and its values\n"
               "\n"
               "If the last apply, plan or restart has failed, its hosts follow. A service with\n"
               "a systemd: job also shows the state and the last journal lines of its unit.\n"
               "A failed job shows the journal of its run; SERVICE may name such a job.\n"
               "The output of a service from the store needs the role root or _deploy. That of a\n"
               "local service needs permission to read and write its keys. Secrets are masked.\n",
    .flags = {FLAG(OF_PLAN)},
    .traits = COMMAND_MULTIPLEXES,
    .run = run_why,
};
