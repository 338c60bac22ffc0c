/* Types of values, lists and maps. A map is a sorted array: a range visits its keys in order, and a
 * lookup is a binary search. */
#include "value.h"

static const struct {
    const char *name;
    enum value_kind kind;
} types[] = {
#define X(name, text, kind) {text, KIND_##kind},
    VALUE_TYPES(X)
#undef X
};

enum value_kind value_kind(const struct value *v)
{
    decree_assert(v->type < ARRAY_SIZE(types));
    return types[v->type].kind;
}

const char *value_type_name(enum value_type type)
{
    decree_assert(type < ARRAY_SIZE(types));
    return types[type].name;
}

int64_t value_len(const struct value *v)
{
    decree_assert(v->type != VALUE_MAP || v->u.map != NULL);
    return value_kind(v) == KIND_STRING ? (int64_t)v->u.s.len
        : value_kind(v) == KIND_LIST    ? (int64_t)v->u.list->len
        : value_kind(v) == KIND_MAP     ? (int64_t)v->u.map->len
                                        : -1;
}

bool value_truth(const struct value *v)
{
    decree_assert(v->type < ARRAY_SIZE(types));
    switch (value_kind(v)) {
    case KIND_NONE:
        return false;
    case KIND_BOOL:
        return v->u.b;
    case KIND_INT:
        return v->u.i != 0;
    case KIND_FLOAT:
        return v->u.f != 0;
    default:
        return value_len(v) != 0 && !v->is_false_word; /* a pair or a time is always true */
    }
}

static int compare_entries(const void *left, const void *right)
{
    const struct value_map_entry *a = left, *b = right;
    int c = bytes_cmp(a->key, b->key);

    decree_assert(a->order != b->order || c == 0); /* each entry has its own position */
    return c != 0 ? c : (a->order > b->order) - (a->order < b->order);
}

struct value_map *value_map_new(struct arena *a, struct value_map_entry *entries, size_t n)
{
    struct value_map *m = arena_alloc(a, sizeof(*m));
    size_t kept = 0;

    decree_assert(entries != NULL);
    if (m == NULL) {
        return NULL;
    }
    qsort(entries, n, sizeof(*entries), compare_entries);
    for (size_t i = 0; i < n; i++) {
        if (i + 1 == n || !bytes_eq(entries[i].key, entries[i + 1].key)) {
            entries[kept++] = entries[i];
        }
    }
    *m = (struct value_map){.entries = entries, .len = kept};
    return m;
}

struct value value_map_key(const struct value_map *m, size_t i)
{
    struct bytes key = m->entries[i].key;
    uint32_t number = 0;

    for (size_t k = 0; m->has_int_keys && k < key.len; k++) {
        number = 10 * number + (uint32_t)(key.data[k] - '0');
    }
    return m->has_int_keys ? value_int(number) : value_string(key);
}

static int compare_with_key(const void *key, const void *entry)
{
    decree_assert(((const struct value_map_entry *)entry)->value.type != VALUE_NONE);
    return bytes_cmp(*(const struct bytes *)key, ((const struct value_map_entry *)entry)->key);
}

const struct value *value_map_get(const struct value_map *m, struct bytes key)
{
    const struct value_map_entry *e;

    decree_assert(m->entries != NULL);
    if (m->record != NULL || m->has_int_keys || m->is_by_number) {
        for (size_t i = 0; i < m->len + m->n_hidden; i++) {
            if (bytes_eq(m->entries[i].key, key)) {
                return &m->entries[i].value;
            }
        }
        return NULL;
    }
    e = bsearch(&key, m->entries, m->len, sizeof(*e), compare_with_key);
    return e != NULL ? &e->value : NULL;
}
