/* The shape of YAML: what its keys lose. A key tells neither a list from a map nor false from
 * "false", and an empty list has no key at all. Shapes are a sorted tree beside the tree of values,
 * with the same keys. A plain text needs no entry. */
#ifndef DECREE_BASE_SHAPE_H
#define DECREE_BASE_SHAPE_H

#include "buf.h"
#include "tree.h"

/* The store keeps these letters. */
enum shape_kind {
    SHAPE_TEXT = 's',
    SHAPE_VERBATIM = 'v', /* a text with !!str */
    SHAPE_TEMPLATE = 't', /* a text with !template */
    SHAPE_BOOL = 'b',
    SHAPE_NUMBER = 'n',
    SHAPE_BLANK = 'e', /* "name:" is null, and has an empty key */
    SHAPE_NULL = '0',  /* it has no key */
    SHAPE_LIST = 'l',
    SHAPE_MAP = 'm',
    SHAPE_BARE_LIST = 'L', /* these two have no key at any depth */
    SHAPE_BARE_MAP = 'M',
};

struct shape {
    enum shape_kind kind;
    size_t n_slashes; /* so many of the key's last slashes belong to its name: "10.0.0.0/8" */
};

static inline bool shape_is_list(struct shape s)
{
    return s.kind == SHAPE_LIST || s.kind == SHAPE_BARE_LIST;
}

static inline bool shape_is_map(struct shape s)
{
    return s.kind == SHAPE_MAP || s.kind == SHAPE_BARE_MAP;
}

static inline bool shape_is_keyless(struct shape s)
{
    return s.kind == SHAPE_NULL || s.kind == SHAPE_BARE_LIST || s.kind == SHAPE_BARE_MAP;
}

/* `at` gives key, line and is_absolute. */
void shapes_add(struct tree *shapes, struct tree_entry at, struct shape s);
/* Also keeps a digest of the text, and the place of `at` in the file with this name. */
void shapes_add_template(struct tree *shapes, struct tree_entry at, size_t n_slashes,
    struct bytes text, const char *file);
/* "FILE:LINE" if the entry is the shape of a template with exactly this text; else NULL. So a put
 * cannot bring its own template to a host. e may be NULL. */
const char *shape_template_place(const struct tree_entry *e, struct bytes text);
/* The key of the list or map around this key, as a part of it; or nothing. */
struct bytes shapes_parent(const struct tree *shapes, struct bytes key);
/* e may be NULL: a text. */
struct shape shape_of(const struct tree_entry *e);
/* shapes may be NULL. */
struct shape shapes_find(const struct tree *shapes, struct bytes key);

void shapes_pack(const struct tree *shapes, struct strbuf *out);
/* Adds the entries of untrusted bytes, unsorted: those whose keys begin with one of the n texts, or
 * are a beginning of it. Returns false if the bytes are corrupt. */
bool shapes_unpack(struct tree *shapes, struct bytes packed, char *const *starts, size_t n);

/* The kind of a word without quotes: SHAPE_BOOL, SHAPE_NUMBER or SHAPE_TEXT. The booleans are those
 * of Ansible. The numbers are those of JSON, so 0644 is a text. */
enum shape_kind shape_of_word(struct bytes word);
bool shape_is_true(struct bytes word);
/* Whether the name is a position in a list: up to 9 digits, without a zero in front. */
bool shape_is_index(struct bytes name, size_t *ret);

#endif
