/* Takes any bytes as each record of an apply. What is written of them must read the same again. */
#include "fuzz.h"

#include "host_call.h"
#include "plan_question.h"
#include "version_proof.h"
#include "version_record.h"

#define CHECK_ROUND_TRIP(type, parse, format, ...)                                                 \
    do {                                                                                           \
        type first = parse(&memory, text, ##__VA_ARGS__);                                          \
        _cleanup_free_ char *once = format(&first);                                                \
        type second = parse(&memory, bytes_str(once), ##__VA_ARGS__);                              \
        _cleanup_free_ char *twice = format(&second);                                              \
                                                                                                   \
        decree_assert(strcmp(once, twice) == 0);                                                   \
    } while (0)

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
    return 0;
}
