/* agent status: prints the state of each service on each host. agent render: becomes decreed-agent,
 * which has the templates and runs with this host's rights. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "buf.h"
#include "clock.h"
#include "commands.h"
#include "fleet.h"
#include "table.h"
#include "this_host.h"

/* Longer reasons are printed below the table. */
enum { REASON_WIDTH_MAX = 60 };

/* Healthy states: the files are up to date, or not rendered yet. */
static bool state_is_well(const char *state)
{
    return strcmp(state, "ok") == 0 || strcmp(state, "waiting") == 0 ||
        strcmp(state, "queued") == 0;
}

static bool report_is_well(const json_t *report)
{
    return state_is_well(v3_text(report, "state")) && v3_text(report, "error")[0] == 0 &&
        v3_bool(report, "alive");
}

/* Returns the services of all hosts, with the name of their host and "alive". The caller's. */
static json_t *list_services(const json_t *hosts)
{
    json_t *reports = json_array();

    v3_for_each (host, hosts) {
        v3_for_each (service, json_object_get(host, "services")) {
            (void)json_object_set(service, "host", json_object_get(host, "host"));
            (void)json_object_set(service, "alive", json_object_get(host, "alive"));
            (void)json_array_append(reports, service);
        }
    }
    return reports;
}

static bool reason_is_long(const char *reason)
{
    return strlen(reason) > REASON_WIDTH_MAX || strchr(reason, '\n') != NULL;
}

static void add_name(struct table *t, const json_t *report)
{
    const char *relation = *v3_text(report, "from") != '\0' ? "from" : "overrides";
    const char *name = v3_text(report, "service"), *other = v3_text(report, relation);

    if (*other != '\0') {
        table_addf(t, "%s (%s %s)", name, relation, other);
    } else {
        table_add(t, bytes_str(name), 0);
    }
}

static void print_report(struct table *t, const json_t *report, int64_t now_ms)
{
    int64_t rendered = v3_int(report, "rendered_revision"), seen = v3_int(report, "revision");
    int64_t changed_ms = v3_int(report, "file_changed_ms"), since_ms = v3_int(report, "since_ms");
    const char *reason = v3_text(report, "error");
    const char *mark = !v3_bool(report, "alive") ? "was "
        : v3_bool(report, "stale")               ? "stale, "
                                                 : "";

    table_add(t, bytes_str(v3_text(report, "host")), 0);
    add_name(t, report);
    table_addf(t, "%s%s", mark, v3_text(report, "state"));
    table_addf(t, "%s", since_ms != 0 ? text_age(now_ms - since_ms).text : "-");
    /* In a healthy state, newer revisions only changed keys that the service does not read. */
    if (!report_is_well(report) && seen > rendered) {
        table_addf(t, "%" PRId64 " of %" PRId64, rendered, seen);
    } else {
        table_addf(t, "%" PRId64, rendered);
    }
    table_addf(t, "%s", changed_ms != 0 ? text_age(now_ms - changed_ms).text : "-");
    table_add(t, bytes_make(reason, strcspn(reason, "\n")), REASON_WIDTH_MAX);
}

/* Prints the reasons too long for the table, indented. */
static void print_long_reasons(const json_t *reports)
{
    v3_for_each (report, reports) {
        const char *reason = v3_text(report, "error"), *dest = v3_text(report, "dest");

        if (!reason_is_long(reason)) {
            continue;
        }
        /* dest is unknown when the configuration is wrong. */
        text_printf(stdout, "\n%s, %s%s%s%s: %s\n", v3_text(report, "host"),
            v3_text(report, "service"), dest[0] != 0 ? " (" : "", dest, dest[0] != 0 ? ")" : "",
            v3_text(report, "state"));
        for (struct bytes rest = bytes_str(reason); rest.len > 0;) {
            _cleanup_free_ char *shown = text_escaped(bytes_cut(&rest, '\n'));

            (void)printf("    %s\n", shown);
        }
    }
}

static void print_reports(const json_t *reports)
{
    _cleanup_table_ struct table *t =
        table_new("HOST|SERVICE|STATE|SINCE|REVISION|FILE CHANGED|REASON");
    int64_t now_ms = (int64_t)clock_wall_ms();

    v3_for_each (report, reports) {
        print_report(t, report, now_ms);
    }
    table_print(t, stdout);
    print_long_reasons(reports);
}

static int run_status(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *reports = NULL;
    bool all_well = true;
    int r = fleet_read(cli, args->n_words > 0 ? args->words[0] : NULL, &fleet, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    reports = list_services(fleet.hosts);
    v3_for_each (report, reports) {
        all_well = all_well && report_is_well(report);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(reports);
    } else {
        fleet_warn(&fleet);
        if (json_array_size(reports) > 0) {
            print_reports(reports);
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
    pass_on("DECREE_CACERT", cli->tls.ca);
    pass_on("DECREE_CERT", cli->tls.cert);
    pass_on("DECREE_KEY", cli->tls.key);
    cmd_become("decreed-agent", "--render", endpoints, args->words, args->n_words);
}

const struct command cmd_agent_status = {
    .name = "agent status",
    .usage = "[PATTERN]",
    .summary = "show the state of the services on each host, with the reasons of refusals",
    .details = "Ends with 1 when a host has refused a change, failed or is silent. PATTERN\n"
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
