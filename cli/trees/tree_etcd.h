/* Reads a sorted tree from etcd: from a running cluster, a snapshot, or a list of v2 keys. */
#ifndef DECREE_CLI_TREE_ETCD_H
#define DECREE_CLI_TREE_ETCD_H

#include "command_line.h"
#include "selection.h"
#include "tree.h"

#define ETCD_LOGIN_FLAGS FLAG(ETCD_CACERT), FLAG(ETCD_CERT), FLAG(ETCD_KEY), FLAG(ETCD_USER)

/* Reads the source in --from-etcd. etcd sees only the credentials of ETCD_LOGIN_FLAGS. Outcomes as
 * rpc_call, or a negative error; reterr must not be NULL. */
int tree_etcd_read(
    struct tree *ret, const struct args *args, struct selection s, struct err *reterr);
/* Reads the untrusted bytes of a snapshot or a list of v2 keys. Returns 0, or -EINVAL with a text.
 */
int tree_etcd_parse(struct tree *ret, struct bytes file, struct selection s, struct err *reterr);

#endif
