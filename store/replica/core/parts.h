/* All parts of a replica, in the order of a turn. Every hook walks this list from top to bottom.
 * Only the order of the slices matters; comments give the reasons.
 *
 * The part NAME defines NAME_part and struct NAME; the member NAME of struct store is its state. */
#ifndef DECREE_STORE_REPLICA_PARTS_H
#define DECREE_STORE_REPLICA_PARTS_H

#define REPLICA_PARTS(X)                                                                           \
    /* Parts without a slice in a turn. turn.c calls some of them around each step of raft. */     \
    X(leadership) /* first: it logs a new leader before other parts log the consequences */        \
    X(log_writes)                                                                                  \
    X(proposals)                                                                                   \
    X(membership)                                                                                  \
    X(read_rounds)                                                                                 \
    X(apply)                                                                                       \
    X(hand_over)                                                                                   \
    X(links_state)                                                                                 \
    X(incarnations)                                                                                \
    X(forwarded_once)                                                                              \
    X(founding)                                                                                    \
    X(publication)                                                                                 \
    X(moved_members)                                                                               \
    X(disk_repair)                                                                                 \
    X(alarm_rules)                                                                                 \
    X(snapshot_receive)                                                                            \
    X(kept_values)                                                                                 \
    X(txn_cost)                                                                                    \
    /* Reads first: clients wait for them. */                                                      \
    X(read_txn)   /* may open the keyspace for all parts below */                                  \
    X(large_read) /* before reads: a new range has already had its first slice there */            \
    X(reads)                                                                                       \
    X(auth_list)                                                                                   \
    X(lease_list)                                                                                  \
    X(forwarded_calls)                                                                             \
    /* Long work that reads the keyspace. */                                                       \
    X(lease_clock)                                                                                 \
    X(compaction) /* before snapshot_save, which waits while a compaction is due */                \
    X(snapshot_save)                                                                               \
    X(snapshot_send)                                                                               \
    X(snapshot_export)                                                                             \
    X(client_hash)                                                                                 \
    X(consistency_check)                                                                           \
    X(auto_compaction) /* after the memory was freed that compaction can free */                   \
    X(calls)           /* answers all refused calls */                                             \
    X(watches)         /* last: a client gets its reply before the events of its write */

#endif
