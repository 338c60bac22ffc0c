/* libyaml loads the document, and a walk over its nodes joins the names on the way to each value.
 * Each step of the walk returns NULL, or the reason for a refusal. */
#include "tree_yaml.h"

#include <ctype.h>
#include <errno.h>
#include <yaml.h>

#include "base64.h"

/* Aliases can multiply a small text. So the walk pays for each node and each byte, from a budget
 * that grows with the text. */
enum { NODE_COST = 64, BUDGET_MIN = 64 << 20, BUDGET_PER_BYTE = 64 };

struct reader {
    yaml_document_t doc;
    bool is_exact;
    struct tree *tree;
    struct strbuf key; /* a slash before each name */
    size_t line;       /* of the last node, from 0 */
    uint64_t cost, budget;
};

const char *tree_yaml_meaning(const char *word)
{
    static const char *const words[][4] = {{"true", "yes", "on", "y"}, {"false", "no", "off", "n"}};

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        for (size_t j = 0; j < ARRAY_SIZE(words[i]); j++) {
            if (strcasecmp(word, words[i][j]) == 0) {
                return words[i][0];
            }
        }
    }
    return strcmp(word, "~") == 0 || strcasecmp(word, "null") == 0 ? NULL : word;
}

static bool is_binary(const yaml_node_t *node)
{
    return strcmp((const char *)node->tag, TREE_YAML_BINARY) == 0;
}

/* The text of a scalar without quotes, else "". */
static const char *plain_word(const yaml_node_t *node)
{
    return node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && !is_binary(node)
        ? (const char *)node->data.scalar.value
        : "";
}

static const char *append_scalar(struct reader *r, const yaml_node_t *node, struct strbuf *out)
{
    struct bytes text = bytes_make(node->data.scalar.value, node->data.scalar.length);
    _cleanup_strbuf_ struct strbuf packed = {0};

    r->cost += text.len;
    if (!is_binary(node)) {
        strbuf_append_bytes(out, text);
        return NULL;
    }
    for (size_t i = 0; i < text.len; i++) {
        if (isspace(text.data[i]) == 0) {
            strbuf_append(&packed, &text.data[i], 1);
        }
    }
    return base64_decode(out, strbuf_bytes(&packed)) < 0 ? "!!binary needs base64" : NULL;
}

static const char *add_value(struct reader *r, const yaml_node_t *node)
{
    const char *meaning = tree_yaml_meaning(plain_word(node));
    _cleanup_strbuf_ struct strbuf value = {0};
    const char *wrong = append_scalar(r, node, &value);
    struct tree_entry e = {.key = strbuf_bytes(&r->key), .value = strbuf_bytes(&value)};

    if (wrong != NULL || meaning == NULL) {
        return wrong;
    }
    if (r->is_exact && e.key.len == 0) {
        return "this is a value without a name; write NAME: VALUE";
    }
    if (r->is_exact) {
        e.key = bytes_make(e.key.data + 1, e.key.len - 1);
    } else if (meaning[0] != '\0') {
        e.value = bytes_str(meaning);
    }
    r->cost += e.key.len;
    tree_add(r->tree, e);
    return NULL;
}

static const char *append_name(struct reader *r, const yaml_node_t *node)
{
    r->line = node->start_mark.line;
    if (node->type != YAML_SCALAR_NODE) {
        return "a map or a list cannot be a name; put quotes around text with { or [";
    }
    if (r->is_exact && strcmp(plain_word(node), "<<") == 0) {
        return "maps cannot be merged with <<; write their values here";
    }
    strbuf_append_char(&r->key, '/');
    return append_scalar(r, node, &r->key);
}

static const char *walk(struct reader *r, const yaml_node_t *node, int depth)
{
    size_t key_len = r->key.len;
    const char *wrong = NULL;

    r->line = node->start_mark.line;
    r->cost += NODE_COST;
    if (depth >= TREE_DEPTH_MAX || r->cost > r->budget) {
        return "maps and lists nest too deeply, or aliases repeat too many values";
    }
    if (r->is_exact && node->tag[0] == '!') {
        return "the tag is unknown; put quotes around a value that begins with !";
    }
    if (node->type == YAML_SCALAR_NODE) {
        return add_value(r, node);
    }
    if (node->type == YAML_SEQUENCE_NODE) {
        const yaml_node_item_t *items = node->data.sequence.items.start;

        for (size_t i = 0; items + i < node->data.sequence.items.top && wrong == NULL; i++) {
            r->key.len = key_len;
            strbuf_printf(&r->key, "/%zu", i);
            wrong = walk(r, yaml_document_get_node(&r->doc, items[i]), depth + 1);
        }
        return wrong;
    }
    for (const yaml_node_pair_t *p = node->data.mapping.pairs.start;
         p < node->data.mapping.pairs.top && wrong == NULL; p++) {
        r->key.len = key_len;
        wrong = append_name(r, yaml_document_get_node(&r->doc, p->key));
        if (wrong == NULL) {
            wrong = walk(r, yaml_document_get_node(&r->doc, p->value), depth + 1);
        }
    }
    return wrong;
}

static const char *read_document(struct reader *r, yaml_parser_t *parser, bool is_first)
{
    const yaml_node_t *root;
    const char *wrong = NULL;

    if (yaml_parser_load(parser, &r->doc) == 0) {
        r->line = parser->problem_mark.line;
        return parser->problem != NULL ? parser->problem : "unreadable";
    }
    root = yaml_document_get_root_node(&r->doc);
    if (root != NULL) {
        r->line = root->start_mark.line;
        wrong = is_first ? walk(r, root, 0) : "a second document begins; give each its own file";
    }
    yaml_document_delete(&r->doc);
    return wrong;
}

int tree_yaml_read(struct tree *t, struct bytes text, const char *name,
    enum tree_yaml_dialect dialect, struct err *reterr)
{
    struct reader r = {.is_exact = dialect == TREE_YAML_EXACT,
        .tree = t,
        .budget = BUDGET_MIN + (uint64_t)text.len * BUDGET_PER_BYTE};
    yaml_parser_t parser;
    const char *wrong;
    int rc = 0;

    if (yaml_parser_initialize(&parser) == 0) {
        decree_fatal("out of memory");
    }
    yaml_parser_set_input_string(
        &parser, text.len != 0 ? text.data : (const uint8_t *)"", text.len);
    wrong = read_document(&r, &parser, true);
    if (wrong == NULL && r.is_exact) {
        wrong = read_document(&r, &parser, false);
    }
    if (wrong != NULL) {
        rc = err_set(reterr, -EINVAL, "%s:%zu: %s%s", name, r.line + 1,
            parser.error != YAML_NO_ERROR ? "this is neither YAML nor JSON: " : "", wrong);
    }
    yaml_parser_delete(&parser);
    strbuf_deinit(&r.key);
    return rc;
}
