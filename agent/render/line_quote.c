/*       209 |     return 30l /new/66;
 *     from web/templates/nginx.conf.tmpl:12
 *        12 |     return {{.code}} {{.to}};
 *     with /web/redirects/66/code, /web/redirects/66/to */
#include "line_quote.h"

#include "gotext.h"
#include "scope.h"
#include "secret_keys.h"

enum { LINE_BYTES_MAX = 1000, KEYS_MAX = 8 };

/* A mask would miss a secret that is cut, so a long line is left out as a whole. */
static void quote(struct bytes text, size_t number, struct strbuf *out)
{
    const struct bytes line = text_line(text, number);

    strbuf_printf(out, "%5zu | ", number);
    if (secret_has_private_key(text)) {
        strbuf_append_str(out, "(the file has a private key)");
    } else if (line.len > LINE_BYTES_MAX || bytes_count_byte(line, '\0') > 0) {
        strbuf_printf(out, "(%zu bytes)", line.len);
    } else {
        strbuf_append_bytes(out, line);
    }
    strbuf_append_char(out, '\n');
}

static bool is_above_another(const struct str_list *keys, const char *key)
{
    for (size_t i = 0; i < keys->n; i++) {
        if (keys->items[i] != key && scope_covers(bytes_str(key), bytes_str(keys->items[i]))) {
            return true;
        }
    }
    return false;
}

struct str_list line_quote_keys(const struct rendered_file *f, size_t number)
{
    struct str_list ret = {0};
    const struct str_list *keys =
        number <= f->origins.n ? &f->origins.lines[number - 1].keys : NULL;

    for (size_t i = 0; keys != NULL && i < keys->n && ret.n < KEYS_MAX; i++) {
        if (!is_above_another(keys, keys->items[i])) {
            str_list_put(&ret, keys->items[i]);
        }
    }
    return ret;
}

static void append_template(
    const struct service *s, const struct rendered_file *f, size_t number, struct strbuf *out)
{
    const struct line_origin *origin = &f->origins.lines[number - 1];
    _cleanup_str_list_ struct str_list keys = line_quote_keys(f, number);

    strbuf_printf(out, "from %s:%u\n", origin->file, origin->line);
    if (s->group != NULL &&
        !bytes_eq(text_line(origin->source, origin->line),
            text_line(strbuf_bytes(&f->contents), number))) {
        quote(origin->source, origin->line, out);
    }
    for (size_t i = 0; i < keys.n; i++) {
        strbuf_printf(
            out, "%s%s%s", i == 0 ? "with " : ", ", keys.items[i], i + 1 == keys.n ? "\n" : "");
    }
}

void line_quote_append(
    const struct service *s, const struct rendered_file *f, size_t number, struct strbuf *out)
{
    const struct bytes contents = strbuf_bytes(&f->contents);
    const bool has_open_line = contents.len > 0 && contents.data[contents.len - 1] != '\n';

    if (number == 0 || number > bytes_count_byte(contents, '\n') + has_open_line) {
        return;
    }
    if (s->group != NULL) {
        quote(contents, number, out);
    }
    if (number <= f->origins.n) {
        append_template(s, f, number, out);
    } else if (f->file->kind == FILE_COPY) {
        strbuf_printf(out, "from %s:%zu\n", f->file->src, number);
    } else if (f->file->job != NULL) {
        strbuf_printf(out, "from %s:%d\n", f->file->src, f->file->line);
    }
}
