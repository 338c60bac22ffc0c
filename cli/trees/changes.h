/* The changes that turn a tree into another tree. Commands print them, or commit them. */
#ifndef DECREE_CLI_CHANGES_H
#define DECREE_CLI_CHANGES_H

#include "arrival.h"
#include "key_change.h"
#include "selection.h"
#include "tree_secrets.h"

struct changes {
    struct selection where;  /* of the first tree */
    int64_t revision;        /* of the first tree */
    struct key_change *list; /* owned; sorted; points into both trees */
    size_t n;
};

/* Compares sorted trees. prune: delete the keys that `after` lacks. A key with a lease belongs to a
 * running program: it is neither deleted from `before`, nor copied from `after`. */
struct changes changes_between(
    struct selection where, const struct tree *before, const struct tree *after, bool prune);
void changes_deinit(struct changes *c);
#define _cleanup_changes_ _cleanup_(changes_deinit)

/* Prints the keys without values, as lines or as JSON. revision: of their commit, or 0. */
void changes_print(const struct changes *c, const struct cli *cli, int64_t revision);
/* That JSON, the caller's. */
json_t *changes_json(const struct changes *c, int64_t revision);
/* Prints `diff -u` of each value. other: the place of the second tree. */
void changes_print_diff(const struct changes *c, const struct cli *cli, struct selection other,
    const struct tree_secrets *secrets);

/* Can a store take the changes? Returns 0 with the number of transactions, or -EINVAL.
 * in_parts: a large value is a part of its own, since the store may have a raised limit. */
int changes_check(const struct changes *c, bool in_parts, size_t *ret_parts, struct err *reterr);
/* Writes checked changes; a changed key keeps its lease. Returns CMD_SAID_NO if somebody has put a
 * selected key after c->revision; other outcomes as rpc_call. The error says how much is written.
 */
int changes_commit(
    const struct changes *c, struct rpc *rpc, int64_t *ret_revision, struct err *reterr);
/* Checks, commits and prints, as --dry-run and --in-parts ask. */
int changes_apply(
    const struct changes *c, const struct cli *cli, const struct args *args, struct err *reterr);
/* The same, and then waits for the changes; without changes, for the keys of `wanted`. Prints
 * errors, and returns the exit code. */
int changes_apply_and_wait(const struct changes *c, const struct tree *now,
    const struct tree *wanted, struct arrival *a, const struct cli *cli, const struct args *args);

#endif
