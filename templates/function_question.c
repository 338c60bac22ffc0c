/* The questions that Jinja asks with its tests and filters: is it set, is it in the list, which
 * kind is it, and is the version new enough. Unlike `if` and `default`, these functions take false,
 * 0 and
 * "" for values. */
#include <ctype.h>

#include "function.h"
#include "gotext.h"

static bool is_defined(const struct value *v)
{
    return !value_is_nil(v) && !v->is_stand_in;
}

bool function_defined(struct render *r _unused_, const struct call *c, struct value *ret)
{
    *ret = value_bool(is_defined(&c->args[0]));
    return true;
}

static bool function_fallback(struct render *r _unused_, const struct call *c, struct value *ret)
{
    *ret = c->args[is_defined(&c->args[1]) ? 1 : 0];
    return true;
}

static bool function_kind_of(struct render *r _unused_, const struct call *c, struct value *ret)
{
    static const char *const names[] = {[KIND_NONE] = "nil",
        [KIND_BOOL] = "bool",
        [KIND_INT] = "number",
        [KIND_FLOAT] = "number",
        [KIND_STRING] = "string",
        [KIND_LIST] = "list",
        [KIND_MAP] = "map",
        [KIND_STRUCT] = "map"};

    *ret = value_string(bytes_str(names[is_defined(c->args) ? value_kind(c->args) : KIND_NONE]));
    return true;
}

/* ---- lists and maps ---- */

static bool is_collection(const struct value *v)
{
    return value_kind(v) == KIND_LIST || value_kind(v) == KIND_MAP;
}

/* An item of a list, or a name of a map. */
static struct value member_of(const struct value *all, size_t i)
{
    return all->type == VALUE_MAP ? value_map_key(all->u.map, i) : all->u.list->items[i];
}

/* has LIST X. Helm and a pipe give the list last, and the kinds tell both orders apart. */
static bool function_has(struct render *r, const struct call *c, struct value *ret)
{
    const bool is_last = !is_collection(&c->args[0]) && is_collection(&c->args[1]);
    const struct value *all = &c->args[is_last], *wanted = &c->args[!is_last];
    bool is_found = false;

    if (!is_collection(all) && is_defined(&c->args[0]) && is_defined(&c->args[1])) {
        return call_fail(r, "expected a list or a map, got %s; for a part of a text use contains",
            value_type_name(all->type));
    }
    for (size_t i = 0; is_collection(all) && i < (size_t)value_len(all) && !is_found; i++) {
        if (!render_steps_left(r, 1) || !value_equals(r, member_of(all, i), *wanted, &is_found)) {
            return false;
        }
    }
    *ret = value_bool(is_found);
    return true;
}

struct sorted_item {
    struct value item, by;
    size_t position;
};

static bool is_number(const struct value *v)
{
    return value_kind(v) == KIND_INT || value_kind(v) == KIND_FLOAT;
}

static int compare_numbers(const struct value *a, const struct value *b)
{
    const long double x = a->type == VALUE_FLOAT ? a->u.f : (long double)a->u.i;
    const long double y = b->type == VALUE_FLOAT ? b->u.f : (long double)b->u.i;

    return (x > y) - (x < y);
}

/* Case does not count, as in Jinja. */
static int compare_texts(struct bytes a, struct bytes b)
{
    for (size_t i = 0; i < MIN(a.len, b.len); i++) {
        const int x = a.data[i] >= 'A' && a.data[i] <= 'Z' ? a.data[i] - 'A' + 'a' : a.data[i];
        const int y = b.data[i] >= 'A' && b.data[i] <= 'Z' ? b.data[i] - 'A' + 'a' : b.data[i];

        if (x != y) {
            return x - y;
        }
    }
    return (a.len > b.len) - (a.len < b.len);
}

static int compare_items(const void *left, const void *right)
{
    const struct sorted_item *a = left, *b = right;
    const int order =
        is_number(&a->by) ? compare_numbers(&a->by, &b->by) : compare_texts(a->by.u.s, b->by.u.s);

    return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

static bool find_order(struct render *r, const struct call *c, struct sorted_item *ret)
{
    const struct value *by = &ret->item;

    if (c->n > 1) {
        by = by->type == VALUE_MAP ? value_map_get(by->u.map, c->args[1].u.s) : NULL;
    }
    if (by == NULL) {
        return call_fail(r, "the item %zu lacks the field", ret->position);
    }
    ret->by = *by;
    if (by->type != VALUE_STRING && !is_number(by)) {
        return call_fail(r, "expected texts or numbers, got %s; for maps write sort LIST \"field\"",
            value_type_name(by->type));
    }
    return true;
}

/* sort LIST [FIELD]. The given list stays as it is. */
static bool function_sort(struct render *r, const struct call *c, struct value *ret)
{
    enum { STEPS_PER_ITEM = 16 };
    const struct value *all = &c->args[0];
    const size_t n = is_collection(all) ? (size_t)value_len(all) : 0;
    const bool has_texts = all->type == VALUE_STRINGS;
    _cleanup_free_ struct sorted_item *items = NULL;

    if (c->n > 2 || (!is_collection(all) && !value_is_nil(all))) {
        return call_fail(r, "expected a list, and at most the name of a field");
    }
    if (!render_steps_left(r, STEPS_PER_ITEM * n) ||
        !return_list(r, has_texts ? VALUE_STRINGS : VALUE_ANYS, n, ret)) {
        return false;
    }
    items = xcalloc(n + 1, sizeof(*items));
    for (size_t i = 0; i < n; i++) {
        items[i] = (struct sorted_item){.item = member_of(all, i), .position = i};
        if (!find_order(r, c, &items[i])) {
            return false;
        }
        if (is_number(&items[i].by) != is_number(&items[0].by)) {
            return call_fail(
                r, "the list has both numbers and texts; put quotes around the numbers");
        }
    }
    qsort(items, n, sizeof(*items), compare_items);
    for (size_t i = 0; i < n; i++) {
        ret->u.list->items[i] = items[i].item;
    }
    ret->is_of_yaml = !has_texts; /* so that `join` takes it */
    return true;
}

/* ---- versions ---- */

/* Takes the next digits, and returns them without zeros in front. */
static struct bytes take_number(struct bytes *version)
{
    struct bytes digits;

    while (version->len > 0 && !isdigit(version->data[0])) {
        *version = bytes_skip(*version, 1);
    }
    while (version->len > 0 && version->data[0] == '0') {
        *version = bytes_skip(*version, 1);
    }
    digits = bytes_make(version->data, 0);
    while (digits.len < version->len && isdigit(version->data[digits.len])) {
        digits.len++;
    }
    *version = bytes_skip(*version, digits.len);
    return digits;
}

static bool is_version(struct bytes text)
{
    const size_t first = bytes_starts_with(text, BYTES_LITERAL("v")) ? 1 : 0;

    return first < text.len && isdigit(text.data[first]);
}

/* versionAtLeast VERSION MINIMUM. Only the numbers count, and a missing number is 0. */
static bool function_version_at_least(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes version = c->args[0].u.s, minimum = c->args[1].u.s;
    int order = 0;

    if (!is_version(version) || !is_version(minimum)) {
        return call_fail(r, "a version must begin with a digit, as 10.11.2 does");
    }
    while (order == 0 && minimum.len > 0) {
        const struct bytes a = take_number(&version), b = take_number(&minimum);

        order = a.len != b.len ? (a.len > b.len) - (a.len < b.len) : bytes_cmp(a, b);
    }
    *ret = value_bool(order >= 0);
    return true;
}

const struct function functions_question[] = {
    {"defined", "v", function_defined, 0},
    {"fallback", "vv", function_fallback, 0},
    {"has", "vv", function_has, 0},
    {"sort", "vs.", function_sort, 0},
    {"kindOf", "v", function_kind_of, 0},
    {"versionAtLeast", "ss", function_version_at_least, 0},
    {0},
};
