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
#include "saved_text.h"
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
};

struct item {
    struct bytes name;
    const struct tree_entry *entry; /* with the value, or the first entry of the map */
    bool is_map;
    struct map map;
};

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
        !(may_nest && key.data[at] == '/' &&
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
        .map = {m->tree, first, m->next, at + 1, m->depth + 1}};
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
static yaml_scalar_style_t style_of(const char *text)
{
    const char *meaning = tree_yaml_meaning(text);
    size_t digits = strspn(text, DIGITS);
    bool is_number =
        digits > 0 && digits < 16 && text[digits] == '\0' && (text[0] != '0' || digits == 1);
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

static int add_scalar(yaml_document_t *doc, struct bytes b)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const char *tag = is_text(b) ? NULL : TREE_YAML_BINARY;
    yaml_scalar_style_t style;

    if (tag != NULL) {
        base64_encode(&text, b);
    } else {
        strbuf_append_bytes(&text, b);
    }
    style = style_of(strbuf_cstr(&text));
    return must(
        yaml_document_add_scalar(doc, (const yaml_char_t *)tag, text.data, (int)text.len, style));
}

static int add_map(yaml_document_t *doc, struct map m)
{
    int node = must(yaml_document_add_mapping(doc, NULL, YAML_BLOCK_MAPPING_STYLE));

    for (struct item i; map_next(&m, &i);) {
        int name = add_scalar(doc, i.name);
        int value = i.is_map ? add_map(doc, i.map) : add_scalar(doc, i.entry->value);

        must(yaml_document_append_mapping_pair(doc, node, name, value));
    }
    return node;
}

static int on_output(void *data, unsigned char *bytes, size_t size)
{
    strbuf_append(data, bytes, size);
    return 1;
}

void tree_text_yaml(const struct tree *t, struct strbuf *out)
{
    yaml_emitter_t emitter;
    yaml_document_t doc;

    must(yaml_document_initialize(&doc, NULL, NULL, NULL, 1, 1));
    (void)add_map(&doc, (struct map){.tree = t, .end = t->n});
    must(yaml_emitter_initialize(&emitter));
    yaml_emitter_set_output(&emitter, on_output, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    must(yaml_emitter_dump(&emitter, &doc)); /* frees doc */
    must(yaml_emitter_flush(&emitter));
    yaml_emitter_delete(&emitter);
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

/* Puts quotes around the numbers in JSON, so that 1.10 keeps its digits. Drops comments. */
static void quote_numbers(struct bytes text, struct strbuf *out)
{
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
            strbuf_append_char(out, '"');
        }
        strbuf_append_char(out, c);
        in_number = is_number;
        in_string = in_string != (c == '"' && !is_escaped);
        is_escaped = c == '\\' && !is_escaped;
    }
}

/* key has a slash before each name. jansson has limited the depth. Stops beyond bytes_max. */
static void add_json(struct tree *t, json_t *node, struct strbuf *key, size_t bytes_max)
{
    size_t key_len = key->len, i;
    const char *name;
    json_t *child;

    if (t->memory.used > bytes_max) {
        return;
    }
    if (json_is_string(node) || json_is_boolean(node)) {
        struct bytes value = json_is_string(node)
            ? bytes_make(json_string_value(node), json_string_length(node))
            : bytes_str(json_is_true(node) ? "true" : "false");

        tree_add(
            t, (struct tree_entry){.key = bytes_make(key->data + 1, key_len - 1), .value = value});
    }
    json_array_foreach(node, i, child)
    {
        key->len = key_len;
        strbuf_printf(key, "/%zu", i);
        add_json(t, child, key, bytes_max);
    }
    json_object_foreach(node, name, child)
    {
        key->len = key_len;
        strbuf_printf(key, "/%s", name);
        i = t->n;
        add_json(t, child, key, bytes_max);
        for (; key_len == 0 && i < t->n; i++) {
            t->entries[i].is_absolute = name[0] == '/';
        }
    }
}

/* Leaves the errors to the reader of YAML: jansson's messages quote the text. */
static bool read_json(struct tree *t, struct bytes text, size_t bytes_max)
{
    _cleanup_strbuf_ struct strbuf decoded = {0}, quoted = {0}, key = {0};
    json_auto_t *root = NULL;

    if (saved_text_decode(text, "", &decoded, NULL) < 0) {
        return false;
    }
    quote_numbers(strbuf_bytes(&decoded), &quoted);
    free(strbuf_take_cstr(&decoded));
    root =
        json_loadb(strbuf_cstr(&quoted), quoted.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    if (root != NULL) {
        add_json(t, root, &key, bytes_max);
    }
    return root != NULL;
}

static int refuse_entry(
    const struct tree_entry *e, const char *name, const char *why, struct err *reterr)
{
    (void)text_refuse_key(reterr, e->key, why);
    err_prefix(reterr, "%s%s%.0u", name, e->line != 0 ? ":" : "", e->line);
    return -EINVAL;
}

static int sort_unique(struct tree *t, const char *name, struct err *reterr)
{
    struct bytes twice = tree_sort(t);

    return twice.data == NULL
        ? 0
        : refuse_entry(tree_find(t, twice), name, "the key appears twice", reterr);
}

int tree_text_read(struct tree *ret, struct bytes text, const char *name, struct err *reterr)
{
    size_t bytes_max =
        (size_t)MIN(TREE_BYTES_MIN + (uint64_t)text.len * TREE_BYTES_PER_BYTE, (uint64_t)SIZE_MAX);
    int r = read_json(ret, text, bytes_max)
        ? 0
        : tree_yaml_read(ret, text, name, TREE_YAML_EXACT, reterr);

    if (r == 0 && ret->memory.used > bytes_max) {
        return err_set(reterr, -EINVAL, "%s: too many keys repeat a long name; shorten it", name);
    }
    return r != 0 ? r : sort_unique(ret, name, reterr);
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
