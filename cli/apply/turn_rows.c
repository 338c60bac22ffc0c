/* The line of a canary, a witness or a passed wave begins with this step. Any other line begins
 * with the result:
 *
 *     canary   web1: passed in 1.4 s: nginx
 *     wave 1   web2, web3: passed in 0.4 s
 *     failed   web4, web5: nginx: verify-failed: exited with status 22
 *     rolled back web1, web2, web3 */
#include "turn_rows.h"

#include <unistd.h>

#include "progress.h"
#include "table.h"

enum { OUTPUT_LINES_MAX = 30 };

void turn_rows_deinit(struct turn_rows *rows)
{
    free(rows->all);
    arena_deinit(&rows->memory);
}

void turn_rows_add(struct turn_rows *rows, struct turn_row row)
{
    struct texts services = {0};

    for (size_t i = 0; i < row.services.n; i++) {
        texts_add(&rows->memory, &services, row.services.items[i]);
    }
    row.services = services;
    row.host = text_keep(&rows->memory, row.host);
    row.service = text_keep(&rows->memory, row.service);
    row.reason = text_keep(&rows->memory, row.reason);
    row.output = text_keep(&rows->memory, row.output);
    LIST_ADD(rows->all, rows->n) = row;
}

static bool is_failure(const struct turn_row *row)
{
    return row->result == RESULT_REFUSED || row->result == RESULT_LOST;
}

const struct turn_row *turn_rows_failure(const struct turn_rows *rows, const char *host)
{
    for (size_t i = 0; i < rows->n; i++) {
        if (is_failure(&rows->all[i]) && strcmp(rows->all[i].host, host) == 0) {
            return &rows->all[i];
        }
    }
    return NULL;
}

static const char *state_of(const struct turn_row *row)
{
    const bool has_state = row->service[0] != '\0' && row->state != SERVICE_UNKNOWN;

    return has_state ? service_state_name(row->state) : "";
}

const char *turn_row_reason(struct arena *a, const struct turn_row *row)
{
    const char *state = state_of(row);
    _cleanup_free_ char *text = xasprintf("%s%s%s", state, *state != '\0' ? ": " : "", row->reason);

    return text_keep(a, text);
}

/* ---- text ---- */

static bool is_of_canary(const struct turn_row *row)
{
    return row->role == CALL_CANARY && row->result < RESULT_BACK;
}

static char *label_of(const struct turn_row *row)
{
    if (is_of_canary(row)) {
        return xstrdup("canary");
    }
    if (row->result >= RESULT_BACK) {
        return xstrdup("rolled back");
    }
    if (row->role == CALL_WITNESS) {
        return xstrdup("witness");
    }
    if (row->result == RESULT_PASSED) {
        return xasprintf("wave %u", row->wave);
    }
    return xstrdup(report_result_names[row->shown]);
}

static void add_part(struct strbuf *line, const char *part)
{
    if (part[0] != '\0') {
        strbuf_printf(line, ": %s", part);
    }
}

/* Returns the rest of the line after the names of the hosts, except the time. */
static char *details_of(const struct turn_row *row)
{
    struct strbuf line = {0};

    if (row->result == RESULT_GOING_BACK) {
        add_part(&line, row->reason[0] == '\0' ? "still rolling back" : "");
    } else if (row->result == RESULT_PASSED || is_of_canary(row) || row->role == CALL_WITNESS) {
        add_part(&line, report_result_names[row->shown]);
    }
    if (row->result != RESULT_PASSED) {
        add_part(&line, row->service);
        add_part(&line, state_of(row));
        add_part(&line, row->reason);
    }
    return strbuf_take_cstr(&line);
}

/* Returns a text that is equal for all rows that share a line. */
static char *line_id(const struct turn_row *row)
{
    _cleanup_free_ char *label = label_of(row), *details = details_of(row);

    return xasprintf("%s\n%s\n%s", label, details, is_of_canary(row) ? row->host : "");
}

static void add_canary_pass(const struct turn_row *row, struct strbuf *line)
{
    json_auto_t *names = json_array();
    _cleanup_free_ char *services = NULL;

    for (size_t i = 0; i < row->services.n; i++) {
        json_array_append_new(names, text_json(strchr(row->services.items[i], '/') + 1));
    }
    services = names_brief(names);
    add_part(line, services);
}

static void add_output(const struct turn_row *row, size_t n_hosts, struct strbuf *text)
{
    size_t n = 0;

    if (row->output[0] != '\0' && n_hosts > 1) {
        strbuf_printf(text, "    (the output on %s)\n", row->host);
    }
    for (struct bytes rest = bytes_str(row->output); rest.len > 0; n++) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (n < OUTPUT_LINES_MAX) {
            strbuf_printf(text, "    %.*s\n", (int)line.len, (const char *)line.data);
        }
    }
    if (n > OUTPUT_LINES_MAX) {
        strbuf_printf(text, "    (%zu more lines; -o json has all)\n", n - OUTPUT_LINES_MAX);
    }
    if (n == 0 && row->state == SERVICE_VERIFY_FAILED) {
        strbuf_append_str(
            text, "    (verify has printed nothing; read the program's own log on that host)\n");
    }
}

/* Appends one line for the rows at these positions. */
static void add_line(const struct turn_rows *rows, const json_t *positions, struct strbuf *text)
{
    const struct turn_row *first = &rows->all[json_integer_value(json_array_get(positions, 0))];
    _cleanup_free_ char *label = label_of(first), *details = details_of(first), *hosts = NULL;
    _cleanup_strbuf_ struct strbuf line = {0};
    json_auto_t *names = json_array();
    uint64_t took_ms = 0;

    for (size_t i = 0; i < json_array_size(positions); i++) {
        const struct turn_row *row = &rows->all[json_integer_value(json_array_get(positions, i))];

        json_array_append_new(names, text_json(row->host));
        took_ms = MAX(took_ms, row->took_ms);
    }
    hosts = names_brief(names);
    strbuf_printf(&line, "%-8s %s%s", label, hosts, details);
    if (first->result == RESULT_PASSED && first->role != CALL_WITNESS) {
        strbuf_printf(&line, " in %s", text_age((int64_t)took_ms).text);
    }
    if (first->result == RESULT_PASSED && first->role == CALL_CANARY) {
        add_canary_pass(first, &line);
    }
    text_escape(text, strbuf_bytes(&line));
    strbuf_append_char(text, '\n');
    add_output(first, json_array_size(positions), text);
}

static int by_result_and_host(const void *left, const void *right)
{
    const struct turn_row *a = left, *b = right;

    return a->result != b->result ? (int)a->result - (int)b->result : strcmp(a->host, b->host);
}

void turn_rows_show(struct turn_rows *rows, struct strbuf *text)
{
    json_auto_t *lines = json_object();
    const json_t *positions;
    const char *key;

    if (rows->n_shown == rows->n) {
        return;
    }
    qsort(
        rows->all + rows->n_shown, rows->n - rows->n_shown, sizeof(*rows->all), by_result_and_host);
    for (; rows->n_shown < rows->n; rows->n_shown++) {
        _cleanup_free_ char *id = line_id(&rows->all[rows->n_shown]);

        if (json_object_get(lines, id) == NULL) {
            json_object_set_new_nocheck(lines, id, json_array());
        }
        json_array_append_new(json_object_get(lines, id), json_integer((json_int_t)rows->n_shown));
    }
    json_object_foreach(lines, key, positions)
    {
        add_line(rows, positions, text);
    }
}

/* ---- JSON ---- */

static json_t *row_json(const struct turn_row *row)
{
    json_t *json = json_pack("{s:o, s:o, s:s, s:I}", "host", text_json(row->host), "services",
        texts_json(row->services), "result", turn_result_names[row->result], "took_ms",
        (json_int_t)row->took_ms);

    field_set_count(json, "wave", row->wave);
    field_set_text(json, "service", row->service);
    field_set_text(json, "state", state_of(row));
    field_set_text(json, "reason", row->reason);
    field_set_text(json, "output", row->output);
    return json;
}

json_t *turn_rows_json(const struct turn_rows *rows, enum call_role role)
{
    json_t *all = json_array();

    for (size_t i = 0; i < rows->n; i++) {
        if (rows->all[i].role == role) {
            json_array_append_new(all, row_json(&rows->all[i]));
        }
    }
    return all;
}
