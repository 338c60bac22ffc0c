/* The copy is made before the previous texts are freed, so a finding can be set from itself. */
#include "finding.h"

static char *copy(struct arena *a, const char *text)
{
    static char empty[] = "";

    return text != NULL && text[0] != '\0' ? (char *)arena_copy(a, bytes_str(text)).data : empty;
}

void finding_set(struct finding *f, enum service_state state, const struct reason *reason)
{
    struct finding new = {.state = state, .reason = reason != NULL ? *reason : (struct reason){0}};
    struct texts names = new.reason.left_out;
    char **items = names.n > 0 ? arena_calloc(&new.memory, names.n, sizeof(*items)) : NULL;

    for (size_t i = 0; i < names.n; i++) {
        items[i] = copy(&new.memory, names.items[i]);
    }
    new.reason.left_out.items = items;
    new.reason.cause = copy(&new.memory, new.reason.cause);
    new.reason.output_path = copy(&new.memory, new.reason.output_path);
    new.reason.unit = new.reason.unit != NULL ? copy(&new.memory, new.reason.unit) : NULL;
    finding_clear(f);
    *f = new;
}

void finding_setf(
    struct finding *f, enum service_state state, const struct reason *like, const char *format, ...)
{
    struct reason reason = like != NULL ? *like : (struct reason){0};
    _cleanup_free_ char *cause = NULL;
    va_list ap;

    va_start(ap, format);
    reason.cause = cause = xvasprintf(format, ap);
    va_end(ap);
    finding_set(f, state, &reason);
}

void finding_clear(struct finding *f)
{
    arena_deinit(&f->memory);
    *f = (struct finding){0};
}

bool finding_has_cause(const struct finding *f, const char *cause)
{
    return finding_is_set(f) && strcmp(f->reason.cause, cause) == 0;
}
