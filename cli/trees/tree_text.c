/* Keys are split at their slashes into nested maps. A name cannot have both a value and a map, so
 * below such a key the slash stays in the name:
 *
 *     db: main
 *     db/port: 5432
 *
 * jansson reads JSON, since libyaml refuses long names and surrogate pairs. */
#include "tree_text.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <yaml.h>

#include "base64.h"
#include "diagnostic.h"
#include "saved_text.h"
#include "shape.h"
#include "table.h"
#include "tree_yaml.h"

#define DIGITS "0123456789"

/* Each key repeats the names above it, so a small text can make a huge tree. */
enum { TREE_BYTES_MIN = 64 << 20, TREE_BYTES_PER_BYTE = 64 };

/* ---- nesting ---- */

/* The entries of a map. Their keys have the first `shared` bytes in common. */
struct map {
    const struct tree *tree;
    size_t next, end, shared;
    int depth;
    const struct tree *shapes; /* or NULL */
};

struct item {
    struct bytes name;
    const struct tree_entry *entry; /* with the value, or the first entry of the map */
    bool is_map;
    struct map map;
};

/* Whether the name that begins at m->shared goes on behind the slash at key[at]. */
static bool is_within_name(const struct map *m, struct bytes key, size_t at)
{
    size_t n_slashes = 0;

    for (size_t end = m->shared; m->shapes != NULL && end <= key.len; end++) {
        if (end == key.len || key.data[end] == '/') {
            if (end > at &&
                shapes_find(m->shapes, bytes_make(key.data, end)).n_slashes == n_slashes) {
                return true;
            }
            n_slashes++;
        }
    }
    return false;
}

static bool map_next(struct map *m, struct item *ret)
{
    const struct tree_entry *all = m->tree->entries;
    size_t first = m->next, at = m->shared;
    bool may_nest = m->depth < TREE_DEPTH_MAX / 2;
    struct bytes key;

    if (first == m->end) {
        return false;
    }
    key = all[m->next++].key;
    while (at < key.len &&
        !(may_nest && key.data[at] == '/' && !is_within_name(m, key, at) &&
            tree_find(m->tree, bytes_make(key.data, at)) == NULL)) {
        at++;
    }
    while (at < key.len && m->next < m->end &&
        bytes_starts_with(all[m->next].key, bytes_make(key.data, at + 1))) {
        m->next++;
    }
    *ret = (struct item){.name = bytes_make(key.data + m->shared, at - m->shared),
        .entry = &all[first],
        .is_map = at < key.len,
        .map = {m->tree, first, m->next, at + 1, m->depth + 1, m->shapes}};
    return true;
}

/* Is it UTF-8 without a zero byte? */
static bool is_text(struct bytes b)
{
    json_auto_t *checked = json_stringn((const char *)b.data, b.len);

    return checked != NULL && memchr(b.data, 0, b.len) == NULL;
}

/* ---- writing YAML ---- */

/* Quotes keep other programs from reading "no" as false, or "1.10" as 1.1. libyaml adds quotes
 * where the syntax needs them. */
static yaml_scalar_style_t style_of(const char *text, bool quotes_numbers)
{
    const char *meaning = tree_yaml_meaning(text);
    size_t digits = strspn(text, DIGITS);
    bool is_number = !quotes_numbers && digits > 0 && digits < 16 && text[digits] == '\0' &&
        (text[0] != '0' || digits == 1);
    bool is_word = (isalpha((unsigned char)text[0]) != 0 ||
                       (text[0] == '/' && text[1] != '/' && text[1] != '*')) &&
        meaning != NULL && strcmp(meaning, text) == 0;

    if (strchr(text, '\n') != NULL) {
        return YAML_LITERAL_SCALAR_STYLE;
    }
    return is_number || is_word ? YAML_PLAIN_SCALAR_STYLE : YAML_DOUBLE_QUOTED_SCALAR_STYLE;
}

/* With valid text, libyaml fails only for lack of memory. */
static int must(int result)
{
    if (result == 0) {
        decree_fatal("out of memory");
    }
    return result;
}

static int add_scalar(yaml_document_t *doc, struct bytes b, bool quotes_numbers)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const char *tag = is_text(b) ? NULL : TREE_YAML_BINARY;
    yaml_scalar_style_t style;

    if (tag != NULL) {
        base64_encode(&text, b);
    } else {
        strbuf_append_bytes(&text, b);
    }
    style = style_of(strbuf_cstr(&text), quotes_numbers);
    return must(
        yaml_document_add_scalar(doc, (const yaml_char_t *)tag, text.data, (int)text.len, style));
}

static int add_word(yaml_document_t *doc, struct bytes word)
{
    return must(yaml_document_add_scalar(doc, NULL,
        (const yaml_char_t *)(word.len > 0 ? (const char *)word.data : ""), (int)word.len,
        YAML_PLAIN_SCALAR_STYLE));
}

static int add_map(yaml_document_t *doc, struct map m);
static int add_item(yaml_document_t *doc, const struct item *i);

/* A missing item becomes null, so all keys keep their numbers. Returns 0 for other names. */
static int add_list(yaml_document_t *doc, struct map m)
{
    enum { GAPS_MAX = 1000 };
    _cleanup_free_ int *items = NULL;
    struct map names = m;
    size_t n = 0, position;
    int node;

    for (struct item i; map_next(&names, &i);) {
        if (!shape_is_index(i.name, &position) || position >= m.end - m.next + GAPS_MAX) {
            return 0;
        }
        n = MAX(n, position + 1);
    }
    node = must(yaml_document_add_sequence(doc, NULL, YAML_BLOCK_SEQUENCE_STYLE));
    items = xcalloc(n + 1, sizeof(*items));
    for (struct item i; map_next(&m, &i) && shape_is_index(i.name, &position);) {
        items[position] = add_item(doc, &i);
    }
    for (size_t i = 0; i < n; i++) {
        must(yaml_document_append_sequence_item(
            doc, node, items[i] != 0 ? items[i] : add_word(doc, BYTES_LITERAL("null"))));
    }
    return node;
}

static int add_item(yaml_document_t *doc, const struct item *i)
{
    const struct shape shape =
        shapes_find(i->map.shapes, bytes_make(i->entry->key.data, i->map.shared - 1));
    const struct bytes value = i->entry->value;
    int node;

    if (i->is_map) {
        node = shape_is_list(shape) ? add_list(doc, i->map) : 0;
        return node != 0 ? node : add_map(doc, i->map);
    }
    if (shape.kind == SHAPE_TEMPLATE && !i->entry->is_skipped) {
        return must(yaml_document_add_scalar(doc, (const yaml_char_t *)TREE_YAML_TEMPLATE,
            value.data, (int)value.len, YAML_SINGLE_QUOTED_SCALAR_STYLE));
    }
    if (i->entry->is_skipped && i->map.shapes != NULL) {
        return shape.kind == SHAPE_NULL ? add_word(doc, BYTES_LITERAL("null"))
            : shape_is_list(shape)
            ? must(yaml_document_add_sequence(doc, NULL, YAML_FLOW_SEQUENCE_STYLE))
            : must(yaml_document_add_mapping(doc, NULL, YAML_FLOW_MAPPING_STYLE));
    }
    return shape.kind != SHAPE_TEXT &&
            shape.kind == (value.len > 0 ? shape_of_word(value) : SHAPE_BLANK)
        ? add_word(doc, value)
        : add_scalar(doc, value, i->map.shapes != NULL);
}

static int add_map(yaml_document_t *doc, struct map m)
{
    int node = must(yaml_document_add_mapping(doc, NULL, YAML_BLOCK_MAPPING_STYLE));

    for (struct item i; map_next(&m, &i);) {
        int name = add_scalar(doc, i.name, false);

        must(yaml_document_append_mapping_pair(doc, node, name, add_item(doc, &i)));
    }
    return node;
}

static int on_output(void *data, unsigned char *bytes, size_t size)
{
    strbuf_append(data, bytes, size);
    return 1;
}

static void write_yaml(const struct tree *t, const struct tree *shapes, struct strbuf *out)
{
    yaml_emitter_t emitter;
    yaml_document_t doc;

    must(yaml_document_initialize(&doc, NULL, NULL, NULL, 1, 1));
    (void)add_map(&doc, (struct map){.tree = t, .end = t->n, .shapes = shapes});
    must(yaml_emitter_initialize(&emitter));
    yaml_emitter_set_output(&emitter, on_output, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    must(yaml_emitter_dump(&emitter, &doc)); /* frees doc */
    must(yaml_emitter_flush(&emitter));
    yaml_emitter_delete(&emitter);
}

void tree_text_yaml(const struct tree *t, struct strbuf *out)
{
    write_yaml(t, NULL, out);
}

static bool has_entries_below(const struct tree *t, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf prefix = {0};
    size_t i;

    strbuf_append_bytes(&prefix, key);
    strbuf_append_char(&prefix, '/');
    i = tree_seek(t, strbuf_bytes(&prefix));
    return i < t->n && bytes_starts_with(t->entries[i].key, strbuf_bytes(&prefix));
}

/* Nulls, and empty lists and maps, join the values as skipped entries. */
void tree_text_yaml_shaped(const struct tree *t, const struct tree *shapes, struct strbuf *out)
{
    _cleanup_tree_ struct tree all = {0};

    for (const struct tree_entry *e = shapes->entries; e < shapes->entries + shapes->n; e++) {
        if (shape_is_keyless(shape_of(e)) && !has_entries_below(t, e->key) &&
            !has_entries_below(shapes, e->key)) {
            tree_add(&all, (struct tree_entry){.key = e->key, .is_skipped = true});
        }
    }
    for (size_t i = 0; i < t->n; i++) {
        tree_add(&all, t->entries[i]);
    }
    (void)tree_sort(&all);
    write_yaml(&all, shapes, out);
}

/* ---- writing JSON ---- */

static json_t *object_of(struct map m)
{
    json_t *object = json_object();

    for (struct item i; map_next(&m, &i);) {
        json_object_setn_new(object, (const char *)i.name.data, i.name.len,
            i.is_map ? object_of(i.map) : json_string((const char *)i.entry->value.data));
    }
    return object;
}

int tree_text_json(const struct tree *t, struct strbuf *out, struct err *reterr)
{
    json_auto_t *object = NULL;
    _cleanup_free_ char *text = NULL;

    for (size_t i = 0; i < t->n; i++) {
        if (!is_text(t->entries[i].key) || !is_text(t->entries[i].value)) {
            return text_refuse_key(reterr, t->entries[i].key,
                "JSON cannot hold a binary key or value; use --format yaml");
        }
    }
    object = object_of((struct map){.tree = t, .end = t->n});
    text = json_dumps(object, JSON_INDENT(2));
    must(text != NULL);
    strbuf_printf(out, "%s\n", text);
    return 0;
}

/* ---- reading ---- */

/* The place behind a comment at text[i], or i. Without a blank, it may be a path in YAML. */
static size_t skip_comment(struct bytes text, size_t i)
{
    if (bytes_starts_with(bytes_skip(text, i), BYTES_LITERAL("// "))) {
        return bytes_find(text, BYTES_LITERAL("\n"), i);
    }
    return bytes_starts_with(bytes_skip(text, i), BYTES_LITERAL("/* "))
        ? bytes_find(text, BYTES_LITERAL("*/"), i) + 2
        : i;
}

/* Puts quotes around the numbers in JSON, so that 1.10 keeps its digits. Drops comments. With
 * `marks`, a number becomes [0,"1.10"], which nothing else can become. Returns the number of commas
 * and brackets, which bounds the memory of jansson. */
static size_t quote_numbers(struct bytes text, bool marks, struct strbuf *out)
{
    size_t n_signs = 0;
    bool in_string = false, in_number = false, is_escaped = false;

    for (size_t i = 0; i < text.len; i++) {
        char c = (char)text.data[i];
        bool is_number =
            !in_string && c != '\0' && strchr(in_number ? DIGITS "-+.eE" : DIGITS "-", c) != NULL;
        size_t end = c == '/' && !in_string ? skip_comment(text, i) : i;

        if (end > i) {
            c = ' ';
            i = end - 1;
        }
        if (is_number != in_number) {
            strbuf_append_str(out, !marks ? "\"" : is_number ? "[0,\"" : "\"]");
        }
        n_signs += !in_string && (c == ',' || c == '[' || c == '{');
        strbuf_append_char(out, c);
        in_number = is_number;
        in_string = in_string != (c == '"' && !is_escaped);
        is_escaped = c == '\\' && !is_escaped;
    }
    return n_signs;
}

struct json_walk {
    struct tree *t;
    const struct tree_shaping *shaping; /* or NULL */
    size_t bytes_max;
    struct strbuf key; /* a slash before each name */
    bool is_absolute;
};

static void add_json(struct json_walk *w, json_t *node, size_t n_slashes);

static enum shape_kind add_json_value(struct json_walk *w, const json_t *node, enum shape_kind kind)
{
    struct bytes value = json_is_string(node)
        ? bytes_make(json_string_value(node), json_string_length(node))
        : bytes_str(json_is_true(node) ? "true" : "false");

    tree_add(w->t,
        (struct tree_entry){.key = bytes_skip(strbuf_bytes(&w->key), 1),
            .value = value,
            .is_absolute = w->is_absolute});
    return kind == SHAPE_TEXT ? kind : shape_of_word(value);
}

static enum shape_kind add_json_members(struct json_walk *w, json_t *node)
{
    size_t key_len = w->key.len, n_before = w->t->n, i;
    const char *name;
    json_t *child;

    json_array_foreach(node, i, child)
    {
        strbuf_printf(&w->key, "/%zu", i);
        add_json(w, child, 0);
        w->key.len = key_len;
    }
    json_object_foreach(node, name, child)
    {
        size_t n_slashes = 0;

        for (const char *c = name; key_len > 0 && *c != '\0'; c++) {
            n_slashes += *c == '/';
        }
        w->is_absolute = key_len == 0 ? name[0] == '/' : w->is_absolute;
        strbuf_printf(&w->key, "/%s", name);
        add_json(w, child, n_slashes);
        w->key.len = key_len;
    }
    return json_is_null(node) ? SHAPE_NULL
        : json_is_array(node) ? (w->t->n > n_before ? SHAPE_LIST : SHAPE_BARE_LIST)
                              : (w->t->n > n_before ? SHAPE_MAP : SHAPE_BARE_MAP);
}

/* jansson has limited the depth. Stops beyond a limit. */
static void add_json(struct json_walk *w, json_t *node, size_t n_slashes)
{
    enum shape_kind kind;

    if (w->t->memory.used > w->bytes_max ||
        (w->shaping != NULL && tree_shaping_is_full(w->shaping, w->t))) {
        return;
    }
    kind = json_is_integer(json_array_get(node, 0))
        ? add_json_value(w, json_array_get(node, 1), SHAPE_NUMBER)
        : json_is_string(node)  ? add_json_value(w, node, SHAPE_TEXT)
        : json_is_boolean(node) ? add_json_value(w, node, SHAPE_BOOL)
                                : add_json_members(w, node);
    if (w->shaping != NULL && w->key.len > 0) {
        shapes_add(w->shaping->shapes,
            (struct tree_entry){
                .key = bytes_skip(strbuf_bytes(&w->key), 1), .is_absolute = w->is_absolute},
            (struct shape){kind, n_slashes});
    }
}

/* Leaves the errors to the reader of YAML: jansson's messages quote the text. */
static bool read_json(struct json_walk w, struct bytes text, bool marks)
{
    _cleanup_strbuf_ struct strbuf decoded = {0}, quoted = {0};
    json_auto_t *root = NULL;
    size_t n_signs;

    if (saved_text_decode(text, "", &decoded, NULL) < 0) {
        return false;
    }
    n_signs = quote_numbers(strbuf_bytes(&decoded), marks, &quoted);
    free(strbuf_take_cstr(&decoded));
    if (w.shaping == NULL || n_signs <= TREE_NODES_PER_VALUE * (w.shaping->n_max + 1)) {
        root = json_loadb(
            strbuf_cstr(&quoted), quoted.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    }
    if (root == NULL || json_is_integer(json_array_get(root, 0))) {
        return false;
    }
    add_json(&w, root, 0);
    strbuf_deinit(&w.key);
    return true;
}

static int refuse_entry(
    const struct tree_entry *e, const char *name, const char *why, struct err *reterr)
{
    (void)text_refuse_key(reterr, e->key, why);
    err_locate(reterr, AT_LINE(name, e->line));
    return -EINVAL;
}

static int sort_unique(struct tree *t, const char *name, struct err *reterr)
{
    struct bytes twice = tree_sort(t);

    return twice.data == NULL
        ? 0
        : refuse_entry(tree_find(t, twice), name, "the key appears twice; keep only one of both", reterr);
}

int tree_text_read(struct tree *ret, struct bytes text, const char *name, struct err *reterr)
{
    size_t bytes_max =
        (size_t)MIN(TREE_BYTES_MIN + (uint64_t)text.len * TREE_BYTES_PER_BYTE, (uint64_t)SIZE_MAX);
    int r = read_json((struct json_walk){.t = ret, .bytes_max = bytes_max}, text, false)
        ? 0
        : tree_yaml_read(ret, text, name, TREE_YAML_EXACT, reterr);

    if (r == 0 && ret->memory.used > bytes_max) {
        return err_set(reterr, -EINVAL, "%s: too many keys repeat a long name; shorten it", name);
    }
    return r != 0 ? r : sort_unique(ret, name, reterr);
}

int tree_text_read_shaped(struct tree *ret, struct bytes text, const char *name,
    const struct tree_shaping *shaping, struct err *reterr)
{
    const struct json_walk w = {.t = ret, .shaping = shaping, .bytes_max = SIZE_MAX};
    /* A number in the place of a name can only be quoted. */
    int r = read_json(w, text, true) || read_json(w, text, false)
        ? 0
        : tree_yaml_read_shaped(ret, text, name, shaping, reterr);

    return r != 0                            ? r
        : tree_shaping_is_full(shaping, ret) ? -E2BIG
                                             : sort_unique(ret, name, reterr);
}

int tree_text_place(struct tree *t, const char *prefix, const char *name, struct err *reterr)
{
    /* An export has such names only beside a value with the empty name, and means both slashes. */
    if (prefix[0] == '\0' || tree_find(t, BYTES_LITERAL("")) != NULL) {
        return 0;
    }
    for (size_t i = 0; i < t->n; i++) {
        struct tree_entry *e = &t->entries[i];

        if (e->is_absolute && strcmp(prefix, "/") != 0) {
            return refuse_entry(e, name,
                "this may be a full key, or a key below the prefix; remove its first slash, or use "
                "the prefix /",
                reterr);
        }
        e->key = bytes_skip(e->key, e->is_absolute);
    }
    return sort_unique(t, name, reterr);
}
