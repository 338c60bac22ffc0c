/* The operations of Consul's txn. A PUT or DELETE of a key is a txn with one operation. */
#ifndef DECREE_STORE_API_CONSUL_OPS_H
#define DECREE_STORE_API_CONSUL_OPS_H

#include "consul_entry.h"

/* X(constant, name, needed right) */
#define CONSUL_VERBS(X)                                                                            \
    X(SET, "set", AUTH_WRITE)                                                                      \
    X(CAS, "cas", AUTH_WRITE)                                                                      \
    X(LOCK, "lock", AUTH_WRITE)                                                                    \
    X(UNLOCK, "unlock", AUTH_WRITE)                                                                \
    X(DELETE, "delete", AUTH_WRITE)                                                                \
    X(DELETE_CAS, "delete-cas", AUTH_WRITE)                                                        \
    X(DELETE_TREE, "delete-tree", AUTH_WRITE)                                                      \
    X(GET, "get", AUTH_READ)                                                                       \
    X(GET_TREE, "get-tree", AUTH_READ)                                                             \
    X(CHECK_INDEX, "check-index", AUTH_READ)                                                       \
    X(CHECK_SESSION, "check-session", AUTH_READ)                                                   \
    X(CHECK_NOT_EXISTS, "check-not-exists", AUTH_READ)

enum consul_verb {
#define X(constant, name, right) KV_##constant,
    CONSUL_VERBS(X)
#undef X
        KV_UNKNOWN,
};

enum { CONSUL_LOCKED_KEY_BYTES_MAX = 4096 /* the end of a session writes a key seven times */ };

struct consul_op {
    enum consul_verb verb;
    const char *verb_name; /* for KV_UNKNOWN */
    struct bytes key;      /* with its slash; a NUL follows */
    struct bytes value;
    uint64_t flags, index;
    const char *session;
};

struct consul_failure {
    size_t op;
    const char *what;
    int status; /* of a single PUT or DELETE; 200 stands for `false` */
};

struct consul_ops {
    const struct consul_op *list;
    size_t n;
    bool wants_results;
    consul_step done;

    /* ---- the outcome; after a failure nothing is written ---- */
    struct consul_entry *results;
    size_t n_results, results_bytes;
    struct consul_failure *failures;
    size_t n_failures;
};

bool consul_ops_only_read(const struct consul_ops *ops);
/* Checks the rights, and runs the operations. In ops->done, r->state is a copy with the outcome. */
void consul_ops_run(struct consul_request *r, const struct consul_ops *ops);

#endif
