/* Reads YAML as a tree. Maps and lists become directories: "app: {ports: [80]}" is the key
 * app/ports/0. A name may contain slashes. null and ~ make no key. !!binary marks base64. */
#ifndef DECREE_BASE_TREE_YAML_H
#define DECREE_BASE_TREE_YAML_H

#include "err.h"
#include "tree.h"

#define TREE_YAML_BINARY "tag:yaml.org,2002:binary"
#define TREE_YAML_TEMPLATE "!template"

enum tree_yaml_dialect {
    /* Values stay as they are written. Refuses YAML with a meaning that a tree would lose: several
     * documents, merges with <<, tags of applications, a lone value. */
    TREE_YAML_EXACT,
    /* As confd's file backend: keys begin with a slash, "yes" and "on" become "true", numbers
     * follow yaml_number.h, << merges maps, and "a:" makes no key. */
    TREE_YAML_CONFD,
};

/* Adds the values to t, unsorted. -EINVAL with "NAME:LINE: reason", which never quotes the text. */
int tree_yaml_read(struct tree *t, struct bytes text, const char *name,
    enum tree_yaml_dialect dialect, struct err *reterr);

/* For the values of a site. */
struct tree_shaping {
    struct tree *shapes;     /* gets the shapes (shape.h), unsorted */
    size_t n_max, bytes_max; /* of the values; also of the shapes */
};

/* As TREE_YAML_EXACT, but << merges maps as in Ansible, and a text may have the tag
 * TREE_YAML_TEMPLATE. -E2BIG, without a text, beyond a limit. */
int tree_yaml_read_shaped(struct tree *t, struct bytes text, const char *name,
    const struct tree_shaping *shaping, struct err *reterr);
/* Containers and nulls have shapes, but no keys. */
enum { TREE_NODES_PER_VALUE = 8 };
static inline bool tree_shaping_is_full(const struct tree_shaping *s, const struct tree *t)
{
    return t->n > s->n_max || s->shapes->n > TREE_NODES_PER_VALUE * (s->n_max + 1) ||
        t->memory.used + s->shapes->memory.used > s->bytes_max;
}

/* The meaning of a word without quotes in YAML 1.1: "true", "false", NULL for null, or the word. */
const char *tree_yaml_meaning(const char *word);

#endif
