/* Builds nodes from libyaml's events. yaml_parser_load would do that, but it has no limit of depth,
 * searches all anchors for each anchor, and forgets whether a scalar had a tag. libyaml's scanner
 * visits each open level for each token, so the depth is tested at each event. */
#include "yaml_nodes.h"

#include <errno.h>
#include <yaml.h>

#include "diagnostic.h"
#include "numbering.h"
#include "saved_text.h"
#include "tree.h"

/* Of all %TAG lines. libyaml compares each with all earlier lines, and copies it into each tag. */
enum { DIRECTIVE_BYTES_MAX = 1024 };

struct builder {
    yaml_parser_t parser;
    yaml_event_t event;
    struct bytes text;
    struct arena *memory;
    struct numbering anchors;
    const struct ynode **anchored; /* owned; by the number of the anchor */
    size_t n_anchored;
    size_t nodes_left;
    const char *name;
    struct err *reterr;
};

static int refuse(const struct builder *b, const char *why)
{
    const struct source_place at = AT_LINE(b->name, b->event.start_mark.line + 1);

    return err_take(b->reterr, -EINVAL, diagnostic_fixed(at, why));
}

/* libyaml's reasons do not name invisible characters. */
static bool line_has(struct bytes line, const char *text)
{
    return bytes_find(line, bytes_str(text), 0) < line.len;
}

static const char *advice(const struct builder *b)
{
    struct bytes rest = b->text, line = {0};
    bool has_no_break = false;

    if (b->parser.error == YAML_READER_ERROR) {
        return "save it as UTF-8";
    }
    for (size_t i = 0; i <= b->parser.problem_mark.line && rest.len > 0; i++) {
        line = bytes_cut(&rest, '\n');
        has_no_break = has_no_break || bytes_find(line, BYTES_LITERAL("\xc2\xa0"), 0) < line.len;
    }
    if (line_has(line, "\t")) {
        return "indent with blanks, not tabs";
    }
    if (has_no_break) {
        return "a no-break space in or above this line is not a blank";
    }
    if (line_has(line, ": {{")) {
        return "braces need quotes, and no value is rendered";
    }
    if (line_has(line, " *") || line_has(line, "[*")) {
        return "put quotes around a text that begins with *";
    }
    return "compare the indentation with the lines above, and put quotes around a text with : or "
           "#";
}

static int advance(struct builder *b)
{
    const yaml_parser_t *p = &b->parser;

    yaml_event_delete(&b->event);
    if (yaml_parser_parse(&b->parser, &b->event) != 0) {
        return 0;
    }
    return err_at(b->reterr, -EINVAL,
        AT_LINE(b->name,
            p->error == YAML_READER_ERROR ? saved_text_line(b->text, p->problem_offset)
                                          : p->problem_mark.line + 1),
        "this is neither YAML nor JSON: %s; %s", p->problem != NULL ? p->problem : "unreadable",
        advice(b));
}

static const char *keep(struct builder *b, const yaml_char_t *text)
{
    return text != NULL ? (const char *)arena_copy(b->memory, bytes_str((const char *)text)).data
                        : "";
}

static const struct ynode **anchor_of(struct builder *b, const char *name)
{
    size_t number = numbering_get(&b->anchors, bytes_str(name));

    if (number == b->n_anchored) {
        LIST_ADD(b->anchored, b->n_anchored) = NULL;
    }
    return &b->anchored[number];
}

static int build(struct builder *b, int depth, const struct ynode **ret);

static int build_items(struct builder *b, int depth, struct ynode *node)
{
    _cleanup_free_ const struct ynode **items = NULL;
    int rc;

    while ((rc = advance(b)) == 0 && b->event.type != YAML_SEQUENCE_END_EVENT &&
        b->event.type != YAML_MAPPING_END_EVENT) {
        rc = build(b, depth + 1, &LIST_ADD(items, node->n));
        if (rc < 0) {
            return rc;
        }
    }
    if (items != NULL) {
        size_t size = node->n * sizeof(*items);

        node->at = memcpy(arena_alloc(b->memory, size), items, size);
    }
    return rc;
}

/* Builds the node that begins with the present event. */
static int build(struct builder *b, int depth, const struct ynode **ret)
{
    const yaml_event_t *e = &b->event;
    bool is_map = e->type == YAML_MAPPING_START_EVENT;
    struct ynode *node;
    const char *anchor;
    int rc = 0;

    static_assert(TREE_DEPTH_MAX == 64, "the message names the limit");
    if (depth >= TREE_DEPTH_MAX) {
        return refuse(b, "maps and lists nest too deeply: use fewer than 64 levels");
    }
    if (b->nodes_left-- == 0) {
        return -E2BIG;
    }
    if (e->type == YAML_ALIAS_EVENT) {
        *ret = *anchor_of(b, keep(b, e->data.alias.anchor));
        return *ret != NULL
            ? 0
            : refuse(b,
                  "no anchor ends before this alias; put quotes around a value that begins with *");
    }
    *ret = node = arena_calloc(b->memory, 1, sizeof(*node));
    node->line = (uint32_t)e->start_mark.line + 1;
    if (e->type == YAML_SCALAR_EVENT) {
        anchor = keep(b, e->data.scalar.anchor);
        node->tag = keep(b, e->data.scalar.tag);
        node->is_plain = e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
        node->text = arena_copy(b->memory, bytes_make(e->data.scalar.value, e->data.scalar.length));
    } else {
        anchor = keep(b, is_map ? e->data.mapping_start.anchor : e->data.sequence_start.anchor);
        node->tag = keep(b, is_map ? e->data.mapping_start.tag : e->data.sequence_start.tag);
        node->type = is_map ? YNODE_MAP : YNODE_LIST;
        rc = build_items(b, depth, node);
    }
    if (anchor[0] != '\0') {
        *anchor_of(b, anchor) = node;
    }
    return rc;
}

/* A "---" at the end of a file begins an empty document, which does not count. */
static int build_document(struct builder *b, bool is_single, const struct ynode **ret)
{
    int rc = 0;

    while (rc == 0 && (rc = advance(b)) == 0 && b->event.type != YAML_STREAM_END_EVENT) {
        if (b->event.type == YAML_DOCUMENT_END_EVENT && !is_single) {
            break;
        }
        if (b->event.type != YAML_DOCUMENT_START_EVENT) {
            continue;
        }
        rc = advance(b);
        if (rc == 0 && (b->event.type != YAML_SCALAR_EVENT || b->event.data.scalar.length > 0)) {
            rc = *ret == NULL ? build(b, 0, ret)
                              : refuse(b, "a second document begins; give each its own file");
        }
    }
    return rc;
}

static int check_directives(struct bytes text, const char *name, struct err *reterr)
{
    for (size_t number = 1, total = 0; text.len > 0; number++) {
        struct bytes line = bytes_cut(&text, '\n');

        total += bytes_starts_with(line, BYTES_LITERAL("%TAG")) ? line.len : 0;
        if (total > DIRECTIVE_BYTES_MAX) {
            return err_at(reterr, -EINVAL, AT_LINE(name, number),
                "the %%TAG lines have more than %d bytes; remove them", DIRECTIVE_BYTES_MAX);
        }
    }
    return 0;
}

int ynode_read(struct bytes saved, const char *name, struct ynode_rules rules, struct arena *memory,
    const struct ynode **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct builder b = {.memory = memory,
        .nodes_left = rules.nodes_max != 0 ? rules.nodes_max : SIZE_MAX,
        .name = name,
        .reterr = reterr};
    int rc = saved_text_decode(saved, name, &text, reterr);

    *ret = NULL;
    b.text = strbuf_bytes(&text);
    if (rc < 0 || check_directives(b.text, name, reterr) < 0) {
        return -EINVAL;
    }
    if (yaml_parser_initialize(&b.parser) == 0) {
        decree_fatal("out of memory");
    }
    yaml_parser_set_input_string(&b.parser, text.data, text.len);
    rc = build_document(&b, rules.is_single, ret);
    yaml_event_delete(&b.event);
    yaml_parser_delete(&b.parser);
    numbering_deinit(&b.anchors);
    free(b.anchored);
    return rc;
}
