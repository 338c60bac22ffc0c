/* All znodes at one revision of the store, made from keys and markers (zk_marker.h). No I/O.
 *
 * A znode exists if it has a key, if it has children, or if ZooKeeper always has it. The tree also
 * has nodes that do not exist: they hold markers that are left behind, or lead to such nodes. */
#ifndef DECREE_ZK_TREE_H
#define DECREE_ZK_TREE_H

#include "hmap.h"
#include "list.h"
#include "zk_marker.h"

enum zk_event { ZK_CREATED = 1, ZK_DELETED, ZK_DATA_CHANGED, ZK_CHILDREN_CHANGED };

/* A key of the store. A deleted key has no create revision. */
struct zk_kv {
    struct bytes key, value;
    int64_t create_revision, mod_revision, version, lease;
};

struct zk_node {
    struct hmap_node by_path;
    struct zk_node *parent;        /* NULL for the root */
    struct list children, sibling; /* only nodes that exist */
    struct list link;              /* in `touched` or `litter` of the tree, or in no list */

    int64_t revisions[ZK_KEY_KINDS]; /* of the last put; 0: there is no such key */
    int64_t key_created, lease, mtime;
    struct buf *data, *marker; /* owned; NULL: empty */
    struct buf *old_acl;       /* owned; within a revision. NULL: open to all */
    uint32_t key_version, creates;

    int64_t children_changed; /* since the load */
    uint32_t weight;          /* what this node adds to the cversion of its parent */
    uint32_t child_weights, n_children, n_descendants;
    uint32_t refs; /* nodes with this parent */
    bool exists, is_builtin, was_set_null;
    bool is_touched, existed, had_key, has_new_data; /* within a revision */
    uint16_t path_len;
    uint8_t path[];
};

/* A znode as clients see it. The bytes are valid until the tree changes. */
struct zk_view {
    struct zk_stat stat;
    struct zk_node_marker marker; /* with defaults, if no marker counts */
    struct bytes data;            /* null has no `data` */
    uint32_t creates;
};

struct zk_tree {
    const char *prefix; /* borrowed */
    int64_t revision;   /* 0 until the first commit, which ends the load */
    int64_t loaded;     /* the revision of that commit */
    struct hmap nodes;
    struct zk_node *root;
    struct list touched;
    struct list litter; /* empty containers, and markers without a znode */
    size_t n_ephemerals;
};

struct zk_notice {
    enum zk_event event;
    struct bytes path;
    struct bytes acl; /* a lasting watch needs the right to read the znode (CVE-2024-23944) */
};

typedef void (*zk_event_cb)(void *data, const struct zk_notice *notice);

void zk_tree_init(struct zk_tree *t, const char *prefix);
void zk_tree_deinit(struct zk_tree *t);
/* Takes a key of the load or of the next revision; ignores foreign keys. Do not read the tree
 * before the commit. */
void zk_tree_apply(struct zk_tree *t, const struct zk_kv *kv);
/* Ends a revision, and tells its events in ZooKeeper's order. The load has no events. */
void zk_tree_commit(struct zk_tree *t, int64_t revision, zk_event_cb on_event, void *data);

/* Both return NULL for an unknown path. Only the second returns nodes that do not exist. */
const struct zk_node *zk_tree_get(const struct zk_tree *t, struct bytes path);
struct zk_node *zk_tree_find(const struct zk_tree *t, struct bytes path);
struct zk_view zk_node_view(const struct zk_node *n);

static inline struct bytes zk_node_path(const struct zk_node *n)
{
    return bytes_make(n->path, n->path_len);
}

#endif
