/* `value` joins the keys of all layers with their shapes (shape.h).
 *
 * Each layer gives its leaves: its keys, and the shapes that have no key. They are sorted so that
 * the leaves below a name are neighbours. The value is then built from the top, with a span of
 * leaves for each layer.
 *
 * The keys win against the shapes. A list or a map whose keys are all deleted is absent, a number
 * that has become a word is a text, and a put into a list replaces an item or a field. */
#include <strings.h>

#include "function.h"
#include "gotext.h"
#include "shape.h"

enum { DEPTH_MAX = 2 * TREE_DEPTH_MAX, STEPS_PER_LEAF = 16 };

/* The form of a key in a layer. */
enum form { FORM_ABSENT, FORM_SCALAR, FORM_LIST, FORM_MAP, FORM_KEYS /* without a shape */ };

struct leaf {
    struct bytes path; /* the key, with a NUL for each slash between two names */
    struct bytes key, value;
    bool has_key;
};

struct span {
    struct leaf *at;
    size_t n;
};

struct join {
    struct render *r;
    const struct template_layers *all;
    struct span leaves[TEMPLATE_LAYERS_MAX]; /* owned */
    size_t layer;                            /* in work */
    struct bytes top;                        /* the asked key */
    struct arena paths;
    bool ok;
};

static void join_deinit(struct join *j)
{
    for (size_t i = 0; i < TEMPLATE_LAYERS_MAX; i++) {
        free(j->leaves[i].at);
    }
    arena_deinit(&j->paths);
}

static const struct tree *shapes_of(const struct join *j, size_t layer)
{
    static const struct tree none;

    return j->all->shapes != NULL ? j->all->shapes(j->r->env->data, layer) : &none;
}

/* Maps merge. Anything else ends the search: it is the value, or a map before it has replaced it.
 * Returns the number of layers that count. */
static size_t count_layers(const enum form *forms, size_t n, enum form *ret)
{
    *ret = FORM_ABSENT;
    for (size_t i = 0; i < n; i++) {
        if (forms[i] == FORM_SCALAR || forms[i] == FORM_LIST) {
            const bool counts = *ret == FORM_ABSENT || (*ret == FORM_KEYS && forms[i] == FORM_LIST);

            *ret = counts ? forms[i] : *ret;
            return i + counts;
        }
        *ret = forms[i] == FORM_ABSENT || *ret == FORM_MAP ? *ret : forms[i];
    }
    return n;
}

/* ---- the keys above the asked key ---- */

static bool note_key(void *found, struct bytes key _unused_, struct bytes value _unused_)
{
    *(bool *)found = true;
    return false;
}

static enum form form_above(const struct join *j, size_t layer, struct bytes key)
{
    const struct shape shape = shapes_find(shapes_of(j, layer), key);
    bool has_keys = false;
    struct bytes value;

    if (shape.kind == SHAPE_LIST) {
        j->all->walk(
            j->r->env->data, layer, bytes_make(key.data, key.len + 1), note_key, &has_keys);
    }
    if (shape_is_list(shape)) {
        return has_keys || shape_is_keyless(shape) ? FORM_LIST : FORM_ABSENT;
    }
    if (shape_is_map(shape)) {
        return FORM_MAP;
    }
    return shape.kind == SHAPE_NULL || j->all->get(j->r->env->data, layer, key, &value)
        ? FORM_SCALAR
        : FORM_ABSENT;
}

/* An item of a host's list gets no field from the shared list. */
static size_t count_visible_layers(struct join *j)
{
    size_t n = j->all->n;

    for (size_t end = 1; end < j->top.len && n > 1 && j->ok; end++) {
        enum form forms[TEMPLATE_LAYERS_MAX], unused;

        if (j->top.data[end] == '/') {
            for (size_t i = 0; i < n; i++) {
                forms[i] = form_above(j, i, bytes_make(j->top.data, end));
            }
            j->ok = render_steps_left(j->r, STEPS_PER_LEAF * n + end);
            n = count_layers(forms, n, &unused);
        }
    }
    return n;
}

/* ---- leaves ---- */

static void add_leaf(struct join *j, struct leaf leaf)
{
    const struct tree *shapes = shapes_of(j, j->layer);
    struct span *all = &j->leaves[j->layer];
    uint8_t *path = (uint8_t *)arena_copy(&j->paths, leaf.key).data;

    for (size_t end = j->top.len; end <= leaf.key.len && j->ok; end++) {
        size_t n_slashes;

        if (end < leaf.key.len && leaf.key.data[end] != '/') {
            continue;
        }
        path[end] = '\0';
        n_slashes = shapes_find(shapes, bytes_make(leaf.key.data, end)).n_slashes;
        for (size_t at = end; n_slashes > 0 && at-- > j->top.len + 1;) {
            n_slashes -= leaf.key.data[at] == '/';
            path[at] = leaf.key.data[at];
        }
        j->ok = render_steps_left(j->r, STEPS_PER_LEAF);
    }
    leaf.path = bytes_make(path, leaf.key.len);
    LIST_ADD(all->at, all->n) = leaf;
}

static bool add_key(void *arg, struct bytes key, struct bytes value)
{
    struct join *j = arg;

    add_leaf(j, (struct leaf){.key = key, .value = value, .has_key = true});
    return j->ok;
}

static int by_path(const void *a, const void *b)
{
    const struct leaf *x = a, *y = b;
    int order = bytes_cmp(x->path, y->path);

    return order != 0 ? order : y->has_key - x->has_key;
}

static void read_layer(struct join *j, struct bytes below)
{
    const struct tree *shapes = shapes_of(j, j->layer);
    struct span *all = &j->leaves[j->layer];
    struct bytes value;

    if (j->all->get(j->r->env->data, j->layer, j->top, &value)) {
        (void)add_key(j, j->top, value);
    } else if (shape_is_keyless(shapes_find(shapes, j->top))) {
        add_leaf(j, (struct leaf){.key = j->top});
    }
    j->all->walk(j->r->env->data, j->layer, below, add_key, j);
    for (size_t i = tree_seek(shapes, below);
        j->ok && i < shapes->n && bytes_starts_with(shapes->entries[i].key, below); i++) {
        if (shape_is_keyless(shape_of(&shapes->entries[i]))) {
            add_leaf(j, (struct leaf){.key = shapes->entries[i].key});
        }
    }
    if (all->n > 1) {
        qsort(all->at, all->n, sizeof(*all->at), by_path);
    }
}

/* ---- the value ---- */

/* len: of the common key of the span's leaves. */
static enum form form_of(const struct join *j, size_t layer, struct span s, size_t len)
{
    struct shape shape;
    size_t first_key = 0;
    bool has_children;

    if (s.n == 0) {
        return FORM_ABSENT;
    }
    shape = shapes_find(shapes_of(j, layer), bytes_make(s.at->key.data, len));
    has_children = s.at[s.n - 1].key.len > len;
    while (first_key < s.n && !s.at[first_key].has_key) {
        first_key++;
    }
    if (first_key == s.n && (shape.kind == SHAPE_LIST || shape.kind == SHAPE_MAP)) {
        return FORM_ABSENT;
    }
    if (s.at->has_key && s.at->key.len == len && (s.at->value.len > 0 || !has_children)) {
        return FORM_SCALAR;
    }
    return shape_is_list(shape) ? FORM_LIST
        : shape_is_map(shape)   ? FORM_MAP
        : has_children          ? FORM_KEYS
                                : FORM_SCALAR;
}

static bool make_scalar(
    struct render *r, const struct leaf *leaf, struct shape shape, struct value *ret)
{
    struct value copy;
    bool is_too_large;
    int64_t whole;

    if (!leaf->has_key || (shape.kind == SHAPE_BLANK && leaf->value.len == 0)) {
        *ret = (struct value){.type = VALUE_NIL};
    } else if (shape.kind == SHAPE_TEXT || shape.kind != shape_of_word(leaf->value)) {
        *ret = value_string(leaf->value);
    } else if (shape.kind == SHAPE_BOOL) {
        *ret = value_bool(shape_is_true(leaf->value));
    } else if (num_parse_int(leaf->value, &whole, &is_too_large) && !bytes_is(leaf->value, "-0")) {
        *ret = value_int(whole);
    } else if (return_copy(r, leaf->value, &copy)) {
        *ret = value_float(strtod((const char *)copy.u.s.data, NULL));
        ret->u.written = (const char *)copy.u.s.data;
        ret->is_of_yaml = true;
    } else {
        return false;
    }
    return true;
}

/* A put makes only texts, and `echo` adds a line break. */
static bool is_false_word(const struct value *v)
{
    static const char *const words[] = {"false", "no", "off", "0"};
    struct bytes text = v->type == VALUE_STRING ? v->u.s : (struct bytes){0};

    while (text.len > 0 && (text.data[text.len - 1] == '\n' || text.data[text.len - 1] == '\r')) {
        text.len--;
    }
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (text.len == strlen(words[i]) &&
            strncasecmp((const char *)text.data, words[i], text.len) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_bool_from_layer(const struct join *j, size_t layer, struct bytes key)
{
    for (size_t i = layer; i < j->all->n; i++) {
        if (shapes_find(shapes_of(j, i), key).kind == SHAPE_BOOL) {
            return true;
        }
    }
    return false;
}

static bool make_leaf(struct join *j, size_t layer, const struct leaf *leaf, struct value *ret)
{
    const struct tree_entry *shape = tree_find(shapes_of(j, layer), leaf->key);
    const char *place = leaf->has_key ? shape_template_place(shape, leaf->value) : NULL;

    if (place != NULL) {
        return reference_render(j->r, place, (struct value_pair){leaf->key, leaf->value}, ret);
    }
    if (!make_scalar(j->r, leaf, shape_of(shape), ret)) {
        return false;
    }
    ret->is_false_word = is_false_word(ret) && is_bool_from_layer(j, layer, leaf->key);
    return true;
}

static struct bytes name_in(const struct leaf *leaf, size_t len)
{
    struct bytes rest = bytes_skip(leaf->path, len + 1);

    return bytes_make(leaf->key.data + len + 1, bytes_cut(&rest, '\0').len);
}

/* Takes the leaves of the first name from each span. Returns false if there are none. */
static bool take_child(
    struct span *spans, size_t n, size_t len, struct span *ret, struct bytes *ret_name)
{
    bool has_name = false;

    for (struct span *s = spans; s < spans + n; s++) {
        while (s->n > 0 && s->at->key.len == len) {
            *s = (struct span){s->at + 1, s->n - 1};
        }
        if (s->n > 0 && (!has_name || bytes_cmp(name_in(s->at, len), *ret_name) < 0)) {
            *ret_name = name_in(s->at, len);
            has_name = true;
        }
    }
    for (size_t i = 0; i < n; i++) {
        struct span *s = &spans[i];

        ret[i] = (struct span){s->at, 0};
        while (s->n > 0 && bytes_eq(name_in(s->at, len), *ret_name)) {
            *s = (struct span){s->at + 1, s->n - 1};
            ret[i].n++;
        }
    }
    return has_name;
}

static int by_order(const void *a, const void *b)
{
    const struct value_map_entry *x = a, *y = b;

    return (x->order > y->order) - (x->order < y->order);
}

/* If all names are numbers, 9 comes before 10. */
static void order_by_number(struct value_map *m)
{
    m->is_by_number = true;
    for (size_t i = 0; i < m->len && m->is_by_number; i++) {
        m->is_by_number = shape_is_index(m->entries[i].key, &m->entries[i].order);
    }
    if (m->is_by_number) {
        qsort(m->entries, m->len, sizeof(*m->entries), by_order);
    }
}

static bool turn_into_list(struct render *r, struct value *v)
{
    const struct value_map *m = v->u.map;

    if (!return_list(r, VALUE_ANYS, m->len, v)) {
        return false;
    }
    for (size_t i = 0; i < m->len; i++) {
        v->u.list->items[i] = m->entries[i].value;
    }
    return true;
}

struct place {
    struct span spans[TEMPLATE_LAYERS_MAX];
    size_t n;   /* of the visible layers */
    size_t len; /* of the key */
    unsigned depth;
    bool keeps_names; /* a list stays a map of its positions */
};

static bool build(struct join *j, struct place *p, struct value *ret);

static bool build_children(struct join *j, struct place *p, struct value *ret)
{
    struct place child = {.depth = p->depth + 1};
    struct bytes name = {0};
    bool ok = p->depth < DEPTH_MAX ? return_map(j->r, VALUE_NONE, ret)
                                   : call_fail(j->r, "the keys nest more than %d deep", DEPTH_MAX);

    while (ok && take_child(p->spans, p->n, p->len, child.spans, &name)) {
        struct value v;

        child.n = p->n;
        child.len = p->len + 1 + name.len;
        ret->u.map->key = bytes_make(name.data - p->len - 1, p->len);
        ok = build(j, &child, &v) && (v.type == VALUE_NONE || map_put(j->r, ret->u.map, name, v));
    }
    return ok;
}

/* Yields VALUE_NONE if no layer has the key. */
static bool build(struct join *j, struct place *p, struct value *ret)
{
    enum form forms[TEMPLATE_LAYERS_MAX], form;
    bool ok = true;

    for (size_t i = 0; i < p->n; i++) {
        forms[i] = form_of(j, i, p->spans[i], p->len);
        p->spans[i].n = forms[i] != FORM_ABSENT ? p->spans[i].n : 0;
    }
    p->n = count_layers(forms, p->n, &form);
    *ret = value_none();
    if (form == FORM_SCALAR) {
        ok = make_leaf(j, p->n - 1, p->spans[p->n - 1].at, ret);
    } else if (form != FORM_ABSENT && (ok = build_children(j, p, ret))) {
        order_by_number(ret->u.map);
        ret->u.map->is_list = form == FORM_LIST && ret->u.map->is_by_number;
        ok = !ret->u.map->is_list || p->keeps_names || turn_into_list(j->r, ret);
    }
    /* A template may compute a float, which has no written digits. */
    ret->is_of_yaml = ret->is_of_yaml || ret->type != VALUE_FLOAT;
    return ok;
}

/* ---- keys within the result of a template ---- */

/* The length of the outermost key above the asked key with a template in any layer; or 0. */
static size_t find_template_above(const struct join *j)
{
    for (size_t end = strlen(j->all->prefix) + 1; end < j->top.len; end++) {
        for (size_t i = 0; j->top.data[end] == '/' && i < j->all->n; i++) {
            if (shapes_find(shapes_of(j, i), bytes_make(j->top.data, end)).kind == SHAPE_TEMPLATE) {
                return end;
            }
        }
    }
    return 0;
}

static struct value child_of(const struct value *v, struct bytes name)
{
    const struct value *found = v->type == VALUE_MAP ? value_map_get(v->u.map, name) : NULL;
    size_t position;

    if (value_kind(v) == KIND_LIST && shape_is_index(name, &position) &&
        position < v->u.list->len) {
        return v->u.list->items[position];
    }
    return found != NULL ? *found : value_none();
}

static bool read_within_template(const struct join *j, struct value *ret)
{
    const size_t len = find_template_above(j);

    if (len == 0) {
        return true;
    }
    if (!value_read(j->r, bytes_skip(bytes_make(j->top.data, len), strlen(j->all->prefix)), ret)) {
        return false;
    }
    for (struct bytes rest = bytes_skip(j->top, len + 1); rest.len > 0;) {
        *ret = child_of(ret, bytes_cut(&rest, '/'));
    }
    return true;
}

/* ---- reading ---- */

static bool read_value(struct render *r, struct bytes key, bool keeps_names, struct value *ret)
{
    const struct template_layers *all = &r->env->layers;
    _cleanup_(join_deinit) struct join j = {.r = r, .all = all, .ok = true};
    _cleanup_strbuf_ struct strbuf below = {0};
    struct place top = {.keeps_names = keeps_names};

    decree_assert(all->n <= TEMPLATE_LAYERS_MAX);
    *ret = value_none();
    if (all->n == 0 || !bytes_starts_with(key, BYTES_LITERAL("/"))) {
        return true;
    }
    strbuf_append_str(&below, all->prefix);
    strbuf_append_bytes(&below, key);
    /* The last slash may be a name, as the location / of nginx is. */
    if (key.len == 1 || (key.data[key.len - 1] == '/' && key.data[key.len - 2] != '/')) {
        below.len--;
    }
    strbuf_append_char(&below, '/');
    j.top = bytes_make(below.data, below.len - 1);
    top.len = j.top.len;
    top.n = count_visible_layers(&j);
    for (; j.layer < top.n && j.ok; j.layer++) {
        read_layer(&j, strbuf_bytes(&below));
        top.spans[j.layer] = j.leaves[j.layer];
    }
    if (!j.ok || !build(&j, &top, ret)) {
        return false;
    }
    return ret->type != VALUE_NONE || read_within_template(&j, ret);
}

bool value_read(struct render *r, struct bytes key, struct value *ret)
{
    return read_value(r, key, false, ret);
}

/* value KEY [DEFAULT]. The default also stands for null. */
bool function_value(struct render *r, const struct call *c, struct value *ret)
{
    if (c->n > 2) {
        return call_fail(r, "expected a key and at most one default");
    }
    if (!reference_check_key(r, c->args[0].u.s) || !value_read(r, c->args[0].u.s, ret)) {
        return false;
    }
    observe_key(r, c->args[0].u.s);
    if (c->n == 2 && value_is_nil(ret)) {
        *ret = c->args[1];
        return true;
    }
    if (c->n == 2 && c->args[1].type == VALUE_BOOL) {
        ret->is_false_word = is_false_word(ret);
    }
    return ret->type != VALUE_NONE || return_missing_key(r, c->args[0].u.s, ret);
}

/* ---- the members of a set ---- */

static bool name_member(
    struct render *r, const struct value_map *all, size_t i, const char *field, struct value *ret)
{
    const struct value_map_entry *e = &all->entries[i];
    const struct value *name = &e->value;

    if (field != NULL) {
        name = e->value.type == VALUE_MAP ? value_map_get(e->value.u.map, bytes_str(field)) : NULL;
    } else if (!all->is_list) {
        *ret = value_string(e->key);
        return true;
    }
    *ret = name != NULL ? *name : value_none();
    if (!value_make_text(r, ret)) {
        return false;
    }
    if (ret->type == VALUE_STRING) {
        return true;
    }
    return field != NULL
        ? call_fail(r, "the entry %.*s has no text in its field '%s'", TEXT_ARG(e->key), field)
        : call_fail(r, "it is a list; say which field names the files: name = FIELD");
}

/* A template yields a list as a list, and a set needs the positions as names. */
static bool name_positions(struct render *r, struct value *v)
{
    const struct value_list *list = v->u.list;
    struct value_map_entry *entries = arena_calloc(&r->arena, list->len + 1, sizeof(*entries));

    if (entries == NULL || !return_map(r, VALUE_NONE, v)) {
        return call_fail_memory(r);
    }
    for (size_t i = 0; i < list->len; i++) {
        _cleanup_free_ char *digits = xasprintf("%zu", i);
        struct value name;

        if (!return_copy(r, bytes_str(digits), &name)) {
            return false;
        }
        entries[i] = (struct value_map_entry){name.u.s, list->items[i], i};
    }
    *v->u.map = (struct value_map){
        .entries = entries, .len = list->len, .is_by_number = true, .is_list = true};
    return true;
}

bool value_switches_on(const struct value *v)
{
    if (v->type == VALUE_STRING && shape_of_word(v->u.s) == SHAPE_BOOL) {
        return shape_is_true(v->u.s);
    }
    return value_truth(v) && !is_false_word(v);
}

static bool passes_filter(
    struct render *r, const struct template_filter *filter, const struct value *entry)
{
    const struct value *found;
    struct value field;
    bool is_equal;

    if (filter->field == NULL) {
        return true;
    }
    found = entry->type == VALUE_MAP ? value_map_get(entry->u.map, bytes_str(filter->field)) : NULL;
    field = found != NULL ? *found : value_none();
    if (filter->word == NULL) {
        return value_switches_on(&field);
    }
    if (field.type == VALUE_BOOL && shape_of_word(bytes_str(filter->word)) == SHAPE_BOOL) {
        is_equal = value_truth(&field) == shape_is_true(bytes_str(filter->word));
    } else {
        is_equal = value_make_text(r, &field) && field.type == VALUE_STRING &&
            bytes_is(field.u.s, filter->word);
    }
    return is_equal != filter->is_negated;
}

bool value_members(struct render *r, const struct template_set *set)
{
    struct value all, name;
    bool ok = read_value(r, bytes_str(set->key), true, &all);

    if (ok && value_kind(&all) == KIND_LIST) {
        ok = name_positions(r, &all);
    }
    if (ok && all.type != VALUE_MAP &&
        set->name_field != NULL) { /* a typo would remove all files */
        render_note_missing_key(r, bytes_str(set->key));
        return call_fail(
            r, "%s is not a list or map; correct its name, or write [] for none", set->key);
    }
    for (size_t i = 0; ok && all.type == VALUE_MAP && i < all.u.map->len; i++) {
        const struct value_map_entry *e = &all.u.map->entries[i];

        if (!value_is_nil(&e->value) && passes_filter(r, &set->filter, &e->value) &&
            (ok = name_member(r, all.u.map, i, set->name_field, &name))) {
            set->add(set->data, name.u.s, e->key);
        }
    }
    return ok;
}
