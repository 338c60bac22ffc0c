/* Parsers and renders begin their errors with a place, and each caller puts its own place in front:
 *
 *     web/conf.d/nginx.conf: web/templates/nginx.conf.tmpl:7: there is no function valeu
 *
 * The last place is the place of the mistake. A pipe gets cause and remedy on the line of the
 * place, for editors and grep. */
#include "site_message.h"

#include <ctype.h>
#include <regex.h>

#include "fleet_json.h"
#include "line_origins.h"
#include "saved_text.h"
#include "site.h"
#include "table.h"
#include "table_layout.h"
#include "v3.h"

#define SECRET_WORD "(passw|secret|token)"

enum { SOURCE_BYTES_MAX = 300 };

static const char *const severity_names[SITE_SEVERITIES] = {"error", "warning", "note"};

struct location {
    const struct tree_entry *file; /* NULL: the text does not begin with a place */
    unsigned line, column;
    const char *rest; /* behind the place */
};

/* ---- places ---- */

static unsigned take_number(const char **text)
{
    char *end;
    unsigned long n;

    if ((*text)[0] != ':' || !isdigit((unsigned char)(*text)[1])) {
        return 0;
    }
    n = strtoul(*text + 1, &end, 10);
    *text = end;
    return (unsigned)n;
}

static struct location read_place(const struct site *s, const char *text)
{
    const size_t len = strcspn(text, ":");
    struct location at = {tree_find(&s->files, bytes_make(text, len)), .rest = text + len};

    at.line = take_number(&at.rest);
    at.column = take_number(&at.rest);
    /* Otherwise the place is part of a sentence. */
    at.rest = strncmp(at.rest, ": ", 2) == 0 ? at.rest + 2 : text;
    return at;
}

/* Appends the text without its places. */
static struct location find_place(const struct site *s, const char *text, struct strbuf *out)
{
    const char *start = text;
    struct location at;

    while ((at = read_place(s, start)).file == NULL && strstr(start, ": ") != NULL) {
        start = strstr(start, ": ") + 2;
    }
    if (at.file == NULL) {
        strbuf_append_str(out, text);
        return at;
    }
    for (const char *done = start; at.rest != done && read_place(s, at.rest).file != NULL;) {
        done = at.rest;
        at = read_place(s, at.rest);
    }
    strbuf_printf(out, "%.*s%s", (int)(start - text), text, at.rest);
    return at;
}

/* ---- source lines ---- */

/* The file may not parse, so it counts as secret if it has each name of a mark. */
static bool may_have_secret(struct bytes text, struct bytes marks)
{
    while (marks.len > 0) {
        const struct bytes mark = bytes_cut(&marks, '\n');
        struct bytes names = layered_key_parse(mark).setting;
        bool has_all = mark.len > 0;

        while (names.len > 0 && has_all) {
            const struct bytes name = bytes_cut(&names, '/');

            has_all = name.len == 0 || name.data[0] == '_' || isdigit(name.data[0]) ||
                bytes_find(text, name, 0) < text.len;
        }
        if (has_all) {
            return true;
        }
    }
    return false;
}

static bool may_quote(const struct site_sources *from, const char *path, struct bytes text)
{
    if (secret_has_private_key(text)) {
        return false;
    }
    if (!site_is_values_file(path)) {
        return true;
    }
    return !may_have_secret(text, strbuf_bytes(&from->site->marks)) &&
        !may_have_secret(text, from->marks);
}

static bool matches(const char *pattern, const char *line)
{
    regex_t regex;
    const int rc = regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB);
    bool is_found;

    decree_assert(rc == 0);
    is_found = regexec(&regex, line, 0, NULL, 0) == 0;
    regfree(&regex);
    return is_found;
}

/* `decree check` does not know the marks of the store, and its output ends up in the logs of CI. */
static bool sounds_secret(const char *path, struct bytes text, const char *line)
{
    _cleanup_free_ char *whole = NULL;

    if (matches(SECRET_WORD "[a-z_]*[\"']? *[=:][ \"']*[^ \"'{/$]|://[^/ ]*:[^ {]*@", line)) {
        return true;
    }
    if (!site_is_values_file(path)) {
        return false;
    }
    /* A line without a name may continue the value of a password. */
    whole = xstrndup((const char *)text.data, text.len);
    return matches(SECRET_WORD, matches(":( |$)", line) ? line : whole);
}

static void add_source_line(json_t *source, const char *path, struct bytes text, unsigned number)
{
    const struct bytes line = text_line(text, number);
    _cleanup_free_ char *name = xasprintf("%u", number);
    _cleanup_free_ char *escaped = text_escaped(line);

    if (line.len > 0 && line.len <= SOURCE_BYTES_MAX && !sounds_secret(path, text, escaped)) {
        field_set_text(source, name, escaped);
    }
}

/* An inferred `keys` takes the place of a blank line, or else moves the next lines down. */
static unsigned line_as_written(
    const struct tree_entry *file, struct bytes written, unsigned number)
{
    struct bytes rest = file->value;
    unsigned n = 0;

    for (unsigned i = 0; i < number && rest.len > 0; i++) {
        const bool is_inferred =
            site_is_inferred_line((const char *)file->key.data, bytes_cut(&rest, '\n'));
        const struct bytes next = text_line(written, n + 1);
        _cleanup_free_ char *text = xstrndup(next.len > 0 ? (const char *)next.data : "", next.len);

        n += !is_inferred || text[strspn(text, " \t")] == '\0' ||
            site_is_inferred_line((const char *)file->key.data, next);
    }
    return n;
}

static void add_line(const struct site_sources *from, struct location at, json_t *message)
{
    const char *path = (const char *)at.file->key.data;
    const struct tree_entry *written = tree_find(&from->site->without_keys, at.file->key);
    const bool is_unparsed = site_is_values_file(path) && !from->site->is_parsed;
    _cleanup_strbuf_ struct strbuf text = {0};
    json_auto_t *source = json_object();

    (void)saved_text_decode((written != NULL ? written : at.file)->value, path, &text, NULL);
    if (written != NULL) {
        at.line = line_as_written(at.file, strbuf_bytes(&text), at.line);
    }
    field_set_count(message, "line", at.line);
    field_set_count(message, "column", at.column);
    if (!may_quote(from, path, strbuf_bytes(&text))) {
        return;
    }
    if (is_unparsed) { /* YAML often notices a mistake in the next line */
        add_source_line(source, path, strbuf_bytes(&text), at.line - 1);
    }
    add_source_line(source, path, strbuf_bytes(&text), at.line);
    (void)json_object_set(message, "source", source);
}

/* ---- messages ---- */

/* The caller's. */
static char *path_from_here(const char *directory, struct bytes file)
{
    _cleanup_strbuf_ struct strbuf path = {0};

    if (directory != NULL && strcmp(directory, ".") != 0 && directory[0] != '\0') {
        strbuf_printf(&path, "%s%s", directory, directory[strlen(directory) - 1] == '/' ? "" : "/");
    }
    strbuf_append_bytes(&path, file);
    return text_escaped(strbuf_bytes(&path));
}

json_t *site_message_make(const struct site_sources *from, const char *line)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const struct location at = find_place(from->site, line, &text);
    _cleanup_free_ char *file = NULL, *advice = NULL;
    json_t *message = json_object();

    if (at.file != NULL) {
        file = path_from_here(from->directory, at.file->key);
        field_set_text(message, "file", file);
        field_set_text(message, "path", (const char *)at.file->key.data);
    }
    if (at.line != 0 && at.file != NULL) {
        add_line(from, at, message);
    } else { /* no editor can follow it, so it stays as it is */
        strbuf_clear(&text);
        strbuf_append_str(&text, line);
    }
    if (at.file != NULL && at.column != 0) { /* only a failed render has a column */
        advice =
            site_advise_on_missing_key(from->site, (const char *)at.file->key.data, at.line, line);
    }
    if (advice != NULL) {
        strbuf_append_str(&text, "; ");
        text_escape(&text, bytes_str(advice));
    }
    (void)json_object_set_new(message, "text", text_json(strbuf_cstr(&text)));
    return message;
}

bool site_messages_add(json_t *all, enum site_severity severity, json_t *message)
{
    field_set_text(message, "severity", severity_names[severity]);
    v3_for_each (other, all) {
        if (json_equal(other, message)) {
            return false;
        }
    }
    return json_array_append(all, message) == 0;
}

bool site_message_is(const json_t *message, enum site_severity severity)
{
    return strcmp(v3_text(message, "severity"), severity_names[severity]) == 0;
}

/* ---- printing ---- */

/* The remedy follows the first semicolon outside of an action. */
static size_t length_of_cause(const char *text)
{
    const char *action = strstr(text, "}}: ");
    const char *semicolon = strstr(action != NULL ? action : text, "; ");

    return semicolon != NULL ? (size_t)(semicolon - text) : strlen(text);
}

static void print_remedy(const char *text, FILE *out)
{
    _cleanup_free_ char *sentence = xstrdup(text);

    sentence[0] = (char)toupper((unsigned char)sentence[0]);
    for (struct bytes rest = bytes_str(sentence); rest.len > 0;) {
        const struct bytes line = text_take_line(&rest, text_width_of(out) - 2);

        text_printf(out, "  %.*s\n", (int)line.len, (const char *)line.data);
    }
}

static void print_place(const json_t *message, const char *field, FILE *out)
{
    static const char *const numbers[] = {"line", "column"};

    text_printf(out, "%s", v3_text(message, field));
    for (size_t i = 0; i < ARRAY_SIZE(numbers) && field_count(message, numbers[i]) != 0; i++) {
        (void)fprintf(out, ":%lld", (long long)field_count(message, numbers[i]));
    }
    (void)fputs(": ", out);
}

void site_message_print(const json_t *message, FILE *out)
{
    const bool is_terminal = isatty(fileno(out)) == 1,
               has_place = field_count(message, "line") != 0;
    const char *text = v3_text(message, "text"), *number;
    const size_t len = is_terminal && has_place ? length_of_cause(text) : strlen(text);
    const json_t *line;

    (void)fflush(stdout);
    if (has_place) {
        print_place(message, "file", out);
    }
    (void)fprintf(out, "%s: ", v3_text(message, "severity"));
    text_printf(out, "%.*s\n", (int)len, text);
    json_object_foreach(json_object_get(message, "source"), number, line)
    {
        text_printf(out, "%5s | %s\n", number, json_string_value(line));
    }
    if (text[len] != '\0') {
        print_remedy(text + len + 2, out);
    }
}
