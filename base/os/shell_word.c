/* Between single quotes only the single quote has a meaning (POSIX, Shell Command Language,
 * section 2.2.2). */
#include "shell_word.h"

#include "buf.h"

char *shell_word(const char *text)
{
    size_t plain =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:@+,");
    struct strbuf out = {0};

    if (plain > 0 && text[plain] == '\0') {
        return xstrdup(text);
    }
    strbuf_append_char(&out, '\'');
    for (; *text != '\0'; text++) {
        strbuf_append_str(&out, *text == '\'' ? "'\\'" : "");
        strbuf_append_char(&out, *text);
    }
    strbuf_append_char(&out, '\'');
    return strbuf_take_cstr(&out);
}
