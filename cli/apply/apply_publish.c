/* Tells other people about this apply: its diff, and the result of each host (apply_report.h).
 * These writes only inform, so a failure is silent. */
#include "apply_report.h"
#include "apply_state.h"
#include "clock.h"
#include "outcomes.h"
#include "public_twins.h"
#include "restart_fate.h"

enum {
    DIFF_BYTES_MAX = 32 * 1024,
    /* The first report waits so long, so a quick apply writes its results only at its end. */
    PUBLISH_MS = 1000,
    HOSTS_PER_MS = 2,
};

/* A row for each host. A later step knows more, and replaces the row of an earlier step. */
struct results {
    struct apply_report report;
    json_t *positions; /* the position of each host's row, by its name */
    struct arena memory;
};

static struct report_row *row_of(struct results *all, const char *host, enum report_step step)
{
    const json_t *position = json_object_get(all->positions, host);
    struct apply_report *r = &all->report;

    if (position != NULL) {
        return &r->rows[json_integer_value(position)];
    }
    json_object_set_new_nocheck(all->positions, host, json_integer((json_int_t)r->n_rows));
    LIST_ADD(r->rows, r->n_rows) =
        (struct report_row){.step = step, .result = REPORT_WAITING, .hosts = host};
    return &r->rows[r->n_rows - 1];
}

static void set_result(
    struct report_row *row, enum report_result result, const char *service, const char *reason)
{
    row->result = result;
    row->service = service;
    row->reason = reason;
    row->further_lines = nullptr;
}

/* ---- the steps ---- */

/* `report_output = yes` makes the output of a failed command public. The host has masked it. */
static bool reports_output(const struct apply *a, const char *host, const char *service)
{
    return site_reports_output(&a->change.site, snapshot_groups_of(&a->store, host), service);
}

/* Returns the output of this failed check if it is public, or else "". */
static const char *output_of_check(
    const struct apply *a, const char *host, const struct plan_line *line, struct arena *memory)
{
    v3_for_each (row, json_object_get(a->result.plan, "outputs")) {
        const bool is_of_line = strcmp(v3_text(row, "host"), host) == 0 &&
            strcmp(v3_text(row, "service"), line->service) == 0;

        if (is_of_line && reports_output(a, host, line->service)) {
            const struct bytes output = bytes_str(v3_text(row, "output"));

            return (const char *)arena_copy(memory, reason_reported_output(&line->reason, output))
                .data;
        }
    }
    return "";
}

static void add_check_output(struct report_row *row, const char *output, struct arena *memory)
{
    const char *line_end = strchr(output, '\n');

    if (line_end != nullptr) {
        _cleanup_free_ char *reason =
            xasprintf("the check has failed: %.*s", (int)(line_end - output), output);

        row->reason = text_keep(memory, reason);
        row->further_lines = line_end + 1;
    }
}

static void add_plan(const struct apply *a, struct results *all)
{
    static const enum report_result results[] = {[PLAN_REFUSED] = REPORT_FAILED,
        [PLAN_BROKEN] = REPORT_BROKEN,
        [PLAN_SILENT] = REPORT_SILENT,
        [PLAN_PAUSED] = REPORT_PAUSED,
        [PLAN_NO_ANSWER] = REPORT_SILENT,
        [PLAN_NOT_CHECKED] = REPORT_WAITING};

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_line *line = &h->answer.lines[i];
            struct report_row *row =
                plan_result_agrees(line->result) ? NULL : row_of(all, h->name, STEP_PLAN);

            if (row != NULL &&
                (results[line->result] < row->result || row->result == REPORT_WAITING)) {
                set_result(row, results[line->result], line->service,
                    results[line->result] != REPORT_SILENT ? line->reason.cause : NULL);
                add_check_output(
                    row, output_of_check(a, h->name, line, &all->memory), &all->memory);
            }
        }
    }
}

static enum report_step step_of(const struct apply_host *h)
{
    if (!apply_host_changes(h)) {
        return STEP_WITNESS;
    }
    return h->turn.state != TURN_WAITING && h->turn.call.role == CALL_CANARY ? STEP_CANARY
                                                                             : STEP_WAVE;
}

static enum report_result result_of(const struct apply_host *h)
{
    static const enum report_result results[TURN_STATES] = {[TURN_WAITING] = REPORT_WAITING,
        [TURN_CALLED] = REPORT_TESTING,
        [TURN_WORKING] = REPORT_TESTING,
        [TURN_HOLDING] = REPORT_PASSED,
        [TURN_RETURNING] = REPORT_TESTING,
        [TURN_BACK] = REPORT_BACK,
        [TURN_FAILED] = REPORT_FAILED,
        [TURN_SKIPPED] = REPORT_SILENT};

    return results[h->turn.state];
}

/* Takes the waves from the preview (apply_waves.c), since the coordinator plans the real waves only
 * after the canaries and their bake. */
static void add_foreseen_waves(const struct apply *a, struct results *all)
{
    v3_for_each (wave, a->result.waves) {
        v3_for_each (host, json_object_get(wave, "hosts")) {
            row_of(all, json_string_value(host), STEP_WAVE)->wave = v3_int(wave, "wave");
        }
    }
}

/* The first line of a public output has the exit status, and so becomes the reason. */
static void add_failure(const struct apply *a, const struct turn_row *turn, struct results *all)
{
    const bool has_output = turn->output[0] != '\0' && reports_output(a, turn->host, turn->service);
    struct report_row *row = row_of(all, turn->host, STEP_WAVE);
    struct bytes reported = bytes_make(turn->output, has_output ? turn->reported_len : 0);
    struct turn_row with_output = *turn;

    with_output.reason = has_output ? turn->output : turn->reason;
    set_result(row, turn->shown, turn->service, turn_row_reason(&all->memory, &with_output));
    (void)bytes_cut(&reported, '\n');
    row->further_lines = (const char *)arena_copy(&all->memory, reported).data;
}

/* A host that is called off in a restart does not roll back: it has restarted, or it has not. */
static void set_restart_result(struct report_row *row, const struct apply_host *h)
{
    switch (restart_fate_of(&h->turn)) {
    case RESTART_FATE_VERIFIED:
        set_result(row, REPORT_PASSED, nullptr, nullptr);
        break;
    case RESTART_FATE_UNVERIFIED:
        set_result(row, REPORT_PASSED, nullptr, "it has restarted, but was not verified");
        break;
    case RESTART_FATE_UNKNOWN:
        set_result(row, REPORT_SILENT, nullptr, "it may have restarted");
        break;
    case RESTART_FATE_NONE:
        set_result(row, REPORT_UNTOUCHED, nullptr, nullptr);
        break;
    }
}

static void add_turns(const struct apply *a, struct results *all)
{
    const struct turn_rows *turns = &a->result.turns;

    add_foreseen_waves(a, all);
    host_table_for_each (h, a->turns.all) {
        const bool is_idle_witness = h->turn.state == TURN_WAITING || h->turn.state == TURN_BACK;
        struct report_row *row;

        if (!apply_host_changes(h) && is_idle_witness) {
            continue;
        }
        row = row_of(all, h->candidate.host, STEP_WAVE);
        row->step = step_of(h);
        row->wave = h->wave_number != 0 ? h->wave_number : row->wave;
        row->wave = row->step == STEP_WAVE ? row->wave : 0;
        row->zone = row->wave != 0 ? h->zone : NULL;
        if (a->turns.rules.is_restart && h->turn.state == TURN_BACK) {
            set_restart_result(row, h);
        } else {
            set_result(row, result_of(h), NULL, NULL);
        }
    }
    for (const struct turn_row *turn = turns->all; turn < turns->all + turns->n; turn++) {
        const enum turn_state state = apply_host_named(a, turn->host)->turn.state;

        if ((state == TURN_FAILED || state == TURN_SKIPPED) && turn->shown < REPORT_WAITING) {
            add_failure(a, turn, all);
        }
    }
}

static void add_arrivals(const struct apply *a, struct results *all)
{
    v3_for_each (host, json_object_get(a->result.arrival, "hosts")) {
        struct report_row *row = row_of(all, v3_text(host, "host"), STEP_WRITE);
        const int result = names_find(report_result_names, REPORT_RESULTS, v3_text(host, "state"));

        /* Keep the row from the host's turn, which has the better reason. */
        if (result < 0 && row->result == REPORT_FAILED) {
            continue;
        }
        set_result(row, result >= 0 ? (enum report_result)result : REPORT_FAILED,
            v3_text(host, "service"), v3_text(host, "reason"));
        if (row->result == REPORT_ARRIVED || row->result == REPORT_SILENT) {
            row->service = row->reason = NULL;
        }
    }
}

/* ---- the apply as a whole ---- */

static bool is_baking(const struct coordinator *c)
{
    const bool watches = c->phase == PHASE_GATE || c->phase == PHASE_BAKING;

    return watches && c->rules.waves.bake_ms > 0 && c->watch.began_ms != 0;
}

static const char *phase_of(struct results *all, const struct coordinator *c)
{
    _cleanup_free_ char *step =
        c->wave == 0 ? xstrdup("the canaries") : xasprintf("wave %u", c->wave);
    _cleanup_free_ char *text = NULL;

    if (c->phase == PHASE_ROLLING_BACK) {
        return "rolling back";
    }
    if (c->phase >= PHASE_CONFIRMING) {
        return "the witnesses";
    }
    if (c->phase == PHASE_GATE || c->phase == PHASE_BAKING) {
        text = xasprintf("the %s after %s", is_baking(c) ? "bake" : "gate", step);
    }
    return text_keep(&all->memory, text != NULL ? text : step);
}

static int64_t bake_end_of(const struct apply *a)
{
    return is_baking(&a->turns) ? a->publisher.boot_time_ms + (int64_t)a->turns.watch.ends_ms : 0;
}

static const char *error_of(const struct apply *a)
{
    if (a->turns.stop == APPLY_GATE_FAILED) {
        return "the gate has said no";
    }
    if (a->turns.stop == APPLY_LOGIN_FAILED) {
        return "a new SSH login has failed";
    }
    if (a->turns.stop == APPLY_LACKS_FIRST) {
        return "no host of the group 'first' was fit to be a canary";
    }
    if (a->turns.stop == APPLY_HOSTS_DROPPED || a->turns.stop == APPLY_CANARIES_DROPPED) {
        return "too many hosts have dropped out";
    }
    if (a->turns.stop == APPLY_OUT_OF_TIME) {
        return "--wait-timeout has passed";
    }
    return a->result.error;
}

/* Returns the txn operation for writing the report, or NULL if the report has not changed. */
static json_t *next_report(struct apply *a, bool is_running)
{
    struct results all = {.positions = json_object()};
    _cleanup_free_ char *text = NULL;
    json_t *put = NULL;

    all.report = (struct apply_report){.plan = a->plan.last_number,
        .phase = is_running ? phase_of(&all, &a->turns) : NULL,
        .bake_ends_ms = is_running ? bake_end_of(a) : 0,
        .error = error_of(a),
        .is_error_public = error_of(a) != a->result.error,
        .public_cause = a->result.public_cause};
    add_plan(a, &all);
    add_turns(a, &all);
    for (size_t i = 0; i < all.report.n_rows && !is_running; i++) {
        struct report_row *row = &all.report.rows[i];

        row->result = row->result == REPORT_WAITING ? REPORT_UNTOUCHED : row->result;
    }
    add_arrivals(a, &all);
    text = apply_report_format(&all.report);
    if (bytes_hash(bytes_str(text)) != a->publisher.hash) {
        put = report_operation(a->record.time_ms, VERSIONS_REPORT_HOSTS, text);
        a->publisher.hash = bytes_hash(bytes_str(text));
    }
    free(all.report.rows);
    json_decref(all.positions);
    arena_deinit(&all.memory);
    return put;
}

void apply_keep_diff(struct apply *a)
{
    struct bytes diff = strbuf_bytes(&a->result.text);
    _cleanup_strbuf_ struct strbuf kept = {0};

    while (diff.len > 0) {
        const struct bytes line = bytes_cut(&diff, '\n');

        if (kept.len + line.len > DIFF_BYTES_MAX) {
            strbuf_append_str(&kept, "(the rest is left out; decree site diff shows all)\n");
            break;
        }
        strbuf_printf(&kept, "%.*s\n", (int)line.len, (const char *)line.data);
    }
    a->publisher.diff = text_keep(&a->memory, strbuf_cstr(&kept));
}

json_t *apply_publish_begin(struct apply *a)
{
    struct apply_publisher *p = &a->publisher;

    if (p->due_ms != 0) {
        return NULL;
    }
    apply_find_user(a);
    p->due_ms = clock_boot_ms() + PUBLISH_MS;
    p->boot_time_ms = (int64_t)clock_wall_ms() - (int64_t)clock_boot_ms();
    return report_operation(
        a->record.time_ms, VERSIONS_REPORT_DIFF, p->diff != NULL ? p->diff : "");
}

void apply_note_unwritten(struct apply *a, enum version_outcome outcome)
{
    json_t *diff = apply_publish_begin(a);
    struct version_record record = a->record;

    record.outcome = outcome;
    record.is_spent = !a->policy.notes_failure;
    unwritten_write(a->cli->rpc, record, diff);
    a->is_noted = true;
}

/* The command does not wait for this write. It succeeds only while the plan is open, so a late
 * copy cannot replace the final report. */
void apply_publish_progress(struct apply *a)
{
    struct apply_publisher *p = &a->publisher;
    json_t *put;

    if (clock_boot_ms() < p->due_ms || (p->request != NULL && !rpc_await(p->request, 0))) {
        return;
    }
    if (p->request != NULL && rpc_reply(p->request) == NULL) {
        p->hash = 0;
    }
    p->request = rpc_request_free(p->request);
    put = next_report(a, true);
    if (put != NULL) {
        p->request = rpc_start(a->cli->rpc, V3_FENCED_ONCE, "/kv/txn",
            json_pack("{s:[o], s:o}", "compare", open_plan_guard(&a->plan), "success",
                public_twins_add(json_pack("[o]", put))));
    }
    p->due_ms = clock_boot_ms() + PUBLISH_MS + a->turns.all.n / HOSTS_PER_MS;
}

void apply_publish_end(struct apply *a, json_t *further_consume)
{
    json_t *put = a->publisher.due_ms != 0 ? next_report(a, false) : NULL;

    (void)notes_write(a->cli->rpc, put, further_consume);
}
