/* The rejected file exists only in the trial, so its line number alone leads nowhere. Programs name
 * a line in a few ways:
 *
 *     PATH:12    PATH(12)    "PATH", line 12    on line 12 of PATH    at line 12
 *
 * The last way counts only if the check has a single file. The origins cost one more render. */
#include "rejected_lines.h"

#include <ctype.h>

#include "line_quote.h"
#include "path_clean.h"

enum { QUOTES_MAX = 3, LINES_MAX = 100 /* of the output; each is searched for all files */ };

struct mention {
    const struct rendered_file *file; /* NULL: none */
    size_t line;
};

static bool is_in_path(char c)
{
    return isalnum((unsigned char)c) || (c != '\0' && strchr("/._-", c) != NULL);
}

/* Returns the text behind the whole path, or NULL. A sentence may end with the path. */
static const char *find_path(const char *text, const char *path)
{
    for (const char *at = strstr(text, path); at != NULL; at = strstr(at + 1, path)) {
        const char *end = at + strlen(path);

        if ((at == text || !is_in_path(at[-1])) && !is_in_path(end[*end == '.'])) {
            return end;
        }
    }
    return NULL;
}

static size_t read_number(const char *text)
{
    return isdigit((unsigned char)text[0]) ? strtoul(text, NULL, 10) : 0;
}

static size_t find_word_line(const char *text)
{
    for (const char *at = strcasestr(text, "line"); at != NULL; at = strcasestr(at + 1, "line")) {
        const char *number = at + strlen("line") + strspn(at + strlen("line"), " :#=");

        if ((at == text || !isalpha((unsigned char)at[-1])) && read_number(number) != 0) {
            return read_number(number);
        }
    }
    return 0;
}

static size_t find_number(const char *text, const char *after_path)
{
    const char *sign = after_path + strspn(after_path, "\"'");
    const size_t number = *sign == ':' || *sign == '(' ? read_number(sign + 1) : 0;

    return number != 0 ? number : find_word_line(text);
}

/* The whole path comes first, since two files may have the same name. */
static struct mention find_mention(const struct rejection *x, const char *text)
{
    const struct rendered *r = x->rendered;
    const struct rendered_file *only = r->n == 1 ? r->files : x->checked;

    for (size_t i = 0; i < 2 * r->n; i++) {
        const struct rendered_file *f = &r->files[i % r->n];
        const char *end = find_path(text, i < r->n ? f->dest : strrchr(f->dest, '/') + 1);

        if (end != NULL && find_number(text, end) != 0) {
            return (struct mention){f, find_number(text, end)};
        }
    }
    return (struct mention){strchr(text, '/') == NULL ? only : NULL, find_word_line(text)};
}

static const struct rendered_file *find_file(const struct rendered *r, const char *dest)
{
    for (size_t i = 0; i < r->n; i++) {
        if (strcmp(r->files[i].dest, dest) == 0) {
            return &r->files[i];
        }
    }
    return NULL;
}

/* As from sites-enabled to sites-available. */
static const struct rendered_file *follow_link(
    const struct rendered *r, const struct rendered_file *f)
{
    const struct bytes target = strbuf_bytes(&f->contents);
    _cleanup_strbuf_ struct strbuf path = {0}, clean = {0};

    if (!S_ISLNK(f->attrs.mode)) {
        return f;
    }
    if (!bytes_starts_with(target, BYTES_LITERAL("/"))) {
        strbuf_printf(&path, "%s/../", f->dest);
    }
    strbuf_append_bytes(&path, target);
    path_clean(&clean, strbuf_bytes(&path));
    return find_file(r, strbuf_cstr(&clean));
}

/* The check has read the host's own file if an edit by hand stays. */
static bool was_checked(const struct rejection *x, const struct rendered_file *f)
{
    const struct change_file *c = &x->change->files[f - x->rendered->files];

    return !S_ISLNK(f->attrs.mode) && (c->kind != CHANGE_NONE || c->edit.kind != EDIT_PRESENT);
}

size_t rejected_lines_explain(const struct rejection *x, struct bytes output, struct strbuf *out)
{
    _cleanup_(rendered_deinit) struct rendered traced = {0};
    _cleanup_(readset_deinit) struct readset reads = {0};
    _cleanup_strbuf_ struct strbuf last_lines = {};
    struct render_source from = x->from;
    struct mention last = {0};

    from.wants_origins = true;
    for (size_t n_lines = 0, n_quotes = 0;
        output.len > 0 && n_lines < LINES_MAX && n_quotes < QUOTES_MAX; n_lines++) {
        const struct bytes line = bytes_cut(&output, '\n');
        _cleanup_free_ char *text = xstrndup((const char *)line.data, line.len);
        struct mention m = find_mention(x, text);
        const struct rendered_file *again;

        strbuf_append_bytes(out, line);
        strbuf_append_char(out, '\n');
        m.file = m.file != NULL && m.line != 0 ? follow_link(x->rendered, m.file) : NULL;
        if (m.file == NULL || !was_checked(x, m.file) ||
            (m.file == last.file && m.line == last.line)) {
            continue;
        }
        if (n_quotes++ == 0) {
            (void)service_render(x->change->s, from, &reads, &traced, NULL);
        }
        again = find_file(&traced, m.file->dest);
        line_quote_append(x->change->s, again != NULL ? again : m.file, m.line,
            x->change->s->reports_output ? &last_lines : out);
        last = m;
    }
    strbuf_append_bytes(out, output);
    if (last_lines.len > 0 && out->data[out->len - 1] != '\n') {
        strbuf_append_char(out, '\n');
    }
    strbuf_append_bytes(out, strbuf_bytes(&last_lines));
    return count_lines(strbuf_bytes(&last_lines));
}
