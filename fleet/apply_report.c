/* A row keeps its hosts in a single text, so that a reader of 10,000 hosts parses little. */
#include "apply_report.h"

#include "buf.h"

enum {
    /* Each host may fail with a different reason, and so need a row. Rows beyond this number are
     * merged without their reasons. */
    ROWS_MAX = 500,
    REASON_BYTES_MAX = 400,
    FURTHER_BYTES_MAX = 2000,
    ALL_FURTHER_BYTES_MAX = 64 * 1024, /* of all rows together */
    NAMES_BYTES_MAX = 512 * 1024,
};

const char *const report_result_names[REPORT_RESULTS] = {"failed", "held", "broken", "silent",
    "paused", "waiting", "untouched", "testing", "passed", "back", "arrived"};
const char *const report_step_names[REPORT_STEPS] = {"plan", "canary", "wave", "witness", "write"};

/* ---- reading ---- */

struct apply_report apply_report_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);
    const json_t *rows = json_object_get(json, "rows");
    struct apply_report r = {.plan = field_count(json, "plan"),
        .phase = field_text(a, json, "phase"),
        .bake_ends_ms = field_count(json, "bake_ends_ms"),
        .error = field_text(a, json, "error"),
        .is_error_public = field_flag(json, "public_error"),
        .public_cause = field_text(a, json, "public_cause"),
        .rows = arena_calloc(a, json_array_size(rows) + 1, sizeof(*r.rows))};

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const int step = names_find(report_step_names, REPORT_STEPS, field_text(a, row, "step"));
        const int result =
            names_find(report_result_names, REPORT_RESULTS, field_text(a, row, "result"));

        if (step >= 0 && result >= 0) {
            r.rows[r.n_rows++] = (struct report_row){.step = (enum report_step)step,
                .wave = field_count(row, "wave"),
                .zone = field_text(a, row, "zone"),
                .result = (enum report_result)result,
                .service = field_text(a, row, "service"),
                .reason = field_text(a, row, "reason"),
                .further_lines = field_text(a, row, "further_lines"),
                .hosts = field_text(a, row, "hosts"),
                .n_hosts = MIN(field_count(row, "count"), (int64_t)INT32_MAX)};
        }
    }
    return r;
}

const struct report_row *apply_report_trouble(const struct apply_report *r)
{
    const struct report_row *worst = NULL;

    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        if (row->result < (worst != NULL ? worst->result : REPORT_WAITING)) {
            worst = row;
        }
    }
    return worst;
}

const struct report_row *apply_report_find(const struct apply_report *r, const char *host)
{
    for (size_t i = 0; i < r->n_rows; i++) {
        for (struct bytes rest = bytes_str(r->rows[i].hosts); rest.len > 0;) {
            if (bytes_is(bytes_cut(&rest, '\n'), host)) {
                return &r->rows[i];
            }
        }
    }
    return NULL;
}

json_t *report_row_hosts(const struct report_row *row)
{
    json_t *names = json_array();

    for (struct bytes rest = bytes_str(row->hosts); rest.len > 0;) {
        const struct bytes name = bytes_cut(&rest, '\n');

        (void)json_array_append_new(names, json_stringn((const char *)name.data, name.len));
    }
    return names;
}

/* ---- writing ---- */

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static void set_first_line(json_t *json, const char *name, const char *text)
{
    const size_t len = strcspn(or_empty(text), "\n");
    _cleanup_free_ char *line = xstrndup(or_empty(text), MIN(len, (size_t)REASON_BYTES_MAX));

    field_set_text(json, name, line);
}

static json_t *row_json(const struct report_row *row, json_t *hosts_consume)
{
    json_t *json = json_pack("{s:s, s:s, s:o, s:I}", "step", report_step_names[row->step], "result",
        report_result_names[row->result], "hosts", hosts_consume, "count",
        (json_int_t)row->n_hosts);

    field_set_count(json, "wave", row->wave);
    set_first_line(json, "zone", row->zone);
    set_first_line(json, "service", row->service);
    set_first_line(json, "reason", row->reason);
    field_set_text(json, "further_lines", row->further_lines);
    return json;
}

static json_t *report_json(const struct apply_report *r, json_t *rows_consume)
{
    json_t *json = json_pack("{s:o}", "rows", rows_consume);

    field_set_count(json, "plan", r->plan);
    field_set_text(json, "phase", r->phase);
    field_set_count(json, "bake_ends_ms", r->bake_ends_ms);
    set_first_line(json, "error", r->error);
    field_set_flag(json, "public_error", r->is_error_public);
    field_set_text(json, "public_cause", r->public_cause);
    return json;
}

char *apply_report_make_public(struct bytes text)
{
    json_t *json = json_of_text(text);
    const char *cause = json_string_value(json_object_get(json, "public_cause"));

    if (json_object_get(json, "error") != NULL && !field_flag(json, "public_error")) {
        field_set_text(json, "error",
            cause != nullptr
                ? cause
                : "the command has ended with an error, whose text needs the role _deploy");
    }
    return json != NULL ? json_take_text(json) : xstrdup("");
}

json_t *apply_report_json(const struct apply_report *r)
{
    json_t *rows = json_array();

    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        (void)json_array_append_new(rows, row_json(row, report_row_hosts(row)));
    }
    return report_json(r, rows);
}

/* Orders rows by step, wave and result. Returns 0 if all three are equal. */
static int by_place(const struct report_row *a, const struct report_row *b)
{
    if (a->step != b->step) {
        return (int)a->step - (int)b->step;
    }
    if (a->wave != b->wave) {
        return a->wave < b->wave ? -1 : 1;
    }
    return (int)a->result - (int)b->result;
}

static int by_reason(const struct report_row *a, const struct report_row *b)
{
    const int by_service = strcmp(or_empty(a->service), or_empty(b->service));

    return by_service != 0 ? by_service : strcmp(or_empty(a->reason), or_empty(b->reason));
}

static int by_all(const void *left, const void *right)
{
    const struct report_row *a = left, *b = right;
    const int order = by_place(a, b) != 0 ? by_place(a, b) : by_reason(a, b);

    if (order != 0) {
        return order;
    }
    return strcmp(a->hosts, b->hosts);
}

/* The bytes that are left for the remaining rows. */
struct room {
    size_t names, further_lines;
};

/* Returns the first whole lines of the text that fit. The caller frees them. */
static char *take_lines(const char *text, struct room *room)
{
    size_t len = strlen(text);

    if (len > MIN(room->further_lines, (size_t)FURTHER_BYTES_MAX)) {
        const char *end = memrchr(text, '\n', MIN(room->further_lines, (size_t)FURTHER_BYTES_MAX));

        len = end != nullptr ? (size_t)(end - text) : 0;
    }
    room->further_lines -= len;
    return xstrndup(text, len);
}

/* Merges the row at *next with the equal rows after it, and moves *next past them. */
static json_t *merge_rows(const struct report_row **next, const struct report_row *end,
    bool keeps_reasons, struct room *room)
{
    struct report_row merged = **next;
    _cleanup_free_ char *further_lines = take_lines(or_empty(merged.further_lines), room);
    _cleanup_strbuf_ struct strbuf names = {0};

    for (merged.n_hosts = 0; *next < end && by_place(&merged, *next) == 0; (*next)++) {
        const size_t len = strlen((*next)->hosts) + 1;

        if (by_reason(&merged, *next) != 0 && keeps_reasons) {
            break;
        }
        if (len <= room->names || merged.n_hosts == 0) {
            strbuf_printf(&names, "%s\n", (*next)->hosts);
            room->names -= MIN(room->names, len);
        }
        merged.n_hosts++;
    }
    merged.further_lines = further_lines;
    if (!keeps_reasons) {
        merged.service = merged.reason = merged.further_lines = NULL;
    }
    return row_json(&merged, text_json(strbuf_cstr(&names)));
}

char *apply_report_format(const struct apply_report *r)
{
    _cleanup_free_ struct report_row *sorted = xcalloc(r->n_rows + 1, sizeof(*sorted));
    json_t *rows = json_array();
    struct room room = {NAMES_BYTES_MAX, ALL_FURTHER_BYTES_MAX};

    for (size_t i = 0; i < r->n_rows; i++) {
        sorted[i] = r->rows[i];
    }
    qsort(sorted, r->n_rows, sizeof(*sorted), by_all);
    for (const struct report_row *next = sorted; next < sorted + r->n_rows;) {
        (void)json_array_append_new(
            rows, merge_rows(&next, sorted + r->n_rows, json_array_size(rows) < ROWS_MAX, &room));
    }
    return json_take_text(report_json(r, rows));
}
