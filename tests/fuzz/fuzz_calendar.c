/* Takes any bytes as the options `on` and `run` of a job. */
#include "fuzz.h"

#include "alloc.h"
#include "argv.h"
#include "calendar.h"
#include "job_shell.h"
#include "shell_traps.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *line = xstrndup(size > 0 ? (const char *)data : "", size);
    _cleanup_free_ char *program = job_shell_program(line, NULL), *clean = NULL, *again = NULL;
    const char *pattern = argv_find_pattern(line);

    decree_assert(program == NULL || strpbrk(program, " $*'\"") == NULL);
    decree_assert(shell_traps_find(line).relative.len <= size);
    decree_assert(pattern == NULL || strspn(pattern, "*?[~") > 0);
    if (calendar_clean(bytes_make(data, size), &clean, NULL) == 0) {
        decree_assert(strpbrk(clean, "\n\r\"'\\%$") == NULL);
        decree_assert(calendar_clean(bytes_str(clean), &again, NULL) == 0);
        decree_assert(strcmp(clean, again) == 0);
    }
    return 0;
}
