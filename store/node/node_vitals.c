/* Once a second a member sends a report of about 30 bytes on each working link. The receiver keeps
 * the last report for a few seconds. A worker thread measures the disk, since a disk may hang.
 *
 * Each member computes its own lag, against the highest commit index in any report. A receiver
 * could not do so: under load, a report of a second ago would always look far behind. */
#include "node_vitals.h"

#include "clock.h"
#include "frame_codec.h"
#include "node_impl.h"

enum {
    REPORT_MS = 1000,
    FORGET_MS = 5 * REPORT_MS, /* a single late report does not make a member silent */
};

static void on_measured(uv_fs_t *request)
{
    struct node *n = TAKE_PTR(request->data);
    const uv_statfs_t *disk = request->ptr;

    n->vitals.disk_bytes = request->result == 0 ? disk->f_blocks * disk->f_bsize : 0;
    n->vitals.disk_free_bytes = request->result == 0 ? disk->f_bavail * disk->f_bsize : 0;
    uv_fs_req_cleanup(request);
    node_release(n);
}

static void report(struct node *n)
{
    struct store_metrics m;
    struct buf *frame;

    store_metrics(n->replica, &m);
    frame = vitals_encode(&m.vitals);
    for (size_t i = 0; i < m.n_peers; i++) {
        if (m.peers[i].active) {
            peers_send(n->peers, m.peers[i].id, &frame, 1);
        }
    }
    peers_flush(n->peers);
    buf_unref(frame);
}

static bool has_new_link(struct node *n)
{
    const struct members *links = replica_links(n->replica);

    for (size_t i = 0; i < links->n; i++) {
        if (peers_connected_since(n->peers, links->list[i].id, uv_now(n->loop)) &&
            !peers_connected_since(n->peers, links->list[i].id, n->vitals.sent_ms)) {
            return true;
        }
    }
    return false;
}

void node_vitals_tick(struct node *n)
{
    struct node_vitals *v = &n->vitals;
    uint64_t now_ms = clock_boot_ms();

    if (n->state != NODE_RUNNING || (now_ms < v->due_ms && !has_new_link(n))) {
        return;
    }
    v->due_ms = now_ms + REPORT_MS;
    v->sent_ms = uv_now(n->loop) - 1; /* a link may come up later in this millisecond */
    report(n);
    if (v->statfs.data == NULL &&
        uv_fs_statfs(n->loop, &v->statfs, n->data_dir, on_measured) == 0) {
        v->statfs.data = n;
        n->handles++;
    }
}

/* The member's last report, or else the oldest report. */
static struct node_report *place_for(struct node_vitals *v, uint64_t from)
{
    struct node_report *oldest = v->reports;

    for (struct node_report *r = v->reports; r < v->reports + ARRAY_SIZE(v->reports); r++) {
        if (r->from == from) {
            return r;
        }
        oldest = r->heard_ms < oldest->heard_ms ? r : oldest;
    }
    return oldest;
}

void node_vitals_take(struct node *n, uint64_t from, struct bytes body)
{
    struct node_report r = {.from = from, .heard_ms = clock_boot_ms()};

    if (vitals_decode(body, &r.vitals) == 0) {
        *place_for(&n->vitals, from) = r;
    }
}

void node_vitals_forget(struct node *n, uint64_t from)
{
    struct node_report *r = place_for(&n->vitals, from);

    if (r->from == from) {
        *r = (struct node_report){0};
    }
}

const struct store_vitals *node_vitals_of(const struct node *n, uint64_t id)
{
    for (size_t i = 0; i < ARRAY_SIZE(n->vitals.reports); i++) {
        const struct node_report *r = &n->vitals.reports[i];

        if (r->from == id && clock_boot_ms() - r->heard_ms < FORGET_MS) {
            return &r->vitals;
        }
    }
    return NULL;
}

void node_vitals_fill(const struct node *n, struct store_metrics *m)
{
    uint64_t commit = MAX(m->proposals_committed, m->proposals_applied);

    for (struct store_peer_metrics *p = m->peers; p < m->peers + m->n_peers; p++) {
        const struct store_vitals *v = node_vitals_of(n, p->id);

        if (v != NULL) {
            p->has_vitals = true;
            p->vitals = *v;
            commit = MAX(commit, v->commit);
        }
    }
    m->vitals = (struct store_vitals){.commit = m->proposals_committed,
        .lag = commit - m->proposals_applied,
        .db_bytes = m->db_bytes,
        .quota_bytes = m->quota_bytes,
        .disk_bytes = n->vitals.disk_bytes,
        .disk_free_bytes = n->vitals.disk_free_bytes,
        .repairing = m->repairing,
        .disk_full = m->disk_full};
}
