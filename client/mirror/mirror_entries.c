#include "mirror_entries.h"

struct mirror_entry *mirror_entry_new(struct bytes key, struct bytes value, int64_t mod_revision)
{
    struct mirror_entry *e;

    decree_assert(key.len < UINT32_MAX && value.len < UINT32_MAX);
    e = xmalloc(sizeof(*e) + key.len + value.len);
    e->mod_revision = mod_revision;
    e->key_len = (uint32_t)key.len;
    e->value_len = (uint32_t)value.len;
    memcpy(e->data, key.data, key.len);
    if (value.len != 0) {
        memcpy(e->data + key.len, value.data, value.len);
    }
    return e;
}

/* Looks at what follows each slash: nothing, a slash or a dot. A name such as `.conf` counts as
 * unclean too, which costs time only. */
bool key_is_clean(struct bytes key)
{
    const uint8_t *end = key.data + key.len;

    for (const uint8_t *p = key.data; p < end; p++) {
        p = memchr(p, '/', (size_t)(end - p));
        if (p == NULL) {
            return true;
        }
        if (p + 1 == end || p[1] == '/' || p[1] == '.') {
            return false;
        }
    }
    return true;
}

size_t mirror_entries_lower_bound(const struct mirror_entries *es, struct bytes key)
{
    size_t lo = 0, hi = es->n;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (bytes_cmp(mirror_key(es->at[mid]), key) < 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    return lo;
}

struct mirror_entry *mirror_entries_find(
    const struct mirror_entries *es, struct bytes key, size_t *ret_i)
{
    size_t i = mirror_entries_lower_bound(es, key);

    *ret_i = i;
    return i < es->n && bytes_eq(mirror_key(es->at[i]), key) ? es->at[i] : NULL;
}

void mirror_entries_insert(struct mirror_entries *es, size_t i, struct mirror_entry *e)
{
    es->at = xgrow(es->at, es->n, &es->cap, sizeof(*es->at));
    memmove(es->at + i + 1, es->at + i, (es->n - i) * sizeof(*es->at));
    es->at[i] = e;
    es->n++;
    es->n_unclean += !key_is_clean(mirror_key(e));
}

void mirror_entries_put(struct mirror_entries *es, struct mirror_entry *e)
{
    size_t i;
    struct mirror_entry *old = mirror_entries_find(es, mirror_key(e), &i);

    if (old != NULL) {
        free(old);
        es->at[i] = e;
    } else {
        mirror_entries_insert(es, i, e);
    }
}

struct mirror_entry *mirror_entries_take(struct mirror_entries *es, size_t i)
{
    struct mirror_entry *e = es->at[i];

    es->n--;
    es->n_unclean -= !key_is_clean(mirror_key(e));
    memmove(es->at + i, es->at + i + 1, (es->n - i) * sizeof(*es->at));
    return e;
}

void mirror_entries_clear(struct mirror_entries *es)
{
    for (size_t i = 0; i < es->n; i++) {
        free(es->at[i]);
    }
    free(es->at);
    *es = (struct mirror_entries){0};
}
