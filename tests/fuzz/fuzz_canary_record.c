/* Takes any bytes as each record of canaries. What is written of them must read the same again. */
#include "fuzz.h"

#include "canary_record.h"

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
    json_auto_t *question = json_loadb((const char *)data, size, 0, NULL);

    decree_assert(canary_call_of(&memory, question, "a").turn >= 0);
    decree_assert(canary_answer_parse(&memory, text).result < CANARY_RESULTS);
    CHECK_ROUND_TRIP(struct canary_order, canary_order_parse, canary_order_format);
    CHECK_ROUND_TRIP(struct version_proof, version_proof_parse, version_proof_format, 1);
    return 0;
}
