/* Reads the keys of a running Consul, or the output of `consul kv export`. Consul's key app/a is
 * /app/a here. Outcomes as rpc_call. */
#ifndef DECREE_CLI_TREE_CONSUL_H
#define DECREE_CLI_TREE_CONSUL_H

#include "command_line.h"
#include "selection.h"
#include "tree.h"

/* Both trees are sorted. A locked key counts as leased. */
struct consul_trees {
    struct tree values;
    struct tree flags; /* the values of CONSUL_META, for the keys with flags */
};

void consul_trees_deinit(struct consul_trees *t);

/* Reads untrusted text. name: of the file, for errors. */
int tree_consul_parse(struct consul_trees *ret, struct bytes text, const char *name,
    struct selection s, struct err *reterr);
/* decree import --from-consul. Returns the exit code. */
int tree_consul_import(struct cli *cli, const struct args *args);

#endif
