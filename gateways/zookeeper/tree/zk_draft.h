/* Copies of znodes that a write reads and changes, and the txn that makes the changes real. Drafts
 * point into the tree: make the txn before the tree changes. */
#ifndef DECREE_ZK_DRAFT_H
#define DECREE_ZK_DRAFT_H

#include "arena.h"
#include "zk_tree.h"

enum { ZK_EXACT_DRAFTS_MAX = 32 }; /* so many fit into the lists of a txn, with four keys each */

struct zk_draft {
    struct hmap_node by_path;
    struct list link;
    struct bytes path;
    const struct zk_node *node; /* as zk_tree_find */
    struct zk_view view;        /* the stat counts, where the marker has the same field */
    bool exists;
    bool is_target;            /* of an operation; else only a parent */
    bool is_cleared;           /* all present keys go, unless they are written */
    bool writes[ZK_KEY_KINDS]; /* if it exists */
};

struct zk_drafts {
    const struct zk_tree *tree;
    struct hmap by_path;
    struct list all; /* in the order of their events */
    struct arena memory;
};

void zk_drafts_init(struct zk_drafts *all, const struct zk_tree *t);
void zk_drafts_deinit(struct zk_drafts *all);
/* The draft of a path that begins with a slash, also if there is no such znode. */
struct zk_draft *zk_draft_of(struct zk_drafts *all, struct bytes path);
/* Notes a change of the data or of the existence. Call it before the change. */
void zk_draft_changes(struct zk_drafts *all, struct zk_draft *d);
/* Deletes the znode, and its markers also if it does not exist. */
void zk_draft_delete(struct zk_drafts *all, struct zk_draft *d);
/* The txn fails if the store differs from the tree in any draft. It has room for one more compare.
 * The caller's. */
json_t *zk_drafts_txn(struct zk_drafts *all);

#endif
