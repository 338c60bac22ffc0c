/* The name that tells staging from production. */
#ifndef DECREE_CLI_CLUSTER_NAME_H
#define DECREE_CLI_CLUSTER_NAME_H

#include "rpc.h"

#define CLUSTER_VARIABLE "DECREE_TO"

enum { CLUSTER_NAME_BYTES_MAX = 64 };

struct cluster_name {
    char text[CLUSTER_NAME_BYTES_MAX + 1]; /* "" in a cluster without a name */
};

/* Returns 0, or -EINVAL with the rule for names. */
int cluster_name_check(const char *name, struct err *reterr);
/* Works without a leader. Outcomes as rpc_call. */
int cluster_name_read(struct rpc *rpc, struct cluster_name *ret, struct err *reterr);
/* Its parts: the range, which is the caller's, and the name in the reply. */
json_t *cluster_name_request(void);
struct cluster_name cluster_name_of(const json_t *reply);
/* With commas, the caller's; "" after a failure. */
char *cluster_member_names(struct rpc *rpc);
/* As cluster_name_read, or -EINVAL unless the cluster or one of its members has this name. */
int cluster_name_expect(
    struct rpc *rpc, const char *name, struct cluster_name *ret, struct err *reterr);

#endif
