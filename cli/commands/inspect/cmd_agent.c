/* agent status: prints the state of each service on each host. agent render: becomes decreed-agent,
 * which has the templates and runs with this host's rights. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "buf.h"
#include "clock.h"
#include "fleet_pages.h"
#include "inspect_commands.h"
#include "login_variable.h"
#include "table.h"
#include "this_host.h"
#include "tunnel.h"

/* Longer reasons are printed below the table. */
enum { REASON_WIDTH_MAX = 60 };

/* The files are up to date, or not rendered yet. */
static bool report_is_well(const struct host_record *host, const struct service_line *s)
{
    return (s->state == SERVICE_OK || service_state_has(s->state, TRAIT_PENDING)) &&
        s->reason.cause[0] == '\0' && host->is_alive;
}

/* Prints the services of all hosts, with the name of their host and "alive". */
static void print_json(const struct fleet *f)
{
    json_auto_t *reports = json_array();

    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            json_t *report = service_line_json(s);

            field_set_text(report, "host", f->hosts[i]->head.name);
            (void)json_object_set_new(report, "alive", json_boolean(f->hosts[i]->is_alive));
            (void)json_array_append_new(reports, report);
        }
    }
    cmd_print_json(reports);
}

static bool reason_is_long(const char *reason)
{
    return strlen(reason) > REASON_WIDTH_MAX || strchr(reason, '\n') != NULL;
}

static void add_name(struct table *t, const struct service_line *s)
{
    if (s->from[0] != '\0') {
        table_addf(t, "%s (from %s)", s->name, s->from);
    } else if (s->overrides[0] != '\0') {
        table_addf(t, "%s (overrides %s)", s->name, s->overrides);
    } else {
        table_add(t, bytes_str(s->name), 0);
    }
}

static void print_report(
    struct table *t, const struct host_record *host, const struct service_line *s, int64_t now_ms)
{
    _cleanup_free_ char *reason = reason_sentence(&s->reason, NULL);

    table_add(t, bytes_str(host->head.name), 0);
    add_name(t, s);
    table_addf(t, "%s%s", !host->is_alive ? "was " : s->is_stale ? "stale, " : "", s->state_name);
    table_addf(t, "%s", s->since_ms != 0 ? text_age(now_ms - s->since_ms).text : "-");
    /* In a healthy state, newer revisions only changed keys that the service does not read. */
    if (!report_is_well(host, s) && s->revision > s->rendered_revision) {
        table_addf(t, "%" PRId64 " of %" PRId64, s->rendered_revision, s->revision);
    } else {
        table_addf(t, "%" PRId64, s->rendered_revision);
    }
    table_addf(t, "%s", s->file_changed_ms != 0 ? text_age(now_ms - s->file_changed_ms).text : "-");
    table_add(t, bytes_make(reason, strcspn(reason, "\n")), REASON_WIDTH_MAX);
}

/* Prints a reason too long for the table, indented. */
static void print_long_reason(const struct host_record *host, const struct service_line *s)
{
    _cleanup_free_ char *reason = reason_sentence(&s->reason, NULL);

    if (!reason_is_long(reason)) {
        return;
    }
    /* dest is unknown when the configuration is wrong. */
    text_printf(stdout, "\n%s, %s%s%s%s: %s\n", host->head.name, s->name,
        s->dest[0] != 0 ? " (" : "", s->dest, s->dest[0] != 0 ? ")" : "", s->state_name);
    for (struct bytes rest = bytes_str(reason); rest.len > 0;) {
        _cleanup_free_ char *shown = text_escaped(bytes_cut(&rest, '\n'));

        (void)printf("    %s\n", shown);
    }
}

static void print_reports(const struct fleet *f)
{
    _cleanup_table_ struct table *t =
        table_new("HOST|SERVICE|STATE|SINCE|REVISION?|FILE CHANGED?|REASON");
    int64_t now_ms = (int64_t)clock_wall_ms();

    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            print_report(t, f->hosts[i], s, now_ms);
        }
    }
    table_print(t, stdout);
    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            print_long_reason(f->hosts[i], s);
        }
    }
}

static int run_status(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    size_t n = 0;
    bool all_well = true;
    int r = fleet_read(cli, args->n_words > 0 ? args->words[0] : NULL, &fleet, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    for (size_t i = 0; i < fleet.n; i++) {
        host_record_for_each (s, fleet.hosts[i]) {
            all_well = all_well && report_is_well(fleet.hosts[i], s);
            n++;
        }
    }
    if (cli->format == OUTPUT_JSON) {
        print_json(&fleet);
    } else {
        fleet_warn(&fleet);
        if (n > 0) {
            print_reports(&fleet);
        }
    }
    return all_well ? EXIT_DONE : EXIT_SAID_NO;
}

static void pass_on(const char *variable, const char *value)
{
    if (value != NULL) {
        (void)setenv(variable, value, 1);
    }
}

static int run_render(struct cli *cli, const struct args *args)
{
    char *endpoints = cli->endpoints_given ? xasprintf("--endpoints=%s", cli->endpoints) : NULL;

    if (cli->endpoints == cli->credentials.endpoints) {
        pass_on("DECREE_ENDPOINTS", cli->endpoints);
    }
    this_host_keep_over_exec(cli->host);
    login_variable_keep_over_exec();
    pass_on(V3_PROXY_VARIABLE, tunnel_socket());
    pass_on("DECREE_CACERT", cli->tls.ca);
    pass_on("DECREE_CERT", cli->tls.cert);
    pass_on("DECREE_KEY", cli->tls.key);
    cmd_become("decreed-agent", "--render", endpoints, args->words, args->n_words);
}

const struct command cmd_agent_status = {
    .name = "agent status",
    .usage = "[PATTERN]",
    .summary = "show the state of the services on each host, with the reasons of refusals",
    .details = "Exits with 1 when a host has refused a change, failed or is silent. PATTERN\n"
               "selects hosts, as in 'web*'. REVISION is the revision of the files in place;\n"
               "\"8 of 12\" means that changes up to revision 12 are not in them. \"was ok\" is\n"
               "the last word of a host that is silent now.\n",
    .run = run_status,
};

const struct command cmd_agent_render = {
    .name = "agent render",
    .usage = "[--diff] [FLAGS OF decreed-agent]",
    .summary = "show this host's files as they would be now, and change nothing",
    .details = "Runs decreed-agent --render with the flags given; --diff shows only what would\n"
               "change.\n",
    .traits = COMMAND_RAW,
    .run = run_render,
};
