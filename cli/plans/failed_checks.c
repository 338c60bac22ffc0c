/* The answers to a plan have no output, since it may quote secrets. Each host masks it, keeps it
 * until its next check of the service, and sends it sealed when asked (why_ask.h). */
#include "failed_checks.h"

#include <ctype.h>

#include "clock.h"
#include "name_map.h"
#include "version_keys.h"
#include "why_inquiry.h"

enum { ROWS_MAX = 20, LINES_MAX = 30 };

static json_t *list_outputs(const struct plan_answers *answers, bool only_agreeing)
{
    json_t *rows = json_array();

    for (const struct plan_host *h = answers->hosts; h < answers->hosts + answers->n; h++) {
        for (size_t i = 0; i < h->answer.n_lines && json_array_size(rows) < ROWS_MAX; i++) {
            const struct plan_line *line = &h->answer.lines[i];
            const char *path = line->reason.output_path;

            if (only_agreeing && !plan_result_agrees(line->result)) {
                continue;
            }
            if (path != NULL && path[0] != '\0') {
                json_array_append_new(
                    rows, json_pack("{s:s, s:s}", "host", h->name, "service", line->service));
            }
        }
    }
    return rows;
}

json_t *failed_checks_list(const struct plan_answers *answers)
{
    return list_outputs(answers, false);
}

json_t *failed_checks_list_warned(const struct plan_answers *answers)
{
    return list_outputs(answers, true);
}

void failed_checks_fetch(struct rpc *rpc, const struct fleet *fleet, int64_t plan, json_t *rows)
{
    json_auto_t *questions = json_object();
    struct inquiry x = {.is_of_plan = true, .plan = plan, .rows = rows, .questions = questions};

    v3_for_each (row, rows) {
        const struct host_record *host = fleet_find(fleet, v3_text(row, "host"));

        if (host != NULL) {
            inquiry_want_output(&x, row, host);
        }
    }
    (void)inquiry_ask(&x, rpc, NULL);
}

/* Times and process ids differ between hosts, so digits do not count. The caller's. */
static char *likeness_of(const json_t *row)
{
    struct strbuf id = {0};

    strbuf_printf(&id, "%s\n", v3_text(row, "service"));
    for (const char *c = v3_text(row, "output"); *c != '\0'; c++) {
        if (!isdigit((unsigned char)*c)) {
            strbuf_append_char(&id, *c);
        }
    }
    return strbuf_take_cstr(&id);
}

static void print_output(const json_t *row, const struct str_list *hosts)
{
    _cleanup_free_ char *names = names_shorten(hosts->items, hosts->n);
    struct bytes rest = bytes_str(v3_text(row, "output"));

    text_printf(stdout, "%s: the check of %s says:\n", names, v3_text(row, "service"));
    for (int n = 0; n < LINES_MAX && rest.len > 0; n++) {
        const struct bytes line = bytes_cut(&rest, '\n');

        (void)printf("    %.*s\n", (int)line.len, (const char *)line.data);
    }
    (void)fputs(rest.len > 0 ? "    …\n" : "", stdout);
}

static void print_with_title(const json_t *rows, const char *title)
{
    _cleanup_name_map_ struct name_map hosts = {0};
    _cleanup_name_set_ struct name_set printed = {0};

    v3_for_each (row, rows) {
        _cleanup_free_ char *id = likeness_of(row);

        if (v3_text(row, "output")[0] != '\0') {
            name_map_add(&hosts, id, v3_text(row, "host"));
        }
    }
    (void)fputs(hosts.keys.n > 0 ? title : "", stdout);
    v3_for_each (row, rows) {
        _cleanup_free_ char *id = likeness_of(row);
        const struct str_list *alike = name_map_find(&hosts, id);

        if (alike != NULL && !name_set_has(&printed, id)) {
            print_output(row, alike);
            name_set_add(&printed, id);
        }
    }
}

void failed_checks_print(const json_t *rows)
{
    print_with_title(rows, "");
    v3_for_each (row, rows) {
        if (v3_text(row, "output")[0] == '\0' && v3_text(row, "note")[0] != '\0') {
            text_printf(stdout, "%s: the output of the check of %s is missing: %s\n",
                v3_text(row, "host"), v3_text(row, "service"), v3_text(row, "note"));
        }
    }
}

static void append_warnings(
    const json_t *row, const struct str_list *hosts, struct diagnostics *out)
{
    _cleanup_free_ char *names = names_shorten(hosts->items, hosts->n);
    _cleanup_free_ char *scope = xasprintf("on %s", names);
    const char *service = v3_text(row, "service");
    struct bytes rest = bytes_str(v3_text(row, "output"));

    if (rest.len == 0) {
        struct diagnostic *d = diagnostics_add(out, NOWHERE,
            "the check of %s has new warnings; decree why --plan HOST %s shows them", service,
            service);

        diagnostic_set(&d->scope, scope);
    }
    for (int n = 0; n < LINES_MAX && rest.len > 0; n++) {
        const struct bytes line = bytes_cut(&rest, '\n');
        struct diagnostic *d = diagnostics_add(out, NOWHERE, "the check of %s says: %.*s", service,
            (int)line.len, (const char *)line.data);

        diagnostic_set(&d->scope, scope);
    }
}

void failed_checks_as_warnings(const json_t *rows, struct diagnostics *out)
{
    _cleanup_name_map_ struct name_map hosts = {0};

    v3_for_each (row, rows) {
        _cleanup_free_ char *id = likeness_of(row);

        name_map_add(&hosts, id, v3_text(row, "host"));
    }
    v3_for_each (row, rows) {
        _cleanup_free_ char *id = likeness_of(row);
        const struct str_list *alike = name_map_find(&hosts, id);

        if (strcmp(alike->items[0], v3_text(row, "host")) == 0) {
            append_warnings(row, alike, out);
        }
    }
}

/* ---- the last dry run ---- */

void failed_checks_note_dry_run(struct rpc *rpc, json_t *rows)
{
    _cleanup_free_ char *text = json_take_text(
        json_pack("{s:I, s:O}", "time_ms", (json_int_t)clock_wall_ms(), "rows", rows));

    (void)rpc_call(rpc, V3_WRITE, "/kv/txn",
        json_pack("{s:[o]}", "success",
            v3_put_operation(BYTES_LITERAL(VERSIONS_DRY_RUN), bytes_str(text), 0)),
        NULL, NULL);
}

/* The caller's; or NULL. */
static json_t *read_pair(struct rpc *rpc, const char *key)
{
    json_auto_t *reply = NULL;

    (void)rpc_call(
        rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}), &reply, NULL);
    return json_incref(json_array_get(json_object_get(reply, "kvs"), 0));
}

void failed_checks_show_dry_run(struct rpc *rpc, const struct fleet *fleet, const char *service)
{
    json_auto_t *pair = read_pair(rpc, VERSIONS_DRY_RUN), *head = read_pair(rpc, VERSIONS_HEAD);
    json_auto_t *note = NULL, *rows = json_array();
    _cleanup_free_ char *text = NULL, *title = NULL;

    if (v3_int(pair, "mod_revision") <= v3_int(head, "mod_revision")) {
        return;
    }
    (void)v3_bytes(pair, "value", &text);
    note = json_loads(text, 0, NULL);
    v3_for_each (row, json_object_get(note, "rows")) {
        if (service == NULL || strcmp(service, v3_text(row, "service")) == 0) {
            json_array_append_new(rows,
                json_pack("{s:s, s:s}", "host", v3_text(row, "host"), "service",
                    v3_text(row, "service")));
        }
    }
    failed_checks_fetch(rpc, fleet, 0, rows);
    title = xasprintf("\nA plan has failed %s ago.\n",
        text_age((int64_t)(clock_wall_ms() - v3_uint(note, "time_ms"))).text);
    print_with_title(rows, title);
}
