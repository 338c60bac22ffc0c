/* A YAML document as nodes, in time and memory that are proportional to its text. */
#ifndef DECREE_BASE_YAML_NODES_H
#define DECREE_BASE_YAML_NODES_H

#include "arena.h"
#include "err.h"

enum ynode_type { YNODE_SCALAR, YNODE_LIST, YNODE_MAP };

/* Aliases share their node. No node contains itself. */
struct ynode {
    enum ynode_type type;
    uint32_t line;           /* from 1 */
    bool is_plain;           /* a scalar without quotes */
    const char *tag;         /* or "" */
    struct bytes text;       /* of a scalar; a NUL follows */
    const struct ynode **at; /* the items of a list; names and values of a map, in turn */
    size_t n;
};

struct ynode_rules {
    bool is_single;   /* a second document is refused */
    size_t nodes_max; /* 0: no limit */
};

/* Reads the first document of a text as people save it, into `memory`. *ret is NULL without a
 * document. -E2BIG beyond nodes_max. Else -EINVAL with "NAME:LINE: reason", which never
 * quotes the text. */
int ynode_read(struct bytes saved, const char *name, struct ynode_rules rules, struct arena *memory,
    const struct ynode **ret, struct err *reterr);

#endif
