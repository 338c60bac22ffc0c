/* Collects the messages for the user. The stages only add them, and no decision depends on them. */
#include <stdarg.h>

#include "stages.h"

void notice_news(struct changeset *c, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    _cleanup_free_ char *text = xvasprintf(format, ap);
    va_end(ap);
    if (text[0] != '\0') {
        LIST_ADD(c->notices, c->n_notices) =
            (struct notice){.news = text_keep(&c->memory, text), .is_late = c->is_compared};
    }
}

static void add_warning(struct changeset *c, struct diagnostic warning_consume)
{
    LIST_ADD(c->notices, c->n_notices) =
        (struct notice){.warning = warning_consume, .is_late = c->is_compared};
}

void notice_warning(struct changeset *c, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    add_warning(c, diagnostic_vmake(NOWHERE, format, ap));
    va_end(ap);
}

void notice_warnings(struct changeset *c, const struct diagnostics *warnings)
{
    for (size_t i = 0; i < warnings->n; i++) {
        add_warning(c, diagnostic_copy(&warnings->all[i]));
    }
}

struct value_change *note_value(struct changeset *c, enum value_action action, struct key_change k)
{
    k.key = arena_copy(&c->memory, k.key);
    LIST_ADD(c->values, c->n_values) = (struct value_change){.action = action, .k = k};
    return &c->values[c->n_values - 1];
}
