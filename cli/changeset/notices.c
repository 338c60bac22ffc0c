/* Collects the messages for the user. The stages only add them, and no decision depends on them. */
#include <stdarg.h>

#include "stages.h"

static void add_notice(struct changeset *c, bool is_warning, char *text_consume)
{
    if (text_consume[0] != '\0') {
        LIST_ADD(c->notices, c->n_notices) =
            (struct notice){text_keep(&c->memory, text_consume), is_warning, c->is_compared};
    }
    free(text_consume);
}

void notice_news(struct changeset *c, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    add_notice(c, false, xvasprintf(format, ap));
    va_end(ap);
}

void notice_warning(struct changeset *c, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    add_notice(c, true, xvasprintf(format, ap));
    va_end(ap);
}

struct value_change *note_value(struct changeset *c, enum value_action action, struct key_change k)
{
    k.key = arena_copy(&c->memory, k.key);
    LIST_ADD(c->values, c->n_values) = (struct value_change){.action = action, .k = k};
    return &c->values[c->n_values - 1];
}
