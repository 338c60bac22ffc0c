/* Writes periodic snapshots to this member's own disk.
 *
 *     IDLE --enough log--> WRITING --all pieces--> FINISHING --durable--> IDLE, log is cut
 *
 * The keyspace is read at one revision in slices, while writes go on. The log's snapshot thread
 * writes the file, with a limited queue. After a failure, the older snapshot and the complete log
 * are still there.
 *
 * One snapshot file is written at a time (F17). A snapshot from the leader ends an unfinished
 * periodic one, and waits for one that is being finished. */
#include "snapshot_save.h"

#include "compaction.h"
#include "snapshot_header.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"

enum { LOG_BYTES = 64 << 20 /* of entries, after which a snapshot is due: a restart reads them */ };

enum {
    MEMORY_BYTES_MAX = 32 << 20,
    SLICE_ENTRIES = 20000, /* in a turn: more than apply.c applies in it */
};

enum save_state { SAVE_IDLE, SAVE_WRITING, SAVE_FINISHING };

struct snapshot_save {
    enum save_state state;
    struct snap_writer *writer;
    struct mvcc_snapshot *reader;
    struct wal_snapshot_id id;
    uint64_t begun_ms, retry_ms;
    uint64_t applied_bytes; /* s->applied_bytes at the beginning of the last snapshot */
    uint64_t applied;    /* after the last turn: the simulator looks at new entries between turns */
    uint64_t gone_bytes; /* of s->applied_bytes, those of entries that left memory */
};

static void close_reader(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;

    decree_assert(x->reader != NULL);
    x->reader = mvcc_snapshot_close(x->reader);
    compaction_go_on(s);
}

static void fail(struct store *s, const char *why)
{
    struct snapshot_save *x = s->snapshot_save;

    decree_assert(x->writer == NULL && x->reader == NULL); /* else compaction would wait for ever */
    MARK("snapshot_failed");
    log_error("no snapshot was written, the older one and the log stay: trying again in %d s "
              "index=%" PRIu64 " error=%s",
        SNAP_RETRY_MS / 1000, x->id.index, why);
    x->retry_ms = replica_now(s) + SNAP_RETRY_MS;
    x->state = SAVE_IDLE;
}

static void on_finish(void *data, int status, const char *text)
{
    struct store *s = data;
    struct snapshot_save *x = s->snapshot_save;

    decree_assert(x->state == SAVE_FINISHING);
    if (s->state == REPLICA_STOPPED) {
        x->state = SAVE_IDLE;
        return;
    }
    if (status < 0) {
        fail(s, text);
    } else {
        log_info("snapshot written index=%" PRIu64 " took_ms=%" PRIu64, x->id.index,
            replica_now(s) - x->begun_ms);
        x->state = SAVE_IDLE;
        wal_compact(s->wal, x->id, x->id.index + 1);
        s->snap_index = x->id.index;
    }
    snapshot_receive_retry(s);
}

static void on_drain(void *data)
{
    decree_assert(((struct store *)data)->snapshot_save->state != SAVE_IDLE);
    replica_mark(data);
}

/* A snapshot shortens the next start, and is not worth much more work than the log that it replaces
 * (Ongaro's dissertation, section 5.1.2). */
static bool log_is_long(const struct store *s)
{
    uint64_t log_bytes = s->applied_bytes - s->snapshot_save->applied_bytes;
    uint64_t state_bytes = s->o.snapshot_by_size ? mvcc_bytes(s->mvcc) : 0;

    decree_assert(s->snap_index <= s->applied);
    return log_bytes >= MAX((uint64_t)LOG_BYTES, state_bytes / 4) ||
        (s->applied - s->snap_index >= s->o.snapshot_count && log_bytes >= 2 * state_bytes);
}

/* A compaction ends first: snapshots hold it back, and under heavy writes one follows the other, so
 * that the history would grow without end. */
static bool is_due(const struct store *s)
{
    const struct snapshot_save *x = s->snapshot_save;

    decree_assert(s->snap_index <= s->applied && x->applied_bytes <= s->applied_bytes);
    return s->state == REPLICA_RUNNING && x->state == SAVE_IDLE && snapshot_receive_is_idle(s) &&
        !compaction_is_due(s) && s->applied > s->snap_index &&
        (log_is_long(s) || BUGGIFY("snapshot_early")) && replica_now(s) >= x->retry_ms;
}

static void begin(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;
    _cleanup_strbuf_ struct strbuf header = {0};
    _cleanup_err_ struct err err = {0};

    decree_assert(x->state == SAVE_IDLE && x->writer == NULL && x->reader == NULL);
    x->id = (struct wal_snapshot_id){.index = s->applied, .term = s->applied_term};
    snapshot_header_now(s, auth_save, &header);
    if (snap_writer_open(s->wal, x->id, strbuf_bytes(&header), &x->writer, &err) < 0) {
        fail(s, err.text);
        return;
    }
    snap_writer_on_drain(x->writer, on_drain, s);
    x->reader = mvcc_snapshot_open(s->mvcc);
    x->begun_ms = replica_now(s);
    x->state = SAVE_WRITING;
    x->applied_bytes = s->applied_bytes;
}

static void write_slice(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;

    decree_assert(x->writer != NULL && x->reader != NULL);
    for (int i = 0; i < SNAP_SLICE_PIECES; i++) {
        _cleanup_buf_ struct buf *done = NULL;
        struct strbuf piece;
        bool more;

        if (snap_writer_queued(x->writer) >= SNAP_WINDOW_BYTES || BUGGIFY("save_slice_none")) {
            return; /* on_drain continues when there is room */
        }
        piece = strbuf_begin_buf(SNAP_PIECE_ROOM);
        more = mvcc_snapshot_next(
            x->reader, BUGGIFY("save_piece_small") ? 1 : SNAP_PIECE_BYTES, &piece);
        done = strbuf_take_buf(&piece);
        snap_writer_write(x->writer, done);
        if (!more) {
            close_reader(s);
            x->state = SAVE_FINISHING;
            snap_writer_finish(TAKE_PTR(x->writer), on_finish, s);
            return;
        }
    }
}

/* A member without others keeps some entries for the first member that will join it. */
static uint64_t entries_max(const struct store *s)
{
    decree_assert(s->o.snapshot_count > 0);
    return s->o.snapshot_keep + (s->members.n > 1 ? s->o.snapshot_count : 0);
}

/* Limits the log in memory. Its entries serve members that are a little behind; a member that is
 * further behind gets a snapshot. Nothing else reads applied entries, and a restart reads them from
 * disk. So this limit does not depend on the snapshots on disk. */
static void limit_memory(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;
    struct raft_status now = replica_raft_now(s);
    /* Members that are being sent a snapshot need all entries after theirs. */
    uint64_t end = MIN(MIN(x->applied, now.stable), snapshot_send_floor(s));
    uint64_t keep = now.first_index;

    decree_assert(x->gone_bytes <= s->applied_bytes);
    end = MIN(end, keep + SLICE_ENTRIES - 1);
    while (keep <= end &&
        (s->applied - keep >= entries_max(s) ||
            s->applied_bytes - x->gone_bytes > MEMORY_BYTES_MAX)) {
        x->gone_bytes += raft_entry_bytes(raft_entries(s->raft, keep, keep));
        keep++;
    }
    if (keep > now.first_index) {
        raft_compact(s->raft, s->applied, keep);
    }
    x->applied = s->applied;
}

static bool turn(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;

    decree_assert((x->state == SAVE_WRITING) == (x->writer != NULL));
    if (is_due(s)) {
        begin(s);
    }
    if (x->state == SAVE_WRITING) {
        write_slice(s);
    }
    limit_memory(s);
    return x->state == SAVE_WRITING && snap_writer_queued(x->writer) < SNAP_WINDOW_BYTES;
}

void snapshot_save_abort(struct store *s)
{
    struct snapshot_save *x = s->snapshot_save;

    if (x->state == SAVE_WRITING) {
        decree_assert(x->writer != NULL && x->reader != NULL);
        MARK("snapshot_aborted");
        snap_writer_abort(TAKE_PTR(x->writer));
        close_reader(s);
        x->state = SAVE_IDLE;
    }
}

static void abort_save(struct store *s, int status)
{
    snapshot_save_abort(s);
    /* the received snapshot contains everything applied */
    s->snapshot_save->applied_bytes = s->snapshot_save->gone_bytes = s->applied_bytes;
    decree_assert(status < 0 && s->snapshot_save->reader == NULL);
}

const struct replica_part snapshot_save_part = {
    REPLICA_STATE(snapshot_save), .turn = turn, .abort = abort_save};
