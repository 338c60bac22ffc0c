/* A place in the queue of a lock, with the keys of etcd's recipe.
 *
 * Each contender puts the key NAME/LEASE, bound to its lease. Create revisions order the queue. The
 * value is JSON with "host", "pid" and "limit": the number of holders that this contender allows.
 * Any other value, such as etcdctl's or a candidate's, has the limit 1.
 *
 * A contender holds the lock when the number of keys before it is below its own limit and below the
 * limits of these keys. So the limit of every holder is kept, also if they disagree. */
#ifndef DECREE_CLI_LOCK_H
#define DECREE_CLI_LOCK_H

#include "guard.h"
#include "job_record.h"

/* A single permission covers both. */
#define LOCK_GROUPS "_decree/locks/groups/"
#define LOCK_JOBS JOB_KEYS
/* After LOCK_GROUPS and a group: no lock, but the last reboots of the group (reboot_log.h). */
#define LOCK_REBOOT_LOG "..reboots/"

/* The caller sets the first fields, and zeroes the rest. */
struct lock {
    struct rpc *rpc;
    const char *name;
    uint64_t ttl_ms;
    struct guard_terms terms;
    bool is_election; /* values are proposals, and name no limit */
    bool is_quiet;    /* does not say whom it waits for */
    bool stays;       /* lock_deinit leaves the key until its lease ends */

    struct session *session; /* owned */
    char *key;               /* owned */
    int64_t token;           /* the create revision of the key */
};

/* All functions have the outcomes of rpc_call and session.h. */

/* Describes this process, as the value of its key. The caller's. */
json_t *lock_contender(int64_t limit);
/* Takes the last place in the queue; or, unless lease is 0, the existing place of this lease.
 * Begins to catch interrupts. */
int lock_join(struct lock *l, int64_t lease, const char *value, struct err *reterr);
/* Waits for the lock, at most until this time of clock_boot_ms. Outlasts an unreachable store. */
int lock_await(struct lock *l, uint64_t until_ms, struct err *reterr);
/* guard_run, with the key and the fencing token in the environment. */
int lock_run(struct lock *l, char *const *argv, struct guard_result *ret, struct err *reterr);
/* A compare for a transaction: the key is still there. The caller's. */
json_t *lock_compare_held(const struct lock *l);
/* Leaves the queue. Prints a warning if the store does not confirm that. */
void lock_deinit(struct lock *l);
/* The exit code of decree after lock_deinit. Prints the error of an outcome other than 0. */
int lock_exit_code(int outcome, const struct guard_result *result, const struct err *e);

/* The name of this host in `decree hosts`, the caller's. */
char *lock_host_name(const struct cli *cli);
/* Adds the command that grants NAME/ to a refusal for lack of rights. Returns the outcome. */
int lock_advise(
    const struct cli *cli, int outcome, const char *rights, const char *name, struct err *reterr);
/* A request for all keys below NAME/, the caller's. */
json_t *lock_range(const char *name);
/* Reads the queue in its order. *ret is a RangeResponse, the caller's. */
int lock_read_queue(struct rpc *rpc, const char *name, json_t **ret, struct err *reterr);
/* The value of a key as JSON, the caller's; or NULL. */
json_t *lock_value(const json_t *kv);
/* Waits until a watch has an event after the revision of `queue`, or until the time. May return
 * earlier: read the queue again. Returns 0 or RPC_INTERRUPTED. */
int lock_await_change(
    struct rpc *rpc, json_t *watch_consume, const json_t *queue, uint64_t until_ms);

#endif
