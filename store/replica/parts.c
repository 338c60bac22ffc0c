/* All parts of a replica, in the order of a turn. Every hook walks this table from top to bottom.
 * Only the order of the slices matters; comments give the reasons. */
#include "parts.h"

#include "alarm_rules.h"
#include "apply.h"
#include "calls.h"
#include "client_hash.h"
#include "compaction.h"
#include "consistency_check.h"
#include "disk_repair.h"
#include "forwarded_calls.h"
#include "forwarded_once.h"
#include "founding.h"
#include "hand_over.h"
#include "heartbeat_stats.h"
#include "incarnations.h"
#include "large_read.h"
#include "leadership.h"
#include "lease_clock.h"
#include "links.h"
#include "log_memory.h"
#include "log_writes.h"
#include "membership.h"
#include "proposals.h"
#include "read_rounds.h"
#include "read_txn.h"
#include "reads.h"
#include "snapshot_receive.h"
#include "snapshot_save.h"
#include "snapshot_send.h"
#include "txn_cost.h"
#include "watches.h"

const struct replica_part *const replica_parts[] = {
    /* Parts without a slice in a turn. turn.c calls some of them around each step of raft. */
    &leadership_part, /* first: it logs a new leader before other parts log the consequences */
    &log_writes_part,
    &proposals_part,
    &membership_part,
    &forwarded_calls_part,
    &read_rounds_part,
    &apply_part,
    &lease_clock_part,
    &hand_over_part,
    &links_part,
    &incarnations_part,
    &forwarded_once_part,
    &founding_part,
    &publication_part,
    &moved_members_part,
    &disk_repair_part,
    &alarm_rules_part,
    &heartbeat_stats_part,
    &snapshot_receive_part,
    &txn_cost_part,

    /* Reads first: clients wait for them. */
    &read_txn_part,   /* may open the keyspace for all parts below */
    &large_read_part, /* before reads_part: a new range has already had its first slice there */
    &reads_part,

    /* Long work that reads the keyspace. */
    &compaction_part, /* before snapshot_save_part, which waits while a compaction is due */
    &snapshot_save_part,
    &snapshot_send_part,
    &log_memory_part, /* after snapshot_send_part, which needs entries */
    &snapshot_export_part,
    &client_hash_part,
    &consistency_check_part,
    &auto_compaction_part, /* after the memory was freed that compaction_part can free */

    &calls_part,   /* answers all refused calls */
    &watches_part, /* last: a client gets its reply before the events of its write */
    NULL,
};
