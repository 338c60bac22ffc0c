/* Words and variables for the commands of templates, and for the program of exec mode. A shell
 * between the agent and the program must neither swallow a signal nor die of it. So the shell
 * becomes the program if the line allows it, and gets traps otherwise. */
#include "ct_commands.h"

#include <fnmatch.h>

#include "alloc.h"
#include "argv.h"

#define BLANKS " \t\n"

struct words {
    char **at;
    size_t n;
};

static void add(struct words *w, const char *text)
{
    LIST_ADD(w->at, w->n) = xstrdup(text);
}

static void add_list(struct words *w, const struct ct_value *v)
{
    for (; v != NULL; v = v->next) {
        add(w, v->text);
    }
}

static char **finish(struct words *w)
{
    LIST_ADD(w->at, w->n) = NULL;
    return w->at;
}

static bool is_blank(const struct ct_value *v)
{
    return v == NULL || v->text[strspn(v->text, BLANKS)] == '\0';
}

static bool needs_shell(const struct ct_value *v)
{
    return v->next == NULL && strpbrk(v->text, BLANKS) != NULL;
}

/* `before` is for the line of a shell. */
static char **finish_with_command(struct words *w, const struct ct_value *v, const char *before)
{
    if (needs_shell(v)) {
        add(w, "/bin/sh");
        add(w, "-c");
        LIST_ADD(w->at, w->n) = xasprintf("%s%s", before, v->text + strspn(v->text, BLANKS));
    } else {
        add_list(w, v);
    }
    return finish(w);
}

char **ct_command(const struct ct_block *b, enum ct_id id)
{
    return !is_blank(b->values[id]) ? finish_with_command(&(struct words){0}, b->values[id], "")
                                    : NULL;
}

/* ---- variables ---- */

static bool matches(const struct ct_value *patterns, const char *name)
{
    while (patterns != NULL && fnmatch(patterns->text, name, 0) != 0) {
        patterns = patterns->next;
    }
    return patterns != NULL;
}

static bool is_inherited(const struct ct_block *b, const char *variable)
{
    _cleanup_free_ char *name = xstrndup(variable, strcspn(variable, "="));

    for (const struct ct_value *v = b->values[CT_ENV_CUSTOM]; v != NULL; v = v->next) {
        if (strncmp(v->text, variable, strlen(name) + 1) == 0) {
            return false;
        }
    }
    return ct_number(b, CT_ENV_PRISTINE, 0) == 0 && !matches(b->values[CT_ENV_DENY], name) &&
        (b->values[CT_ENV_ALLOW] == NULL || matches(b->values[CT_ENV_ALLOW], name));
}

/* Inherited values stay out of the words, which all users of the host can see. */
char **ct_reload_command(const struct ct_block *template)
{
    const struct ct_value *command =
        template->values[ct_has_program(template) ? CT_EXEC : CT_COMMAND];
    struct words w = {0};

    if (is_blank(command)) {
        return NULL;
    }
    add(&w, "/usr/bin/env");
    for (char **v = environ; *v != NULL; v++) {
        if (!is_inherited(template, *v)) {
            LIST_ADD(w.at, w.n) = xasprintf("-u%.*s", (int)strcspn(*v, "="), *v);
        }
    }
    add_list(&w, template->values[CT_ENV_CUSTOM]);
    if (w.n == 1) {
        free(w.at[--w.n]);
    }
    return finish_with_command(&w, command, "");
}

/* ---- the program ---- */

/* A program with its arguments, and nothing else. */
static bool is_simple(const char *line)
{
    const char *begin = line + strspn(line, BLANKS);
    _cleanup_free_ char *first = xstrndup(begin, strcspn(begin, BLANKS));
    char quote = '\0';

    for (const char *c = begin; *c != '\0'; c++) {
        if (*c == '\\' && quote != '\'' && c[1] != '\0') {
            c++;
        } else if (quote != '\0') {
            quote = (char)(*c == quote ? '\0' : quote);
        } else if (*c == '"' || *c == '\'') {
            quote = *c;
        } else if (strchr(";&|(", *c) != NULL || (*c == '\n' && c[strspn(c, BLANKS)] != '\0')) {
            return false;
        }
    }
    return !ct_is_spelling("*=* exit eval command . : !", first);
}

bool ct_has_program(const struct ct_block *top)
{
    return !is_blank(top->values[CT_EXEC]) && ct_number(top, CT_EXEC_ENABLED, 1) != 0;
}

struct program_spec ct_program(const struct ct_block *top)
{
    static const char traps[] = "trap : HUP USR1 USR2 ALRM; trap exit INT TERM QUIT; ";
    const struct ct_value *command = top->values[CT_EXEC];
    bool has_exec = bytes_starts_with(
        bytes_str(command->text + strspn(command->text, BLANKS)), BYTES_LITERAL("exec "));
    bool keeps_shell = needs_shell(command) && !has_exec && !is_simple(command->text);
    int reload_signal = (int)ct_number(top, CT_EXEC_RELOAD_SIGNAL, 0);
    bool is_null = reload_signal == 0 && top->values[CT_EXEC_RELOAD_SIGNAL] != NULL;
    struct words env = {0};

    for (char **v = environ; *v != NULL; v++) {
        if (is_inherited(top, *v)) {
            add(&env, *v);
        }
    }
    add_list(&env, top->values[CT_ENV_CUSTOM]);
    return (struct program_spec){
        .argv = finish_with_command(&(struct words){0}, command,
            keeps_shell    ? traps
                : has_exec ? ""
                           : "exec "),
        .env = finish(&env),
        .signals_group = keeps_shell,
        .reload_signal = is_null ? PROGRAM_NO_SIGNAL : reload_signal,
        .kill_signal = (int)ct_number(top, CT_EXEC_KILL_SIGNAL, SIGINT),
        .kill_timeout_ms = ct_number(top, CT_EXEC_KILL_TIMEOUT, PROGRAM_KILL_TIMEOUT_MS),
        .splay_ms = ct_number(top, CT_EXEC_SPLAY, 0),
        .settle_ms = ct_number(top, CT_EXEC_SETTLE, PROGRAM_SETTLE_MS),
    };
}
