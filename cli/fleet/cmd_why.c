/* why: a row for each failed service, from the records. If a service has the output of a
 * command, the host is asked for it. Hosts with the same service and the same needed rights share a
 * question, so a missing right for one service does not hide the output of another. */
#include <errno.h>

#include "commands.h"
#include "fleet_pages.h"
#include "site_words.h"
#include "table.h"
#include "why_ask.h"
#include "why_jobs.h"
#include "why_keys.h"

enum { ASKED_MAX = 50 /* each answer is a write of up to 64 KiB */ };

struct inquiry {
    bool is_of_plan;
    int64_t apply; /* as in struct why_request */
    json_t *rows;
    json_t *questions; /* by a text of service and proofs: {"service", "proofs", "rows"} */
    size_t n_asked;
};

static void add_proof(json_t *proofs, char *key_consume)
{
    (void)json_object_set_new(proofs, key_consume, json_true());
    free(key_consume);
}

/* A service without a line is new in a plan, and comes from any group of the host. */
static json_t *proofs_for(const struct host_record *host, const struct service_line *line)
{
    json_t *proofs = json_object();

    if (line != NULL && line->from[0] == '\0') {
        for (size_t i = 0; i < line->keys.n; i++) {
            if (why_scope_needs_proof(line->keys.items[i], json_object_size(proofs))) {
                add_proof(proofs, why_proof_of_scope(line->keys.items[i]));
            }
        }
        return proofs;
    }
    if (line != NULL) {
        add_proof(proofs, why_proof_of_group(line->from));
    }
    for (size_t i = 0; i < host->head.groups.n; i++) {
        add_proof(proofs, why_proof_of_group(host->head.groups.items[i]));
    }
    return proofs;
}

static void add_question(struct inquiry *x, json_t *row, json_t *proofs_consume)
{
    json_auto_t *question = json_pack(
        "{s:s, s:o, s:{}}", "service", v3_text(row, "service"), "proofs", proofs_consume, "rows");
    _cleanup_free_ char *id = json_dumps(question, JSON_COMPACT);

    if (json_object_get(x->questions, id) == NULL) {
        (void)json_object_set(x->questions, id, question);
    }
    (void)json_object_set(
        json_object_get(json_object_get(x->questions, id), "rows"), v3_text(row, "host"), row);
    x->n_asked++;
}

static void want_output(struct inquiry *x, json_t *row, const struct host_record *host)
{
    const struct service_line *line = host_record_service(host, v3_text(row, "service"));
    const bool is_too_old =
        x->apply != 0 ? host_head_is_old(&host->head) : line != NULL && line->is_of_first_release;
    const char *note = NULL;

    if (!host->is_alive) {
        note = "no agent runs there, so the output is only on the host";
    } else if (is_too_old) {
        note = "the agent is too old to send the output: upgrade it, or look on the host";
    } else if (x->n_asked == ASKED_MAX) {
        note = "too many hosts fail; name this host for its output";
    } else {
        add_question(x, row, proofs_for(host, line));
    }
    field_set_text(row, "note", note);
}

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
        want_output(x, row, host);
    }
}

static void add_host(struct inquiry *x, const struct host_record *host, const struct args *args)
{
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

/* Returns the outcome of the first question that has failed. */
static int ask_all(const struct inquiry *x, struct rpc *rpc, struct err *reterr)
{
    json_t *all = x->questions;
    int first = 0, r = 0;

    for (void *it = json_object_iter(all); it != NULL && r != RPC_INTERRUPTED && r != CMD_SAID_NO;
         it = json_object_iter_next(all, it)) {
        const json_t *question = json_object_iter_value(it);
        const struct why_question q = {v3_text(question, "service"), x->is_of_plan, x->apply,
            json_object_get(question, "proofs"), .rows = json_object_get(question, "rows")};
        bool is_of_site = json_object_size(q.proofs) > 0 &&
            strstr(json_object_iter_key(json_object_iter(q.proofs)), SITE_KEYS) != NULL;
        _cleanup_err_ struct err e = {0};

        r = why_ask(rpc, &q, &e);
        if (r != 0 && first == 0) {
            first = err_set(reterr, r, "cannot fetch each output of %s%s: %s", q.service,
                r != V3_REFUSED ? ""
                    : is_of_site
                    ? " (it needs the role root or " SITE_DEPLOY_ROLE ")"
                    : " (it needs permission to read and write its keys and _decree/plan/)",
                e.text != NULL ? e.text : "interrupted");
        }
    }
    return first;
}

static void print_rows(const json_t *rows)
{
    const char *previous = NULL;

    v3_for_each (row, rows) {
        const char *cause = v3_text(row, "cause"), *output = v3_text(row, "output");
        const char *path = *output == '\0' ? v3_text(row, "output_path") : "";

        text_printf(stdout, "%s%s, %s: %s%s%s%s%s%s\n", previous != NULL ? "\n" : "",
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
            text_printf(stdout, "    (%s)\n", v3_text(row, "note"));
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
            want_output(x, row, host);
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

    if (site_state_read(rpc, &site, NULL) == 0 && site.failed != NULL) {
        add_failures(&x, &site.failed->report, fleet, args->n_words > 1 ? args->words[1] : NULL);
    }
    if (site.failed == NULL || (json_array_size(rows) == 0 && args->n_words > 0)) {
        (void)fputs(is_well ? "No service has failed\n" : "", stdout);
        return;
    }
    (void)fputs(is_well ? "No service is failing now.\n" : "", stdout);
    (void)ask_all(&x, rpc, &e);
    (void)putchar('\n');
    site_entry_print_failure(site.failed, json_array_size(rows) == 0);
    (void)fputs(json_array_size(rows) > 0 ? "\n" : "", stdout);
    print_rows(rows);
    if (e.text != NULL) {
        text_printf(stdout, "    (%s)\n", e.text);
    }
}

static void name_silent_hosts(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_record *host = fleet->hosts[i];

        if (!host->is_alive) {
            _cleanup_free_ char *remedy = fleet_silence_remedy(host->head.name, host);

            text_printf(stdout, "%s is silent: %s\n", host->head.name, remedy);
        }
    }
}

static int run_why(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *rows = json_array(), *questions = json_object(), *jobs = NULL;
    struct inquiry x = {args_has(args, FLAG_OF_PLAN), 0, rows, questions, 0};
    const char *pattern = args->n_words > 0 ? args->words[0] : NULL;
    int r = x.is_of_plan && args->n_words < 2
        ? err_set(&e, -EINVAL, "--plan needs HOST and SERVICE, as the plan has named them")
        : fleet_read(cli, pattern, &fleet, &e);

    for (size_t i = 0; i < fleet.n; i++) {
        add_host(&x, fleet.hosts[i], args);
    }
    rpc_catch_interrupts(cli->rpc); /* an open question would keep plans waiting */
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
    r = ask_all(&x, cli->rpc, &e);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        if (pattern != NULL) {
            name_silent_hosts(&fleet);
        }
        print_rows(rows);
        if (r == 0 && !x.is_of_plan) {
            show_failed_apply(cli->rpc, &fleet, args, json_array_size(rows) == 0);
        }
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

const struct command cmd_why = {
    .name = "why",
    .usage = "[HOST] [SERVICE]",
    .summary = "show why hosts refuse a change, with the output of the failed command",
    .details = "Without HOST it shows all failed services. HOST may be a pattern, as in 'web*'.\n"
               "If the last apply or restart has failed, its failed hosts follow. A service with\n"
               "a systemd: job also shows the state and the last journal lines of its unit.\n"
               "A failed job shows the journal of its run; SERVICE may name such a job.\n"
               "The output of a service from the store needs the role root or _deploy. That of a\n"
               "local service needs permission to read and write its keys. Secrets are masked.\n",
    .flags = {FLAG(OF_PLAN)},
    .run = run_why,
};
