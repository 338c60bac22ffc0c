/* Each gateway sweeps. A pass takes the tree's litter in batches. A batch has the compares of any
 * write, so it deletes no container that has a child again. A batch that has lost a race waits for
 * the next pass. */
#include "zk_sweep.h"

#include "clock.h"
#include "log.h"
#include "zk_draft.h"

static void on_swept(void *data, const struct v3_reply *reply)
{
    struct zk_sweep *s = data;

    s->request = NULL;
    if (reply->outcome != V3_OK) {
        log_warn("cannot delete empty containers and old markers, trying later: %s", reply->error);
        s->left = 0;
    }
}

/* Leaves out the counts of the parents: below a busy parent, no batch would ever win. The delete of
 * a container thus looks like the end of an ephemeral. */
static json_t *next_batch(struct zk_sweep *s, struct zk_tree *t)
{
    _cleanup_(zk_drafts_deinit) struct zk_drafts drafts;

    zk_drafts_init(&drafts, t);
    for (size_t i = 0; i < ZK_EXACT_DRAFTS_MAX && s->left > 0; i++, s->left--) {
        struct zk_node *n = list_entry(t->litter.next, struct zk_node, link);

        zk_draft_delete(&drafts, zk_draft_of(&drafts, zk_node_path(n)));
        list_del(&n->link);
        list_add_tail(&t->litter, &n->link);
    }
    return zk_drafts_txn(&drafts);
}

void zk_sweep_tick(struct zk_sweep *s, struct zk_tree *t, struct v3_client *client)
{
    uint64_t now = clock_boot_ms();

    if (now - s->begun_ms >= s->interval_ms) {
        s->begun_ms = now;
        s->left = list_count(&t->litter);
    }
    if (list_empty(&t->litter)) {
        s->left = 0;
    }
    if (s->left > 0 && s->request == NULL) {
        s->request = v3_post(client, V3_WRITE, "/kv/txn", next_batch(s, t), on_swept, s);
    }
}
