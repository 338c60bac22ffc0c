/* A tree as YAML or JSON. Reading a written text gives the same tree, byte for byte. Errors are
 * -EINVAL with a text, which may name a key but never quotes a value. */
#ifndef DECREE_CLI_TREE_TEXT_H
#define DECREE_CLI_TREE_TEXT_H

#include "buf.h"
#include "err.h"
#include "tree_yaml.h"

/* Reads either format into a sorted tree, by the rules of tree_yaml.h. Refuses a key that appears
 * twice. name: of the text, for errors. */
int tree_text_read(struct tree *ret, struct bytes text, const char *name, struct err *reterr);
/* The same for a site, as tree_yaml_read_shaped. */
int tree_text_read_shaped(struct tree *ret, struct bytes text, const char *name,
    const struct tree_shaping *shaping, struct err *reterr);
/* Prepares a read tree for its prefix. Below "/", the name "/a" is the key /a, not //a. Below a
 * longer prefix it is refused. */
int tree_text_place(struct tree *t, const char *prefix, const char *name, struct err *reterr);

/* Each appends a sorted tree. YAML can hold any bytes; JSON refuses binary keys and values. */
void tree_text_yaml(const struct tree *t, struct strbuf *out);
/* Writes lists, booleans, numbers and nulls where the sorted shapes have them. */
void tree_text_yaml_shaped(const struct tree *t, const struct tree *shapes, struct strbuf *out);
int tree_text_json(const struct tree *t, struct strbuf *out, struct err *reterr);

#endif
