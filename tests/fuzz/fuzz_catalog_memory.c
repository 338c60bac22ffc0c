/* A saved last good list. A memory that can be restored takes updates, and can be saved again. */
#include "fuzz.h"

#include "catalog_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct catalog_minimum minimums[] = {
        {.percent = 50}, {.count = 9}, {.count = 1, .is_for_silence = true}};

    for (size_t i = 0; i < ARRAY_SIZE(minimums); i++) {
        _cleanup_(catalog_memory_deinit) struct catalog_memory m = {0}, again = {0};
        _cleanup_strbuf_ struct strbuf line = {0};

        if (catalog_memory_restore(&m, bytes_make(data, size)) < 0) {
            decree_assert(catalog_memory_is_empty(&m));
            return 0;
        }
        catalog_memory_update(&m, &(struct catalog_view){0}, minimums[i], 5000);
        catalog_memory_save(&m, &line);
        decree_assert(m.n_healthy == 0);
        decree_assert(catalog_memory_restore(&again, strbuf_bytes(&line)) == 0);
    }
    return 0;
}
