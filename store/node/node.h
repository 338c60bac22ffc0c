/* One member of a cluster on a libuv loop. A node connects the replica (replica.h) with the disk,
 * the clock and the links to the other members. Everything runs in the loop's thread, except the
 * writes of the log. */
#ifndef DECREE_STORE_NODE_NODE_H
#define DECREE_STORE_NODE_NODE_H

#include <uv.h>

#include "bound_socket.h"
#include "store.h"

struct peer_tls;

/* Strings and arrays are borrowed during node_open only. 0 stands for the default, which is in
 * brackets. */
struct node_options {
    const char *name;     /* of this member; initial_cluster must contain it */
    const char *data_dir; /* created with mode 0700 if missing */
    /* ---- founding or joining a cluster. If the data directory holds a cluster already, the token
     * must match, and initial_cluster only names more addresses to dial the members at. ---- */
    const char
        *initial_cluster; /* "m1=http://h1:2380,m2=…"; NULL: a cluster of this member alone */
    const char *initial_cluster_token; /* NULL: "etcd-cluster" */
    bool initial_cluster_existing; /* the cluster exists: a new data directory joins it by asking
                                      the members in initial_cluster */
    /* Makes this member the only member of its cluster. Done once, even if the option stays set:
     * the data directory remembers it until a start without the option. */
    bool force_new_cluster;
    const char *const *initial_advertise_peer_urls; /* this member's, as in initial_cluster */
    size_t n_initial_advertise_peer_urls;
    /* Optional, for a member that listens on all addresses and advertises none. It advertises this
     * URL if the list of members has only IP addresses for it that the host does not have. */
    const char *routed_peer_url;
    /* ---- addresses ---- */
    /* TCP sockets for other members, bound before the call, since the call may found a cluster.
     * node_open takes them over. May be empty: a lone member needs no network. */
    struct bound_socket *peer_sockets;
    size_t n_peer_sockets;
    const struct peer_tls *peer_tls; /* borrowed until node_stop's callback; NULL: no TLS */
    const char *const *advertise_client_urls; /* published in the list of members */
    size_t n_advertise_client_urls;
    /* ---- figures ---- */
    unsigned heartbeat_ms;   /* [100] */
    unsigned election_ms;    /* [1000] at least five heartbeats */
    uint64_t snapshot_count; /* [100,000] entries between snapshots */
    bool snapshot_by_size;   /* more entries than that in a large store */
    uint64_t snapshot_keep;  /* [5,000] entries kept behind a snapshot for slow followers */
    uint64_t quota_bytes;    /* [2 GiB] */
    /* History to keep, by age or by number of revisions; at most one is set, 0 = no such limit. */
    uint64_t history_ms, history_revisions;
    uint64_t history_revisions_min; /* the limit by age leaves so many */
    bool is_history_stated;         /* retention_rule.is_stated */
    uint64_t journal_bytes;         /* 0: no journal */
    /* ---- the end of a membership ---- */
    /* The cluster has removed or refused this member: stop it with node_stop and do not start it
     * again. `why` is a text for the operator and names the commands to run. Called at most once,
     * by node_turn. May be NULL. */
    void (*ended)(void *data, const char *why);
    void *ended_data;
};

struct node;

/* Finds the mistakes that node_open would find in the options and in a directory without data.
 * Writes nothing, and asks no other member. */
int node_check(const struct node_options *options, struct err *reterr);

/* Recovers the data directory or founds a cluster there, listens for other members and starts.
 * Blocks while it reads the disk, which can take seconds. The caller must run the loop afterwards,
 * also if node_open fails, since handles are closed asynchronously. Errors: DECREE_EINVALID_CONFIG,
 * DECREE_ECORRUPT, -EBUSY (the directory is in use), …; reterr says where, and how to repair it. */
int node_open(
    uv_loop_t *loop, const struct node_options *options, struct node **ret, struct err *reterr);

/* Runs a turn of the replica if there is work for it. All requests and messages since the last turn
 * are one batch. The caller runs it in each iteration of the loop, right before the loop sleeps,
 * from node_open until node_stop's callback. */
void node_turn(struct node *n);
/* True if there is work for another turn: the loop must not sleep before it. */
bool node_turn_is_due(const struct node *n);

/* Ends the links to members with certificates that are no longer valid. Not after node_stop. */
void node_recheck_certificates(struct node *n);

/* The store, for the API server and other callers in this process. Valid until node_stop's
 * callback. */
struct store *node_store(struct node *n);
/* The journal, or NULL if it is off. Valid until node_stop. */
struct journal *node_journal(struct node *n);

/* Stops the node. A leader first hands leadership over, which takes up to half a second; the store
 * answers calls meanwhile. Then all calls end with DECREE_ESTOPPED, and the node closes after the
 * current write of the log. cb runs once, later, and n is freed after it. The caller must have
 * removed all watchers. */
typedef void (*node_stop_cb)(void *data);
void node_stop(struct node *n, node_stop_cb cb, void *data);

#endif
