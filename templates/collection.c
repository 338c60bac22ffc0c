/* Lists and maps that grow. A full array moves to twice the room in the arena. */
#include "format.h"
#include "render.h"

enum { MOVES_PER_STEP = 8 };

static void *copy_array(struct render *r, const void *old, size_t n, size_t cap, size_t size)
{
    void *array = arena_calloc(&r->arena, cap, size);

    if (array != NULL && n > 0) {
        memcpy(array, old, n * size);
    }
    return array;
}

bool value_make_text(struct render *r, struct value *v)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (!v->is_of_yaml || value_is_nil(v) || value_len(v) >= 0) {
        return true;
    }
    (void)format_values(&text, SIZE_MAX, FORMAT_PRINT, v, 1);
    return return_copy(r, strbuf_bytes(&text), v);
}

bool return_record(struct render *r, const char *name, const struct value_map_entry *fields,
    size_t n, struct value *ret)
{
    struct value_map *m = arena_alloc(&r->arena, sizeof(*m));
    struct value_map_entry *entries = copy_array(r, fields, n, n, sizeof(*entries));

    if (m == NULL || entries == NULL) {
        (void)call_fail_memory(r);
        return false;
    }
    *m = (struct value_map){.entries = entries, .len = n, .record = name};
    *ret = (struct value){.type = VALUE_MAP, .u.map = m};
    return true;
}

bool return_map(struct render *r, enum value_type missing, struct value *ret)
{
    if (!return_record(r, NULL, NULL, 0, ret)) {
        return false;
    }
    ret->u.map->missing = missing;
    return true;
}

bool return_missing(struct render *r, const struct value_map *m, struct value *ret)
{
    bool ok = true;

    *ret = m->missing == VALUE_STRING ? value_string(BYTES_LITERAL("")) : value_none();
    if (m->missing == VALUE_MAP) {
        ok = return_map(r, VALUE_NONE, ret);
    } else if (m->missing == VALUE_ANYS) {
        ok = return_list(r, VALUE_ANYS, 0, ret);
    }
    ret->is_stand_in = true;
    return ok;
}

bool map_put(struct render *r, struct value_map *m, struct bytes key, struct value v)
{
    size_t at = 0;

    decree_assert(m->record == NULL && v.type != VALUE_NONE);
    for (size_t end = m->len; at < end;) {
        size_t middle = at + (end - at) / 2;

        if (bytes_cmp(m->entries[middle].key, key) < 0) {
            at = middle + 1;
        } else {
            end = middle;
        }
    }
    if (at < m->len && bytes_eq(m->entries[at].key, key)) {
        m->entries[at].value = v;
        return render_steps_left(r, 1);
    }
    if (m->len >= m->cap) {
        m->cap = 2 * m->len + 2;
        m->entries = copy_array(r, m->entries, m->len, m->cap, sizeof(*m->entries));
        if (m->entries == NULL) {
            return call_fail_memory(r);
        }
    }
    memmove(&m->entries[at + 1], &m->entries[at], (m->len - at) * sizeof(*m->entries));
    m->entries[at] = (struct value_map_entry){.key = key, .value = v};
    m->len++;
    return render_steps_left(r, 1 + (m->len - at) / MOVES_PER_STEP);
}

bool map_descend(struct render *r, struct value_map *m, struct bytes key, struct value_map **ret)
{
    const struct value *found = value_map_get(m, key);
    struct value inner = found != NULL ? *found : value_none();

    if (found == NULL && (!return_map(r, VALUE_NONE, &inner) || !map_put(r, m, key, inner))) {
        return false;
    }
    *ret = inner.u.map;
    return value_is_plain_map(&inner) || call_fail(r, "a key has both a value and keys below it");
}

bool list_append(struct render *r, struct value_list *list, struct value v)
{
    if ((list->len & (list->len - 1)) == 0) {
        list->items =
            copy_array(r, list->items, list->len, MAX(2 * list->len, (size_t)1), sizeof(v));
        if (list->items == NULL) {
            return call_fail_memory(r);
        }
    }
    list->items[list->len++] = v;
    return render_steps_left(r, 1);
}
