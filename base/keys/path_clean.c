/* Paths are cleaned part by part. */
#include "path_clean.h"

void path_clean(struct strbuf *out, struct bytes path)
{
    size_t root = bytes_starts_with(path, BYTES_LITERAL("/")) ? 1 : 0;
    size_t fixed = root; /* a ".." removes nothing before this offset */

    decree_assert(out->len == 0);
    strbuf_append(out, path.data, root);
    for (size_t i = 0, end; i < path.len; i = end + 1) {
        struct bytes part;
        bool up;

        end = bytes_find(path, BYTES_LITERAL("/"), i);
        part = bytes_make(path.data + i, end - i);
        up = bytes_eq(part, BYTES_LITERAL(".."));
        if (part.len == 0 || bytes_eq(part, BYTES_LITERAL(".")) ||
            (up && root == 1 && out->len == 1)) {
            continue;
        }
        if (up && out->len > fixed) {
            while (out->len > fixed && out->data[out->len - 1] != '/') {
                out->len--;
            }
            out->len -= out->len > fixed;
            continue;
        }
        if (out->len > root) {
            strbuf_append_char(out, '/');
        }
        strbuf_append_bytes(out, part);
        fixed = up ? out->len : fixed;
    }
    if (out->len == 0) {
        strbuf_append_char(out, '.');
    }
}
