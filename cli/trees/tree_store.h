/* Reads a sorted tree from a store. Outcomes as rpc_call; reterr must not be NULL. */
#ifndef DECREE_CLI_TREE_STORE_H
#define DECREE_CLI_TREE_STORE_H

#include "rpc.h"
#include "selection.h"
#include "tree.h"

/* Reads all selected keys at the same revision; 0 is the present revision. For a compacted revision
 * it asks the journal, and returns V3_REFUSED unless the journal has each needed byte. */
int tree_store_read(
    struct tree *ret, struct rpc *rpc, struct selection s, int64_t revision, struct err *reterr);

#endif
