/* Sends a snapshot to a member that is too far behind for the log. The keyspace is read at one
 * revision in slices, while writes go on. The link's queue limits the number of frames under way.
 *
 *     OPENING --link is up--> SENDING --all pieces--> ENDING --the member's answer--> gone
 *
 * In each state, a broken link, too little progress or a refusal ends the stream, and raft learns
 * of the failure. New writes stay in memory until the end, as log behind the snapshot and as
 * history that compaction may not free. So there is a limit on these, too. */
#include "snapshot_send.h"

#include "compaction.h"
#include "frame_codec.h"
#include "relays.h"
#include "snapshot_header.h"

/* Minimum speed at which a receiver syncs the snapshot and reads it back, on a slow disk. */
enum { FINISH_RATE_MIN = 8 << 20 /* bytes a second */ };

enum send_state { SEND_OPENING, SEND_SENDING, SEND_ENDING };

struct snap_send {
    struct list link;
    uint64_t to;
    enum send_state state;
    bool full; /* the link's queue is full, until replica_stream_ready */
    struct mvcc_snapshot *reader;
    struct raft_entry_id id;
    uint64_t pieces, bytes, begun_ms, progress_ms;
    uint64_t header_bytes;  /* a single frame, with all users: it shows no progress on its way */
    uint64_t applied_bytes; /* s->applied_bytes at the opening of the reader */
};

struct snapshot_send {
    struct list list; /* struct snap_send */
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->snapshot_send->list);
}

static struct snap_send *find(const struct store *s, uint64_t to)
{
    list_for_each (it, &s->snapshot_send->list) {
        struct snap_send *x = list_entry(it, struct snap_send, link);

        decree_assert(x->to != RAFT_NONE && x->to != s->id);
        if (x->to == to) {
            return x;
        }
    }
    return NULL;
}

static void close_reader(struct store *s, struct snap_send *x)
{
    decree_assert((x->reader != NULL) == (x->state == SEND_SENDING));
    if (x->reader != NULL) {
        x->reader = mvcc_snapshot_close(x->reader);
        compaction_go_on(s);
    }
}

static void drop(struct store *s, struct snap_send *x)
{
    decree_assert(!list_empty(&x->link));
    close_reader(s, x);
    s->env->stream_close(s->env->data, x->to);
    list_del(&x->link);
    free(x);
    replica_mark(s);
}

static void finish(struct store *s, struct snap_send *x, bool ok, const char *why)
{
    struct raft_event event = {.type = RAFT_EV_SNAPSHOT_STATUS,
        .snapshot_status = {.peer = x->to, .index = x->id.index, .ok = ok}};

    decree_assert(!ok || x->id.index != 0); /* nobody can take what has not begun */
    if (ok) {
        log_info("member has taken the snapshot member=%016" PRIx64 " index=%" PRIu64
                 " bytes=%" PRIu64 " took_ms=%" PRIu64,
            x->to, x->id.index, x->bytes, replica_now(s) - x->begun_ms);
    } else {
        log_warn("snapshot did not reach its member, which gets another one if it needs it "
                 "member=%016" PRIx64 " index=%" PRIu64 " bytes=%" PRIu64 " reason=%s",
            x->to, x->id.index, x->bytes, why);
    }
    drop(s, x);
    (void)replica_step(s, &event);
}

void snapshot_send_start(struct store *s, uint64_t to)
{
    struct snap_send *x;

    decree_assert(to != s->id && to != RAFT_NONE);
    if (find(s, to) != NULL) {
        return;
    }
    x = xcalloc(1, sizeof(*x));
    x->to = to;
    x->begun_ms = x->progress_ms = replica_now(s);
    list_add_tail(&s->snapshot_send->list, &x->link);
    s->env->stream_open(s->env->data, to);
}

/* The reader opens only now: an unreachable member must not delay compaction. */
static void begin(struct store *s, struct snap_send *x)
{
    _cleanup_strbuf_ struct strbuf header = {0};

    decree_assert(x->state == SEND_OPENING && x->reader == NULL);
    snapshot_header_now(s, relays_withhold_key(s, x->to) ? auth_save_keyless : auth_save, &header);
    x->id = (struct raft_entry_id){.term = s->applied_term, .index = s->applied};
    decree_assert(x->id.index != 0 && x->id.term <= s->status.term);
    x->reader = mvcc_snapshot_open(s->mvcc);
    x->header_bytes = header.len;
    x->applied_bytes = s->applied_bytes;
    x->begun_ms = replica_now(s);
    x->state = SEND_SENDING;
    log_info("member is far behind: sending it a snapshot member=%016" PRIx64 " index=%" PRIu64
             " bytes=%" PRIu64,
        x->to, x->id.index, mvcc_snapshot_size(x->reader));
    x->full = !s->env->stream_send(s->env->data, x->to,
        snap_begin_encode(&(struct snap_begin){
            .term = s->status.term, .id = x->id, .header = strbuf_bytes(&header)}));
}

void replica_stream_ready(struct store *s, uint64_t to)
{
    struct snap_send *x = find(s, to);

    if (x == NULL) {
        return;
    }
    decree_assert((x->state == SEND_OPENING) == (x->id.index == 0));
    x->progress_ms = replica_now(s);
    x->full = false;
    if (x->state == SEND_OPENING) {
        begin(s, x);
    }
    replica_mark(s);
}

static void send_slice(struct store *s, struct snap_send *x)
{
    decree_assert(x->state == SEND_SENDING && x->reader != NULL);
    for (int i = 0; i < SNAP_SLICE_PIECES && !x->full; i++) {
        _cleanup_buf_ struct buf *frame = NULL;
        struct strbuf piece = strbuf_begin_buf(SNAP_PIECE_ROOM);
        bool more;

        strbuf_append_char(&piece, (char)FRAME_SNAP_PIECE);
        more = mvcc_snapshot_next(
            x->reader, BUGGIFY("send_piece_small") ? 1 : SNAP_PIECE_BYTES, &piece);
        frame = strbuf_take_buf(&piece);
        if (frame->len > 1) {
            x->pieces++;
            x->bytes += frame->len - 1;
            x->full = !s->env->stream_send(s->env->data, x->to, TAKE_PTR(frame));
        }
        if (!more) {
            close_reader(s, x);
            x->state = SEND_ENDING;
            x->progress_ms = replica_now(s);
            (void)s->env->stream_send(s->env->data, x->to, snap_end_encode(x->pieces));
            return;
        }
    }
}

static bool turn(struct store *s)
{
    bool more = false;

    list_for_each (it, &s->snapshot_send->list) {
        struct snap_send *x = list_entry(it, struct snap_send, link);

        decree_assert(x->state == SEND_SENDING || x->reader == NULL);
        if (x->state == SEND_SENDING) {
            send_slice(s, x);
        }
        more = more || (x->state == SEND_SENDING && !x->full);
    }
    return more;
}

uint64_t snapshot_send_floor(const struct store *s)
{
    uint64_t floor = UINT64_MAX - 1;

    list_for_each (it, &s->snapshot_send->list) {
        const struct snap_send *x = list_entry(it, struct snap_send, link);

        decree_assert(x->id.index <= s->applied);
        if (x->state != SEND_OPENING) {
            floor = MIN(floor, x->id.index);
        }
    }
    return floor;
}

void replica_stream_reply(struct store *s, uint64_t to, struct bytes body)
{
    struct snap_send *x = find(s, to);
    struct snap_status status;

    if (x == NULL) {
        return;
    }
    if (x->state == SEND_OPENING || snap_status_decode(body, &status) < 0) {
        finish(s, x, false, "its answer cannot be read");
    } else {
        _cleanup_free_ char *text = xstrndup((const char *)status.text.data, status.text.len);

        finish(s, x, status.ok, text);
    }
    decree_assert(find(s, to) == NULL); /* each answer ends the stream */
}

void replica_stream_down(struct store *s, uint64_t to, const char *why)
{
    struct snap_send *x = find(s, to);

    if (x != NULL) {
        MARK("stream_went_down");
        finish(s, x, false, why);
    }
    decree_assert(find(s, to) == NULL);
}

/* Do readers hold a compaction back, while history takes three quarters of the quota's rest? */
static bool is_short_of_room(const struct store *s)
{
    uint64_t bytes = mvcc_bytes(s->mvcc), history = bytes - mvcc_live_bytes(s->mvcc);

    return mvcc_compact_done(s->mvcc) < mvcc_compacted(s->mvcc) &&
        bytes + history / 3 > s->o.quota_bytes;
}

/* Returns the reason to give up a stream, or NULL. */
static const char *is_hopeless(const struct store *s, const struct snap_send *x)
{
    uint64_t idle_ms = replica_now(s) - x->progress_ms;

    decree_assert(x->applied_bytes <= s->applied_bytes);
    if (x->state == SEND_ENDING) {
        return idle_ms > snapshot_limit_ms(x->bytes, FINISH_RATE_MIN)
            ? "it has the complete snapshot and does not answer"
            : NULL;
    }
    if (idle_ms > snapshot_limit_ms(x->pieces == 0 ? x->header_bytes : 0, SNAP_RATE_MIN) ||
        (idle_ms > 0 && BUGGIFY("stream_impatient"))) {
        return "no progress for 30 s";
    }
    if (x->state == SEND_OPENING) {
        return NULL;
    }
    if (replica_now(s) - x->begun_ms >
        snapshot_limit_ms(x->header_bytes + x->bytes, SNAP_RATE_MIN)) {
        return "it takes less than 64 KiB a second";
    }
    if (relays_include(s, x->to) && is_short_of_room(s)) {
        return "the writes meanwhile would fill the quota: raise --quota-backend-bytes";
    }
    return s->applied_bytes - x->applied_bytes > SNAP_PIN_BYTES_MAX
        ? "too much was written meanwhile"
        : NULL;
}

static void tick(struct store *s)
{
    list_for_each_safe (it, &s->snapshot_send->list) {
        struct snap_send *x = list_entry(it, struct snap_send, link);
        const char *why = is_hopeless(s, x);

        decree_assert((x->state == SEND_SENDING) == (x->reader != NULL));
        if (why != NULL) {
            MARK("stream_stalled");
            finish(s, x, false, why);
        }
    }
}

/* Raft will ask for a snapshot again if the member still needs one. */
static void abort_all(struct store *s, int status)
{
    decree_assert(status < 0);
    while (!list_empty(&s->snapshot_send->list)) {
        drop(s, list_entry(s->snapshot_send->list.next, struct snap_send, link));
    }
}

static void status(struct store *s, const struct raft_status *before)
{
    decree_assert(before->term <= s->status.term);
    if (before->role == RAFT_LEADER && !replica_leads(s)) {
        abort_all(s, DECREE_ENOT_LEADER);
    }
}

const struct replica_part snapshot_send_part = {REPLICA_STATE(snapshot_send), .init = init,
    .tick = tick, .status = status, .turn = turn, .abort = abort_all};
