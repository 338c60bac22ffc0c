/* Takes any bytes as each record of an apply. What is written of them must read the same again. */
#include "apply_report.h"
#include "fuzz.h"

#include "host_call.h"
#include "operator_hold.h"
#include "plan_answer.h"
#include "plan_question.h"
#include "reboot_record.h"
#include "version_proof.h"
#include "version_record.h"
#include "wave_rules.h"

#define CHECK_ROUND_TRIP(type, parse, format, ...)                                                 \
    do {                                                                                           \
        type first = parse(&memory, text, ##__VA_ARGS__);                                          \
        _cleanup_free_ char *once = format(&first);                                                \
        type second = parse(&memory, bytes_str(once), ##__VA_ARGS__);                              \
        _cleanup_free_ char *twice = format(&second);                                              \
                                                                                                   \
        decree_assert(strcmp(once, twice) == 0);                                                   \
    } while (0)

static void check_waves(struct arena *memory, struct bytes input)
{
    const char *text = (const char *)arena_copy(memory, input).data;
    struct wave_rules rules = {.spread = "zone"};

    decree_assert(strlen(wave_zone_of(memory, &rules, text)) <= input.len);
    decree_assert(wave_sizes_parse(text, &rules.sizes, NULL) < 0 || rules.sizes.all[0].n > 0);
    decree_assert(wave_spread_parse(text, &rules, NULL) < 0 || strcmp(rules.spread, text) == 0);
}

/* The writer takes each row for a host, and loses none. */
static void check_report(struct arena *a, struct bytes text)
{
    const struct apply_report parsed = apply_report_parse(a, text);
    _cleanup_free_ char *formatted = apply_report_format(&parsed);
    const struct apply_report merged = apply_report_parse(a, bytes_str(formatted));
    int64_t n = 0;

    for (size_t i = 0; i < merged.n_rows; i++) {
        n += merged.rows[i].n_hosts;
    }
    decree_assert(n == (int64_t)parsed.n_rows);
    decree_assert(
        (apply_report_trouble(&parsed) == NULL) == (apply_report_trouble(&merged) == NULL));
    (void)apply_report_find(&merged, "a");
    json_decref(apply_report_json(&merged));
}

static void check_diagnostic(const struct diagnostic *d)
{
    decree_assert(d->cause != nullptr && d->kind < DIAGNOSTIC_KINDS);
    decree_assert((d->at.file != nullptr) == (d->at.line != 0));
    free(diagnostic_text(d));
}

static void check_plan_answer(struct bytes text)
{
    _cleanup_(plan_answer_deinit) struct plan_answer answer = plan_answer_parse(text);

    for (const struct plan_line *line = answer.lines; line < answer.lines + answer.n_lines;
        line++) {
        for (size_t i = 0; i < line->warnings.n; i++) {
            check_diagnostic(&line->warnings.all[i]);
        }
        if (line->error.at.line != 0) {
            check_diagnostic(&line->error);
        }
        json_decref(plan_line_json(line, "a"));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = bytes_make(data, size);
    _cleanup_arena_ struct arena memory = {0};

    decree_assert(call_answer_parse(&memory, text).result < CALL_RESULTS);
    CHECK_ROUND_TRIP(struct call_answer, call_answer_parse, call_answer_format);
    CHECK_ROUND_TRIP(struct host_call, host_call_parse, host_call_format);
    CHECK_ROUND_TRIP(struct plan_question, plan_question_parse, plan_question_format, 1);
    CHECK_ROUND_TRIP(struct version_record, version_record_parse, version_record_format);
    CHECK_ROUND_TRIP(struct version_proof, version_proof_parse, version_proof_format, 1);
    CHECK_ROUND_TRIP(struct operator_hold, operator_hold_parse, operator_hold_format);
    CHECK_ROUND_TRIP(struct reboot_order, reboot_order_parse, reboot_order_format);
    CHECK_ROUND_TRIP(struct reboot_state, reboot_state_parse, reboot_state_format);
    CHECK_ROUND_TRIP(struct reboot_answer, reboot_answer_parse, reboot_answer_format);
    check_report(&memory, text);
    check_plan_answer(text);
    check_waves(&memory, text);
    return 0;
}
