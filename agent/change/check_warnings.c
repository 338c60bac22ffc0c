/* Each earlier line stands for one new line, so a warning that comes once more is new. */
#include "check_warnings.h"

#include <ctype.h>

#include "alloc.h"

bool check_output_warns(const char *output)
{
    return strcasestr(output, "warn") != nullptr || strcasestr(output, "deprecated") != nullptr;
}

static uint64_t hash_without_digits(struct bytes line)
{
    _cleanup_strbuf_ struct strbuf text = {};

    for (size_t i = 0; i < line.len; i++) {
        if (!isdigit(line.data[i])) {
            strbuf_append_char(&text, (char)line.data[i]);
        }
    }
    return bytes_hash(strbuf_bytes(&text));
}

static bool take(uint64_t *hashes, size_t *n, uint64_t hash)
{
    for (size_t i = 0; i < *n; i++) {
        if (hashes[i] == hash) {
            hashes[i] = hashes[--*n];
            return true;
        }
    }
    return false;
}

size_t check_warnings_add_new(const char *output, const char *before, struct strbuf *out)
{
    _cleanup_free_ uint64_t *old = nullptr;
    size_t n_old = 0, n_new = 0;

    for (struct bytes rest = bytes_str(before); rest.len > 0;) {
        LIST_ADD(old, n_old) = hash_without_digits(bytes_cut(&rest, '\n'));
    }
    for (struct bytes rest = bytes_str(output); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');
        _cleanup_free_ char *text = xstrndup((const char *)line.data, line.len);

        if (check_output_warns(text) && !take(old, &n_old, hash_without_digits(line))) {
            strbuf_printf(out, "%s\n", text);
            n_new++;
        }
    }
    return n_new;
}
