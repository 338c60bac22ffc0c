/* A plan asks the running hosts for the effects of a change, before anything is written. The
 * command puts the proposed change into the store, and each host answers with a key of its own
 * (plan_keys.h). Only one plan is open at a time (plan_queue.h), and it stays open while this
 * command renews its lease. plan_ask.h collects the answers. Functions have the outcomes of
 * rpc_call, or CMD_SAID_NO. */
#ifndef DECREE_CLI_OPEN_PLAN_H
#define DECREE_CLI_OPEN_PLAN_H

#include "name_set.h"
#include "plan_question.h"
#include "plan_queue.h"
#include "progress.h"
#include "tree.h"

/* Begin with the first two members. */
struct open_plan {
    struct rpc *rpc;
    struct plan_queue queue;
    const struct progress *progress; /* of an upload; or NULL */
    int lease_s;                     /* 0: PLAN_TTL_S */
    bool has_many_hosts;             /* their answers travel as gRPC */
    int64_t lease;
    int64_t number;      /* 0: it is not open */
    int64_t last_number; /* stays after its end */
    int64_t seen;        /* the watch goes on after this revision; the caller moves it on */
    /* If the last open_plan_answers has met a compaction, its events lack the deletions. Then
     * `answering` has each host with a remaining answer. Otherwise the set is empty. */
    bool lacks_deletions;
    struct name_set answering; /* owned */

    /* Private. */
    struct plan_lease *renewals;
    int64_t read_revision; /* all answers up to here were read without the watch */
    struct rpc_stream *stream;
    uint64_t marked_ms; /* when the command has last caught up after a lost link */
    bool has_deferred;
    uint64_t heard_ms; /* of the last result of the watch */
};

struct plan_contents {
    const struct plan_question *question;
    const struct tree *proposal; /* complete keys, not sorted; is_deleted proposes a deletion */
    const struct tree *parts;    /* put first, with the number of the lease appended; or NULL */
};

/* A plan has only the keys of a proposal that begin with a slash, or with PLAN_ETCD_SECRETS. */
bool open_plan_proposes(struct bytes key);
/* Appends the key under which the plan has such a key. */
void open_plan_key_of(struct bytes key, struct strbuf *out);

/* Waits up to wait_ms for an earlier plan to end. Call open_plan_end in each case. */
int open_plan_begin(
    struct open_plan *p, struct plan_contents contents, uint64_t wait_ms, struct err *reterr);
/* The store has not renewed the lease for longer than its life. */
bool open_plan_is_lost(const struct open_plan *p);
/* Returns 0 with the next events below PLAN_ANSWERS, the caller's; or with NULL at the deadline. */
int open_plan_answers(struct open_plan *p, uint64_t deadline_ms, json_t **ret, struct err *reterr);
/* Since the last open_plan_find_newest, the link was down, so the watch may lack answers. */
bool open_plan_may_lag(const struct open_plan *p);
/* The same before a write, but never twice in a row: a huge change may delay the renewals each
 * time. */
bool open_plan_defers_write(struct open_plan *p);
bool open_plan_has_read(const struct open_plan *p, int64_t revision);
/* By a read: the revision of the newest answer, up to which the caller must read. */
int open_plan_find_newest(struct open_plan *p, int64_t *ret_revision, struct err *reterr);
/* The host whose answer this is; the caller's. */
char *open_plan_host_of(const json_t *kv);
/* For a txn: the plan is still open. */
json_t *open_plan_guard(const struct open_plan *p);
/* For a txn: no host has answered since `seen`. */
json_t *open_plan_guard_answers(const struct open_plan *p);
/* Returns CMD_SAID_NO, with the reason why this plan has ended. */
int open_plan_say_ended(const struct open_plan *p, struct err *reterr);
/* Adds the keys for a bundle: a single key, or its parts and then its own key (site_keys.h). */
void bundle_split(const char *key, struct bytes bundle, struct tree *ret);
/* Withdraws the plan, also after Ctrl-C. The command keeps its lock. */
void open_plan_end(struct open_plan *p);

#endif
