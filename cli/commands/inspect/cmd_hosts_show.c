/* hosts show: all that the store knows of a single host. */
#include <inttypes.h>

#include "clock.h"
#include "fleet_pages.h"
#include "hint.h"
#include "host_rows.h"
#include "host_view.h"
#include "inspect_commands.h"
#include "reboot_words.h"
#include "shell_word.h"
#include "site_words.h"
#include "table.h"

enum { APPLIES_MAX = 10 };

struct shown_host {
    const struct host_row *row;
    const struct host_record *record; /* NULL if the cluster only denies the host */
    const struct site_state *site;
    const json_t *files; /* as from host_view_files; or NULL */
};

static char *version_of(const struct shown_host *h)
{
    const struct host_version version = h->row->version;
    const struct site_entry *e = site_timeline_find(&h->site->timeline, version.number);

    if (e != NULL) {
        return site_entry_sentence(e);
    }
    if (!h->record->head.takes_site) {
        return xstrdup("none: its decree.conf lacks services-from-store = yes");
    }
    return xstrdup(h->record->head.groups.n == 0 ? "none: the host is in no group" : "unknown");
}

static void print_head(const struct shown_host *h)
{
    const struct host_head *head = &h->record->head;
    json_auto_t *groups = texts_json(head->groups);

    print_field("runs", version_of(h));
    if (h->row->version.is_testing) {
        print_field("tests", site_entry_sentence(h->site->timeline.running));
    }
    print_field("release", xstrdup(head->version));
    print_field("groups", cmd_join(groups, ", "));
    print_field("address", xstrdup(head->address));
    print_field("labels", xstrdup(head->labels));
    print_field("reboot", reboot_words_describe(&head->reboot));
    if (head->reboot.result != REBOOT_DONE) {
        print_field("earlier", reboot_words_describe(&head->last_boot));
    }
}

static char *time_of(int64_t time_ms)
{
    if (time_ms == 0) {
        return xstrdup("");
    }
    return xasprintf("%s, %s ago", text_time((uint64_t)time_ms).text,
        text_age((int64_t)clock_wall_ms() - time_ms).text);
}

/* A record has only the first files, and the pattern of a set. */
static char *files_of(const struct service_line *s, const json_t *files)
{
    struct strbuf text = {0};

    v3_for_each (file, files) {
        if (strcmp(v3_text(file, "service"), s->name) == 0 && s->from[0] != '\0') {
            strbuf_printf(&text, "%s%s", text.len > 0 ? ", " : "", v3_text(file, "dest"));
        }
    }
    if (text.len > 0) {
        return strbuf_take_cstr(&text);
    }
    strbuf_append_str(&text, s->dest);
    for (size_t i = 0; i < s->more_dests.n; i++) {
        strbuf_printf(&text, ", %s", s->more_dests.items[i]);
    }
    if (s->n_unlisted_dests > 0) {
        strbuf_printf(&text, " and %" PRId64 " more", s->n_unlisted_dests);
    }
    return strbuf_take_cstr(&text);
}

static void print_updates(const struct service_line *s)
{
    const int64_t n_done = s->updates.of[UPDATE_DONE];
    const int64_t n_reloads = update_counts_reloads(&s->updates);

    if (n_done + n_reloads > 0) {
        print_field("updates", xasprintf("%" PRId64, n_done));
        print_field("reloads",
            xasprintf("%" PRId64 "%s%s", n_reloads,
                s->why_reloaded[0] != '\0' ? "; last in place of an update: " : "",
                s->why_reloaded));
    }
}

static void print_service(const struct shown_host *h, const struct service_line *s)
{
    (void)putchar('\n');
    print_field("service",
        xasprintf(
            "%s, from %s%s", s->name, s->from[0] != '\0' ? "the group " : "a local file", s->from));
    print_field("state", xstrdup(s->is_behind ? "behind" : s->state_name));
    print_field("since", time_of(s->since_ms));
    print_field("reason", reason_sentence(&s->reason, NULL));
    if (texts_have(h->record->head.left_setups, s->name)) {
        print_field("setup", xstrdup(LEFT_SETUP_TEXT));
    }
    print_field("files", files_of(s, h->files));
    print_field("changed", time_of(s->file_changed_ms));
    print_field("reloaded", time_of(s->reloaded_ms));
    print_updates(s);
}

/* Returns the newest applies that have concerned the host, the caller's. */
static json_t *applies_json(const struct shown_host *h, bool is_for_table)
{
    json_t *applies = json_array();

    for (size_t i = 0; i < h->site->timeline.n && json_array_size(applies) < APPLIES_MAX; i++) {
        const struct site_entry *e = &h->site->timeline.entries[i];
        const struct report_row *row = apply_report_find(&e->report, h->row->name);
        _cleanup_free_ char *reason = row != NULL ? report_row_reason(row) : NULL;
        _cleanup_free_ char *cell =
            is_for_table ? site_entry_shown_cell(h->site, e) : site_entry_cell(e);

        if (row != NULL) {
            const char *result =
                is_for_table ? report_result_word(row->result) : report_result_names[row->result];

            (void)json_array_append_new(applies,
                json_pack("{s:s, s:o, s:o, s:s, s:o}", "label", cell, "record",
                    version_record_json(&e->record), "user", text_json(site_entry_user(e)),
                    "result", result, "reason", text_json(reason)));
        }
    }
    return applies;
}

static void print_applies(const json_t *applies)
{
    _cleanup_table_ struct table *t = table_new("VERSION|TIME|USER|RESULT|REASON OR MESSAGE");

    v3_for_each (apply, applies) {
        const json_t *record = json_object_get(apply, "record");
        const char *reason = v3_text(apply, "reason"), *restarted = v3_text(record, "restarted");

        table_addf(t, "%s", v3_text(apply, "label"));
        table_add_time(t, v3_uint(record, "time_ms"));
        table_addf(t, "%s", v3_text(apply, "user"));
        table_addf(t, "%s", v3_text(apply, "result"));
        if (reason[0] == '\0' && restarted[0] != '\0') {
            table_addf(t, "restart of %s", restarted);
        } else {
            table_addf(t, "%s", reason[0] != '\0' ? reason : v3_text(record, "message"));
        }
    }
    if (json_array_size(applies) > 0) {
        (void)putchar('\n');
        table_print(t, stdout);
    }
}

static void print_host(const struct shown_host *h, const json_t *applies)
{
    const struct host_row *row = h->row;
    _cleanup_free_ char *word = shell_word(row->name);

    print_field("host", xstrdup(row->name));
    print_field("state", xstrdup(host_state_names[row->state]));
    print_field("reason", xstrdup(row->reason));
    v3_for_each (note, row->notes) {
        print_field("note", xstrdup(json_string_value(note)));
    }
    if (h->record != NULL) {
        print_head(h);
    }
    host_record_for_each (s, h->record) {
        print_service(h, s);
    }
    print_applies(applies);
    if (h->record != NULL && (row->state == HOST_DOWN || row->state == HOST_REFUSED)) {
        hint_printf(stdout, "\nFor the output of its failed commands, run: decree why %s%s\n",
            row->name[0] == '-' ? "-- " : "", word);
    }
}

/* NULL without the permission for versions. */
static json_t *list_files(struct cli *cli, const struct host_record *record)
{
    _cleanup_live_site_ struct live_site live = {0};

    if (record == NULL || record->head.groups.n == 0 ||
        live_site_read(&live, cli->rpc, NULL) != 0) {
        return NULL;
    }
    return host_view_files(&live, record);
}

static int run_show(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];
    _cleanup_err_ struct err e = {0};
    _cleanup_(host_rows_deinit) struct host_rows all = {.pattern = name, .states = UINT_MAX};
    _cleanup_fleet_ struct fleet fleet = {0};
    struct shown_host h = {.site = &all.site};
    json_auto_t *applies = NULL, *json = NULL, *files = NULL;
    int r = host_rows_read(&all, cli, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = fleet_read(cli, name, &fleet, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = site_state_read_reports(cli->rpc, &all.site, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    for (size_t i = 0; i < all.n; i++) {
        h.row = strcmp(all.rows[i].name, name) == 0 ? &all.rows[i] : h.row;
    }
    if (h.row == NULL) {
        r = err_set(&e, CMD_SAID_NO, "there is no host \"%s\"; see decree hosts", name);
        return cmd_fail(r, &e);
    }
    h.record = fleet_find(&fleet, name);
    applies = applies_json(&h, cli->format != OUTPUT_JSON);
    if (cli->format == OUTPUT_JSON) {
        json = json_loads(h.row->json, 0, NULL);
        (void)json_object_set(json, "applies", applies);
        cmd_print_json(json);
    } else {
        h.files = files = list_files(cli, h.record);
        fleet_warn(&(struct fleet){.n = all.n, .has_majority = all.has_majority});
        print_host(&h, applies);
    }
    return h.row->state == HOST_OK ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_hosts_show = {
    .name = "hosts show",
    .usage = "HOST",
    .summary = "show a host's version, services and files, and its last applies",
    .details = "Exits with 1 unless the host is ok. Versions and applies need the role root or\n"
               "_deploy.\n",
    .run = run_show,
};
