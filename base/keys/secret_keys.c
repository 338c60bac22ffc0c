/* Members, agents and commands all decide here whether a key is secret. The marks are searched as
 * the text that they are: most stores have none, and the rest have a few lines. */
#include "secret_keys.h"

#include "plan_keys.h"

/* Takes `top` and the following name from the key. Returns the name, or nothing. */
static struct bytes cut_layer(struct bytes *key, struct bytes top)
{
    size_t end = top.len;
    struct bytes name;

    if (!bytes_starts_with(*key, top)) {
        return (struct bytes){0};
    }
    while (end < key->len && key->data[end] != '/') {
        end++;
    }
    name = bytes_make(key->data + top.len, end - top.len);
    *key = bytes_skip(*key, name.len > 0 ? end : 0);
    return name;
}

struct layered_key layered_key_parse(struct bytes key)
{
    struct layered_key k = {.setting = key};

    k.host = cut_layer(&k.setting, BYTES_LITERAL(SITE_HOST_VALUES));
    if (k.host.len == 0) {
        k.group = cut_layer(&k.setting, BYTES_LITERAL(SITE_GROUP_VALUES));
    }
    return k;
}

/* A slash too few or too many must not leave a secret unmarked: "db/" also marks /db/password, and
 * "/db/password/" marks it too. */
static bool has_mark(struct bytes key, struct bytes mark)
{
    if (mark.data[0] != '/' && key.len > 0 && key.data[0] == '/') {
        key = bytes_skip(key, 1);
    }
    return bytes_starts_with(key, mark) ||
        (key.len + 1 == mark.len && mark.data[key.len] == '/' && bytes_starts_with(mark, key));
}

bool secret_is_marked(struct bytes marks, struct bytes key)
{
    struct bytes setting = marks.len > 0 ? layered_key_parse(key).setting : key;

    while (marks.len > 0) {
        struct bytes mark = bytes_cut(&marks, '\n');

        if (mark.len > 0 && (has_mark(key, mark) || has_mark(setting, mark))) {
            return true;
        }
    }
    return false;
}

bool secret_is_hidden(struct bytes marks, struct bytes key)
{
    if (bytes_starts_with(key, BYTES_LITERAL(SITE_KEYS))) {
        return !bytes_eq(key, BYTES_LITERAL(SECRET_MARKS)) &&
            !bytes_starts_with(key, BYTES_LITERAL(SITE_HISTORY));
    }
    if (bytes_starts_with(key, BYTES_LITERAL(PLAN_ETCD_SECRETS))) {
        return true;
    }
    return bytes_starts_with(key, BYTES_LITERAL(PLAN_SECRETS)) || secret_is_marked(marks, key);
}

/* A program that only quotes the first line has no line break behind it. JSON writes the break with
 * a backslash. */
bool secret_has_private_key(struct bytes text)
{
    static const char *const signs[] = {"PRIVATE KEY-----\n", "PRIVATE KEY-----\r",
        "PRIVATE KEY-----\\n", "PRIVATE KEY BLOCK-----", "AGE-SECRET-KEY-1"};

    for (size_t i = 0; i < ARRAY_SIZE(signs); i++) {
        if (bytes_find(text, bytes_str(signs[i]), 0) < text.len) {
            return true;
        }
    }
    return false;
}
