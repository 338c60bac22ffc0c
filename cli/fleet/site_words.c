#include "site_words.h"

#include <inttypes.h>

#include "clock.h"
#include "progress.h"
#include "table.h"

const char *site_entry_user(const struct site_entry *e)
{
    return e->record.user[0] != '\0' ? e->record.user : e->record.author;
}

char *site_entry_cell(const struct site_entry *e)
{
    if (site_entry_number(e) == 0) {
        return xstrdup("-");
    }
    return e->record.number != 0 ? xasprintf("%" PRId64, e->record.number)
                                 : xasprintf("(%" PRId64 ")", site_entry_number(e));
}

const char *report_result_word(enum report_result result)
{
    if (result == REPORT_BACK) {
        return "rolled back";
    }
    return report_result_names[result == REPORT_ARRIVED ? REPORT_PASSED : result];
}

char *site_entry_shown_cell(const struct site_state *s, const struct site_entry *e)
{
    return site_entry_hides_number(&s->timeline, e) ? xstrdup("-") : site_entry_cell(e);
}

char *site_entry_sentence(const struct site_entry *e)
{
    const struct version_record *v = &e->record;
    struct strbuf text = {0};

    if (site_entry_number(e) != 0) {
        strbuf_printf(&text, "version %" PRId64, site_entry_number(e));
    } else {
        strbuf_printf(&text, "restart of %s", v->restarted);
    }
    strbuf_printf(&text, " by %s", site_entry_user(e));
    if (v->user[0] != '\0') {
        strbuf_printf(&text, " (%s)", v->author);
    }
    if (v->signer[0] != '\0') {
        strbuf_printf(&text, ", signed by %s", v->signer);
    }
    strbuf_printf(&text, ", %s ago", text_age((int64_t)clock_wall_ms() - v->time_ms).text);
    if (v->checkout.commit[0] != '\0') {
        strbuf_printf(&text, ", from commit %.8s", v->checkout.commit);
        strbuf_append_str(&text, v->checkout.has_changes ? " with changes" : "");
    }
    if (v->message[0] != '\0') {
        strbuf_printf(&text, ": %s", v->message);
    }
    return strbuf_take_cstr(&text);
}

char *report_row_step(const struct report_row *row)
{
    struct strbuf text = {0};

    strbuf_append_str(&text, report_step_names[row->step]);
    if (row->wave != 0) {
        strbuf_printf(&text, " %" PRId64, row->wave);
    }
    if (row->zone[0] != '\0') {
        strbuf_printf(&text, " (%s)", row->zone);
    }
    return strbuf_take_cstr(&text);
}

char *report_row_reason(const struct report_row *row)
{
    const bool has_both = row->service[0] != '\0' && row->reason[0] != '\0';

    return xasprintf("%s%s%s", row->service, has_both ? ": " : "", row->reason);
}

/* The caller's. */
static char *hosts_with(const struct apply_report *r, enum report_result result)
{
    json_auto_t *names = json_array();

    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        json_auto_t *more = row->result == result ? report_row_hosts(row) : NULL;

        (void)json_array_extend(names, more);
    }
    return names_brief(names);
}

static char *describe_failure(const struct apply_report *r, const struct report_row *first)
{
    _cleanup_free_ char *hosts = hosts_with(r, REPORT_FAILED), *reason = report_row_reason(first);

    return xasprintf("failed on %s%s%s", hosts, reason[0] != '\0' ? ": " : "", reason);
}

/* "silent: web4; paused: web5" */
static char *describe_absences(const struct apply_report *r)
{
    struct strbuf text = {0};

    for (enum report_result result = REPORT_HELD; result < REPORT_WAITING; result++) {
        _cleanup_free_ char *hosts = hosts_with(r, result);

        if (hosts[0] != '\0') {
            strbuf_printf(
                &text, "%s%s: %s", text.len > 0 ? "; " : "", report_result_names[result], hosts);
        }
    }
    return strbuf_take_cstr(&text);
}

char *site_entry_trouble(const struct site_entry *e)
{
    const struct report_row *worst = apply_report_trouble(&e->report);

    if (worst != NULL && worst->result == REPORT_FAILED) {
        return describe_failure(&e->report, worst);
    }
    if (e->record.stopped_by[0] != '\0') {
        return xasprintf("stopped by a rollback of %s at %s", e->record.stopped_by,
            text_time((uint64_t)e->record.stopped_ms).text);
    }
    return e->report.error[0] != '\0' ? xstrdup(e->report.error) : describe_absences(&e->report);
}

char *site_entry_progress(const struct site_entry *e)
{
    const struct apply_report *r = &e->report;
    struct strbuf text = {0};
    int64_t n_passed = 0, n = 0;

    if (r->phase[0] == '\0') {
        return xstrdup("the canaries");
    }
    for (const struct report_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        const bool counts = row->step == STEP_CANARY || row->step == STEP_WAVE;

        n += counts ? row->n_hosts : 0;
        n_passed += counts && row->result == REPORT_PASSED ? row->n_hosts : 0;
    }
    strbuf_append_str(&text, r->phase);
    if (r->bake_ends_ms != 0) {
        strbuf_printf(
            &text, ", %s left", text_age(r->bake_ends_ms - (int64_t)clock_wall_ms()).text);
    }
    strbuf_printf(&text, "; %" PRId64 " of %" PRId64 " hosts have passed", n_passed, n);
    return strbuf_take_cstr(&text);
}

char *site_entry_notes(const struct site_entry *e)
{
    const struct version_record *v = &e->record;
    _cleanup_free_ char *news = e->is_running ? site_entry_progress(e) : site_entry_trouble(e);
    struct strbuf text = {0};

    if (v->restarted[0] != '\0') {
        strbuf_printf(&text, "restart of %s%s", v->restarted, v->message[0] != '\0' ? ": " : "");
    }
    strbuf_append_str(&text, v->message);
    if (news[0] != '\0') {
        strbuf_printf(&text, "%s[%s]", text.len > 0 ? " " : "", news);
    }
    return strbuf_take_cstr(&text);
}

json_t *site_entry_json(const struct site_entry *e)
{
    json_t *json = version_record_json(&e->record);
    _cleanup_free_ char *trouble = site_entry_trouble(e);

    field_set_flag(json, "running", e->is_running);
    field_set_text(json, "trouble", trouble);
    return json;
}

static json_t *entry_or_null(const struct site_entry *e)
{
    return e != NULL ? site_entry_json(e) : json_null();
}

json_t *site_state_json(const struct site_state *s)
{
    const struct site_timeline *t = &s->timeline;

    return json_pack("{s:o, s:o, s:o, s:b}", "live", entry_or_null(t->live), "running",
        entry_or_null(t->running), "failed", entry_or_null(t->failed), "frozen",
        operator_hold_is_active(&s->freeze, (int64_t)clock_wall_ms()));
}

void print_field(const char *label, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    if (text[0] != '\0') {
        table_print_pair(label, text);
    }
}

void site_entry_print_failure(const struct site_entry *e, bool has_cause)
{
    const bool is_interrupted = e->record.outcome == VERSION_INTERRUPTED;

    print_field(is_interrupted ? "stopped" : "failed", site_entry_sentence(e));
    if (has_cause) {
        print_field("  cause", site_entry_trouble(e));
    }
}

void site_state_print(const struct site_state *s)
{
    if (s->timeline.live != NULL) {
        print_field("live", site_entry_sentence(s->timeline.live));
    }
    if (operator_hold_is_active(&s->freeze, (int64_t)clock_wall_ms())) {
        print_field("frozen", operator_hold_sentence(&s->freeze));
    }
    if (s->timeline.running != NULL) {
        print_field("running", site_entry_sentence(s->timeline.running));
        print_field("  now", site_entry_progress(s->timeline.running));
    }
    if (s->timeline.failed != NULL) {
        site_entry_print_failure(s->timeline.failed, true);
    }
}
