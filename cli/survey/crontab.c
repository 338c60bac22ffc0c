/* A line is a comment, a variable, or a schedule with a command. In /etc/crontab and cron.d, a user
 * stands before the command. A variable counts for the lines below it.
 *
 * Where crontab(5) is silent, the rules are taken from the behaviour of Debian's cron 3.0pl1.
 * tests/integration/jobs/moved_crontabs.py compares them with the real program. */
#include "crontab.h"

#include <ctype.h>
#include <errno.h>

#include "fleet_json.h"
#include "saved_text.h"

#define BLANKS " \t"
#define SPACES " \t\r\v\f"

enum { SCHEDULE_FIELDS = 5 };

static const char *keep(struct arena *a, struct bytes text)
{
    return (const char *)arena_copy(a, text).data;
}

/* ---- variables ---- */

static bool is_quote(int c)
{
    return c == '"' || c == '\'';
}

/* Takes a text in quotes, or else up to any byte of `ends`, and the spaces after it. */
static bool take_part(const char **rest, const char *ends, struct bytes *ret)
{
    const char *start = *rest;
    const bool is_quoted = is_quote(*start);
    const char *end = is_quoted ? strchr(start + 1, *start) : start + strcspn(start, ends);

    if (end == NULL) {
        return false;
    }
    *ret = bytes_make(start + is_quoted, (size_t)(end - start) - is_quoted);
    *rest = end + is_quoted;
    *rest += strspn(*rest, SPACES);
    return true;
}

/* cron drops trailing spaces even within quotes, and then a second pair of quotes. */
static struct bytes trim_value(struct bytes value)
{
    while (value.len > 0 && isspace(value.data[value.len - 1])) {
        value.len--;
    }
    if (value.len >= 2 && is_quote(value.data[0]) && value.data[value.len - 1] == value.data[0]) {
        return bytes_make(value.data + 1, value.len - 2);
    }
    return value;
}

static bool read_variable(struct arena *a, const char *rest, struct crontab_line *line)
{
    struct bytes name, value;

    if (!take_part(&rest, SPACES "=", &name) || *rest != '=') {
        return false;
    }
    rest += 1 + strspn(rest + 1, SPACES);
    if (*rest == '\0' || memchr(name.data, '=', name.len) != NULL) {
        return false;
    }
    if (!take_part(&rest, "", &value) || *rest != '\0') {
        return false;
    }
    line->name = keep(a, name);
    line->value = keep(a, trim_value(value));
    return true;
}

const char *crontab_value(const struct crontab_line *line, const char *name, const char *fallback)
{
    for (const struct crontab_line *v = line->above; v != NULL; v = v->above) {
        if (strcmp(v->name, name) == 0) {
            return v->value;
        }
    }
    return fallback;
}

const char *crontab_shell(const struct crontab_line *line)
{
    return crontab_value(line, "SHELL", "/bin/sh");
}

/* ---- commands ---- */

static struct bytes take_word(const char **rest)
{
    const struct bytes word = bytes_make(*rest, strcspn(*rest, BLANKS));

    *rest += word.len + strspn(*rest + word.len, BLANKS);
    return word;
}

static const char *take_schedule(struct arena *a, const char **rest)
{
    const int n_fields = **rest == '@' ? 1 : SCHEDULE_FIELDS;
    _cleanup_strbuf_ struct strbuf schedule = {0};

    for (int i = 0; i < n_fields; i++) {
        strbuf_append_str(&schedule, i > 0 ? " " : "");
        strbuf_append_bytes(&schedule, take_word(rest));
    }
    return text_keep(a, strbuf_cstr(&schedule));
}

/* The command ends at the first bare %, whatever quotes it has. */
static const char *take_command(struct arena *a, const char **rest)
{
    _cleanup_strbuf_ struct strbuf command = {0};
    const char *c = *rest;

    for (; *c != '\0' && *c != '%'; c++) {
        if (c[0] == '\\' && (c[1] == '%' || c[1] == '\\')) {
            c++;
        }
        strbuf_append_char(&command, *c);
    }
    *rest = *c == '%' ? c + 1 : c;
    return text_keep(a, strbuf_cstr(&command));
}

/* Here two backslashes stay two. Trailing backslashes do not count as an open line. */
static const char *read_input(struct arena *a, const char *text)
{
    _cleanup_strbuf_ struct strbuf input = {0};
    bool is_line_open = false;

    for (const char *c = text; *c != '\0'; c++) {
        char next = *c;

        if (c[0] == '\\' && c[1] == '%') {
            next = *++c;
        } else if (*c == '%') {
            next = '\n';
        }
        strbuf_append_char(&input, next);
        if (next != '\\') {
            is_line_open = next != '\n';
        }
    }
    strbuf_append_str(&input, is_line_open ? "\n" : "");
    return text_keep(a, strbuf_cstr(&input));
}

static bool read_command(struct arena *a, const char *rest, struct crontab_line *line)
{
    line->schedule = take_schedule(a, &rest);
    if (line->user == NULL) {
        line->user = keep(a, take_word(&rest));
    }
    if (*rest == '*' || strlen(rest) > CRONTAB_TEXT_MAX) {
        return false;
    }
    line->command = take_command(a, &rest);
    line->input = read_input(a, rest);
    return line->command[0] != '\0';
}

/* ---- the file ---- */

static enum crontab_kind read_line(struct arena *a, struct crontab_line *line)
{
    const char *start = line->text + strspn(line->text, BLANKS);

    if (*start == '\0' || *start == '#') {
        return CRONTAB_COMMENT;
    }
    if (read_variable(a, start, line)) {
        return CRONTAB_VARIABLE;
    }
    return read_command(a, start, line) ? CRONTAB_COMMAND : CRONTAB_INVALID;
}

static bool lies_in(const char *path, const char *wanted)
{
    _cleanup_free_ char *directory = xstrndup(path, (size_t)(strrchr(path, '/') - path));

    return strcmp(directory, wanted) == 0;
}

bool crontab_is_of_user(const char *path)
{
    return lies_in(path, "/var/spool/cron/crontabs") || lies_in(path, "/var/spool/cron");
}

int crontab_check_path(const char *path, struct err *reterr)
{
    if (crontab_is_of_user(path) || lies_in(path, "/etc/cron.d") ||
        strcmp(path, "/etc/crontab") == 0) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "--jobs must replace the file that cron reads, or the lines would run twice. Name "
        "/var/spool/cron/crontabs/USER, /etc/cron.d/NAME or /etc/crontab, but no copy, link or "
        "directory");
}

static int read_lines(struct arena *a, const char *path, struct bytes rest, struct crontab *ret)
{
    const char *owner = crontab_is_of_user(path) ? text_keep(a, strrchr(path, '/') + 1) : NULL;
    const size_t n_lines = saved_text_line(rest, rest.len) - 1;
    const struct crontab_line *variable = NULL;
    size_t n_entries = 0;

    if (n_lines > CRONTAB_LINES_MAX) {
        return -E2BIG;
    }
    ret->lines = arena_calloc(a, n_lines + 1, sizeof(*ret->lines));
    while (rest.len > 0) {
        struct crontab_line *line = &ret->lines[ret->n++];

        *line = (struct crontab_line){.number = ret->n,
            .text = keep(a, bytes_cut(&rest, '\n')),
            .above = variable,
            .user = owner};
        line->kind = read_line(a, line);
        variable = line->kind == CRONTAB_VARIABLE ? line : variable;
        n_entries += line->kind != CRONTAB_COMMENT;
    }
    return n_entries > CRONTAB_ENTRIES_MAX ? -E2BIG : 0;
}

int crontab_read(
    struct arena *a, const char *path, struct bytes saved, struct crontab *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (saved.len > CRONTAB_BYTES_MAX) {
        return err_set(
            reterr, -EINVAL, "%s has more than %d KiB; split it", path, CRONTAB_BYTES_MAX >> 10);
    }
    if (crontab_check_path(path, reterr) < 0 ||
        saved_text_read_utf8(saved, path, &text, reterr) < 0) {
        return -EINVAL;
    }
    if (text.len > 0 && text.data[text.len - 1] != '\n') {
        strbuf_append_char(&text, '\n');
    }
    *ret = (struct crontab){.is_repaired = !bytes_eq(saved, strbuf_bytes(&text))};
    if (read_lines(a, path, strbuf_bytes(&text), ret) < 0) {
        return err_set(reterr, -EINVAL,
            "%s has more than %d lines, or %d without its comments; split it", path,
            CRONTAB_LINES_MAX, CRONTAB_ENTRIES_MAX);
    }
    return 0;
}
