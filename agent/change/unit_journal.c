/* journalctl reads the journal, since it fits the host's format and may take its time. With
 * --since, its --lines counts from the start of the span. So it reads backwards, and the lines are
 * turned around here. */
#include "unit_journal.h"

#include <inttypes.h>

#include "argv.h"
#include "service_command.h"
#include "unit_file.h"
#include "unit_job.h"
#include "why_keys.h"

enum {
    TIMEOUT_MS = 3000, /* `decree why` waits for the answer */
    LATE_MS = 1000,    /* journald notes when it has got a line */
    LINES_BYTES_MAX = 16 * 1024,
};

static const char *unit_of(const struct service *s)
{
    const struct command *commands[] = {service_first_reload(s), &s->verify, &s->restart};

    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        char *const *words = commands[i] != NULL ? commands[i]->argv : NULL;

        if (words != NULL && unit_job_is_named(words[0])) {
            return words[1];
        }
    }
    return service_owns_units(s) ? UNIT_JOB_ANY : NULL;
}

bool unit_journal_explains(const struct service *s, enum service_state state)
{
    const bool has_run = state == SERVICE_RELOAD_FAILED || state == SERVICE_VERIFY_FAILED;

    return (has_run || service_state_coarse(state) == HOST_DOWN) && unit_of(s) != NULL;
}

bool unit_journal_is_shared(const struct service *a, const struct service *b)
{
    const char *unit = unit_of(a), *other = unit_of(b);

    if (unit == NULL || other == NULL) {
        return false;
    }
    if (strcmp(unit, UNIT_JOB_ANY) == 0) {
        return strcmp(a->name, b->name) == 0;
    }
    /* "nginx" is short for "nginx.service". */
    return strncmp(unit, other, MIN(strlen(unit), strlen(other))) == 0;
}

/* The further lines of an entry begin with a blank. */
static void append_oldest_first(struct bytes entries, struct strbuf *out)
{
    size_t end = entries.len;

    for (size_t start = entries.len; start-- > 0;) {
        if (start == 0 || (entries.data[start - 1] == '\n' && entries.data[start] != ' ')) {
            strbuf_append(out, entries.data + start, end - start);
            strbuf_append_str(out, entries.data[end - 1] == '\n' ? "" : "\n");
            end = start;
        }
    }
}

static void on_helper(void *data, const struct hook_result *r)
{
    struct unit_journal *j = data;
    struct bytes entries = r->output;
    const struct bytes state = bytes_cut(&entries, '\n');
    _cleanup_strbuf_ struct strbuf lines = {0};

    j->running = NULL;
    strbuf_append_bytes(&lines, state);
    strbuf_append_char(&lines, '\n');
    /* A secret that is cut in two would pass the mask. */
    if (r->output_cut || r->outcome != HOOK_EXITED) {
        strbuf_append_str(&lines, "(too slow or too long to read; run journalctl on the host)\n");
    } else if (entries.len == 0 && hook_ok(r)) {
        strbuf_append_str(
            &lines, "(no lines since the last change; journalctl has the earlier lines)\n");
    } else {
        append_oldest_first(entries, &lines);
    }
    j->done(j, strbuf_bytes(&lines));
}

static char *time_option(const char *name, uint64_t time_ms)
{
    return xasprintf("--%s=@%" PRIu64 ".%03u", name, time_ms / 1000, (unsigned)(time_ms % 1000));
}

static void start(struct unit_journal *j, const char *unit, const struct str_list *patterns,
    struct journal_span span)
{
    static const char *const options[] = {
        "--reverse", "--lines=20", "--quiet", "--no-pager", "--no-hostname", "--utc"};
    char **argv = NULL;
    size_t n = 0;

    decree_assert(j->running == NULL && unit != NULL);
    LIST_ADD(argv, n) = service_command_helper("decreed-agent");
    LIST_ADD(argv, n) = xstrdup(UNIT_JOB_REPORT);
    LIST_ADD(argv, n) = xstrdup(unit);
    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        LIST_ADD(argv, n) = xstrdup(options[i]);
    }
    for (size_t i = 0; i < patterns->n; i++) {
        LIST_ADD(argv, n) = xasprintf("--unit=%s", patterns->items[i]);
    }
    if (span.since_ms != 0) {
        LIST_ADD(argv, n) = time_option("since", span.since_ms);
    }
    if (span.until_ms != 0) {
        LIST_ADD(argv, n) = time_option("until", span.until_ms + LATE_MS);
    }
    LIST_ADD(argv, n) = NULL;
    j->running = hook_start(j->loop,
        &(struct hook_spec){.argv = (const char *const *)argv, .timeout_ms = TIMEOUT_MS}, on_helper,
        j);
    argv_free(argv);
}

void unit_journal_start(struct unit_journal *j, const struct service *s, const char *failed_unit,
    struct journal_span span)
{
    _cleanup_str_list_ struct str_list patterns = {0};

    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].unit != NULL) {
            LIST_ADD(patterns.items, patterns.n) = unit_name_with(s->files[i].unit, "*");
        }
    }
    /* An owned unit may have failed because of its socket, or of a unit that it requires. */
    if (failed_unit == NULL || str_list_has(&patterns, failed_unit)) {
        start(j, unit_of(s), &patterns, span);
    } else {
        unit_journal_start_unit(j, failed_unit, span);
    }
}

void unit_journal_start_unit(struct unit_journal *j, const char *unit, struct journal_span span)
{
    start(j, unit, &(struct str_list){0}, span);
}

bool unit_journal_is_running(const struct unit_journal *j)
{
    return j->running != NULL;
}

void unit_journal_cancel(struct unit_journal *j)
{
    if (j->running != NULL) {
        hook_abandon(TAKE_PTR(j->running));
    }
}

void unit_journal_append(struct mask *mask, struct bytes lines, struct strbuf *output)
{
    _cleanup_strbuf_ struct strbuf masked = {0};
    const struct bytes state = bytes_cut(&lines, '\n'); /* Decree's own sentence */

    strbuf_append_bytes(&masked, state);
    strbuf_append_str(&masked, state.len > 0 ? "\n" : "");
    mask_apply(mask, lines, &masked);
    masked.len = MIN(masked.len, (size_t)LINES_BYTES_MAX);
    output->len = MIN(output->len, WHY_OUTPUT_BYTES_MAX - masked.len - 2);
    if (output->len > 0 && output->data[output->len - 1] != '\n') {
        strbuf_append_char(output, '\n');
    }
    strbuf_append_bytes(output, strbuf_bytes(&masked));
}
