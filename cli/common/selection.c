/* The protocol has no empty key. A zero byte stands for "from the first key" as the start of a
 * range, and for "to the last key" as its end. */
#include "selection.h"

#include <errno.h>

bool selection_has(struct selection s, struct bytes key, struct bytes *ret_rest)
{
    struct bytes prefix = bytes_str(s.key), own = BYTES_LITERAL(OWN_KEYS);

    if (key.len == 0 || !bytes_starts_with(key, prefix) ||
        bytes_starts_with(key, own) != bytes_starts_with(prefix, own)) {
        return false;
    }
    *ret_rest = bytes_make(key.data + prefix.len, key.len - prefix.len);
    return s.is_prefix || ret_rest->len == 0;
}

struct bytes selection_join(struct selection s, struct bytes rest, struct strbuf *memory)
{
    strbuf_clear(memory);
    strbuf_append_str(memory, s.key);
    strbuf_append_bytes(memory, rest);
    return strbuf_bytes(memory);
}

struct bytes selection_start(struct selection s)
{
    return s.is_prefix && s.key[0] == '\0' ? BYTES_LITERAL("\0") : bytes_str(s.key);
}

/* The first key after a prefix is the prefix with its last byte below 0xff increased. */
struct bytes selection_end(struct selection s, struct strbuf *memory)
{
    if (!s.is_prefix) {
        return BYTES_LITERAL("");
    }
    (void)selection_join(s, BYTES_LITERAL(""), memory);
    while (memory->len > 0 && memory->data[memory->len - 1] == 0xff) {
        memory->len--;
    }
    if (memory->len == 0) {
        return BYTES_LITERAL("\0");
    }
    memory->data[memory->len - 1]++;
    return strbuf_bytes(memory);
}

json_t *selection_keys(struct selection s)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    return v3_keys(selection_start(s), selection_end(s, &end));
}

int selection_check_directory(struct selection s, struct err *reterr)
{
    return !s.is_prefix || s.key[0] == '\0' || s.key[strlen(s.key) - 1] == '/'
        ? 0
        : err_set(reterr, -EINVAL, "the prefix of a tree ends with a slash: write %s/", s.key);
}
