/* Keeps secret values out of the trees that commands write and show. */
#ifndef DECREE_CLI_TREE_SECRETS_H
#define DECREE_CLI_TREE_SECRETS_H

#include "command_line.h"
#include "selection.h"
#include "tree.h"

/* Begin with {0}: no key is hidden. */
struct tree_secrets {
    struct strbuf marks;
    bool hides;
};

void tree_secrets_deinit(struct tree_secrets *s);
#define _cleanup_tree_secrets_ _cleanup_(tree_secrets_deinit)

/* Does nothing with --with-secrets. Outcomes as rpc_call. */
int tree_secrets_read(
    struct tree_secrets *ret, struct rpc *rpc, const struct args *args, struct err *reterr);
bool tree_secrets_hide(const struct tree_secrets *s, struct selection where, struct bytes rest);
/* Removes the secret keys, and tells the user. */
void tree_secrets_drop(const struct tree_secrets *s, struct selection where, struct tree *t);
/* An export lacks the secret keys. Adds each missing secret key of `now` to `wanted` as skipped, so
 * that changes_between does not prune it, and tells the user. */
void tree_secrets_spare(const struct tree_secrets *s, struct selection where,
    const struct tree *now, struct tree *wanted);

#endif
