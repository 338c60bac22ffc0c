/* Small files beside the log in a data directory. They record the directory's identity
 * (incarnation), the removal of its member, and a completed --force-new-cluster. Each is replaced
 * atomically. They are read before the loop runs. */
#ifndef DECREE_STORE_NODE_NODE_NOTES_H
#define DECREE_STORE_NODE_NODE_NOTES_H

#include <stdbool.h>
#include <stdint.h>

#include "err.h"

#define NODE_INCARNATION_FILE "incarnation"

#define NODE_REMOVED_FILE "removed"

/* Reads the incarnation into *ret: a random number by which the cluster tells this directory from a
 * later directory of the same member (F18). `known` is the number in this directory's log, 0 if the
 * log has none. A file which is missing or differs from `known` is written again. A new directory
 * gets `fresh`, which must not be 0; so does a directory without file and with `known` 0, after a
 * crash during its first start. DECREE_ECORRUPT: the file is corrupt and `known` is 0. */
int node_incarnation_load(const char *data_dir, bool is_new, uint64_t known, uint64_t fresh,
    uint64_t *ret, struct err *reterr);

/* Records the removal of this directory's member, for node_check_removed. A failure is only logged:
 * the other members refuse this member as well. */
void node_mark_removed(const char *data_dir, uint64_t id, uint64_t cluster_id);
/* 0, or DECREE_EINVALID_CONFIG for the directory of a removed member; reterr says what to do. */
int node_check_removed(const char *data_dir, const char *name, struct err *reterr);

/* True if --force-new-cluster has to be done in this start. The option may stay in a unit file for
 * ever. It must not be done again: it would remove all members added in the meantime. After a start
 * without the option (`asked` is false) it counts again. */
bool node_force_is_due(const char *data_dir, bool asked);
/* Records the completed --force-new-cluster. Call it after its entry is durable: a crash between
 * the two only repeats the operation. */
void node_force_note(const char *data_dir);

#endif
