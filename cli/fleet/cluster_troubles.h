/* Troubles of the cluster that stop no apply today: a lost member, a failing backup, and a lasting
 * token that expires soon. */
#ifndef DECREE_CLI_CLUSTER_TROUBLES_H
#define DECREE_CLI_CLUSTER_TROUBLES_H

#include "rpc.h"

/* Begin with {0}. All owned; NULL: not asked. */
struct cluster_troubles {
    struct rpc_request *overview, *members, *backups, *tokens;
};

/* Sends the requests without waiting, so they travel with the next call. Only root may list the
 * tokens. */
void cluster_troubles_ask(struct cluster_troubles *t, struct rpc *rpc, bool is_root);
/* Returns an array with a line for each trouble, the caller's. A failed request gives no line. */
json_t *cluster_troubles_list(struct cluster_troubles *t);
void cluster_troubles_deinit(struct cluster_troubles *t);

/* Appends the lines for a reply to "/auth/token/list". */
void cluster_troubles_add_tokens(const json_t *reply, json_t *lines);

#endif
