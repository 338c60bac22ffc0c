/* Tries a write on the tree, without changing the tree. The plan is a txn, and the reply that is
 * true if the txn succeeds. */
#ifndef DECREE_ZK_PLAN_H
#define DECREE_ZK_PLAN_H

#include "zk_read.h"

struct zk_plan {
    json_t *txn;          /* owned; see zk_drafts_txn. NULL: the write fails on this tree */
    enum zk_error error;  /* for the header. A failed multi has its errors in the fields */
    struct strbuf fields; /* of the reply */
    size_t *stats;        /* owned; the offset of each Stat in the fields */
    size_t n_stats;
};

/* The plan points neither into the tree nor into the request. */
struct zk_plan zk_plan_make(const struct zk_caller *by, const struct zk_request *r, int64_t now_ms);
/* Appends the fields of the reply, for a txn with this revision. */
void zk_plan_put(const struct zk_plan *p, int64_t revision, struct strbuf *out);
/* Leaves an empty plan. */
void zk_plan_deinit(struct zk_plan *p);
/* Writes with the same result here would fail each other's compares. */
struct bytes zk_plan_contended_path(const struct zk_request *r);

#endif
