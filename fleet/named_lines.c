/* These readers never fail. Instead, the parser of a statement or a pin formats its result again,
 * and rejects the input unless both texts are equal. So each meaning has a single text, and an
 * unknown line is an error. */
#include "named_lines.h"

void pairs_add(struct arena *a, struct pairs *p, const char *key, const char *value)
{
    texts_add(a, &p->keys, key);
    texts_add(a, &p->values, value);
}

const char *pairs_get(struct pairs p, const char *key)
{
    const int i = names_find((const char *const *)p.keys.items, p.keys.n, key);

    return i >= 0 ? p.values.items[i] : NULL;
}

bool pairs_have_same_keys(struct pairs a, struct pairs b)
{
    for (size_t i = 0; i < a.keys.n; i++) {
        if (!texts_have(b.keys, a.keys.items[i])) {
            return false;
        }
    }
    return a.keys.n == b.keys.n;
}

/* ---- reading ---- */

const char *lines_take(struct arena *a, struct bytes *rest, const char *name)
{
    struct bytes later = *rest, line = bytes_cut(&later, '\n');

    if (!bytes_is(bytes_cut(&line, ' '), name)) {
        return "";
    }
    for (size_t i = 0; i < line.len; i++) {
        if (line.data[i] < ' ') {
            return "";
        }
    }
    *rest = later;
    return (const char *)arena_copy(a, line).data;
}

struct texts lines_take_all(struct arena *a, struct bytes *rest, const char *name)
{
    struct texts all = {0};

    for (const char *value; (value = lines_take(a, rest, name))[0] != '\0';) {
        texts_add(a, &all, value);
    }
    return all;
}

struct pairs lines_take_pairs(struct arena *a, struct bytes *rest, const char *name)
{
    const struct texts lines = lines_take_all(a, rest, name);
    struct pairs all = {0};

    for (size_t i = 0; i < lines.n; i++) {
        char *value = lines.items[i];
        const char *key = strsep(&value, " ");

        if (value != NULL && pairs_get(all, key) == NULL) {
            pairs_add(a, &all, key, value);
        }
    }
    return all;
}

int64_t lines_take_serial(struct arena *a, struct bytes *rest, const char *name)
{
    const int64_t serial = strtoll(lines_take(a, rest, name), NULL, 10);

    return serial > 0 && serial < INT64_MAX / 2 ? serial : 0;
}

/* ---- writing ---- */

void lines_append(struct strbuf *out, const char *name, const char *value)
{
    if (value[0] != '\0') {
        strbuf_printf(out, "%s %s\n", name, value);
    }
}

void lines_append_all(struct strbuf *out, const char *name, struct texts values)
{
    for (size_t i = 0; i < values.n; i++) {
        lines_append(out, name, values.items[i]);
    }
}

void lines_append_pairs(struct strbuf *out, const char *name, struct pairs pairs)
{
    for (size_t i = 0; i < pairs.keys.n; i++) {
        strbuf_printf(out, "%s %s %s\n", name, pairs.keys.items[i], pairs.values.items[i]);
    }
}
