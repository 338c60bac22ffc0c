/* parseYAML: the first document of a text, with the types of YAML 1.1. Names of maps stay texts. */
#include "format.h"
#include "function.h"
#include "tree_yaml.h"
#include "yaml_nodes.h"
#include "yaml_number.h"

/* Bounds the memory of the nodes for each byte of text. */
enum { NODE_BYTES = 128 };

static bool convert(struct render *r, const struct ynode *node, int depth, struct value *ret);

static bool convert_scalar(struct render *r, const struct ynode *node, struct value *ret)
{
    const char *word = (const char *)node->text.data, *meaning = tree_yaml_meaning(word);

    if (strcmp(node->tag, TREE_YAML_BINARY) == 0) {
        return call_fail(r, "line %u: remove !!binary, and use base64Decode", node->line);
    }
    if (!node->is_plain || strcmp(node->tag, "tag:yaml.org,2002:str") == 0) {
        return return_copy(r, node->text, ret);
    }
    strbuf_clear(&r->scratch);
    if (meaning == NULL || word[0] == 0) {
        *ret = (struct value){.type = VALUE_NIL};
    } else if (meaning != word) {
        *ret = value_bool(meaning[0] == 't');
    } else if (!yaml_number_append(&r->scratch, word)) {
        return return_copy(r, node->text, ret);
    } else if (strpbrk(word, ".eE") != NULL && strpbrk(word, "xX") == NULL) {
        *ret = value_float(strtod(strbuf_cstr(&r->scratch), NULL));
    } else {
        *ret = value_int(strtoll(strbuf_cstr(&r->scratch), NULL, 10));
    }
    return true;
}

/* The value of <<: a map, or a list of maps, of which the first wins. */
static bool merge(struct render *r, struct value_map *to, struct value from)
{
    bool ok = true;

    if (from.type == VALUE_ANYS) {
        for (size_t i = from.u.list->len; ok && i > 0; i--) {
            ok = merge(r, to, from.u.list->items[i - 1]);
        }
        return ok;
    }
    if (from.type != VALUE_MAP) {
        return call_fail(r, "<< needs a map or a list of maps");
    }
    for (size_t i = 0; ok && i < from.u.map->len; i++) {
        ok = map_put(r, to, from.u.map->entries[i].key, from.u.map->entries[i].value);
    }
    return ok;
}

static bool convert_map(struct render *r, const struct ynode *node, int depth, struct value *ret)
{
    bool ok = return_map(r, VALUE_NONE, ret);

    for (size_t i = 0; ok && i < node->n; i += 2) {
        const struct ynode *name = node->at[i];
        struct value key = value_none(), value = value_none();

        if (name->type != YNODE_SCALAR) {
            return call_fail(r, "line %u: a list or a map cannot be a name", name->line);
        }
        ok = return_copy(r, name->text, &key) && convert(r, node->at[i + 1], depth + 1, &value) &&
            (name->is_plain && bytes_is(name->text, "<<") ? merge(r, ret->u.map, value)
                                                          : map_put(r, ret->u.map, key.u.s, value));
    }
    return ok;
}

/* An alias is copied at each use, so depth and work may exceed those of the text. */
static bool convert(struct render *r, const struct ynode *node, int depth, struct value *ret)
{
    bool ok = depth < FORMAT_DEPTH_MAX
        ? render_steps_left(r, 8 + node->text.len)
        : call_fail(r, "the text nests more than %d deep", FORMAT_DEPTH_MAX);

    if (node->type == YNODE_SCALAR) {
        return ok && convert_scalar(r, node, ret);
    }
    if (node->type == YNODE_MAP) {
        return ok && convert_map(r, node, depth, ret);
    }
    ok = ok && return_list(r, VALUE_ANYS, node->n, ret);
    for (size_t i = 0; ok && i < node->n; i++) {
        ok = convert(r, node->at[i], depth + 1, &ret->u.list->items[i]);
    }
    return ok;
}

bool function_yaml(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes text = c->args[0].u.s;
    _cleanup_arena_ struct arena nodes = {0};
    _cleanup_err_ struct err e = {0};
    const struct ynode *top;

    if (text.len == 0) {
        return return_map(r, VALUE_NONE, ret);
    }
    if (text.len > render_memory_left(r) / NODE_BYTES) {
        return call_fail_memory(r);
    }
    if (ynode_read(text, "text", (struct ynode_rules){0}, &nodes, &top, &e) < 0) {
        return call_fail_with(r, &e);
    }
    *ret = (struct value){.type = VALUE_NIL};
    return render_steps_left(r, 100 + text.len) && (top == NULL || convert(r, top, 0, ret));
}
