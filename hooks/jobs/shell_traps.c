/* Cuts the line into words and operators, and tracks whether a word is a command or the target of a
 * redirection. The result is only advice, so quotes and substitutions are skipped unread. */
#include "shell_traps.h"

#include "alloc.h"
#include "job_shell.h"
#include "macros.h"

#define BLANKS " \t"
#define SEPARATORS ";&|()"

struct scan {
    const char *at;
    bool expects_command, has_moved;
    struct shell_traps found;
};

static bool take(struct scan *s, const char *text)
{
    if (strncmp(s->at, text, strlen(text)) != 0) {
        return false;
    }
    s->at += strlen(text);
    return true;
}

static void skip_past(struct scan *s, const char *end)
{
    while (*s->at != '\0' && !take(s, end)) {
        s->at++;
    }
}

/* Skips a character, an escape, or a quoted text. */
static void skip_piece(struct scan *s)
{
    const char first = *s->at++;

    if (first == '\'') {
        skip_past(s, "'");
    } else if (first == '\\') {
        s->at += *s->at != '\0';
    } else if (first == '"' || first == '`') {
        while (*s->at != '\0' && *s->at != first) {
            s->at += *s->at == '\\' && s->at[1] != '\0' ? 2 : 1;
        }
        s->at += *s->at != '\0';
    }
}

static void skip_substitution(struct scan *s)
{
    for (int depth = 1; depth > 0 && *s->at != '\0'; skip_piece(s)) {
        depth += (*s->at == '(') - (*s->at == ')');
    }
}

static struct bytes take_word(struct scan *s)
{
    const char *start = s->at + strspn(s->at, BLANKS);

    s->at = start;
    while (*s->at != '\0' && strchr(BLANKS SEPARATORS "<>", *s->at) == NULL) {
        if (take(s, "$(")) {
            skip_substitution(s);
        } else {
            skip_piece(s);
        }
    }
    return bytes_make(start, (size_t)(s->at - start));
}

static void note_path(struct scan *s, struct bytes word)
{
    const char *start = (const char *)word.data;

    if (word.len == 0 || s->has_moved || s->found.relative.len > 0) {
        return;
    }
    if (strchr("/~$`", start[strspn(start, "'\"")]) == NULL) {
        s->found.relative = word;
    }
}

static bool take_redirection(struct scan *s)
{
    static const char *const without_file[] = {">&", "<&", "<<<", "<<"};

    for (size_t i = 0; i < ARRAY_SIZE(without_file); i++) {
        if (take(s, without_file[i])) {
            (void)take_word(s);
            return true;
        }
    }
    if (take(s, "&>")) {
        s->found.redirects_both = true;
    } else if (!take(s, ">") && !take(s, "<")) {
        return false;
    }
    s->at += strspn(s->at, ">|");
    note_path(s, take_word(s));
    return true;
}

static void note_command(struct scan *s, struct bytes word)
{
    static const char *const before_program[] = {"if", "then", "elif", "else", "while", "until",
        "do", "!", "{", "exec", "time", "env", "nice", "nohup", ".", "source"};
    _cleanup_free_ char *name = xstrndup((const char *)word.data, word.len);
    const bool is_descriptor = name[strspn(name, "0123456789")] == '\0';

    if (is_descriptor || job_shell_is_assignment(name)) {
        return;
    }
    if (strchr(name, '/') != NULL) {
        note_path(s, word);
    } else if (bytes_is(word, "[[")) {
        skip_past(s, " ]]");
    }
    s->has_moved |= bytes_is(word, "cd") || bytes_is(word, "pushd");
    s->found.calls_source |= bytes_is(word, "source");
    s->expects_command = names_find(before_program, ARRAY_SIZE(before_program), name) >= 0;
}

static void take_token(struct scan *s)
{
    if (take_redirection(s)) {
        return;
    }
    if (take(s, "((")) {
        skip_substitution(s);
    } else if (strchr(SEPARATORS, *s->at) != NULL) {
        s->expects_command = *s->at != ')';
        s->at += s->at[1] == s->at[0] ? 2 : 1;
    } else if (s->expects_command) {
        note_command(s, take_word(s));
    } else {
        (void)take_word(s);
    }
}

struct shell_traps shell_traps_find(const char *line)
{
    struct scan s = {.at = line + strspn(line, BLANKS), .expects_command = true};

    while (*s.at != '\0' && *s.at != '#') {
        take_token(&s);
        s.at += strspn(s.at, BLANKS);
    }
    return s.found;
}
