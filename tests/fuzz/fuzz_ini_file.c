/* Reads each pair as a command and as a value. A written value must come back. */
#include "fuzz.h"

#include "ini_file.h"

static void check_round_trip(const char *value)
{
    _cleanup_strbuf_ struct strbuf line = {0};
    _cleanup_ini_ struct ini ini;
    struct ini_value v;

    ini_append_pair(&line, "a", value);
    decree_assert(ini_init(&ini, "f", strbuf_bytes(&line), NULL) == 0);
    decree_assert(ini_next(&ini, NULL) == INI_PAIR && ini_value(&ini, &v, NULL) == 0);
    decree_assert(strcmp(v.text, value) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_ini_ struct ini ini;
    struct ini_value v;

    (void)ini_init(&ini, "f", bytes_make(data, size), NULL);
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        if (item != INI_PAIR) {
            continue;
        }
        decree_assert(strstr(ini.raw, ini_command(&ini)) != NULL);
        if (ini_value(&ini, &v, NULL) == 0 &&
            (strchr(v.text, '"') == NULL || strchr(v.text, '\'') == NULL)) {
            check_round_trip(v.text);
        }
    }
    return 0;
}
