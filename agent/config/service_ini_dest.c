/* SERVICE_DEST in the reload of a file. Without a shell, the agent puts the path into the word.
 *
 * A key may choose the name of a set's file, so the path never becomes a part of a shell's line.
 * The line names the variable DECREE_DEST instead, in the quotes that make it a single word at this
 * place. Other braces stay as they are: they may belong to the program. */
#include "replace.h"
#include "service_ini.h"

/* The open quotes and parentheses of a line, the innermost last. */
static char innermost(const struct strbuf *open)
{
    if (open->len == 0) {
        return '\0';
    }
    return (char)open->data[open->len - 1];
}

static const char *variable_within(char quote)
{
    if (quote == '"') {
        return "${DECREE_DEST}";
    }
    return quote == '\'' ? "'\"${DECREE_DEST}\"'" : "\"${DECREE_DEST}\"";
}

/* Notes the sign at the start of the text (POSIX, Shell Command Language, sections 2.2 and 2.6.3).
 * Returns its length. */
static size_t follow_quotes(struct strbuf *open, const char *text)
{
    const char quote = innermost(open);

    if (text[0] == quote) {
        open->len--;
        return 1;
    }
    if (quote == '\'') {
        return 1;
    }
    if (text[0] == '\\' && text[1] != '\0') {
        return 2;
    }
    if (text[0] == '$' && text[1] == '(') {
        strbuf_append_char(open, ')');
        return 2;
    }
    if (text[0] == '"' || text[0] == '`' || (text[0] == '\'' && quote != '"')) {
        strbuf_append_char(open, text[0]);
    }
    return 1;
}

static char *name_variable(const char *line)
{
    _cleanup_strbuf_ struct strbuf open = {0};
    struct strbuf out = {0};

    for (size_t len; *line != '\0'; line += len) {
        if (bytes_starts_with(bytes_str(line), BYTES_LITERAL(SERVICE_DEST))) {
            len = strlen(SERVICE_DEST);
            strbuf_append_str(&out, variable_within(innermost(&open)));
        } else {
            len = follow_quotes(&open, line);
            strbuf_append(&out, line, len);
        }
    }
    return strbuf_take_cstr(&out);
}

bool service_ini_mark_dest(char **command, bool is_shell)
{
    _cleanup_free_ char *marked = text_replace(*command, "{{ .dest }}", SERVICE_DEST);

    if (strstr(marked, SERVICE_DEST) == NULL) {
        return false;
    }
    free(*command);
    *command = is_shell ? name_variable(marked) : TAKE_PTR(marked);
    return true;
}
