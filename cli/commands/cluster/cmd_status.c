/* status: asks the endpoints, learns the members from the first answer, and then asks the remaining
 * members. A dead member gets a line of the table with the reason. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "advice.h"
#include "backup_report.h"
#include "buf.h"
#include "cluster_commands.h"
#include "cluster_keys.h"
#include "cluster_name.h"
#include "cluster_options.h"
#include "cluster_troubles.h"
#include "cmd_jobs.h"
#include "coordinate_commands.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "hint.h"
#include "hosts_table.h"
#include "job_record.h"
#include "lasting_lock.h"
#include "lock.h"
#include "member.h"
#include "progress.h"
#include "site_words.h"
#include "stale_rosters.h"
#include "status_brief.h"
#include "status_own_host.h"
#include "reboot_words.h"
#include "table.h"

/* The answers so far. */
struct survey {
    json_t *rows;    /* as from rpc_statuses */
    json_t *members; /* the list from the first endpoint with an answer, or NULL */
    json_t *backups; /* as from backup_report_read */
};

/* The id of the member behind this row, 0 when it is unknown. */
static uint64_t row_member_id(const json_t *row)
{
    const json_t *status = json_object_get(row, "status");

    return status != NULL ? v3_uint(json_object_get(status, "header"), "member_id")
                          : v3_uint(row, "ID");
}

/* 0 without an answer. */
static uint64_t row_cluster_id(const json_t *row)
{
    return v3_uint(json_object_get(json_object_get(row, "status"), "header"), "cluster_id");
}

/* Has this member answered, or was any of its URLs asked? */
static bool member_heard(const struct survey *s, const json_t *member)
{
    v3_for_each (row, s->rows) {
        if (row_member_id(row) == v3_uint(member, "ID") ||
            member_has_url(member, "clientURLs", json_object_get(row, "endpoint"))) {
            return true;
        }
    }
    return false;
}

/* Adds a row for a member without a known client address. */
static void survey_add_unknown(struct survey *s, const json_t *member)
{
    json_array_append_new(s->rows,
        json_pack("{s:s, s:O, s:s}", "endpoint", "-", "ID", json_object_get(member, "ID"), "error",
            member_is_started(member) ? "its client address is unknown" : "not started yet"));
}

/* Asks the members not covered by the endpoints. */
static void survey_ask_others(struct survey *s, struct cli *cli)
{
    json_auto_t *urls = json_array(), *rows = NULL;

    v3_for_each (member, s->members) {
        json_t *url = json_array_get(json_object_get(member, "clientURLs"), 0);

        if (url == NULL && !member_heard(s, member)) {
            survey_add_unknown(s, member);
        } else if (!member_heard(s, member)) {
            json_array_append(urls, url);
        }
    }
    rows = rpc_statuses(cli->rpc, urls, cli->timeout_ms);
    json_array_extend(s->rows, rows);
}

/* A row's member: by its id when it has answered, else by its URL. */
static const json_t *row_member(const struct survey *s, const json_t *row)
{
    const json_t *found = member_by_id(s->members, row_member_id(row));

    v3_for_each (member, s->members) {
        if (found == NULL &&
            member_has_url(member, "clientURLs", json_object_get(row, "endpoint"))) {
            found = member;
        }
    }
    return found;
}

/* Adds "relay" to the rows of relays, and "lag": the entries that another member had applied, and
 * the relay had not. */
static void survey_mark_relays(const struct survey *s)
{
    uint64_t newest = 0;

    v3_for_each (row, s->rows) {
        newest = MAX(newest, v3_uint(json_object_get(row, "status"), "raftAppliedIndex"));
    }
    for (size_t i = 0; i < json_array_size(s->rows); i++) {
        json_t *row = json_array_get(s->rows, i), *status = json_object_get(row, "status");

        if (member_is_relay(row_member(s, row))) {
            (void)json_object_set_new(row, "relay", json_true());
            if (status != NULL) {
                (void)json_object_set_new(
                    row, "lag", v3_from_uint(newest - v3_uint(status, "raftAppliedIndex")));
            }
        }
    }
}

/* Adds "options" to the rows. Returns them by the names of the voters, the caller's. */
static json_t *survey_ask_options(const struct survey *s, const struct cli *cli)
{
    json_auto_t *urls = json_array(), *asked = json_array(), *answers = NULL;
    json_t *by_member = json_object();

    v3_for_each (row, s->rows) {
        if (json_object_get(row, "status") != NULL && !v3_bool(row, "relay")) {
            (void)json_array_append(urls, json_object_get(row, "endpoint"));
            (void)json_array_append(asked, row);
        }
    }
    answers = rpc_ask_each(cli->rpc, RPC_MEMBER_FACTS, urls, cli->timeout_ms);
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *facts = json_object_get(json_array_get(answers, i), "status");
        json_auto_t *options = cluster_options_parse(facts);
        json_t *row = json_array_get(asked, i);

        if (facts != NULL) {
            (void)json_object_set(row, "options", options);
            (void)json_object_set(by_member, v3_text(row_member(s, row), "name"), options);
        }
    }
    return by_member;
}

/* etcd reports an alarm as "memberID:123 alarm:NOSPACE ", and leaves out the member 0. */
static void add_error(struct strbuf *out, const json_t *members, const char *error)
{
    static const char before_id[] = "memberID:", before_kind[] = "alarm:";
    bool has_id = strncmp(error, before_id, sizeof(before_id) - 1) == 0;
    uint64_t id = has_id ? strtoull(error + sizeof(before_id) - 1, NULL, 10) : 0;
    const char *kind = has_id ? strstr(error, before_kind) : error;

    if (kind == NULL || strncmp(kind, before_kind, sizeof(before_kind) - 1) != 0) {
        _cleanup_free_ char *plain = rpc_plain_error(error);

        strbuf_append_str(out, plain);
        return;
    }
    kind += sizeof(before_kind) - 1;
    strbuf_printf(out, "alarm %.*s", (int)strcspn(kind, " "), kind);
    if (member_by_id(members, id) != NULL) {
        strbuf_printf(out, " of %s", v3_text(member_by_id(members, id), "name"));
    }
}

static void add_trouble(struct strbuf *out, const json_t *members, const json_t *status)
{
    if (v3_uint(status, "leader") == 0 && json_object_get(status, "errors") == NULL) {
        strbuf_append_str(out, "no leader");
    }
    v3_for_each (error, json_object_get(status, "errors")) {
        strbuf_append_str(out, out->len != 0 ? "; " : "");
        add_error(out, members, json_string_value(error));
    }
}

/* Completes the row. Returns true when the member is healthy. */
static bool add_without_status(struct table *t, const json_t *row)
{
    const bool has_leader = v3_bool(row, "has_leader");

    if (row_member_id(row) != 0) {
        table_addf(t, "%" PRIx64, row_member_id(row));
    } else {
        table_addf(t, "-");
    }
    for (int i = 0; i < 5; i++) {
        table_addf(t, "-");
    }
    if (v3_bool(row, "denied")) {
        table_addf(t, "%s", has_leader ? "ok (only root sees more)" : "no leader");
    } else {
        _cleanup_free_ char *text =
            xasprintf("down: %s%s", v3_text(row, "error"), v3_bool(row, "relay") ? " (relay)" : "");

        table_add(t, bytes_str(text), 0);
    }
    return has_leader;
}

/* Adds a row to the table. Returns true when the member is healthy. */
static bool print_row(const struct survey *s, struct table *t, const json_t *row)
{
    const json_t *status = json_object_get(row, "status");
    _cleanup_strbuf_ struct strbuf trouble = {0};
    const json_t *leader;
    uint64_t leader_id;
    bool is_well;

    table_add(t, bytes_str(v3_text(row, "endpoint")), 0);
    table_add(t, bytes_str(v3_text(row_member(s, row), "name")), 0);
    if (status == NULL) {
        return add_without_status(t, row);
    }
    leader_id = v3_uint(status, "leader");
    leader = member_by_id(s->members, leader_id);
    add_trouble(&trouble, s->members, status);
    table_addf(t, "%" PRIx64, row_member_id(row));
    table_add(t, bytes_str(v3_text(status, "version")), 0);
    table_addf(t, "%s", text_size(v3_uint(status, "dbSize")).text);
    table_addf(t, "%s",
        leader_id == row_member_id(row) ? "self"
            : leader != NULL            ? v3_text(leader, "name")
            : leader_id == 0            ? "none"
                                        : "elsewhere");
    table_addf(t, "%" PRIu64, v3_uint(status, "raftTerm"));
    table_addf(t, "%" PRIu64, v3_uint(status, "raftIndex"));
    is_well = trouble.len == 0;
    strbuf_append_str(&trouble, is_well ? "ok" : "");
    if (v3_bool(row, "relay")) {
        strbuf_printf(&trouble, " (relay, lag %" PRIu64 ")", v3_uint(row, "lag"));
    }
    table_add(t, strbuf_bytes(&trouble), 0);
    return is_well;
}

static void warn_of_two_voters(const json_t *members)
{
    size_t n = 0;

    v3_for_each (member, members) {
        n += !member_is_learner(member);
    }
    if (n == 2) {
        hint_printf(stdout,
            "The cluster has two voters, so it stops if either fails. Add a third: decree token "
            "create\n");
    }
}

/* The exit code stays, since a script may ask several clusters on purpose. */
static void warn_of_two_clusters(const json_t *rows)
{
    const json_t *first = NULL;

    v3_for_each (row, rows) {
        if (row_cluster_id(row) == 0) {
            continue;
        }
        first = first != NULL ? first : row;
        if (row_cluster_id(row) != row_cluster_id(first)) {
            (void)fflush(stdout);
            text_printf(stderr,
                "decree: warning: %s and %s belong to different clusters, and a command may reach "
                "either. "
                "After a restore, stop the old members, and join their hosts with a new token\n",
                v3_text(first, "endpoint"), v3_text(row, "endpoint"));
            return;
        }
    }
}

/* A person reads the troubles. Scripts, and people with -o table, get all tables. */
static bool is_brief(const struct cli *cli)
{
    return cli->terminal && cli->format == OUTPUT_AUTO;
}

static int print_survey(const struct cli *cli, const struct survey *s, bool has_hosts)
{
    _cleanup_table_ struct table *t =
        table_new("ENDPOINT|NAME|ID?|API?|SIZE|LEADER|TERM?|INDEX?|STATE");
    bool all_well = true, any_up = false;

    for (size_t i = 0; i < json_array_size(s->rows); i++) {
        json_t *row = json_array_get(s->rows, i);

        (void)json_object_set(
            row, "backup", json_object_get(s->backups, v3_text(row_member(s, row), "name")));
        all_well = print_row(s, t, row) && all_well;
        any_up = any_up || json_object_get(row, "status") != NULL || v3_bool(row, "denied");
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(s->rows);
    } else {
        if (is_brief(cli) && has_hosts && all_well) {
            hint_printf(stdout, "The store is ok. For its members: decree status -o table\n");
        } else {
            table_print(t, stdout);
        }
        if (s->backups != NULL) {
            (void)putchar('\n');
            warn_of_two_voters(s->members);
            backup_report_print(s->backups);
        }
    }
    warn_of_two_clusters(s->rows);
    if (!any_up) {
        (void)fflush(stdout);
        if (cli->standing == CLI_OTHER) {
            hint_printf(stderr,
                "decree: no decreed answers; is it running? Start decreed, name it with "
                "--endpoints, or run decree login\n");
        }
        return EXIT_UNREACHABLE;
    }
    return all_well ? EXIT_DONE : EXIT_SAID_NO;
}

static void print_held_hosts(const struct host_rows *all)
{
    json_auto_t *names = json_array();
    _cleanup_free_ char *list = NULL;

    for (size_t i = 0; i < all->n; i++) {
        if (all->rows[i].is_ahead) {
            (void)json_array_append_new(names, text_json(all->rows[i].name));
        }
    }
    if (json_array_size(names) == 0) {
        return;
    }
    list = names_brief(names);
    hint_printf(stdout,
        "The store has gone back to an older site, by a restore, a disk snapshot or "
        "force-new-cluster.\n"
        "These hosts keep their newer files: %s\n"
        "Apply your newest site with decree apply%s\n",
        list,
        site_state_is_signed(&all->site) ? "" : ", or let them go back: decree backup accept");
}

static void print_gaps_of_signing(const struct host_rows *all)
{
    _cleanup_free_ char *keys = names_brief(all->ignored_keys), *hosts = NULL;
    json_auto_t *names = json_array(), *waiting = json_array();

    for (size_t i = 0; i < all->n; i++) {
        if (all->rows[i].has_unpinned_groups) {
            (void)json_array_append_new(waiting, text_json(all->rows[i].name));
        }
        if (all->rows[i].is_unpinned) {
            (void)json_array_append_new(names, text_json(all->rows[i].name));
        }
    }
    if (json_array_size(waiting) > 0) {
        _cleanup_free_ char *list = names_brief(waiting);

        text_printf(stdout, "New groups wait for sudo decree pin on: %s\n", list);
    }
    hosts = cmd_join(names, ", ");
    if (hosts[0] != '\0') {
        text_printf(stdout, "Not pinned, so they take unsigned sites too: %s\n", hosts);
    }
    if (keys[0] != '\0') {
        text_printf(stdout, "Ignored by hosts, since the signed site has other values: %s\n", keys);
    }
}

/* Behind NAT, no host has reported the address from which it connects. */
static void print_unknown_refusals(json_t *refusals)
{
    json_auto_t *addresses = json_array();
    _cleanup_free_ char *list = NULL;
    const json_t *is_known;
    const char *address;

    json_object_foreach(refusals, address, is_known)
    {
        if (json_is_false(is_known)) {
            (void)json_array_append_new(addresses, json_string(address));
        }
    }
    if (json_array_size(addresses) > 0) {
        list = names_brief(addresses);
        text_printf(
            stdout, "A client at %s refuses the cluster's CA, " HOST_ROWS_CA_REMEDY "\n", list);
    }
}

/* Prints nothing in a cluster without a site and without troubled hosts, or without the rights.
 * Returns whether it has printed the hosts. */
static bool print_site(struct cli *cli, const struct survey *s)
{
    enum { HOSTS_MAX = 10 };
    _cleanup_err_ struct err e = {0};
    json_auto_t *members = json_object();
    _cleanup_(host_rows_deinit) struct host_rows all = {.states = UINT_MAX,
        .is_store_healthy = fleet_pages_all_healthy(s->rows),
        .members = members};
    const int r = host_rows_read(&all, cli, &e);
    const size_t n_troubled = all.n - all.counts[HOST_OK] + all.n_ok_but_absent;

    if (r != 0 || (all.site.timeline.n == 0 && n_troubled == 0)) {
        return false;
    }
    site_state_print(&all.site);
    (void)fputs(all.site.timeline.n > 0 ? "\n" : "", stdout);
    host_rows_sort_worst_first(&all);
    if (is_brief(cli)) {
        status_brief_print(cli, &all, MIN(n_troubled, (size_t)HOSTS_MAX));
    } else {
        hosts_table_print_first(&all, MIN(n_troubled, (size_t)HOSTS_MAX));
    }
    if (all.site.timeline.live != NULL && !all.site.is_public) {
        stale_rosters_print(cli->rpc, members);
    }
    print_held_hosts(&all);
    print_gaps_of_signing(&all);
    print_unknown_refusals(all.ca_refusals);
    if (all.counts[HOST_DOWN] + all.counts[HOST_REFUSED] > 0 && all.has_majority &&
        all.site.timeline.n > 0) {
        advice_print(cli->rpc, &all.site, NULL);
    }
    if (all.counts[HOST_DOWN] + all.counts[HOST_REFUSED] > 0 || all.site.timeline.failed != NULL) {
        hint_printf(stdout, "For the output of failed commands, run: decree why\n");
    }
    (void)putchar('\n');
    return true;
}

static void show_name(const struct cli *cli, json_t *rows)
{
    struct cluster_name name;

    if (cluster_name_read(cli->rpc, &name, NULL) != 0 || name.text[0] == '\0') {
        return;
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        (void)json_object_set_new(json_array_get(rows, i), "cluster", json_string(name.text));
    }
    if (cli->format != OUTPUT_JSON) {
        (void)printf("Cluster: %s\n\n", name.text);
    }
}

/* Each row gets it, since the output is the array of the members. */
static void add_site(const struct cli *cli, json_t *rows)
{
    _cleanup_site_state_ struct site_state site = {0};
    json_auto_t *json = NULL;

    if (site_state_read(cli->rpc, &site, NULL) != 0 || site.timeline.n == 0) {
        return;
    }
    json = site_state_json(&site);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        (void)json_object_set(json_array_get(rows, i), "site", json);
    }
}

/* The reads travel while the endpoints tell their status. */
static json_t *begin_survey(struct cli *cli, const json_t *endpoints)
{
    struct read_list reads = {.is_serializable = true};

    read_list_add(&reads, FLEET_BACKUPS);
    read_list_add(&reads, CLUSTER_NAME_KEY);
    rpc_call_ahead(cli->rpc, "/cluster/member/list", json_object());
    rpc_read_ahead(cli->rpc, &reads);
    return rpc_statuses(cli->rpc, endpoints, cli->timeout_ms);
}

static void print_jobs_and_locks(struct cli *cli, bool has_listed_jobs)
{
    struct read_list reads = {0};

    read_list_add(&reads, JOB_KEYS);
    read_list_add(&reads, LOCK_GROUPS);
    rpc_read_ahead(cli->rpc, &reads);
    if (!has_listed_jobs) {
        jobs_print_troubled(cli);
    }
    lasting_locks_print_gone(cli->rpc);
    reboot_words_print_holders(cli);
}

static void print_expiring_tokens(struct rpc_request *list)
{
    json_auto_t *lines = json_array();

    cluster_troubles_add_tokens(
        list != NULL && rpc_await(list, -1) ? rpc_reply(list) : NULL, lines);
    (void)fflush(stdout);
    v3_for_each (line, lines) {
        hint_printf(stderr, "note: %s\n", json_string_value(line));
    }
    rpc_request_free(list);
}

static int run_status(struct cli *cli, const struct args *args _unused_)
{
    json_auto_t *endpoints = cmd_split(cli->endpoints), *list = NULL, *backups = NULL,
                *options = NULL;
    json_auto_t *rows = begin_survey(cli, endpoints);
    struct survey s = {.rows = rows};
    bool has_hosts = false;

    (void)rpc_call(cli->rpc, V3_READ, "/cluster/member/list", json_object(), &list, NULL);
    s.members = json_object_get(list, "members");
    s.backups = backups = list != NULL ? backup_report_read(cli->rpc) : NULL;
    survey_ask_others(&s, cli);
    survey_mark_relays(&s);
    if (list != NULL && cli->format != OUTPUT_JSON && fleet_pages_all_healthy(rows)) {
        host_rows_read_ahead(cli, NULL); /* these reads travel with the options */
    }
    options = survey_ask_options(&s, cli);
    status_own_host_show(cli, list != NULL, rows);
    if (list != NULL) {
        show_name(cli, rows);
    }
    if (list != NULL && cli->format == OUTPUT_JSON) {
        add_site(cli, rows);
    }
    if (list != NULL && cli->format != OUTPUT_JSON) {
        /* Only root gets the options, and the tokens. They arrive during the next reads. */
        struct rpc_request *tokens = json_object_size(options) > 0
            ? rpc_start(cli->rpc, V3_READ, "/auth/token/list", json_object())
            : NULL;

        has_hosts = print_site(cli, &s);
        print_jobs_and_locks(cli, has_hosts && is_brief(cli));
        print_expiring_tokens(tokens);
        cluster_options_print_differences(options);
    }
    return print_survey(cli, &s, has_hosts);
}

const struct command cmd_status = {
    .name = "status",
    .usage = "[NAME]",
    .summary = "show the live version, an apply, troubled hosts and jobs, and each member",
    .details =
        "Only the members decide the exit code: 1 when a member is down or has a problem,\n"
        "and 3 when no member answers. -o json lists the members, each with the site. For a\n"
        "script, decree hosts judges the hosts. The age of the last backup comes last.\n"
        "On a host that runs only the agent, the state of this host comes first.\n"
        "With the name of a host, a service or a job, it is the same as decree why.\n",
    .traits = COMMAND_MULTIPLEXES,
    .run = run_status,
};
