#include "argv.h"

#include <errno.h>

#include "buf.h"
#include "hook.h"

struct splitter {
    const char *line;
    const char *p;
    const char *shell_advice;
    const char *pattern; /* the first */
    struct err *reterr;
    struct strbuf word;
};

static int fail_at(const struct splitter *s, const char *at, const char *what)
{
    return err_set(s->reterr, -EINVAL, "column %zu: %s", (size_t)(at - s->line) + 1, what);
}

static bool blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Moves p from behind the opening quote to behind the closing quote. */
static int take_quoted(struct splitter *s, char quote)
{
    const char *start = s->p - 1;

    for (; *s->p != '\0'; s->p++) {
        if (*s->p == quote) {
            s->p++;
            return 0;
        }
        if (quote == '"' && s->p[0] == '\\' && (s->p[1] == '"' || s->p[1] == '\\')) {
            s->p++;
        }
        strbuf_append_char(&s->word, *s->p);
    }
    return fail_at(s, start, quote == '"' ? "this \" is never closed" : "this ' is never closed");
}

static int take_braces(struct splitter *s)
{
    const char *end = strstr(s->p, "}}");

    if (end == NULL) {
        return fail_at(s, s->p, "this {{ is never closed");
    }
    strbuf_append(&s->word, s->p, (size_t)(end + 2 - s->p));
    s->p = end + 2;
    return 0;
}

static bool is_at_pattern(const struct splitter *s)
{
    if (*s->p == '[') {
        return s->p[strcspn(s->p, "] \t")] == ']';
    }
    if (*s->p == '~') {
        return s->word.len == 0;
    }
    return *s->p == '*' || *s->p == '?';
}

static int take_word(struct splitter *s)
{
    int rc = 0;

    while (rc == 0 && *s->p != '\0' && !blank(*s->p)) {
        char c = *s->p;

        if (c == '{' && s->p[1] == '{') {
            rc = take_braces(s);
        } else if (c == '\'' || c == '"') {
            s->p++;
            rc = take_quoted(s, c);
        } else if (c == '\\' && s->p[1] == '\0') {
            rc = fail_at(s, s->p, "nothing follows this \\");
        } else if (strchr("|&;<>$`", c) != NULL) {
            rc = err_set(s->reterr, -EINVAL,
                "column %zu: %c needs a shell: %s, or put quotes around it",
                (size_t)(s->p - s->line) + 1, c, s->shell_advice);
        } else {
            if (s->pattern == NULL && is_at_pattern(s)) {
                s->pattern = s->p;
            }
            s->p += c == '\\';
            strbuf_append_char(&s->word, *s->p++);
        }
    }
    return rc;
}

static int split(struct splitter *s, char **argv, size_t *n)
{
    for (;;) {
        while (blank(*s->p)) {
            s->p++;
        }
        if (*s->p == '\0') {
            return *n > 0 ? 0 : fail_at(s, s->p, "the command is empty");
        }
        if (*n == HOOK_ARGV_MAX) {
            return fail_at(s, s->p, "the command has too many words");
        }
        int rc = take_word(s);

        if (rc < 0) {
            return rc;
        }
        argv[(*n)++] = strbuf_take_cstr(&s->word);
    }
}

int argv_split(const char *line, char ***ret, struct err *reterr)
{
    return argv_split_advising(line, "set shell = yes", ret, reterr);
}

int argv_split_advising(const char *line, const char *shell_advice, char ***ret, struct err *reterr)
{
    struct splitter s = {.line = line, .p = line, .shell_advice = shell_advice, .reterr = reterr};
    char **argv = xcalloc(HOOK_ARGV_MAX + 1, sizeof(*argv));
    size_t n = 0;
    int rc = split(&s, argv, &n);

    strbuf_deinit(&s.word);
    if (rc < 0) {
        argv_free(argv);
        return rc;
    }
    *ret = xreallocarray(argv, n + 1, sizeof(*argv));
    return 0;
}

const char *argv_find_pattern(const char *line)
{
    struct splitter s = {.line = line, .p = line, .shell_advice = ""};

    while (*s.p != '\0' && take_word(&s) == 0) {
        s.p += strspn(s.p, " \t");
        strbuf_clear(&s.word);
    }
    strbuf_deinit(&s.word);
    return s.pattern;
}

char **argv_copy(char *const *argv)
{
    char **copy = NULL;
    size_t n = 0;

    if (argv == NULL) {
        return NULL;
    }
    for (; *argv != NULL; argv++) {
        LIST_ADD(copy, n) = xstrdup(*argv);
    }
    LIST_ADD(copy, n) = NULL;
    return copy;
}

bool argv_equal(char *const *a, char *const *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    for (; *a != NULL && *b != NULL && strcmp(*a, *b) == 0; a++, b++) {}
    return *a == NULL && *b == NULL;
}

char **argv_free(char **argv)
{
    for (size_t i = 0; argv != NULL && argv[i] != NULL; i++) {
        free(argv[i]);
    }
    free(argv);
    return NULL;
}
