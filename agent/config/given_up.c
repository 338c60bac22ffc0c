/* The list only allows a removal. A host removes no file that its own record does not have. */
#include "given_up.h"

#include "replace.h"
#include "unit_file.h"

static bool matches(const char *dest, const char *path)
{
    _cleanup_free_ char *name = set_name_in(dest, path);
    size_t len = strlen(dest);

    return name != NULL || strncmp(dest, path, len + (len == 0 || dest[len - 1] != '/')) == 0;
}

static void add_claimed(struct strbuf *out, const char *dest, const struct claims *claims)
{
    if (dest[strlen(dest) - 1] != '/' && strstr(dest, SERVICE_SET_NAME) == NULL) {
        return;
    }
    for (struct hmap_node *n = hmap_iter(&claims->all, NULL); n != NULL;
         n = hmap_iter(&claims->all, n)) {
        const char *path = container_of(n, struct claim, node)->path;

        if (matches(dest, path)) {
            strbuf_printf(out, GIVEN_UP_EXCEPT " %s\n", path);
        }
    }
}

static void add_lines(
    struct strbuf *out, struct bytes text, const char *host, const struct claims *claims)
{
    while (text.len > 0) {
        struct bytes line = bytes_cut(&text, '\n');
        _cleanup_free_ char *written = xstrndup((const char *)line.data, line.len);
        _cleanup_free_ char *own = text_replace(written, SERVICE_HOST_NAME, host);
        const bool is_file = bytes_starts_with(line, BYTES_LITERAL(GIVEN_UP_FILE " /"));

        if (!is_file || claims_find(claims, own + strlen(GIVEN_UP_FILE " ")) == NULL) {
            strbuf_printf(out, "%s\n", own);
        }
        if (is_file) {
            add_claimed(out, own + strlen(GIVEN_UP_FILE " "), claims);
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

struct buf *given_up_local_units(const struct claims *claims)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    strbuf_append_str(&all, GIVEN_UP_FILE " " UNIT_FILE_DIRECTORY "\n");
    add_claimed(&all, UNIT_FILE_DIRECTORY, claims);
    return buf_copy(strbuf_bytes(&all));
}

uint64_t given_up_digest_of_gone(const struct buf *list)
{
    uint64_t digest = 0;

    for (struct bytes rest = buf_bytes(list); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        digest += bytes_starts_with(line, BYTES_LITERAL(GIVEN_UP_GONE " ")) ? bytes_hash(line) : 0;
    }
    return digest;
}

bool given_up_has(const struct buf *list, const char *word, const char *path)
{
    _cleanup_strbuf_ struct strbuf dest = {0};
    bool ret = false;

    for (struct bytes rest = list != NULL ? buf_bytes(list) : BYTES_LITERAL(""); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n'), first = bytes_cut(&line, ' ');

        if (bytes_is(first, GIVEN_UP_EXCEPT) && bytes_is(line, path) &&
            strcmp(word, GIVEN_UP_FILE) == 0) {
            return false;
        }
        if (!ret && bytes_is(first, word)) {
            strbuf_clear(&dest);
            strbuf_append_bytes(&dest, line);
            ret = matches(strbuf_cstr(&dest), path);
        }
    }
    return ret;
}
