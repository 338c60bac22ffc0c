/* Reads the first part of a snapshot, in two round trips. Outcomes as rpc_call. */
#ifndef DECREE_CLI_SNAPSHOT_READ_H
#define DECREE_CLI_SNAPSHOT_READ_H

#include "rpc.h"
#include "snapshot.h"

/* What the first round has found beside the snapshot. All owned. Begin with {0}. */
struct first_round {
    bool is_done;
    struct err unfit;  /* the store cannot have a site, or has not accepted the user */
    struct err denial; /* of the keys of the site */
    bool lists_roles;
    struct texts roles; /* the groups with a role, in the snapshot's arena */
    json_t *hosts;      /* the first page of their records, or NULL */
};

void first_round_deinit(struct first_round *f);

/* Begins the snapshot anew with all keys that have fixed names, at a single revision. The head is
 * among them, so its guard at the write covers all later reads. Fails only if the store is out of
 * reach. */
int snapshot_read_site(
    struct snapshot *s, struct rpc *rpc, struct first_round *f, struct err *reterr);
/* Then reads the details: the state and the role of each group, and the current version.
 * The pieces of `known` are not fetched; it may be NULL. */
int snapshot_read_groups(struct snapshot *s, struct rpc *rpc, const struct first_round *f,
    const struct site *known, struct err *reterr);

#endif
