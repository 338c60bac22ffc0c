/* Raft hands out batches for the log, in order; the log reports each batch in the same order when
 * it is durable. Many batches may be on their way: the log's thread merges all waiting batches into
 * one write.
 *
 * If the log has no room, batches wait here, and this member acknowledges nothing. Few batches can
 * come, since log_writes_have_room then refuses proposals and the leader's entries. */
#include "log_writes.h"

struct log_writes {
    struct list waiting;  /* struct persist, in order, until the log takes them */
    bool full;            /* the log has no room */
    size_t refused_bytes; /* the largest refused batch */
    bool hand_over_due;   /* let another member lead, at the next tick */
    bool hangs;           /* a write has been under way for an election timeout */
    uint64_t hangs_since_ms;
};

struct persist {
    struct store *s;
    uint64_t seq;
    struct list link; /* in log_writes.waiting until the log takes it */
    struct wal_append_req req;
    size_t n; /* entries with a reference, also after log_writes_forget_entries */
    struct wal_entry entries[];
};

static void init(struct store *s)
{
    decree_assert(s->wal == NULL);
    list_init(&s->log_writes->waiting);
}

static void persist_free(struct persist *p)
{
    decree_assert(list_empty(&p->link));
    for (size_t i = 0; i < p->n; i++) {
        buf_unref(p->entries[i].payload);
    }
    free(p);
}

static void on_done(struct wal_append_req *req, int status)
{
    struct persist *p = req->data;
    struct store *s = p->s;

    decree_assert(list_empty(&p->link));
    if (status == 0 && s->state != REPLICA_STOPPED) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_PERSISTED, .seq = p->seq});
        replica_mark(s);
    }
    persist_free(p);
}

/* ---- room ---- */

/* Logs each change. A leader without room hands over leadership once: if all disks are full,
 * leadership stays with the next leader, and reads go on. */
static void note_room(struct store *s, bool room)
{
    struct log_writes *w = s->log_writes;

    decree_assert(w->full || !w->hand_over_due);
    if (room == !w->full) {
        return;
    }
    w->full = w->hand_over_due = !room;
    if (room) {
        MARK("disk_has_room_again");
        log_info("the log has room again, and writes are accepted dir=%s", s->o.data_dir);
    } else {
        log_error("no room for the log in %s: writes are refused here. Free some space on this "
                  "disk, and the member goes on by itself",
            s->o.data_dir);
    }
}

bool log_writes_have_room(struct store *s, size_t n_entries, size_t bytes)
{
    struct log_writes *w = s->log_writes;
    bool room = wal_has_room_for(s->wal, n_entries, bytes) && list_empty(&w->waiting);

    decree_assert(n_entries != 0);
    if (!room) {
        w->refused_bytes = MAX(w->refused_bytes, bytes);
        note_room(s, false);
    }
    return room;
}

bool log_writes_are_refused(const struct store *s)
{
    decree_assert(s->log_writes->full || !s->log_writes->hand_over_due);
    return s->log_writes->full;
}

bool log_writes_hand_over(const struct store *s)
{
    decree_assert(s->log_writes->full && replica_leads(s));
    return s->log_writes->hand_over_due || replica_raft_now(s).handing_over;
}

/* ---- batches ---- */

/* Gives all waiting batches to the log, as long as it has room. */
static void give(struct store *s)
{
    struct log_writes *w = s->log_writes;

    while (!list_empty(&w->waiting)) {
        struct persist *p = list_entry(w->waiting.next, struct persist, link);

        decree_assert(p->seq != 0 && p->req.n_entries <= p->n);
        if (wal_append(s->wal, &p->req) != 0) {
            MARK("persist_waits_for_room");
            note_room(s, false);
            return;
        }
        list_del(&p->link);
    }
}

void log_writes_add(struct store *s, const struct raft_persist *batch)
{
    struct persist *p = xmalloc(sizeof(*p) + batch->n_entries * sizeof(p->entries[0]));
    struct list *waiting = &s->log_writes->waiting;

    decree_assert(batch->seq != 0);
    *p = (struct persist){.s = s, .seq = batch->seq, .n = batch->n_entries};
    for (size_t i = 0; i < batch->n_entries; i++) {
        const struct raft_entry *e = &batch->entries[i];

        p->entries[i] = (struct wal_entry){.index = e->id.index,
            .term = e->id.term,
            .type = (uint8_t)e->type,
            .payload = buf_ref(e->payload)};
    }
    p->req = (struct wal_append_req){.has_hard = batch->hard_changed,
        .term = batch->term,
        .vote = batch->vote,
        .repairing = batch->repairing,
        .entries = p->entries,
        .n_entries = p->n,
        .cb = on_done,
        .data = p};
    decree_assert(list_empty(waiting) ||
        list_entry(waiting->prev, struct persist, link)->seq + 1 == batch->seq);
    list_add_tail(waiting, &p->link);
    give(s);
}

/* The emptied batches still report in their order. Each needs a record for this: term and vote,
 * once more. */
void log_writes_forget_entries(struct store *s)
{
    list_for_each (it, &s->log_writes->waiting) {
        struct wal_append_req *req = &list_entry(it, struct persist, link)->req;

        decree_assert(req->has_hard || req->n_entries > 0);
        req->n_entries = 0;
        req->has_hard = true;
    }
}

/* ---- time ---- */

/* Logs each change. After an election timeout without an answer of the disk, raft hands over
 * leadership. */
static void note_hang(struct store *s)
{
    struct log_writes *w = s->log_writes;
    uint64_t now = replica_now(s);
    bool hangs = replica_raft_now(s).disk_ticks >= s->o.election_ticks;

    decree_assert(!w->hangs || w->hangs_since_ms <= now);
    if (hangs == w->hangs) {
        return;
    }
    w->hangs = hangs;
    if (hangs) {
        w->hangs_since_ms = now;
        log_error("the disk does not answer: a write to %s/wal has taken longer than an election "
                  "timeout. Nothing is acknowledged here until it is done, and a leader hands "
                  "over: look at the disk",
            s->o.data_dir);
    } else {
        log_info("the disk answers again dir=%s after_ms=%" PRIu64, s->o.data_dir,
            now - w->hangs_since_ms);
    }
}

static void tick(struct store *s)
{
    struct log_writes *w = s->log_writes;

    decree_assert(w->full || list_empty(&w->waiting));
    note_hang(s);
    if (w->full) {
        (void)wal_has_room_for(s->wal, 1, w->refused_bytes); /* makes the log look for room again */
    }
    give(s);
    if (w->full && log_writes_have_room(s, 1, w->refused_bytes)) {
        w->refused_bytes = 0;
        note_room(s, true);
    }
    if (w->hand_over_due && replica_leads(s)) {
        MARK("full_disk_hands_over");
        (void)replica_hand_over(s);
    }
    w->hand_over_due = false;
}

/* ---- the part ---- */

static void metrics(const struct store *s, struct store_metrics *ret)
{
    struct wal_stats wal;

    wal_stats(s->wal, &wal);
    decree_assert(wal.fsync_bucket[ARRAY_SIZE(wal.fsync_bucket) - 1] <= wal.fsyncs);
    ret->wal.fsyncs = wal.fsyncs;
    ret->wal.fsync_ns = wal.fsync_ns_total;
    ret->wal.bytes = wal.bytes;
    ret->disk_full = log_writes_are_refused(s);
    _Static_assert(sizeof(ret->wal.fsync_bucket) == sizeof(wal.fsync_bucket), "same buckets");
    memcpy(ret->wal.fsync_bucket, wal.fsync_bucket, sizeof(wal.fsync_bucket));
}

static void deinit(struct store *s)
{
    decree_assert(s->state == REPLICA_STOPPED);
    while (!list_empty(&s->log_writes->waiting)) {
        struct persist *p = list_entry(s->log_writes->waiting.next, struct persist, link);

        list_del(&p->link);
        persist_free(p);
    }
}

const struct replica_part log_writes_part = {
    REPLICA_STATE(log_writes), .init = init, .tick = tick, .metrics = metrics, .deinit = deinit};
