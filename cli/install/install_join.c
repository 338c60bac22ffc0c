/* A member prints the command for a new host, and may be hostile. So no shell gets that text: the
 * installer takes it apart, and passes only known flags on. */
#include "install_join.h"

#include <ctype.h>

#include "buf.h"
#include "member_options.h"

/* Undoes shell_word. Returns "" at the end of the text. */
static const char *take_word(struct arena *a, const char **rest)
{
    _cleanup_strbuf_ struct strbuf word = {0};
    const char *c = *rest + strspn(*rest, " ");

    for (bool is_quoted = false; *c != '\0' && (is_quoted || *c != ' '); c++) {
        if (*c == '\'') {
            is_quoted = !is_quoted;
            continue;
        }
        if (!is_quoted && c[0] == '\\' && c[1] == '\'') {
            c++;
        }
        strbuf_append_char(&word, *c);
    }
    *rest = c;
    return text_keep(a, strbuf_cstr(&word));
}

static bool take_option(
    struct arena *a, const char *word, const char **rest, struct join_flags *ret)
{
    const char *sign = strchrnul(word, '=');
    const char *value = *sign == '=' ? sign + 1 : take_word(a, rest);
    _cleanup_free_ char *flag = xstrndup(word, (size_t)(sign - word));
    _cleanup_free_ char *both = xasprintf("%s=%s", flag, value);

    if (strncmp(flag, "--", 2) != 0 || !member_option_is_shared(flag + 2)) {
        return false;
    }
    if (strcmp(flag + 2, INSTALL_HOOK_OPTION) == 0) {
        if (ret->hook != NULL) {
            return false;
        }
        ret->hook = value;
    }
    texts_add(a, &ret->words, both);
    return true;
}

bool join_flags_parse(struct arena *a, const char *command, struct join_flags *ret)
{
    *ret = (struct join_flags){0};
    for (const char *c = command; *c != '\0'; c++) {
        if (iscntrl((unsigned char)*c)) { /* a line break would add an option to decree.conf */
            return false;
        }
    }
    if (strcmp(take_word(a, &command), "decreed") != 0) {
        return false;
    }
    for (const char *word = take_word(a, &command); strcmp(word, "--join") != 0;
        word = take_word(a, &command)) {
        if (strcmp(word, "--role=agent") == 0 || strcmp(word, "--services-from-store") == 0) {
            texts_add(a, &ret->words, word);
        } else if (!take_option(a, word, &command, ret)) {
            return false;
        }
    }
    return true;
}
