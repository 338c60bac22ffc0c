/* consul-template's functions on lists and maps, and its `scratch`: a map for a single render. */
#include <ctype.h>

#include "format.h"
#include "function.h"
#include "gotext.h"

/* ---- searching ---- */

/* An element of a list, or a part of a text. Values of different types differ, without an error. */
static bool has(struct render *r, const struct value *all, const struct value *x, struct value *ret)
{
    bool is_simple = x->type == VALUE_STRING || x->type == VALUE_INT || x->type == VALUE_FLOAT;
    size_t n = is_simple && value_kind(all) == KIND_LIST ? all->u.list->len : 0;

    *ret = value_bool(all->type == VALUE_STRING && x->type == VALUE_STRING &&
        (x->u.s.len == 0 || bytes_find(all->u.s, x->u.s, 0) < all->u.s.len));
    for (size_t i = 0; i < n && !ret->u.b; i++) {
        const struct value both[] = {*x, all->u.list->items[i]};

        if (both[1].type == x->type) {
            (void)function_eq(r, &(struct call){.args = both, .n = 2, .variant = true}, ret);
        }
    }
    return render_steps_left(r, 1 + (all->type == VALUE_STRING ? all->u.s.len / 256 : n));
}

/* Variant: the position of the list. */
static bool contains(struct render *r, const struct call *c, struct value *ret)
{
    return has(r, &c->args[c->variant], &c->args[1 - c->variant], ret);
}

static bool self_contains(struct render *r, const struct call *c, struct value *ret)
{
    return has(r, c->self, &c->args[0], ret);
}

enum { WANTS_ALL = 1, NEGATES = 2 };

/* Variant: the bits above. */
static bool contains_some(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *wanted = c->args[0].u.list;
    size_t n = 0;

    for (size_t i = 0; i < wanted->len; i++) {
        if (!has(r, &c->args[1], &wanted->items[i], ret)) {
            return false;
        }
        n += ret->u.b;
    }
    *ret = value_bool(((c->variant & WANTS_ALL) != 0 ? n == wanted->len : n > 0) !=
        ((c->variant & NEGATES) != 0));
    return true;
}

/* ---- regrouping ---- */

/* NULL after call_fail. */
static const struct value *field_of(struct render *r, const struct value *v, const char *name)
{
    const struct value *found = v->type == VALUE_MAP && v->u.map->record != NULL
        ? value_map_get(v->u.map, bytes_str(name))
        : NULL;

    if (found == NULL) {
        (void)call_fail(r, "expected the result of %s",
            strcmp(name, "Tags") == 0                                    ? "service or services"
                : strcmp(name, "Key") == 0 || strcmp(name, "Value") == 0 ? "tree or ls"
                                                                         : "service");
    }
    return found != NULL && render_steps_left(r, 1) ? found : NULL;
}

static bool add_to_list(struct render *r, struct value_map *m, struct bytes key, struct value v)
{
    const struct value *found = value_map_get(m, key);
    struct value list;

    return found != NULL ? list_append(r, found->u.list, v)
                         : return_list(r, VALUE_ANYS, 0, &list) && list_append(r, list.u.list, v) &&
            map_put(r, m, key, list);
}

bool function_by_tag(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *all = c->args[0].u.list;
    bool ok = return_map(r, VALUE_ANYS, ret);

    for (size_t i = 0; ok && i < all->len; i++) {
        const struct value *tags = field_of(r, &all->items[i], "Tags");

        ok = tags != NULL;
        for (size_t k = 0; ok && k < tags->u.list->len; k++) {
            ok = add_to_list(r, ret->u.map, tags->u.list->items[k].u.s, all->items[i]);
        }
    }
    return ok;
}

/* Appends a part of a group's name to r->scratch. `name` may end in |int. */
static bool append_meta(struct render *r, const struct value_map *meta, struct bytes name)
{
    bool is_int = name.len >= 4 && bytes_is(bytes_from(name, name.len - 4), "|int");
    const struct value *found =
        value_map_get(meta, bytes_make(name.data, name.len - (is_int ? 4 : 0)));
    bool is_set = found != NULL && found->u.s.len > 0;
    struct bytes text = is_set ? found->u.s : name;
    struct value number = value_int(0);

    if (is_int) {
        if (is_set && !function_atoi(r, &(struct call){.args = found, .n = 1}, &number)) {
            return false;
        }
        strbuf_printf(&r->scratch, "%05lld", (long long)number.u.i);
    } else {
        strbuf_append_str(&r->scratch, is_set ? "" : "_no_");
        for (size_t at = 0, width; at < text.len; at += width) {
            uint32_t c = text_decode(bytes_from(text, at), &width);

            strbuf_append_char(
                &r->scratch, (char)(c == '-' || (c < 128 && isalnum((int)c)) ? c : '_'));
        }
        strbuf_append_str(&r->scratch, is_set ? "" : "_");
    }
    return render_steps_left(r, 8 + text.len);
}

static bool by_meta(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *all = c->args[1].u.list;
    bool ok = return_map(r, VALUE_ANYS, ret);

    for (size_t i = 0; ok && i < all->len; i++) {
        const struct value *meta = field_of(r, &all->items[i], "ServiceMeta");
        struct bytes names = c->args[0].u.s;
        struct value key;

        ok = meta != NULL;
        strbuf_clear(&r->scratch);
        for (size_t n = bytes_count_byte(names, ',') + 1; ok && n > 0; n--) {
            ok = append_meta(r, meta->u.map, bytes_cut(&names, ','));
            strbuf_append_str(&r->scratch, n > 1 ? "_" : "");
        }
        ok = ok && return_scratch(r, true, &key) &&
            add_to_list(r, ret->u.map, key.u.s, all->items[i]);
    }
    return ok;
}

/* While the map grows, blanks before the ports sort them as numbers. */
static bool by_port(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *all = c->args[0].u.list;
    bool ok = return_map(r, VALUE_ANYS, ret);

    for (size_t i = 0; ok && i < all->len; i++) {
        const struct value *port = field_of(r, &all->items[i], "Port");
        struct value key;

        if (port == NULL) {
            return false;
        }
        strbuf_clear(&r->scratch);
        strbuf_printf(&r->scratch, "%5lld", (long long)port->u.i);
        ok = return_scratch(r, true, &key) && add_to_list(r, ret->u.map, key.u.s, all->items[i]);
    }
    if (!ok) {
        return false;
    }
    for (size_t i = 0; i < ret->u.map->len; i++) {
        struct bytes *key = &ret->u.map->entries[i].key;

        *key = bytes_from(*key, bytes_count_byte(*key, ' '));
    }
    ret->u.map->has_int_keys = true;
    return true;
}

/* The copy of the pair has its key without the first part. */
static bool put_below_top(
    struct render *r, struct value_map *m, struct bytes key, const struct value_map *pair)
{
    struct bytes top = bytes_cut(&key, '/');
    struct value copy;

    if (key.len == 0) {
        return true;
    }
    if (!return_record(r, pair->record, pair->entries, pair->len, &copy)) {
        return false;
    }
    decree_assert(bytes_is(pair->entries[1].key, "Key"));
    copy.u.map->entries[1].value = value_string(key);
    return map_descend(r, m, top, &m) && map_put(r, m, key, copy);
}

static bool put_nested(struct render *r, struct value_map *m, struct bytes key, struct value v)
{
    for (size_t n = bytes_count_byte(key, '/'); n > 0; n--) {
        if (!map_descend(r, m, bytes_cut(&key, '/'), &m)) {
            return false;
        }
    }
    return key.len == 0 || map_put(r, m, key, v);
}

/* Variant: true for explode, false for byKey. */
static bool nest_pairs(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *all = c->args[0].u.list;
    bool ok = return_map(r, c->variant ? VALUE_NONE : VALUE_MAP, ret);

    for (size_t i = 0; ok && i < all->len; i++) {
        const struct value *key = field_of(r, &all->items[i], "Key"),
                           *value = field_of(r, &all->items[i], "Value");

        ok = key != NULL && value != NULL &&
            (c->variant ? put_nested(r, ret->u.map, key->u.s, *value)
                        : put_below_top(r, ret->u.map, key->u.s, all->items[i].u.map));
    }
    return ok;
}

static bool expect_map(struct render *r, const struct value *v)
{
    return value_is_plain_map(v) ||
        call_fail(r, "expected a map, got %s",
            v->type == VALUE_MAP ? v->u.map->record : value_type_name(v->type));
}

static bool explode_map(struct render *r, const struct call *c, struct value *ret)
{
    bool ok = return_map(r, VALUE_NONE, ret);

    if (!ok || value_is_nil(&c->args[0])) {
        return ok;
    }
    ok = expect_map(r, &c->args[0]);
    for (size_t i = 0; ok && i < c->args[0].u.map->len; i++) {
        const struct value_map_entry e = c->args[0].u.map->entries[i];

        ok = put_nested(r, ret->u.map, e.key, e.value);
    }
    return ok;
}

static bool merge(
    struct render *r, struct value_map *to, const struct value_map *from, bool overrides, int depth)
{
    bool ok = depth < FORMAT_DEPTH_MAX
        ? render_steps_left(r, from->len)
        : call_fail(r, "the maps nest more than %d deep", FORMAT_DEPTH_MAX);

    for (size_t i = 0; ok && i < from->len; i++) {
        const struct value_map_entry e = from->entries[i];
        const struct value *old = value_map_get(to, e.key);

        if (old != NULL && value_is_plain_map(old) && value_is_plain_map(&e.value)) {
            ok = merge(r, old->u.map, e.value.u.map, overrides, depth + 1);
        } else if (old == NULL || overrides || !value_truth(old)) {
            ok = map_put(r, to, e.key, e.value);
        }
    }
    return ok;
}

/* Changes the first map. Variant: true if the second map wins. */
static bool merge_map(struct render *r, const struct call *c, struct value *ret)
{
    *ret = c->args[0];
    return expect_map(r, ret) && expect_map(r, &c->args[1]) &&
        merge(r, ret->u.map, c->args[1].u.map, c->variant != 0, 0);
}

/* ---- scratch ---- */

static bool scratch(struct render *r, const struct call *c _unused_, struct value *ret)
{
    bool ok = r->pad.type == VALUE_MAP || return_map(r, VALUE_NONE, &r->pad);

    *ret = r->pad;
    return ok;
}

/* Variant: true for the value, false for its existence. */
static bool scratch_get(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *found = value_map_get(r->pad.u.map, c->args[0].u.s);

    *ret = !c->variant ? value_bool(found != NULL) : found != NULL ? *found : value_none();
    return true;
}

/* [MAP] KEY VALUE. Variant: true if it replaces a value. */
static bool scratch_set(struct render *r, const struct call *c, struct value *ret)
{
    struct value_map *m = r->pad.u.map;
    struct bytes key = c->args[c->n - 2].u.s;

    *ret = value_string(BYTES_LITERAL(""));
    if (c->n == 3 && !map_descend(r, m, c->args[0].u.s, &m)) {
        return false;
    }
    return (!c->variant && value_map_get(m, key) != NULL) || map_put(r, m, key, c->args[c->n - 1]);
}

static bool scratch_values(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *found = value_map_get(r->pad.u.map, c->args[0].u.s);
    bool ok = return_list(r, VALUE_ANYS, 0, ret) && (found == NULL || expect_map(r, found));

    for (size_t i = 0; ok && found != NULL && i < found->u.map->len; i++) {
        ok = list_append(r, ret->u.list, found->u.map->entries[i].value);
    }
    return ok;
}

const struct function functions_consul_lists[] = {
    {"in", "aa", contains, 0},
    {"contains", "aa", contains, 1},
    {"containsAny", "La", contains_some, 0},
    {"containsAll", "La", contains_some, WANTS_ALL},
    {"containsNone", "La", contains_some, NEGATES},
    {"containsNotAll", "La", contains_some, WANTS_ALL | NEGATES},
    {"byKey", "L", nest_pairs, false},
    {"byMeta", "sL", by_meta, 0},
    {"byPort", "L", by_port, 0},
    {"explode", "L", nest_pairs, true},
    {"explodeMap", "a", explode_map, 0},
    {"mergeMap", "aa", merge_map, false},
    {"mergeMapWithOverride", "aa", merge_map, true},
    {"scratch", "", scratch, 0},
    {0},
};

const struct function methods_scratch[] = {
    {"Key", "s", scratch_get, false},
    {"Get", "s", scratch_get, true},
    {"Set", "sa", scratch_set, true},
    {"SetX", "sa", scratch_set, false},
    {"MapSet", "ssa", scratch_set, true},
    {"MapSetX", "ssa", scratch_set, false},
    {"MapValues", "s", scratch_values, 0},
    {0},
};

const struct function methods_strings[] = {
    {"Contains", "s", self_contains, 0},
    {0},
};
