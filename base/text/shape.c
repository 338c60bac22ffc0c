/* The value of an entry is its letter, and then the number of slashes, unless that is 0. A
 * template always has the number, and then the digest of its text, and its place.
 *
 * Packed: the format's number, then for each entry how many bytes its key shares with the key
 * before, the rest of the key, and the value. */
#include "shape.h"

#include <openssl/sha.h>

#include "codec.h"

enum {
    FORMAT = 1,
    INDEX_DIGITS_MAX = 9,
    DIGEST_AT = 2,
    DIGEST_BYTES = 16,             /* of SHA-256 */
    UNPACKED_BYTES_MAX = 64 << 20, /* short entries can repeat a long key */
};

void shapes_add(struct tree *shapes, struct tree_entry at, struct shape s)
{
    const uint8_t value[] = {(uint8_t)s.kind, (uint8_t)MIN(s.n_slashes, (size_t)UINT8_MAX)};

    if (s.kind != SHAPE_TEXT || s.n_slashes > 0) {
        at.value = bytes_make(value, s.n_slashes > 0 ? 2 : 1);
        tree_add(shapes, at);
    }
}

void shapes_add_template(struct tree *shapes, struct tree_entry at, size_t n_slashes,
    struct bytes text, const char *file)
{
    _cleanup_strbuf_ struct strbuf value = {0};
    uint8_t digest[SHA256_DIGEST_LENGTH];

    enc_u8(&value, SHAPE_TEMPLATE);
    enc_u8(&value, (uint8_t)MIN(n_slashes, (size_t)UINT8_MAX));
    strbuf_append(&value, SHA256(text.data, text.len, digest), DIGEST_BYTES);
    strbuf_printf(&value, "%s:%u", file, at.line);
    at.value = strbuf_bytes(&value);
    tree_add(shapes, at);
}

const char *shape_template_place(const struct tree_entry *e, struct bytes text)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    if (shape_of(e).kind != SHAPE_TEMPLATE || e->value.len < DIGEST_AT + DIGEST_BYTES) {
        return NULL;
    }
    if (memcmp(SHA256(text.data, text.len, digest), e->value.data + DIGEST_AT, DIGEST_BYTES) != 0) {
        return NULL;
    }
    return (const char *)e->value.data + DIGEST_AT + DIGEST_BYTES;
}

struct bytes shapes_parent(const struct tree *shapes, struct bytes key)
{
    for (size_t n = shapes_find(shapes, key).n_slashes + 1; n > 0 && key.len > 0;) {
        n -= key.data[--key.len] == '/';
    }
    return key;
}

struct shape shape_of(const struct tree_entry *e)
{
    if (e == NULL || e->value.len == 0) {
        return (struct shape){SHAPE_TEXT, 0};
    }
    return (struct shape){e->value.data[0], e->value.len > 1 ? e->value.data[1] : 0};
}

struct shape shapes_find(const struct tree *shapes, struct bytes key)
{
    return shape_of(shapes != NULL ? tree_find(shapes, key) : NULL);
}

/* ---- bytes ---- */

void shapes_pack(const struct tree *shapes, struct strbuf *out)
{
    struct bytes before = {0};

    enc_u8(out, FORMAT);
    for (size_t i = 0; i < shapes->n; i++) {
        const struct bytes key = shapes->entries[i].key;
        size_t shared = 0;

        while (shared < MIN(before.len, key.len) && before.data[shared] == key.data[shared]) {
            shared++;
        }
        enc_varint(out, shared);
        enc_bytes(out, bytes_skip(key, shared));
        enc_bytes(out, shapes->entries[i].value);
        before = key;
    }
}

/* Returns how many bytes of the key rule it out; SIZE_MAX if it is wanted. */
static size_t ruled_out_by(struct bytes key, char *const *starts, size_t n)
{
    size_t ret = 0;

    for (size_t i = 0; i < n; i++) {
        size_t same = 0;

        while (same < key.len && starts[i][same] != '\0' &&
            (uint8_t)starts[i][same] == key.data[same]) {
            same++;
        }
        if (same == key.len || starts[i][same] == '\0') {
            return SIZE_MAX;
        }
        ret = MAX(ret, same + 1);
    }
    return ret;
}

bool shapes_unpack(struct tree *shapes, struct bytes packed, char *const *starts, size_t n)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    struct dec d = dec_make(packed);
    size_t ruled_out = SIZE_MAX;

    d.bad = dec_u8(&d) != FORMAT;
    while (!d.bad && dec_left(&d) > 0) {
        const uint64_t shared = dec_varint(&d);
        const struct bytes rest = dec_bytes(&d), value = dec_bytes(&d);

        if (ruled_out != SIZE_MAX && shared >= ruled_out) { /* most belong to other services */
            continue;
        }
        if (d.bad || shared > key.len || shapes->memory.used > UNPACKED_BYTES_MAX) {
            return false;
        }
        key.len = (size_t)shared;
        strbuf_append_bytes(&key, rest);
        ruled_out = ruled_out_by(strbuf_bytes(&key), starts, n);
        if (ruled_out == SIZE_MAX) {
            tree_add(shapes, (struct tree_entry){.key = strbuf_bytes(&key), .value = value});
        }
    }
    return !d.bad;
}

/* ---- words ---- */

static bool is_among(struct bytes word, const char *words)
{
    for (struct bytes rest = bytes_str(words); rest.len > 0;) {
        if (bytes_eq(bytes_cut(&rest, ' '), word)) {
            return true;
        }
    }
    return false;
}

bool shape_is_true(struct bytes word)
{
    return is_among(word, "true True TRUE yes Yes YES on On ON");
}

static bool skip_any(struct bytes *rest, const char *set)
{
    bool ret = rest->len > 0 && rest->data[0] != '\0' && strchr(set, rest->data[0]) != NULL;

    *rest = ret ? bytes_skip(*rest, 1) : *rest;
    return ret;
}

static bool skip_digits(struct bytes *rest)
{
    const size_t len = rest->len;

    while (skip_any(rest, "0123456789")) {}
    return rest->len < len;
}

/* RFC 8259, section 6. Longer digits or exponents could lie beyond a double. */
static bool is_number(struct bytes word)
{
    enum { BYTES_MAX = 100, EXPONENT_DIGITS_MAX = 2 };

    (void)skip_any(&word, "-");
    if (word.len > BYTES_MAX || (!skip_any(&word, "0") && !skip_digits(&word)) ||
        (skip_any(&word, ".") && !skip_digits(&word))) {
        return false;
    }
    if (skip_any(&word, "eE")) {
        (void)skip_any(&word, "+-");
        return word.len <= EXPONENT_DIGITS_MAX && skip_digits(&word) && word.len == 0;
    }
    return word.len == 0;
}

enum shape_kind shape_of_word(struct bytes word)
{
    if (shape_is_true(word) || is_among(word, "false False FALSE no No NO off Off OFF")) {
        return SHAPE_BOOL;
    }
    return is_number(word) ? SHAPE_NUMBER : SHAPE_TEXT;
}

bool shape_is_index(struct bytes name, size_t *ret)
{
    struct bytes rest = name;

    if (name.len > INDEX_DIGITS_MAX || (!skip_any(&rest, "0") && !skip_digits(&rest)) ||
        rest.len > 0) {
        return false;
    }
    *ret = 0;
    for (size_t i = 0; i < name.len; i++) {
        *ret = *ret * 10 + (size_t)(name.data[i] - '0');
    }
    return true;
}
