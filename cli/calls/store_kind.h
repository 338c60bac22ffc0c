/* Tells Decree's store from etcd (docs/guides/etcd.md). A command asks once, and later code asks
 * rpc_is_etcd or its snapshot. These are all the differences:
 *
 *     Decree's store                         on etcd
 *     has further calls                      etcd_lacks.c answers them
 *     guards SITE_KEYS                       root opts in with SITE_ETCD_ROLE; only root applies
 *     lets each host read marks and catalog  SITE_ETCD_ROLE has these permissions
 *     gives PLAN_VALUES KEY the readers of   each permission for values has a twin (grant.h)
 *     KEY                                    and secrets have copies (apply_etcd_secrets.c)
 *     opens replaced values                  the command does (cli/snapshot/etcd_seal.h)
 *     takes large txns, fills in             cli/changeset/etcd_limits.c refuses such a version
 *     SITE_HOST_WORD, lets hosts announce
 *
 * Functions that call the store have the outcomes of rpc_call. */
#ifndef DECREE_CLI_STORE_KIND_H
#define DECREE_CLI_STORE_KIND_H

#include "rpc_batch.h"

struct store_kind {
    bool is_etcd;
    bool has_auth;
    bool is_root;       /* the user of this command */
    bool has_etcd_role; /* only root can tell */
};

/* The positions of the questions in a batch. */
struct store_questions {
    size_t status, roles, guard;
};

/* In two halves, so that the questions travel with the first reads of a command. The second half
 * needs a further call only before the first group, after a denial, and on etcd 3.4. */
struct store_questions store_kind_ask(struct rpc_batch *b);
int store_kind_take(struct rpc *rpc, const struct rpc_batch *b, struct store_questions q,
    struct store_kind *ret, struct err *reterr);
/* Both at once. */
int store_kind_read(struct rpc *rpc, struct store_kind *ret, struct err *reterr);

/* Both return 0 or V3_REFUSED. Whether this user could enable a site on this etcd. */
int store_kind_check_etcd(struct store_kind kind, struct err *reterr);
/* The same, and whether the site is enabled. */
int store_kind_check_etcd_site(struct store_kind kind, struct err *reterr);

#endif
