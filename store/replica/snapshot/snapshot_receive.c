/* Receives a snapshot from the leader. Each piece is checked, written to a file and loaded into a
 * new keyspace at once, so there is no second copy in memory.
 *
 *     IDLE --begin--> READING --end--> SORTING --> FINISHING --durable--> installed, IDLE
 *             `-> WAITING (the member finishes its own snapshot) --writer is free--> READING
 *
 * Nothing changes before the snapshot is durable. A cut stream, a damaged piece or a full disk
 * leaves log and keyspace as they are, and the leader learns the reason. The snapshot is installed
 * in this order: file durable -> raft takes it -> keyspace replaced -> log reset. After a crash in
 * between, the snapshot is newer than the log, and the member starts from it (wal.h). */
#include "snapshot_receive.h"

#include <errno.h>

#include "compaction.h"
#include "frame_codec.h"
#include "log_writes.h"
#include "snapshot_header.h"
#include "snapshot_save.h"
#include "watches.h"

enum { SORT_SLICE_VERSIONS = 2500 };

enum recv_state { RECV_IDLE, RECV_WAITING, RECV_READING, RECV_SORTING, RECV_FINISHING };

struct snapshot_receive {
    enum recv_state state;
    uint64_t from, term, pieces, bytes;
    struct raft_entry_id id;
    struct strbuf header;
    struct snap_writer *writer;
    struct mvcc_loader *loader;
    struct mvcc *built;
    bool paused, cut;
    uint64_t begun_ms, progress_ms;
};

bool snapshot_receive_is_idle(const struct store *s)
{
    decree_assert(s->snapshot_receive->state <= RECV_FINISHING);
    return s->snapshot_receive->state == RECV_IDLE;
}

static void clear(struct store *s)
{
    struct snapshot_receive *r = s->snapshot_receive;

    decree_assert(r->writer == NULL || r->loader != NULL);
    if (r->writer != NULL) {
        snap_writer_abort(r->writer);
    }
    watches_leave_keyspace(s, r->loader != NULL ? mvcc_loader_abandon(r->loader) : r->built);
    strbuf_deinit(&r->header);
    *r = (struct snapshot_receive){0};
}

static void answer(struct store *s, uint64_t to, bool ok, const char *why)
{
    struct snap_status status = {.ok = ok, .text = bytes_str(why)};

    decree_assert(!ok || why[0] == 0);
    s->env->stream_answer(s->env->data, to, snap_status_encode(&status));
}

/* Sends the reason to the leader, and drops the received part. */
static int refuse(struct store *s, const char *why)
{
    struct snapshot_receive *x = s->snapshot_receive;

    decree_assert(why != NULL);
    log_warn("snapshot refused, and the leader learns why from=%016" PRIx64 " index=%" PRIu64
             " reason=%s",
        x->from, x->id.index, why);
    if (!x->cut) {
        answer(s, x->from, false, why);
    }
    clear(s);
    return REPLICA_STREAM_GO;
}

static void go_on(struct store *s)
{
    struct snapshot_receive *x = s->snapshot_receive;

    decree_assert(!x->paused || x->state != RECV_IDLE);
    if (x->paused && !x->cut) {
        x->paused = false;
        s->env->stream_resume(s->env->data, x->from);
    }
}

static void on_drain(void *data)
{
    struct store *s = data;

    decree_assert(s->snapshot_receive->state != RECV_IDLE);
    s->snapshot_receive->progress_ms = replica_now(s);
    go_on(s);
}

/* ---- begin ---- */

static struct wal_snapshot_id disk_id(const struct snapshot_receive *r)
{
    decree_assert(r->id.index != 0 && r->id.term != 0); /* on_begin refuses other ids */
    return (struct wal_snapshot_id){.index = r->id.index, .term = r->id.term};
}

static int open_writer(struct store *s)
{
    struct snapshot_receive *r = s->snapshot_receive;
    int status;

    decree_assert(r->writer == NULL && r->header.len != 0);
    snapshot_save_abort(s); /* the member's own one is older */
    status = snap_writer_open(s->wal, disk_id(r), strbuf_bytes(&r->header), &r->writer, NULL);
    if (status == -EEXIST) {
        MARK("received_snapshot_waits_for_own");
        r->state = RECV_WAITING;
        r->paused = true;
        return REPLICA_STREAM_PAUSE;
    }
    decree_assert(status == 0);
    snap_writer_on_drain(r->writer, on_drain, s);
    r->loader = mvcc_loader_new();
    r->state = RECV_READING;
    return REPLICA_STREAM_GO;
}

static int check_header(struct store *s, struct bytes header, struct err *reterr)
{
    _cleanup_snap_header_ struct snap_header h = {0};
    int err = snapshot_header_read(header, &h, reterr);

    decree_assert(s->snapshot_receive->state == RECV_IDLE);
    if (err == 0 && h.cluster_id != s->cluster_id) {
        err = err_set(reterr, DECREE_EBAD_REQUEST,
            "it is of cluster %016" PRIx64 ", this member of %016" PRIx64, h.cluster_id,
            s->cluster_id);
    }
    return err;
}

static int on_begin(struct store *s, uint64_t from, struct bytes body)
{
    struct snapshot_receive *r = s->snapshot_receive;
    _cleanup_err_ struct err err = {0};
    struct snap_begin begin;

    if (r->state != RECV_IDLE) {
        answer(s, from, false, "another snapshot is on its way");
        return r->from == from ? REPLICA_STREAM_CUT : REPLICA_STREAM_GO;
    }
    decree_assert(r->writer == NULL && r->loader == NULL && r->header.len == 0);
    if (snap_begin_decode(body, &begin) < 0 || begin.id.index == 0 || begin.id.term == 0 ||
        begin.id.term > begin.term) {
        return REPLICA_STREAM_CUT;
    }
    r->from = from;
    r->term = begin.term;
    r->id = begin.id;
    r->begun_ms = r->progress_ms = replica_now(s);
    if (begin.term < s->status.term) {
        return refuse(s, "its leader has been replaced");
    }
    if (begin.id.index <= s->applied) {
        MARK("received_snapshot_is_old");
        answer(s, from, true, "");
        clear(s);
        return REPLICA_STREAM_GO;
    }
    if (check_header(s, begin.header, &err) < 0) {
        return refuse(s, err.text);
    }
    strbuf_append_bytes(&r->header, begin.header);
    log_info("this member is far behind: taking a snapshot from=%016" PRIx64 " index=%" PRIu64,
        from, r->id.index);
    return open_writer(s);
}

void snapshot_receive_retry(struct store *s)
{
    decree_assert(s->snapshot_receive->writer == NULL); /* the log had another writer */
    if (s->snapshot_receive->state == RECV_WAITING && open_writer(s) == REPLICA_STREAM_GO) {
        go_on(s);
    }
}

/* ---- pieces ---- */

static int on_piece(struct store *s, struct bytes body)
{
    struct snapshot_receive *r = s->snapshot_receive;
    struct bytes piece = bytes_make(body.data + 1, body.len - 1);
    _cleanup_err_ struct err err = {0};

    decree_assert(r->state == RECV_READING && r->writer != NULL);
    if (piece.len == 0) {
        return refuse(s, "an empty piece");
    }
    if (mvcc_loader_feed(r->loader, piece, &err) < 0) {
        return refuse(s, err.text);
    }
    snapshot_write(r->writer, piece);
    r->pieces++;
    r->bytes += piece.len;
    r->progress_ms = replica_now(s);
    if (snap_writer_queued(r->writer) >= SNAP_WINDOW_BYTES) {
        r->paused = true;
        return REPLICA_STREAM_PAUSE;
    }
    return REPLICA_STREAM_GO;
}

/* ---- installation ---- */

/* Raft has taken the snapshot, and it is durable: replaces the keyspace. */
static void swap_state(struct store *s, struct snap_header *h)
{
    struct snapshot_receive *r = s->snapshot_receive;
    struct mvcc *old = s->mvcc;

    decree_assert(r->built != NULL && r->id.index > s->commit);
    replica_abort(s, DECREE_ELEADER_CHANGED);
    s->mvcc = TAKE_PTR(r->built);
    watches_leave_keyspace(s, old);
    snapshot_header_take(s, h, disk_id(r));
    compaction_go_on(s);
}

static void install(struct store *s)
{
    struct snapshot_receive *r = s->snapshot_receive;
    _cleanup_snap_header_ struct snap_header h = {0};
    struct raft_event event = {.type = RAFT_EV_SNAPSHOT_INSTALL};
    int err = snapshot_header_read(strbuf_bytes(&r->header), &h, NULL);

    decree_assert(err == 0); /* checked when it was received */
    event.install.id = r->id;
    event.install.conf = &h.conf;
    event.install.from = r->from;
    event.install.term = r->term;
    if (replica_step(s, &event) == RAFT_OK) {
        MARK("received_snapshot_installed");
        log_writes_forget_entries(s);
        swap_state(s, &h);
        wal_reset(s->wal, disk_id(r));
        log_info("snapshot installed from=%016" PRIx64 " index=%" PRIu64 " revision=%" PRId64
                 " took_ms=%" PRIu64,
            r->from, r->id.index, mvcc_revision(s->mvcc), replica_now(s) - r->begun_ms);
    } else {
        MARK("received_snapshot_not_needed");
        log_info("snapshot not needed any more from=%016" PRIx64 " index=%" PRIu64, r->from,
            r->id.index);
    }
    if (!r->cut) {
        answer(s, r->from, true, "");
    }
    clear(s);
    replica_mark(s);
}

static void on_finish(void *data, int status, const char *text)
{
    struct store *s = data;

    decree_assert(s->snapshot_receive->state == RECV_FINISHING);
    if (s->state == REPLICA_STOPPED) {
        clear(s);
    } else if (status < 0) {
        (void)refuse(s, text);
    } else {
        install(s);
    }
}

/* The sort of the history is the last check of the snapshot. Only then may it become durable. */
static bool turn(struct store *s)
{
    struct snapshot_receive *r = s->snapshot_receive;
    _cleanup_err_ struct err err = {0};

    if (r->state != RECV_SORTING) {
        return false;
    }
    decree_assert(r->built == NULL);
    if (mvcc_loader_sort(r->loader, BUGGIFY("sort_slice_short") ? 10 : SORT_SLICE_VERSIONS)) {
        return true;
    }
    if (mvcc_loader_finish(r->loader, &r->built, &err) < 0) {
        (void)refuse(s, err.text);
        return false;
    }
    r->loader = mvcc_loader_free(r->loader);
    r->state = RECV_FINISHING;
    snap_writer_finish(TAKE_PTR(r->writer), on_finish, s);
    return false;
}

static int on_end(struct store *s, struct bytes body)
{
    struct snapshot_receive *r = s->snapshot_receive;
    uint64_t pieces;

    decree_assert(r->state == RECV_READING && r->loader != NULL);
    if (snap_end_decode(body, &pieces) < 0 || pieces != r->pieces) {
        return refuse(s, "pieces are missing");
    }
    r->state = RECV_SORTING;
    (void)turn(s);
    replica_mark(s);
    return REPLICA_STREAM_GO;
}

/* ---- events of the stream ---- */

int replica_stream_frame(struct store *s, uint64_t from, struct bytes body)
{
    struct snapshot_receive *r = s->snapshot_receive;

    decree_assert(r->state != RECV_READING || r->loader != NULL);
    if (s->state != REPLICA_RUNNING) {
        return REPLICA_STREAM_CUT;
    }
    if (frame_kind(body) == FRAME_SNAP_BEGIN) {
        return on_begin(s, from, body);
    }
    if (r->state != RECV_READING || r->from != from) {
        return REPLICA_STREAM_GO; /* the sender has not read the answer yet */
    }
    switch (frame_kind(body)) {
    case FRAME_SNAP_PIECE:
        return on_piece(s, body);
    case FRAME_SNAP_END:
        return on_end(s, body);
    default:
        (void)refuse(s, "a frame that does not belong into a snapshot");
        return REPLICA_STREAM_CUT;
    }
}

void replica_stream_cut(struct store *s, uint64_t from)
{
    struct snapshot_receive *r = s->snapshot_receive;

    if (r->from != from) {
        return;
    }
    r->cut = true;
    if (r->state == RECV_READING || r->state == RECV_WAITING) {
        MARK("received_snapshot_cut");
        (void)refuse(s, "the stream was cut");
    }
    decree_assert(r->state == RECV_IDLE || r->state >= RECV_SORTING);
}

static void tick(struct store *s)
{
    struct snapshot_receive *r = s->snapshot_receive;

    decree_assert(r->state != RECV_READING || r->writer != NULL);
    if (r->state == RECV_READING && !r->paused && replica_now(s) - r->progress_ms > SNAP_STALL_MS) {
        (void)refuse(s, "no progress for 30 s");
    } else if (r->state == RECV_READING && !r->paused &&
        replica_now(s) - r->begun_ms > snapshot_limit_ms(r->bytes, SNAP_RATE_MIN)) {
        (void)refuse(s, "less than 64 KiB a second");
    }
}

/* A snapshot in the state FINISHING will be durable soon, so wait for it. */
static void abort_receive(struct store *s, int status)
{
    decree_assert(status < 0);
    if (s->snapshot_receive->state != RECV_FINISHING) {
        clear(s);
    }
}

const struct replica_part snapshot_receive_part = {REPLICA_STATE(snapshot_receive), .tick = tick,
    .turn = turn, .abort = abort_receive, .deinit = clear};
