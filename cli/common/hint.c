/* Hints also come from hosts and members, which know nothing of this user's logins. So the flag is
 * added to the finished message, before the name of the command, where it is valid too. */
#include "hint.h"

#include <ctype.h>

#include "escape.h"
#include "fleet_json.h"
#include "replace.h"

#define PROGRAM "decree "

static struct cluster_name cluster;

void hint_set_cluster(const struct cluster_name *name)
{
    cluster = *name;
}

static bool needs_flag(const char *message, const char *program)
{
    static const char *const without_cluster[] = {
        "help", "login", "init", "site cluster", "backup restore"};
    const char *command = program + strlen(PROGRAM);

    if (program > message && strchr(" \n(", program[-1]) == NULL) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(without_cluster); i++) {
        if (bytes_starts_with(bytes_str(command), bytes_str(without_cluster[i]))) {
            return false;
        }
    }
    return cluster.text[0] != '\0' && islower((unsigned char)command[0]);
}

char *hint_complete(const char *message)
{
    struct strbuf out = {0};
    const char *rest = message;

    for (const char *at; (at = strstr(rest, PROGRAM)) != NULL; rest = at + strlen(PROGRAM)) {
        strbuf_append(&out, rest, (size_t)(at - rest) + strlen(PROGRAM));
        if (needs_flag(message, at)) {
            strbuf_printf(&out, "--to %s ", cluster.text);
        }
    }
    strbuf_append_str(&out, rest);
    return strbuf_take_cstr(&out);
}

void hint_printf(FILE *to, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf message = {0};
    _cleanup_free_ char *whole = NULL;
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&message, format, ap);
    va_end(ap);
    whole = hint_complete(strbuf_cstr(&message));
    text_printf(to, "%s", whole);
}

/* ---- arguments ---- */

static struct texts arguments;

void hint_set_arguments(int argc, char **argv)
{
    arguments = (struct texts){argv, (size_t)argc};
}

char *hint_quote_arguments(const char *message)
{
    char *ret = xstrdup(message);

    for (size_t i = 0; i < arguments.n; i++) {
        const char *word = arguments.items[i];
        const char *value =
            word[0] == '-' && strchr(word, '=') != NULL ? strchr(word, '=') + 1 : word;
        const bool is_only_breaks = value[strspn(value, "\n")] == '\0';

        if (strchr(value, '\n') != NULL && !is_only_breaks) {
            _cleanup_free_ char *escaped = text_escaped(bytes_str(value)), *before = ret;

            ret = text_replace(before, value, escaped);
        }
    }
    return ret;
}
