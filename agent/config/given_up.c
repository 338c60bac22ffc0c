/* The list only allows a removal. A host removes no file that its own record does not have. */
#include "given_up.h"

#include "replace.h"

static void add_lines(
    struct strbuf *out, struct bytes text, const char *host, const struct claims *claims)
{
    while (text.len > 0) {
        struct bytes line = bytes_cut(&text, '\n');
        _cleanup_free_ char *written = xstrndup((const char *)line.data, line.len);
        _cleanup_free_ char *own = text_replace(written, SERVICE_HOST_NAME, host);

        if (!bytes_starts_with(line, BYTES_LITERAL(GIVEN_UP_FILE " /")) ||
            claims_find(claims, own + strlen(GIVEN_UP_FILE " ")) == NULL) {
            strbuf_printf(out, "%s\n", own);
        }
    }
}

struct buf *given_up_collect(const struct config_sources *from, const struct claims *claims)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    for (const struct config_bundle *b = from->bundles; b < from->bundles + from->n_bundles; b++) {
        for (size_t i = 0; i < b->n; i++) {
            if (strcmp(b->files[i].path, SITE_GIVEN_UP) == 0) {
                add_lines(&all, b->files[i].text, from->host.name, claims);
            }
        }
    }
    return all.len > 0 ? buf_copy(strbuf_bytes(&all)) : NULL;
}

static bool matches(struct bytes dest, struct bytes path)
{
    size_t at = bytes_find(dest, BYTES_LITERAL(SERVICE_SET_NAME), 0);
    struct bytes end = bytes_skip(dest, MIN(at + strlen(SERVICE_SET_NAME), dest.len));

    if (at >= dest.len) {
        return bytes_eq(dest, path);
    }
    return path.len > at + end.len && bytes_starts_with(path, bytes_make(dest.data, at)) &&
        bytes_eq(bytes_skip(path, path.len - end.len), end) &&
        memchr(path.data + at, '/', path.len - at) == NULL;
}

bool given_up_has(const struct buf *list, const char *word, const char *path)
{
    for (struct bytes rest = list != NULL ? buf_bytes(list) : BYTES_LITERAL(""); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (bytes_is(bytes_cut(&line, ' '), word) && matches(line, bytes_str(path))) {
            return true;
        }
    }
    return false;
}
