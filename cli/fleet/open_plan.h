/* A plan in the store, for as long as this command renews its lease (plan_keys.h). Functions have
 * the outcomes of rpc_call, or CMD_SAID_NO. */
#ifndef DECREE_CLI_OPEN_PLAN_H
#define DECREE_CLI_OPEN_PLAN_H

#include "rpc.h"
#include "tree.h"

/* Begin with the first member. */
struct open_plan {
    struct rpc *rpc;
    int64_t lease;
    int64_t number;   /* 0: it is not open */
    int64_t revision; /* of the last write of PLAN_OPEN */
    int64_t seen;     /* the watch goes on after this revision; the caller moves it on */

    /* Private. */
    uint64_t renew_at_ms;
    struct rpc_stream *stream;
};

struct plan_contents {
    const json_t *question;
    const struct tree *proposal; /* complete keys, not sorted; is_deleted proposes a deletion */
    const struct tree *parts;    /* put first, with the number of the lease appended; or NULL */
};

/* Waits up to wait_ms for an earlier plan to end. Call open_plan_end in each case. */
int open_plan_begin(
    struct open_plan *p, struct plan_contents contents, uint64_t wait_ms, struct err *reterr);
/* Renews the lease if this is due. */
int open_plan_renew(struct open_plan *p, struct err *reterr);
/* Returns 0 with the next events below PLAN_ANSWERS, the caller's; or with NULL at the deadline. */
int open_plan_answers(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr);
/* The host whose answer this is; the caller's. */
char *open_plan_host_of(const json_t *kv);
/* For a txn: the plan is as this command has left it. */
json_t *open_plan_guard(const struct open_plan *p);
/* Puts the operations of a txn into nested txns, each with up to NESTED_MAX of them. */
enum { NESTED_MAX = 14 }; /* nested lists share TXN_OPS_MAX */
json_t *txn_nest(json_t *list_consume);
/* Adds the keys for a bundle: a single key, or its parts and then its own key (site_keys.h). */
void bundle_split(const char *key, struct bytes bundle, struct tree *ret);
/* Withdraws the plan, also after Ctrl-C. */
void open_plan_end(struct open_plan *p);

#endif
