/* site log: the applies and restarts as a table, or all that is known of a single version. */
#include <errno.h>
#include <inttypes.h>

#include "colour.h"
#include "deploy_commands.h"
#include "hint.h"
#include "secret_marks.h"
#include "since.h"
#include "site_diff.h"
#include "site_history.h"
#include "site_words.h"
#include "table.h"
#include "tree_store.h"
#include "version_keys.h"

/* ---- the list ---- */

/* Applies --since and --limit. */
static int shorten_list(
    const struct args *args, struct site_state *s, struct reboot_log *reboots, struct err *reterr)
{
    int64_t since_ms = 0, limit = 0;
    size_t n = 0, n_reboots = 0;

    if (args_since(args, &since_ms, reterr) < 0 ||
        args_int64(args, FLAG_RECORDS, &limit, reterr) < 0) {
        return -EINVAL;
    }
    while (limit <= 0 || n + n_reboots < (size_t)limit) {
        const int64_t entry_ms = n < s->timeline.n ? s->timeline.entries[n].record.time_ms : -1;
        const int64_t reboot_ms =
            n_reboots < reboots->n ? reboots->entries[n_reboots].status.order_ms : -1;

        if (MAX(entry_ms, reboot_ms) < since_ms) {
            break;
        }
        n_reboots += reboot_ms >= entry_ms;
        n += reboot_ms < entry_ms;
    }
    s->timeline.n = n;
    reboots->n = n_reboots;
    return 0;
}

/* ---- a single version ---- */

/* A public record, and an apply of an earlier release, have only the names of their changes. */
static int read_diff(struct rpc *rpc, const struct site_state *s, const struct site_entry *e,
    struct strbuf *ret, struct err *reterr)
{
    _cleanup_free_ char *key = report_key(e->record.time_ms, VERSIONS_REPORT_DIFF);
    _cleanup_strbuf_ struct strbuf marks = {0};
    _cleanup_tree_ struct tree stored = {0};
    int r =
        s->is_public ? 0 : tree_store_read(&stored, rpc, (struct selection){key, false}, 0, reterr);

    if (r == 0 && stored.n > 0) {
        r = secret_marks_read(rpc, &marks, reterr);
    }
    if (r == 0 && stored.n > 0) {
        site_diff_mask(stored.entries[0].value, strbuf_bytes(&marks), ret);
    }
    for (size_t i = 0; i < e->record.changes.n && stored.n == 0; i++) {
        strbuf_printf(ret, "%s\n", e->record.changes.items[i]);
    }
    return r;
}

static void print_hosts(const struct apply_report *r)
{
    _cleanup_table_ struct table *t = table_new("STEP|RESULT|HOSTS");

    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        json_auto_t *names = report_row_hosts(row);
        const int64_t n_unnamed = row->n_hosts - (int64_t)json_array_size(names);
        _cleanup_free_ char *step = report_row_step(row), *reason = report_row_reason(row);
        _cleanup_free_ char *hosts = cmd_join(names, ", ");
        _cleanup_free_ char *more =
            n_unnamed > 0 ? xasprintf(" and %" PRId64 " more", n_unnamed) : xstrdup("");

        table_addf(t, "%s", step);
        table_addf(t, "%s", report_result_word(row->result));
        table_addf(t, "%s%s%s%s", hosts, more, reason[0] != '\0' ? ": " : "", reason);
    }
    if (r->n_rows > 0) {
        (void)putchar('\n');
        table_print(t, stdout);
    }
}

/* The caller's. */
static char *describe_number(const struct site_state *s, const struct site_entry *e)
{
    if (site_entry_hides_number(&s->timeline, e)) {
        return xstrdup("none: an earlier apply, which has written nothing");
    }
    return xasprintf(
        "%" PRId64 "%s", site_entry_number(e), e->record.number == 0 ? ", not written" : "");
}

static void print_entry(const struct site_state *s, const struct site_entry *e, struct bytes diff)
{
    const struct version_record *v = &e->record;

    print_field("version", describe_number(s, e));
    print_field("outcome", xstrdup(site_entry_fate(&s->timeline, e)));
    print_field(e->is_running ? "now" : "trouble",
        e->is_running ? site_entry_progress(e) : site_entry_trouble(e));
    print_field("time", xstrdup(text_time((uint64_t)v->time_ms).text));
    print_field("user",
        v->user[0] != '\0' ? xasprintf("%s, working as %s", v->user, v->author)
                           : xstrdup(v->author));
    print_field("signer", xstrdup(v->signer));
    print_field("commit",
        xasprintf("%s%s", v->checkout.commit, v->checkout.has_changes ? " with changes" : ""));
    print_field("message", xstrdup(v->message));
    print_field("change", xstrdup(v->remark));
    if (v->left != 0) {
        print_field("reverts", xasprintf("version %" PRId64, v->left));
    }
    if (diff.len > 0) {
        (void)putchar('\n');
        colour_print_report(diff);
    }
    print_hosts(&e->report);
}

/* ---- the command ---- */

static const char *list_name(const struct site_entry *e)
{
    if (e->record.number != 0) {
        return "versions";
    }
    return site_entry_number(e) != 0 ? "unwritten" : "restarts";
}

static json_t *add_json(json_t *lists, const struct site_entry *e)
{
    json_t *json = site_entry_json(e);

    (void)json_array_append_new(json_object_get(lists, list_name(e)), json);
    return json;
}

/* Failed applies may have tried to write this version too. is_brief only counts them, once the
 * version exists. */
static int show_version(const struct cli *cli, const struct site_state *s, int64_t number,
    bool is_brief, json_t *lists, struct err *reterr)
{
    size_t n = 0, n_left_out = 0;

    for (const struct site_entry *e = s->timeline.entries; e < s->timeline.entries + s->timeline.n;
        e++) {
        _cleanup_strbuf_ struct strbuf diff = {0};
        int r;

        if (site_entry_number(e) != number) {
            continue;
        }
        if (is_brief && n > 0 && site_entry_hides_number(&s->timeline, e)) {
            n_left_out++;
            continue;
        }
        r = read_diff(cli->rpc, s, e, &diff, reterr);
        if (r != 0) {
            return r;
        }
        (void)json_object_update_new(add_json(lists, e),
            json_pack("{s:o, s:o}", "diff", text_json(strbuf_cstr(&diff)), "report",
                apply_report_json(&e->report)));
        if (cli->format != OUTPUT_JSON) {
            (void)fputs(n > 0 ? "\n----\n\n" : "", stdout);
            print_entry(s, e, strbuf_bytes(&diff));
        }
        n++;
    }
    if (n == 0) {
        return err_set(reterr, CMD_SAID_NO,
            "the store has no version %" PRId64 "; decree site log shows the last %d", number,
            VERSIONS_KEPT);
    }
    if (n_left_out > 0) {
        hint_printf(stdout, "\nFor the failed %s before it: decree site log %" PRId64 "\n",
            n_left_out == 1 ? "apply" : "applies", number);
    }
    return 0;
}

static int read_number(const struct args *args, int64_t *ret, struct err *reterr)
{
    if (args->n_words > 0 && (number_parse(args->words[0], 10, ret) < 0 || *ret <= 0)) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a version number; see decree site log", args->words[0]);
    }
    return 0;
}

/* is_short_form: the command was `decree log`. */
static int show_log(struct cli *cli, const struct args *args, bool is_short_form)
{
    const bool is_brief = is_short_form && cli->format != OUTPUT_JSON;
    _cleanup_err_ struct err e = {0};
    _cleanup_site_state_ struct site_state s = {.is_linearizable = true};
    json_auto_t *lists = json_pack("{s:[], s:[], s:[]}", "versions", "unwritten", "restarts");
    _cleanup_(reboot_log_deinit) struct reboot_log reboots = {};
    int64_t number = 0;
    int r = read_number(args, &number, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = site_state_read(cli->rpc, &s, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = site_state_read_reports(cli->rpc, &s, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (number == 0) {
        reboot_log_read(cli->rpc, &reboots);
    }
    r = number != 0 ? show_version(cli, &s, number, is_brief, lists, &e)
                    : shorten_list(args, &s, &reboots, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    for (size_t i = 0; i < s.timeline.n && number == 0; i++) {
        (void)add_json(lists, &s.timeline.entries[i]);
    }
    if (cli->format == OUTPUT_JSON) {
        (void)json_object_set_new(lists, "reboots", reboot_log_json(&reboots));
        cmd_print_json(lists);
    } else if (number == 0) {
        site_history_print(&s, &reboots);
    }
    return EXIT_DONE;
}

static int run_log(struct cli *cli, const struct args *args)
{
    return show_log(cli, args, false);
}

static int run_log_of_site(struct cli *cli, const struct args *args)
{
    return show_log(cli, args, true);
}

const struct command cmd_log_of_site = {.name = "log", .run = run_log_of_site};

const struct command cmd_site_log = {
    .name = "site log",
    .usage = "[VERSION]",
    .summary = "list the last applies, restarts and reboots, or show all about one version",
    .details = "The store keeps the last 20 versions, 20 failed applies and 20 restarts, and\n"
               "20 reboots of each group. With VERSION it shows the changes and the result of\n"
               "each host, also for each failed apply that would have written this version.\n",
    .flags = {FLAG(SINCE)},
    .run = run_log,
};
