/* A file with a mistake may not parse, so the rules about secrets look only at its text. */
#include "source_lines.h"

#include <ctype.h>
#include <regex.h>

#include "escape.h"
#include "line_origins.h"
#include "saved_text.h"
#include "site.h"

#define SECRET_WORD "(passw|secret|token)"

enum { SOURCE_BYTES_MAX = 300 };

/* The file counts as secret if it has each name of a mark. */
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

static void quote(struct source_lines *s, const char *path, struct bytes text, unsigned number)
{
    const struct bytes line = text_line(text, number);
    _cleanup_free_ char *escaped = text_escaped(line);

    if (line.len > 0 && line.len <= SOURCE_BYTES_MAX && !sounds_secret(path, text, escaped)) {
        s->quoted[s->n_quoted++] = (struct quoted_line){number, TAKE_PTR(escaped)};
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

struct source_lines source_lines_find(
    const struct site_sources *from, const struct tree_entry *file, unsigned line)
{
    const char *path = (const char *)file->key.data;
    const struct tree_entry *written = tree_find(&from->site->without_keys, file->key);
    const bool is_unparsed = site_is_values_file(path) && !from->site->is_parsed;
    _cleanup_strbuf_ struct strbuf text = {};
    struct source_lines s = {.line = line};

    (void)saved_text_decode((written != nullptr ? written : file)->value, path, &text, nullptr);
    if (written != nullptr) {
        s.line = line_as_written(file, strbuf_bytes(&text), line);
    }
    if (!may_quote(from, path, strbuf_bytes(&text))) {
        return s;
    }
    if (is_unparsed) { /* YAML often notices a mistake in the next line */
        quote(&s, path, strbuf_bytes(&text), s.line - 1);
    }
    quote(&s, path, strbuf_bytes(&text), s.line);
    return s;
}

void source_lines_deinit(struct source_lines *s)
{
    for (size_t i = 0; i < s->n_quoted; i++) {
        free(s->quoted[i].text);
    }
    *s = (struct source_lines){};
}
