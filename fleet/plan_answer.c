/* An answer is a JSON object with "plan", and either the list "services" or, for `decree why`,
 * "diff_key" and "note". Keys are in base64. A stolen host may write any bytes. */
#include "plan_answer.h"

#include "diagnostic_record.h"
#include "shell_word.h"

enum {
    ANSWER_BYTES_MAX = 256 * 1024, /* with its diffs, an answer fits into a request */
    /* ANSWER_BYTES_MAX has no room for so many lines, so no valid answer has more. */
    LINES_MAX = 5000,
    /* Beyond this size, an answer counts drifted files without naming them, to leave room for the
     * other services. */
    DRIFT_BYTES_MAX = 64 * 1024,
};

const char *const plan_result_names[PLAN_RESULTS] = {
    "refused", "broken", "silent", "paused", "no answer", "not checked", "no check", "passed"};

const char *const drift_kind_names[DRIFT_KINDS] = {
    "differs", "missing", "keep", "restore", "extra"};

const char *const plan_unit_verb_names[PLAN_UNIT_VERBS] = {"stop", "start", "restart", "masked"};

/* ---- reading ---- */

static void read_units(struct arena *a, const json_t *json, struct plan_line *line)
{
    const json_t *units = json_object_get(json, "units");

    for (size_t i = 0; units != NULL && i < PLAN_UNIT_VERBS; i++) {
        line->units[i] = field_texts(a, units, plan_unit_verb_names[i]);
    }
}

static const char *const setup_names[PLAN_SETUPS] = {"", "awaited", "due"};

static enum plan_setup read_setup(struct arena *a, const json_t *json)
{
    const int setup = names_find(setup_names, PLAN_SETUPS, field_text(a, json, "setup"));

    return setup >= 0 ? (enum plan_setup)setup : PLAN_SETUP_NONE;
}

static struct plan_canary read_canary(struct arena *a, const json_t *json)
{
    return (struct plan_canary){.group = json != NULL ? field_text(a, json, "group") : NULL,
        .order = field_text(a, json, "order"),
        .branches = field_count(json, "branches"),
        .settle_ms = field_count(json, "settle_ms"),
        .drain_ms = field_count(json, "drain_ms"),
        .instance = field_text(a, json, "instance"),
        .drains_host = field_flag(json, "drains_host"),
        .pace = {(unsigned)MIN(field_count(json, "pace"), (int64_t)AMOUNT_MAX),
            field_flag(json, "pace_is_share")},
        .restarts = field_flag(json, "restarts"),
        .is_unstarted = field_flag(json, "unstarted"),
        .has_own_change = field_flag(json, "own"),
        .is_prepared = field_flag(json, "prepared"),
        .is_exempt = field_flag(json, "exempt"),
        .is_shrunk = field_flag(json, "shrunk")};
}

static struct diagnostics read_warnings(struct arena *a, const json_t *json)
{
    const struct texts texts = field_texts(a, json, "warnings");
    const json_t *records = json_object_get(json, "warning_parts");
    struct diagnostics list = {.n = texts.n};

    list.all = texts.n > 0 ? arena_calloc(a, texts.n, sizeof(*list.all)) : nullptr;
    for (size_t i = 0; i < texts.n; i++) {
        list.all[i] = diagnostic_record_read(a, json_array_get(records, i), texts.items[i]);
    }
    return list;
}

static struct plan_line read_line(struct arena *a, const json_t *json)
{
    int result = names_find(plan_result_names, PLAN_RESULTS, field_text(a, json, "result"));
    const json_t *broken = json_object_get(json, "broken");

    return (struct plan_line){.service = field_text(a, json, "service"),
        .result = result >= 0 ? (enum plan_result)result : PLAN_NOT_CHECKED,
        .reason = reason_read(a, json, "note"),
        .control = broken == NULL  ? PLAN_CONTROL_NONE
            : json_is_true(broken) ? PLAN_CONTROL_FAILED
                                   : PLAN_CONTROL_PASSED,
        .reload = field_text(a, json, "reload"),
        .is_compared = json_object_get(json, "n_files") != NULL,
        .files = field_texts(a, json, "files"),
        .deleted = field_texts(a, json, "deleted"),
        .n_files = field_count(json, "n_files"),
        .n_added = field_count(json, "added"),
        .n_removed = field_count(json, "removed"),
        .diff_key = field_bytes(a, json, "diff_key"),
        .is_diff_sealed = field_flag(json, "sealed"),
        .setup = read_setup(a, json),
        .is_undecided = field_flag(json, "undecided"),
        .is_edit = field_flag(json, "edited"),
        .warnings = read_warnings(a, json),
        .error = diagnostic_record_read(a, json_object_get(json, "note_parts"), ""),
        .hazards = hazards_read(a, json),
        .canary = read_canary(a, json_object_get(json, "canary"))};
}

static void read_drift(struct arena *a, const json_t *json, struct plan_line *line)
{
    const json_t *list = json_object_get(json, "drift");
    const size_t n = MIN(json_array_size(list), (size_t)PLAN_DRIFT_MAX);

    line->n_unnamed_drift = field_count(json, "unnamed_drift");
    line->drift = n > 0 ? arena_calloc(a, n, sizeof(*line->drift)) : NULL;
    for (size_t i = 0; i < n; i++) {
        const json_t *file = json_array_get(list, i);
        const int kind = names_find(drift_kind_names, DRIFT_KINDS, field_text(a, file, "kind"));

        if (kind >= 0) {
            line->drift[line->n_drift++] =
                (struct plan_drift){(enum drift_kind)kind, field_text(a, file, "path"),
                    field_count(file, "added"), field_count(file, "removed")};
        }
    }
}

bool plan_line_changes(const struct plan_line *line)
{
    if (line->result == PLAN_REFUSED || line->result == PLAN_BROKEN) {
        return false;
    }
    return line->n_files > 0 || line->reload[0] != '\0';
}

bool plan_line_has_drift(const struct plan_line *line, enum drift_kind kind)
{
    for (size_t i = 0; i < line->n_drift; i++) {
        if (line->drift[i].kind == kind) {
            return true;
        }
    }
    return false;
}

struct host_health host_health_read(struct arena *a, const json_t *record)
{
    return (struct host_health){.failing = field_texts(a, record, "failing"),
        .left_down = field_texts(a, record, "left_down"),
        .serving = field_texts(a, record, "serving"),
        .cannot_connect = field_flag(record, "cannot_connect"),
        .n_failing_pages = field_count(record, "failing_pages")};
}

struct plan_answer plan_answer_parse(struct bytes text)
{
    json_auto_t *json = json_of_text(text);
    const json_t *lines = json_object_get(json, "services");
    struct plan_answer a = {.number = field_count(json, "plan"),
        .is_working = field_flag(json, "working"),
        .is_returning = field_flag(json, "returning"),
        .drain_ms = field_count(json, "drain_ms"),
        .is_to_why = json_object_get(json, "diff_key") != NULL};

    a.output_key = field_bytes(&a.memory, json, "diff_key");
    a.health = host_health_read(&a.memory, json);
    a.note = field_text(&a.memory, json, "note");
    if (!json_is_array(lines) || json_array_size(lines) > LINES_MAX) {
        LIST_ADD(a.lines, a.n_lines) =
            plan_line_of_host(PLAN_NOT_CHECKED, "its answer cannot be read");
        return a;
    }
    for (size_t i = 0; i < json_array_size(lines); i++) {
        LIST_ADD(a.lines, a.n_lines) = read_line(&a.memory, json_array_get(lines, i));
        read_units(&a.memory, json_array_get(lines, i), &a.lines[i]);
        read_drift(&a.memory, json_array_get(lines, i), &a.lines[i]);
    }
    return a;
}

void plan_answer_deinit(struct plan_answer *a)
{
    free(a->lines);
    arena_deinit(&a->memory);
    *a = (struct plan_answer){0};
}

/* ---- writing ---- */

struct plan_line plan_line_of_host(enum plan_result result, const char *cause)
{
    return (struct plan_line){.service = "",
        .result = result,
        .reason = {.cause = cause, .output_path = ""},
        .reload = ""};
}

char *plan_line_note(const struct plan_line *line, const char *host)
{
    _cleanup_free_ char *sentence = reason_sentence(&line->reason, NULL);
    _cleanup_free_ char *word = shell_word(host);

    return line->reason.output_path != NULL && line->reason.output_path[0] != '\0'
        ? xasprintf("%s --plan %s %s", sentence, word, line->service)
        : TAKE_PTR(sentence);
}

static json_t *canary_json(const struct plan_canary *c)
{
    json_t *json = json_pack("{s:o, s:I, s:I}", "group", text_json(c->group), "branches",
        (json_int_t)c->branches, "settle_ms", (json_int_t)c->settle_ms);

    field_set_text(json, "order", c->order);
    field_set_count(json, "drain_ms", c->drain_ms);
    field_set_text(json, "instance", c->instance);
    field_set_flag(json, "drains_host", c->drains_host);
    field_set_count(json, "pace", c->pace.n);
    field_set_flag(json, "pace_is_share", c->pace.is_share);
    field_set_flag(json, "restarts", c->restarts);
    field_set_flag(json, "unstarted", c->is_unstarted);
    field_set_flag(json, "own", c->has_own_change);
    field_set_flag(json, "prepared", c->is_prepared);
    field_set_flag(json, "exempt", c->is_exempt);
    field_set_flag(json, "shrunk", c->is_shrunk);
    return json;
}

static json_t *drift_json(const struct plan_line *line)
{
    json_t *list = json_array();

    for (const struct plan_drift *d = line->drift; d < line->drift + line->n_drift; d++) {
        json_t *file =
            json_pack("{s:s, s:o}", "kind", drift_kind_names[d->kind], "path", text_json(d->path));

        field_set_count(file, "added", d->n_added);
        field_set_count(file, "removed", d->n_removed);
        (void)json_array_append_new(list, file);
    }
    return list;
}

static void write_units(const struct plan_line *line, json_t *json)
{
    json_auto_t *units = json_object();

    for (size_t i = 0; i < PLAN_UNIT_VERBS; i++) {
        field_set_texts(units, plan_unit_verb_names[i], line->units[i]);
    }
    if (json_object_size(units) > 0) {
        (void)json_object_set(json, "units", units);
    }
}

/* Scripts read the whole texts. The second list has the same order. */
static void write_warnings(const struct diagnostics *warnings, json_t *json)
{
    json_t *texts = json_array(), *records = json_array();

    for (size_t i = 0; i < warnings->n; i++) {
        _cleanup_free_ char *text = diagnostic_text(&warnings->all[i]);

        (void)json_array_append_new(texts, text_json(text));
        (void)json_array_append_new(records, diagnostic_record_write(&warnings->all[i]));
    }
    (void)json_object_set_new(json, "warnings", texts);
    (void)json_object_set_new(json, "warning_parts", records);
}

json_t *plan_line_json(const struct plan_line *line, const char *host)
{
    _cleanup_free_ char *note = plan_line_note(line, host);
    bool has_service = line->service[0] != '\0';
    json_t *json = json_pack("{s:o*, s:s, s:o*, s:o*, s:o*}", "service",
        has_service ? text_json(line->service) : NULL, "result", plan_result_names[line->result],
        "reload", has_service ? text_json(line->reload) : NULL, "broken",
        line->control != PLAN_CONTROL_NONE ? json_boolean(line->control == PLAN_CONTROL_FAILED)
                                           : NULL,
        "diff_key", line->diff_key.len > 0 ? bytes_json(line->diff_key) : NULL);

    reason_write(&line->reason, json, "note");
    field_set_text(json, "note", note);
    field_set_flag(json, "sealed", line->is_diff_sealed);
    field_set_text(json, "setup", setup_names[line->setup]);
    field_set_flag(json, "undecided", line->is_undecided);
    field_set_flag(json, "edited", line->is_edit);
    if (line->warnings.n > 0) {
        write_warnings(&line->warnings, json);
    }
    if (line->error.at.line != 0) {
        (void)json_object_set_new(json, "note_parts", diagnostic_record_write(&line->error));
    }
    field_set_texts(json, "deleted", line->deleted);
    hazards_write(line->hazards, json);
    write_units(line, json);
    if (line->n_drift > 0) {
        (void)json_object_set_new(json, "drift", drift_json(line));
    }
    field_set_count(json, "unnamed_drift", line->n_unnamed_drift);
    if (line->canary.group != NULL) {
        (void)json_object_set_new(json, "canary", canary_json(&line->canary));
    }
    if (line->is_compared) {
        (void)json_object_update_new(json,
            json_pack("{s:o, s:I, s:I, s:I}", "files", texts_json(line->files), "n_files",
                (json_int_t)line->n_files, "added", (json_int_t)line->n_added, "removed",
                (json_int_t)line->n_removed));
    }
    return json;
}

void plan_answer_add(struct plan_answer_writer *w, const struct plan_line *line, const char *host)
{
    const struct plan_line last = {.service = line->service,
        .result = PLAN_NOT_CHECKED,
        .reason.cause = "the answer is full; further services are left out"};
    json_auto_t *json = NULL;

    if (w->bytes > ANSWER_BYTES_MAX) {
        return;
    }
    json = plan_line_json(line, host);
    if (line->n_drift > 0 && w->bytes + json_dumpb(json, NULL, 0, JSON_COMPACT) > DRIFT_BYTES_MAX) {
        (void)json_object_del(json, "drift");
        field_set_count(json, "unnamed_drift", line->n_unnamed_drift + (int64_t)line->n_drift);
    }
    if (line->deleted.n > line->files.n && w->bytes > DRIFT_BYTES_MAX) {
        field_set_texts(json, "deleted", (struct texts){line->deleted.items, line->files.n});
    }
    w->bytes += json_dumpb(json, NULL, 0, JSON_COMPACT);
    w->lines = w->lines != NULL ? w->lines : json_array();
    (void)json_array_append_new(
        w->lines, w->bytes <= ANSWER_BYTES_MAX ? json_incref(json) : plan_line_json(&last, host));
}

void host_health_write(const struct host_health *health, json_t *record)
{
    field_set_texts(record, "failing", health->failing);
    field_set_texts(record, "left_down", health->left_down);
    field_set_texts(record, "serving", health->serving);
    field_set_flag(record, "cannot_connect", health->cannot_connect);
    field_set_count(record, "failing_pages", health->n_failing_pages);
}

char *plan_answer_format(const struct plan_answer_writer *w, int64_t number)
{
    json_t *json = json_pack("{s:I, s:o}", "plan", (json_int_t)number, "services",
        w->lines != NULL ? json_incref(w->lines) : json_array());

    host_health_write(&w->health, json);
    return json_take_text(json);
}

char *plan_answer_format_working(int64_t number, bool is_returning, uint64_t drain_ms)
{
    json_t *json = json_pack(
        "{s:I, s:b, s:b}", "plan", (json_int_t)number, "working", 1, "returning", is_returning);

    field_set_count(json, "drain_ms", (int64_t)drain_ms);
    return json_take_text(json);
}

char *plan_answer_format_why(int64_t number, struct bytes output_key, const char *note)
{
    return json_take_text(json_pack("{s:I, s:s*, s:o}", "plan", (json_int_t)number, "note", note,
        "diff_key", bytes_json(output_key)));
}
