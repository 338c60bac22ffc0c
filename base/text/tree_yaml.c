/* A walk over the nodes of the document joins the names on the way to each value.
 * Each step of the walk returns NULL, or the reason for a refusal. */
#include "tree_yaml.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <yaml.h>

#include "base64.h"
#include "diagnostic.h"
#include "log.h"
#include "numbering.h"
#include "saved_text.h"
#include "shape.h"
#include "yaml_nodes.h"
#include "yaml_number.h"

/* Aliases can multiply a small text. So the walk pays for each node and each byte, from a budget
 * that grows with the text. */
enum { NODE_COST = 64, BUDGET_MIN = 64 << 20, BUDGET_PER_BYTE = 64 };

struct reader {
    const char *name;        /* of the text */
    bool is_absolute;        /* the outermost name */
    uint32_t respelled_line; /* of a number that confd writes in another way, or 0 */
    bool is_exact;
    struct tree *tree;
    const struct tree_shaping *shaping; /* or NULL */
    size_t n_slashes;                   /* in the name of the next node */
    struct strbuf key; /* a slash before each name */
    uint32_t line;     /* of the last node */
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

static bool has_tag(const struct ynode *node, const char *tag)
{
    return strcmp(node->tag, tag) == 0;
}

/* Do quotes or a tag make the scalar a text, whatever it looks like? */
static bool is_text(const struct ynode *node)
{
    return !node->is_plain || has_tag(node, YAML_STR_TAG) || has_tag(node, "!") ||
        has_tag(node, TREE_YAML_BINARY) || has_tag(node, TREE_YAML_TEMPLATE);
}

static bool begins_plainly(const struct ynode *node, const char *start)
{
    return !is_text(node) && bytes_starts_with(node->text, bytes_str(start));
}

static bool is_merge(const struct ynode *name)
{
    return !is_text(name) && bytes_is(name->text, "<<");
}

static const char *append_scalar(struct reader *r, const struct ynode *node, struct strbuf *out)
{
    struct bytes text = node->text;
    _cleanup_strbuf_ struct strbuf packed = {0};

    r->cost += text.len;
    if (!has_tag(node, TREE_YAML_BINARY)) {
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

static const char *add_value(struct reader *r, const struct ynode *node)
{
    const char *meaning = is_text(node) ? "" : tree_yaml_meaning((const char *)node->text.data);
    _cleanup_strbuf_ struct strbuf value = {0}, number = {0};
    const char *wrong = append_scalar(r, node, &value);
    struct tree_entry e = {.value = strbuf_bytes(&value),
        .line = node->line,
        .is_absolute = r->is_absolute,
        .is_blank = !is_text(node) && value.len == 0};

    if (wrong != NULL || meaning == NULL || has_tag(node, YAML_NULL_TAG) ||
        (!r->is_exact && !is_text(node) && value.len == 0)) {
        return wrong;
    }
    if (r->key.len == 0) {
        return "this is a value without a name; write NAME: VALUE";
    }
    if (r->is_exact) {
        e.key = bytes_skip(strbuf_bytes(&r->key), 1);
    } else {
        e.key = strbuf_bytes(&r->key);
        if (yaml_number_append(&number, meaning) && !bytes_is(strbuf_bytes(&number), meaning)) {
            r->respelled_line = node->line;
            meaning = strbuf_cstr(&number);
        }
        e.value = meaning[0] != '\0' ? bytes_str(meaning) : e.value;
    }
    r->cost += r->key.len + number.len;
    tree_add(r->tree, e);
    return NULL;
}

static const char *visit(struct reader *r, const struct ynode *node, int depth)
{
    r->line = node->line;
    r->cost += NODE_COST;
    if (depth >= TREE_DEPTH_MAX || r->cost > r->budget) {
        return "maps and lists nest too deeply, or aliases repeat too many values";
    }
    if (r->shaping != NULL && tree_shaping_is_full(r->shaping, r->tree)) {
        return "";
    }
    if (r->is_exact && strcmp(node->tag, "!vault") == 0) {
        return "Decree decrypts nothing; give this value to decree apply with --secrets";
    }
    if (r->shaping != NULL && has_tag(node, TREE_YAML_TEMPLATE)) {
        return node->type == YNODE_SCALAR
            ? NULL
            : "!template needs a text in quotes, as in: !template '{{value \"/app/dir\"}}/log'";
    }
    if (r->is_exact && node->tag[0] == '!' && node->tag[1] != '\0') {
        return "the tag is unknown; put quotes around a value that begins with !";
    }
    return NULL;
}

static const char *walk(struct reader *r, const struct ynode *node, int depth);

static const char *walk_pair(struct reader *r, const struct ynode *const *pair, int depth)
{
    size_t key_len = r->key.len;
    const char *wrong;

    r->line = pair[0]->line;
    if (pair[0]->type != YNODE_SCALAR) {
        return "a map or a list cannot be a name; put quotes around text with { or [";
    }
    if (is_merge(pair[0])) {
        return "maps cannot be merged with <<; write their values here";
    }
    if (begins_plainly(pair[0], "\xc2\xa0")) {
        return "the name begins with a no-break space; indent with blanks";
    }
    if (begins_plainly(pair[0], "// ") || begins_plainly(pair[0], "/* ")) {
        return "this comment would be part of a name; begin a comment with #";
    }
    if (depth == 0) {
        r->is_absolute = bytes_starts_with(pair[0]->text, BYTES_LITERAL("/"));
    }
    strbuf_append_char(&r->key, '/');
    wrong = append_scalar(r, pair[0], &r->key);
    r->n_slashes = 0;
    for (size_t i = key_len + 1; depth > 0 && i < r->key.len; i++) { /* at the top it is a path */
        r->n_slashes += r->key.data[i] == '/';
    }
    wrong = wrong != NULL ? wrong : walk(r, pair[1], depth + 1);
    r->key.len = key_len;
    return wrong;
}

/* The pairs of a map after its merges. */
struct merged {
    struct numbering names;
    const struct ynode ***pairs; /* owned; by the number of the name */
    size_t n;
};

/* As go-yaml v2: a later pair or merge replaces a whole value, but the first map of a list wins. */
static const char *merge(struct reader *r, struct merged *m, const struct ynode *node, int depth)
{
    const char *wrong =
        node->type == YNODE_SCALAR ? "<< needs a map, or a list of maps" : visit(r, node, depth);

    for (size_t i = node->n; node->type == YNODE_LIST && i > 0 && wrong == NULL; i--) {
        wrong = merge(r, m, node->at[i - 1], depth + 1);
    }
    for (size_t i = 0; node->type == YNODE_MAP && i < node->n && wrong == NULL; i += 2) {
        size_t number;

        r->cost += node->at[i]->text.len;
        wrong = visit(r, node->at[i], depth);
        if (wrong == NULL && is_merge(node->at[i])) {
            wrong = merge(r, m, node->at[i + 1], depth + 1);
        } else if ((number = numbering_get(&m->names, node->at[i]->text)) < m->n) {
            m->pairs[number] = &node->at[i];
        } else {
            LIST_ADD(m->pairs, m->n) = &node->at[i];
        }
    }
    return wrong;
}

static const char *walk_merged(struct reader *r, const struct ynode *node, int depth)
{
    struct merged m = {0};
    const char *wrong = merge(r, &m, node, depth);

    numbering_deinit(&m.names);
    for (size_t i = 0; i < m.n && wrong == NULL; i++) {
        wrong = walk_pair(r, m.pairs[i], depth);
    }
    free(m.pairs);
    return wrong;
}

/* As YAML 1.1 has it: a map's own names win, and then the first map of a list. `taken` has the
 * names so far. A map may repeat its own name, so that the caller finds the double key. */
static const char *walk_with_merges(
    struct reader *r, struct numbering *taken, const struct ynode *node, int depth, int merges)
{
    const char *wrong = node->type == YNODE_SCALAR ? "<< needs a map, or a list of maps"
                                                   : visit(r, node, depth + merges);

    for (size_t i = 0; node->type == YNODE_LIST && i < node->n && wrong == NULL; i++) {
        wrong = walk_with_merges(r, taken, node->at[i], depth, merges + 1);
    }
    for (size_t i = 0; node->type == YNODE_MAP && i < node->n && wrong == NULL; i += 2) {
        size_t n_before = taken->n;

        r->cost += NODE_COST + node->at[i]->text.len;
        if (!is_merge(node->at[i]) &&
            (numbering_get(taken, node->at[i]->text) == n_before || merges == 0)) {
            wrong = walk_pair(r, &node->at[i], depth);
        }
    }
    for (size_t i = 0; node->type == YNODE_MAP && i < node->n && wrong == NULL; i += 2) {
        if (is_merge(node->at[i])) {
            wrong = walk_with_merges(r, taken, node->at[i + 1], depth, merges + 1);
        }
    }
    return wrong;
}

static bool has_merge(const struct ynode *node)
{
    for (size_t i = 0; node->type == YNODE_MAP && i < node->n; i += 2) {
        if (is_merge(node->at[i])) {
            return true;
        }
    }
    return false;
}

static enum shape_kind kind_of(const struct ynode *node, bool has_keys)
{
    if (node->type != YNODE_SCALAR) {
        return node->type == YNODE_LIST ? (has_keys ? SHAPE_LIST : SHAPE_BARE_LIST)
                                        : (has_keys ? SHAPE_MAP : SHAPE_BARE_MAP);
    }
    return !has_keys                  ? SHAPE_NULL
        : has_tag(node, YAML_STR_TAG) ? SHAPE_VERBATIM
        : is_text(node)               ? SHAPE_TEXT
        : node->text.len == 0         ? SHAPE_BLANK
                                      : shape_of_word(node->text);
}

static const char *walk_node(struct reader *r, const struct ynode *node, int depth)
{
    size_t key_len = r->key.len;
    const char *wrong = visit(r, node, depth);

    if (wrong != NULL || node->type == YNODE_SCALAR) {
        return wrong != NULL ? wrong : add_value(r, node);
    }
    if (node->type == YNODE_MAP && !r->is_exact) {
        return walk_merged(r, node, depth);
    }
    if (r->shaping != NULL && has_merge(node)) {
        _cleanup_numbering_ struct numbering taken = {0};

        return walk_with_merges(r, &taken, node, depth, 0);
    }
    for (size_t i = 0; node->type == YNODE_MAP && i < node->n && wrong == NULL; i += 2) {
        wrong = walk_pair(r, &node->at[i], depth);
    }
    for (size_t i = 0; node->type == YNODE_LIST && i < node->n && wrong == NULL; i++) {
        r->key.len = key_len;
        r->n_slashes = 0;
        strbuf_printf(&r->key, "/%zu", i);
        wrong = walk(r, node->at[i], depth + 1);
    }
    r->key.len = key_len;
    return wrong;
}

static const char *walk(struct reader *r, const struct ynode *node, int depth)
{
    const size_t n_before = r->tree->n, n_slashes = r->n_slashes;
    const char *wrong = walk_node(r, node, depth);
    struct tree_entry at = {.line = node->line, .is_absolute = r->is_absolute};

    if (r->shaping == NULL || wrong != NULL || depth == 0) {
        return wrong;
    }
    at.key = bytes_skip(strbuf_bytes(&r->key), 1);
    if (has_tag(node, TREE_YAML_TEMPLATE)) {
        shapes_add_template(r->shaping->shapes, at, n_slashes, node->text, r->name);
    } else {
        shapes_add(r->shaping->shapes, at,
            (struct shape){kind_of(node, r->tree->n > n_before), n_slashes});
    }
    return NULL;
}

static int read_document(struct reader r, struct bytes text, const char *name, struct err *reterr)
{
    const struct ynode_rules rules = {
        r.is_exact, r.shaping != NULL ? 2 * TREE_NODES_PER_VALUE * (r.shaping->n_max + 1) : 0};
    _cleanup_arena_ struct arena memory = {0};
    const struct ynode *root;
    int rc = ynode_read(text, name, rules, &memory, &root, reterr);
    const char *wrong;

    r.name = name;
    r.budget = BUDGET_MIN + (uint64_t)text.len * BUDGET_PER_BYTE;
    wrong = rc == 0 && root != NULL ? walk(&r, root, 0) : NULL;
    strbuf_deinit(&r.key);
    if (r.shaping != NULL && tree_shaping_is_full(r.shaping, r.tree)) {
        return -E2BIG;
    }
    if (wrong == NULL && r.respelled_line != 0) {
        log_warn("%s:%u: as in confd, a number loses its spelling (010 is 8, 1.10 is 1.1); put "
                 "quotes around it to keep it",
            name, r.respelled_line);
    }
    if (wrong != NULL) {
        return err_take(reterr, -EINVAL, diagnostic_fixed(AT_LINE(name, r.line), wrong));
    }
    return rc;
}

/* ---- texts in other formats ---- */

/* Returns the first line that is neither empty nor a comment, as a part of the text. */
static struct bytes first_statement(struct bytes rest)
{
    while (rest.len > 0) {
        const struct bytes line = bytes_cut(&rest, '\n');
        const size_t indent = strspn((const char *)line.data, " \t");

        if (indent < line.len && line.data[indent] != '#') {
            return bytes_skip(line, indent);
        }
    }
    return rest;
}

static bool is_assignment(struct bytes line)
{
    size_t n = 0;

    if (bytes_starts_with(line, BYTES_LITERAL("export "))) {
        line = bytes_skip(line, strlen("export "));
    }
    while (n < line.len && (isalnum(line.data[n]) || line.data[n] == '_')) {
        n++;
    }
    return n > 0 && n < line.len && line.data[n] == '=';
}

/* Returns -EINVAL with the name of the format, or 0 if the text has no known other format. */
static int refuse_other_format(struct bytes saved, const char *name, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {};
    struct bytes all, line;
    const char *cause;

    if (saved_text_decode(saved, name, &text, nullptr) < 0) {
        return 0;
    }
    all = bytes_str(strbuf_cstr(&text));
    line = first_statement(all);
    if (is_assignment(line)) {
        cause = "this is a .env file, and Decree reads YAML or JSON; write each NAME=VALUE as "
                "NAME: 'VALUE'";
    } else if (bytes_starts_with(line, BYTES_LITERAL("```"))) {
        cause = "this is a code block of Markdown; remove the lines with ```";
    } else {
        return 0;
    }
    const size_t number = saved_text_line(all, (size_t)(line.data - all.data));

    return err_take(reterr, -EINVAL, diagnostic_fixed(AT_LINE(name, number), cause));
}

/* `A=b: c` is valid YAML, as is `cn=admin: yes`. So only the name of such a file can tell. */
static int read_text(struct reader r, struct bytes text, const char *name, struct err *reterr)
{
    const bool is_named_env = fnmatch("*.env", name, 0) == 0 || strstr(name, ".env.") != nullptr;
    const int rc = read_document(r, text, name, reterr);

    if (rc == -EINVAL || (rc == 0 && is_named_env)) {
        return refuse_other_format(text, name, reterr) < 0 ? -EINVAL : rc;
    }
    return rc;
}

int tree_yaml_read(struct tree *t, struct bytes text, const char *name,
    enum tree_yaml_dialect dialect, struct err *reterr)
{
    return read_text(
        (struct reader){.is_exact = dialect == TREE_YAML_EXACT, .tree = t}, text, name, reterr);
}

int tree_yaml_read_shaped(struct tree *t, struct bytes text, const char *name,
    const struct tree_shaping *shaping, struct err *reterr)
{
    return read_text(
        (struct reader){.is_exact = true, .tree = t, .shaping = shaping}, text, name, reterr);
}
