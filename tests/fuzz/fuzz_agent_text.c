/* Parses durations and command lines of resource files. Any text must be refused with a reason, or
 * have a single meaning: the parsed value, written out again, parses to the same value. */
#include "fuzz.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "alloc.h"
#include "argv.h"
#include "buf.h"
#include "duration.h"
#include "hook.h"
#include "unit_command.h"

static void try_duration(const char *text)
{
    static const struct duration_rule rule = {.max_ms = 24 * 60 * 60 * 1000};
    _cleanup_free_ char *plain = NULL;
    _cleanup_err_ struct err e = {0};
    uint64_t ms, again;

    if (duration_parse(text, &rule, &ms, &e) < 0) {
        decree_assert(e.text != NULL);
        return;
    }
    decree_assert(ms <= rule.max_ms && text[0] >= '0' && text[0] <= '9');
    plain = xasprintf("%" PRIu64 "ms", ms);
    decree_assert(duration_parse(plain, &rule, &again, NULL) == 0 && again == ms);
}

/* Quotes a word. Inside quotes only \" and \\ are special. A word with braces stays unquoted. */
static void quote(struct strbuf *out, const char *word)
{
    strbuf_append_char(out, '"');
    for (; *word != '\0'; word++) {
        if (*word == '"' || *word == '\\') {
            strbuf_append_char(out, '\\');
        }
        strbuf_append_char(out, *word);
    }
    strbuf_append_str(out, "\" ");
}

static void try_units(char *const *argv)
{
    _cleanup_str_list_ struct str_list units = {0};
    _cleanup_(unit_command_deinit) struct unit_command c = unit_command_read(argv);

    unit_command_list(&c, UNIT_ANY_VERB, &units);
    for (size_t i = 0; i < units.n; i++) {
        decree_assert(strcmp(strrchr(units.items[i], '.'), ".service") == 0);
    }
}

static void try_command(const char *text)
{
    _cleanup_strbuf_ struct strbuf line = {0};
    _cleanup_err_ struct err e = {0};
    char **argv = NULL, **again = NULL;
    int rc = argv_split(text, &argv, &e);
    size_t n = 0;

    if (rc < 0) {
        decree_assert(rc == -EINVAL && argv == NULL && strstr(e.text, "column") != NULL);
        return;
    }
    try_units(argv);
    for (; argv[n] != NULL; n++) {
        quote(&line, argv[n]);
    }
    decree_assert(n > 0 && n <= HOOK_ARGV_MAX);
    rc = argv_split(strbuf_cstr(&line), &again, NULL);
    decree_assert(rc == 0);
    for (size_t i = 0; i <= n; i++) {
        decree_assert(i == n ? again[i] == NULL : strcmp(argv[i], again[i]) == 0);
    }
    (void)argv_free(argv);
    (void)argv_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *text = xstrndup((const char *)data, size);

    try_duration(text);
    try_command(text);
    return 0;
}
