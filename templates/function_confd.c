/* confd's functions on strings, lists, numbers and the host. They give the results of confd, odd
 * results included: existing files depend on them. */
#include "base64.h"
#include "format.h"
#include "function.h"
#include "gonum.h"
#include "gopath.h"
#include "gotext.h"

enum { NS_PER_S = 1000000000 };

/* ---- paths ---- */

static bool function_base(struct render *r _unused_, const struct call *c, struct value *ret)
{
    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    *ret = value_string(path_base(c->args[0].u.s));
    return true;
}

static bool function_dir(struct render *r, const struct call *c, struct value *ret)
{
    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    path_dir(&r->scratch, c->args[0].u.s);
    return return_scratch(r, true, ret);
}

/* ---- strings ---- */

static size_t count_parts(struct bytes s, struct bytes separator)
{
    size_t n = 1;

    if (separator.len == 0) {
        return text_rune_count(s);
    }
    for (size_t at = bytes_find(s, separator, 0); at < s.len;
         at = bytes_find(s, separator, at + separator.len)) {
        n++;
    }
    decree_assert(n <= s.len + 1);
    return n;
}

bool function_split(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s, separator = c->args[1].u.s;
    size_t n = count_parts(s, separator), at = 0;

    if (!render_steps_left(r, n) || !return_list(r, VALUE_STRINGS, n, ret)) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        size_t end;

        if (separator.len == 0) { /* into characters */
            (void)text_decode(bytes_from(s, at), &end);
            end += at;
        } else {
            end = bytes_find(s, separator, at);
        }
        ret->u.list->items[i] = value_string(bytes_make(s.data + at, end - at));
        at = end + separator.len;
    }
    decree_assert(at == s.len + separator.len); /* count_parts counted as this loop does */
    return true;
}

bool function_join(struct render *r, const struct call *c, struct value *ret)
{
    const struct value_list *list = c->args[0].u.list;
    struct bytes separator = c->args[1].u.s;

    decree_assert(r->scratch.len == 0);
    for (size_t i = 0; i < list->len; i++) {
        size_t room = render_memory_left(r);

        if (i > 0) {
            strbuf_append_bytes(&r->scratch, separator);
        }
        if (!format_values(&r->scratch, room, FORMAT_PRINT, &list->items[i], 1)) {
            return call_fail_memory(r);
        }
    }
    return return_scratch(r, true, ret);
}

/* Variant: true for upper case. */
bool function_case(struct render *r, const struct call *c, struct value *ret)
{
    decree_assert(r->scratch.len == 0);
    text_map(&r->scratch, c->args[0].u.s, c->variant ? rune_to_upper : rune_to_lower);
    return return_scratch(r, true, ret);
}

static bool function_contains(struct render *r _unused_, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s, part = c->args[1].u.s;

    decree_assert(c->n == 2 && c->args[1].type == VALUE_STRING);
    *ret = value_bool(part.len == 0 || bytes_find(s, part, 0) < s.len);
    return true;
}

/* Returns the offset of the next text to replace. An empty `old` stands before the first character
 * and behind each character. */
static size_t next_match(struct bytes s, struct bytes old, size_t at, bool first)
{
    size_t width;

    decree_assert(at <= s.len);
    if (old.len > 0) {
        return bytes_find(s, old, at);
    }
    if (first) {
        return at;
    }
    (void)text_decode(bytes_from(s, at), &width);
    return at + width;
}

bool function_replace(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s, old = c->args[1].u.s, by = c->args[2].u.s;
    int64_t limit = c->args[3].u.i;
    size_t at = 0, max = render_memory_left(r);

    for (int64_t n = 0; limit < 0 || n < limit; n++) {
        size_t match = next_match(s, old, at, n == 0);

        if (old.len > 0 ? match >= s.len : n > 0 && at >= s.len) {
            break;
        }
        strbuf_append(&r->scratch, s.data + at, match - at);
        strbuf_append_bytes(&r->scratch, by);
        at = match + old.len;
        if (r->scratch.len > max) {
            return call_fail_memory(r);
        }
    }
    decree_assert(at <= s.len);
    strbuf_append(&r->scratch, s.data + at, s.len - at);
    return return_scratch(r, true, ret);
}

bool function_trim_suffix(struct render *r _unused_, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s, suffix = c->args[1].u.s;

    decree_assert(c->n == 2 && c->args[0].type == VALUE_STRING && c->args[1].type == VALUE_STRING);
    *ret = c->args[0];
    if (s.len >= suffix.len &&
        bytes_eq(bytes_make(s.data + s.len - suffix.len, suffix.len), suffix)) {
        ret->u.s.len -= suffix.len;
    }
    return true;
}

bool function_parse_bool(struct render *r, const struct call *c, struct value *ret)
{
    static const char *const words[] = {
        "1", "t", "T", "TRUE", "true", "True", "0", "f", "F", "FALSE", "false", "False"};

    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (bytes_eq(c->args[0].u.s, bytes_str(words[i]))) {
            *ret = value_bool(i < ARRAY_SIZE(words) / 2);
            return true;
        }
    }
    /* Errors are published, and values may be secrets: they never quote a value. */
    return call_fail(r, "the text is no bool; expected true, false, 1 or 0");
}

/* ---- numbers ---- */

bool function_atoi(struct render *r, const struct call *c, struct value *ret)
{
    bool range = false;
    int64_t i;

    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    if (!num_parse_int(c->args[0].u.s, &i, &range)) {
        return call_fail(
            r, "the text %s", range ? "does not fit an int of 64 bits" : "is no decimal integer");
    }
    *ret = value_int(i);
    return true;
}

/* Variant: the operator + - or *. Results wrap around, as in Go. */
bool function_compute(struct render *r _unused_, const struct call *c, struct value *ret)
{
    uint64_t a = (uint64_t)c->args[0].u.i, b = (uint64_t)c->args[1].u.i;

    decree_assert(c->n == 2 && (c->variant == '+' || c->variant == '-' || c->variant == '*'));
    *ret = value_int((int64_t)(c->variant == '+' ? a + b : c->variant == '-' ? a - b : a * b));
    return true;
}

/* Variant: the operator / or %. The smallest int divided by -1 wraps around. */
bool function_divide(struct render *r, const struct call *c, struct value *ret)
{
    int64_t a = c->args[0].u.i, b = c->args[1].u.i;

    decree_assert(c->n == 2 && c->args[0].type == VALUE_INT && c->args[1].type == VALUE_INT);
    if (b == 0) {
        return call_fail(r, "division by zero");
    }
    b = a == INT64_MIN && b == -1 ? 1 : b;
    *ret = value_int(c->variant == '/' ? a / b : a % b);
    return true;
}

bool function_seq(struct render *r, const struct call *c, struct value *ret)
{
    int64_t first = c->args[0].u.i, last = c->args[1].u.i;
    uint64_t n = first > last ? 0 : (uint64_t)last - (uint64_t)first;

    n += first <= last && n != UINT64_MAX;
    if (!render_steps_left(r, n)) {
        return false;
    }
    if (n > SIZE_MAX / sizeof(struct value)) {
        return call_fail_memory(r);
    }
    if (!return_list(r, VALUE_ANYS, (size_t)n, ret)) {
        return false;
    }
    decree_assert(n == 0 || first + (int64_t)(n - 1) == last);
    for (uint64_t i = 0; i < n; i++) {
        ret->u.list->items[i] = value_int(first + (int64_t)i);
    }
    return true;
}

/* ---- lists and maps ---- */

static bool function_map(struct render *r, const struct call *c, struct value *ret)
{
    size_t n = c->n / 2;
    struct value_map_entry *entries;

    if (c->n % 2 != 0) {
        return call_fail(r, "expected pairs of a key and a value, got %zu arguments", c->n);
    }
    entries = arena_calloc(&r->arena, n, sizeof(*entries));
    if (entries == NULL) {
        return call_fail_memory(r);
    }
    for (size_t i = 0; i < n; i++) {
        if (c->args[2 * i].type != VALUE_STRING) {
            return call_fail(
                r, "expected a string as the key, got %s", value_type_name(c->args[2 * i].type));
        }
        entries[i] = (struct value_map_entry){c->args[2 * i].u.s, c->args[2 * i + 1], i};
    }
    *ret = (struct value){.type = VALUE_MAP, .u.map = value_map_new(&r->arena, entries, n)};
    decree_assert(ret->u.map == NULL || ret->u.map->len <= n);
    return ret->u.map != NULL || call_fail_memory(r);
}

/* Reverses the list itself, not a copy. In confd the result of gets has a type of its own, which
 * reverse does not know, and so it stays as it is (the lint warns). */
static bool function_reverse(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *v = &c->args[0];

    decree_assert(c->n == 1);
    *ret = *v;
    if (v->type != VALUE_STRINGS && v->type != VALUE_PAIR_LIST) {
        return true;
    }
    if (!render_steps_left(r, v->u.list->len)) {
        return false;
    }
    for (size_t i = 0, j = v->u.list->len; i + 1 < j; i++) {
        struct value swap = v->u.list->items[i];

        v->u.list->items[i] = v->u.list->items[--j];
        v->u.list->items[j] = swap;
    }
    return true;
}

struct by_length {
    size_t length, order;
    struct value value;
};

static int compare_length(const void *left, const void *right)
{
    const struct by_length *a = left, *b = right;
    int c = (a->length > b->length) - (a->length < b->length);

    decree_assert(a->value.type == b->value.type);
    return c != 0 ? c : (a->order > b->order) - (a->order < b->order);
}

/* Sorts the list itself, not a copy. Elements of equal length keep their order. */
static bool sort_by_length(struct render *r, const struct call *c, struct value *ret)
{
    const struct value *v = &c->args[0];
    size_t n = v->u.list->len;
    struct by_length *items = arena_calloc(&r->arena, n, sizeof(*items));

    decree_assert(value_kind(v) == KIND_LIST && v->type != VALUE_ANYS);
    if (!render_steps_left(r, n)) {
        return false;
    }
    if (items == NULL) {
        return call_fail_memory(r);
    }
    for (size_t i = 0; i < n; i++) {
        items[i].value = v->u.list->items[i];
        items[i].order = i;
        items[i].length =
            v->type == VALUE_STRINGS ? items[i].value.u.s.len : items[i].value.u.pair->key.len;
    }
    qsort(items, n, sizeof(*items), compare_length);
    for (size_t i = 0; i < n; i++) {
        v->u.list->items[i] = items[i].value;
    }
    *ret = *v;
    ret->type = v->type == VALUE_STRINGS ? VALUE_STRINGS : VALUE_PAIR_LIST;
    return true;
}

/* ---- base64 ---- */

bool function_base64_encode(struct render *r, const struct call *c, struct value *ret)
{
    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    base64_encode(&r->scratch, c->args[0].u.s);
    return return_scratch(r, true, ret);
}

bool function_base64_decode(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes s = c->args[0].u.s;

    decree_assert(c->args[0].type == VALUE_STRING && r->scratch.len == 0);
    for (size_t i = 0; i < s.len; i++) {
        if (s.data[i] != '\n' && s.data[i] != '\r') { /* programs such as base64 wrap their lines */
            strbuf_append_char(&text, (char)s.data[i]);
        }
    }
    return base64_decode(&r->scratch, strbuf_bytes(&text)) == 0
        ? return_scratch(r, true, ret)
        : call_fail(r, "the text is not base64 (standard alphabet, with padding)");
}

/* ---- the host ---- */

static bool function_getenv(struct render *r, const struct call *c, struct value *ret)
{
    const char *name = (const char *)arena_copy(&r->arena, c->args[0].u.s).data;
    const char *value;

    decree_assert(c->n >= 1 && c->args[0].type == VALUE_STRING);
    if (name == NULL) {
        return call_fail_memory(r);
    }
    value = r->env->getenv != NULL ? r->env->getenv(r->env->data, name) : NULL;
    if (value != NULL && value[0] != 0) {
        *ret = value_string(bytes_str(value));
    } else {
        *ret = c->n > 1 ? c->args[1] : value_string(BYTES_LITERAL(""));
    }
    return true;
}

bool function_datetime(struct render *r, const struct call *c _unused_, struct value *ret)
{
    const struct template_env *env = r->env;
    int64_t now_ns = env->now_ns != NULL ? env->now_ns(env->data) : 0;
    struct gotime *t = arena_alloc(&r->arena, sizeof(*t));

    if (t == NULL) {
        return call_fail_memory(r);
    }
    *t = (struct gotime){.unix_s = now_ns / NS_PER_S, .nsec = (int32_t)(now_ns % NS_PER_S)};
    if (t->nsec < 0) { /* before 1970 */
        t->nsec += NS_PER_S;
        t->unix_s--;
    }
    decree_assert(t->nsec >= 0 && t->nsec < NS_PER_S);
    if (env->local_zone != NULL) {
        env->local_zone(env->data, t->unix_s, &t->offset_s, t->zone_name);
        t->zone_name[ZONE_NAME_MAX - 1] = 0;
    } else {
        memcpy(t->zone_name, "UTC", sizeof("UTC"));
    }
    *ret = (struct value){.type = VALUE_TIME, .u.time = t};
    return true;
}

static bool function_file_exists(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes path = arena_copy(&r->arena, c->args[0].u.s);

    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    if (path.data == NULL) {
        return call_fail_memory(r);
    }
    *ret = value_bool(
        r->env->file_exists != NULL && r->env->file_exists(r->env->data, (const char *)path.data));
    return true;
}

/* ---- the resolver ---- */

static size_t resolve(
    struct render *r, const char *name, bool is_srv, const struct template_record **ret)
{
    decree_assert(name == (const char *)r->scratch.data);
    return r->env->resolve != NULL ? r->env->resolve(r->env->data, name, is_srv, ret) : 0;
}

/* Yields the addresses with the variant's character: ':' for IPv6, '.' for IPv4, 0 for both. */
static bool function_lookup_ip(struct render *r, const struct call *c, struct value *ret)
{
    const struct template_record *records;
    size_t n, kept = 0;

    decree_assert(r->scratch.len == 0);
    strbuf_append_bytes(&r->scratch, c->args[0].u.s);
    n = resolve(r, strbuf_cstr(&r->scratch), false, &records);
    if (!return_list(r, VALUE_STRINGS, n, ret)) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (c->variant == 0 || strchr(records[i].target, c->variant) != NULL) {
            ret->u.list->items[kept++] = value_string(bytes_str(records[i].target));
        }
    }
    ret->u.list->len = kept;
    return true;
}

static bool srv_value(struct render *r, const struct template_record *record, struct value *ret)
{
    const struct value pairs[] = {value_string(BYTES_LITERAL("Target")),
        value_string(bytes_str(record->target)), value_string(BYTES_LITERAL("Port")),
        value_int(record->port), value_string(BYTES_LITERAL("Priority")),
        value_int(record->priority), value_string(BYTES_LITERAL("Weight")),
        value_int(record->weight)};

    decree_assert(ret->type == VALUE_NONE); /* an unused item of the list */
    return function_map(r, &(struct call){.args = pairs, .n = ARRAY_SIZE(pairs)}, ret);
}

/* _SERVICE._PROTOCOL.NAME, or NAME alone if both are empty, as in Go. */
static bool function_lookup_srv(struct render *r, const struct call *c, struct value *ret)
{
    const struct template_record *records;
    size_t n;

    decree_assert(c->n == 3 && r->scratch.len == 0);
    for (size_t i = 0; i < 3; i++) {
        if (c->args[i].u.s.len > 0) {
            strbuf_append_str(&r->scratch, i < 2 ? "_" : "");
            strbuf_append_bytes(&r->scratch, c->args[i].u.s);
            strbuf_append_str(&r->scratch, i < 2 ? "." : "");
        }
    }
    n = resolve(r, strbuf_cstr(&r->scratch), true, &records);
    if (!return_list(r, VALUE_ANYS, n, ret)) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (!srv_value(r, &records[i], &ret->u.list->items[i])) {
            return false;
        }
    }
    return true;
}

const struct function functions_confd[] = {
    {"base", "s", function_base, 0},
    {"dir", "s", function_dir, 0},
    {"split", "ss", function_split, 0},
    {"join", "Ls", function_join, 0},
    {"toUpper", "s", function_case, true},
    {"toLower", "s", function_case, false},
    {"contains", "ss", function_contains, 0},
    {"replace", "sssi", function_replace, 0},
    {"trimSuffix", "ss", function_trim_suffix, 0},
    {"parseBool", "s", function_parse_bool, 0},
    {"atoi", "s", function_atoi, 0},
    {"add", "ii", function_compute, '+'},
    {"sub", "ii", function_compute, '-'},
    {"mul", "ii", function_compute, '*'},
    {"div", "ii", function_divide, '/'},
    {"mod", "ii", function_divide, '%'},
    {"seq", "ii", function_seq, 0},
    {"map", "a.", function_map, 0},
    {"json", "s", function_json, VALUE_MAP},
    {"jsonArray", "s", function_json, VALUE_ANYS},
    {"base64Encode", "s", function_base64_encode, 0},
    {"base64Decode", "s", function_base64_decode, 0},
    {"reverse", "a", function_reverse, 0},
    {"sortByLength", "S", sort_by_length, 0},
    {"sortKVByLength", "P", sort_by_length, 0},
    {"getenv", "ss.", function_getenv, 0},
    {"datetime", "", function_datetime, 0},
    {"fileExists", "s", function_file_exists, 0},
    {"lookupIP", "s", function_lookup_ip, 0},
    {"lookupIPV4", "s", function_lookup_ip, '.'},
    {"lookupIPV6", "s", function_lookup_ip, ':'},
    {"lookupSRV", "sss", function_lookup_srv, 0},
    {0},
};
