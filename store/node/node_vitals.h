/* Members tell each other their lag and their free space, so each member can show all members on
 * the status page. They also name the format of entries that they know (node_format.h). */
#ifndef DECREE_STORE_NODE_NODE_VITALS_H
#define DECREE_STORE_NODE_NODE_VITALS_H

#include "peer.h"
#include "store.h"

struct node;

struct node_report {
    uint64_t from; /* 0: a free place */
    uint64_t heard_ms;
    struct store_vitals vitals;
};

struct node_vitals {
    struct node_report reports[PEER_MEMBERS_MAX];
    uint64_t due_ms;  /* of this member's next report */
    uint64_t sent_ms; /* of its last report, in the time of the loop */
    uint64_t disk_bytes, disk_free_bytes;
    uv_fs_t statfs; /* under way while `data` is set; it counts in node.handles then */
};

/* Sends this member's report when it is due. Call it at each tick. */
void node_vitals_tick(struct node *n);
/* Takes an untrusted FRAME_VITALS. */
void node_vitals_take(struct node *n, uint64_t from, struct bytes body);
/* The link from this member is gone. The member may come back with another version. */
void node_vitals_forget(struct node *n, uint64_t from);
/* The recent report of another member, or NULL. */
const struct store_vitals *node_vitals_of(const struct node *n, uint64_t id);
/* Adds the vitals of this member and of m->peers. All other figures must be complete. */
void node_vitals_fill(const struct node *n, struct store_metrics *m);

#endif
