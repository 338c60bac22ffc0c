/* How a batch reaches the disk:
 *
 *     encode records behind the last page in memory -> one pwrite -> one fdatasync
 *
 * Each write goes from page boundary to page boundary; zeros fill the rest of the last page. A
 * record that does not fit into the segment goes into the next one. The head of the next segment
 * says where this one ended. This one is synced first, so that the head is true once it can be
 * read.
 *
 * On a full disk entries stop before the last part of the segment, the reserve. Hard states (term
 * and vote) may use it, so that the member can still vote. */
#include <errno.h>
#include <inttypes.h>

#include "buggify.h"
#include "wal_internal.h"
#include "wal_record.h"

enum { RESERVE_MIN = 1024, RESERVE_MAX = 256 * 1024, BUF_KEEP_MAX = 256 * 1024 };

_noreturn_ void wal_fatal(struct wal *w, uint64_t seq, const char *step, int rc)
{
    decree_assert(rc < 0);
    decree_fatal("%s of %s/wal/%016" PRIx64
                 ".seg failed: %s. The last write may be lost and is not "
                 "tried again, so this member stops. Check the disk, then start the member",
        step, w->dir, seq, err_text(rc));
}

uint64_t wal_segment_reserve(const struct wal_segment *s)
{
    decree_assert(s->file != NULL); /* the current segment */
    return MIN(MAX(s->bytes / 16, (uint64_t)RESERVE_MIN), (uint64_t)RESERVE_MAX);
}

/* Returns the offset in the segment where the next record goes. */
static uint64_t tail_at(const struct wal_tail *t)
{
    decree_assert(t->base % WAL_PAGE_BYTES == 0);
    return t->base + t->buf.len;
}

/* ---- writing ---- */

static void count_fsync(struct wal *w, uint64_t bytes, uint64_t ns)
{
    struct wal_stats *s = &w->stats;

    decree_assert(w->tail.durable == w->tail.pos);
    (void)pthread_mutex_lock(&w->lock);
    s->fsyncs++;
    s->bytes += bytes;
    s->fsync_ns_total += ns;
    for (size_t i = 0; i < ARRAY_SIZE(s->fsync_bucket); i++) {
        s->fsync_bucket[i] += ns <= (UINT64_C(1000000) << i) ? 1 : 0;
    }
    w->current_end = w->tail.pos;
    (void)pthread_mutex_unlock(&w->lock);
}

/* Makes room for `size` more bytes in the current segment. The segment grows only for a record
 * larger than a segment, or for hard states beyond the reserve. */
static int make_room(struct wal *w, size_t size)
{
    struct wal_segment *s = w->current;
    uint64_t end = wal_page_ceil(tail_at(&w->tail) + size);

    decree_assert(size % WAL_RECORD_ALIGN == 0);
    if (end <= s->bytes) {
        return 0;
    }
    if (w->disk->ops->allocate(s->file, end) < 0) {
        return -ENOSPC;
    }
    (void)pthread_mutex_lock(&w->lock);
    s->bytes = end;
    (void)pthread_mutex_unlock(&w->lock);
    return 0;
}

/* All of buf has been written. Keeps the last page, where the next write begins. */
static void keep_last_page(struct wal_tail *t)
{
    uint64_t end = tail_at(t), keep_from = wal_page_floor(end);

    if (keep_from > t->base) {
        t->buf.len = (size_t)(end - keep_from);
        memmove(t->buf.data, t->buf.data + (keep_from - t->base), t->buf.len);
        t->base = keep_from;
    }
    t->pos = end;
    decree_assert(t->buf.len < WAL_PAGE_BYTES);
}

static void write_out(struct wal *w)
{
    struct wal_tail *t = &w->tail;
    size_t pad = (size_t)(wal_page_ceil(tail_at(t)) - tail_at(t));
    int rc;

    decree_assert(t->base % WAL_PAGE_BYTES == 0);
    decree_assert(tail_at(t) + pad <= wal_page_ceil(w->current->bytes));
    if (pad != 0) {
        memset(strbuf_reserve(&t->buf, pad), 0, pad);
    }
    rc = wal_file_pwrite(w->current->file, t->base, bytes_make(t->buf.data, t->buf.len + pad));
    if (rc < 0) {
        wal_fatal(w, w->current->seq, "write", rc);
    }
    keep_last_page(t);
}

/* Makes all records in buf durable. */
static void flush(struct wal *w)
{
    struct wal_tail *t = &w->tail;
    uint64_t before = t->pos, start;
    int rc;

    decree_assert(t->base % WAL_PAGE_BYTES == 0 && t->durable <= t->pos && t->pos <= tail_at(t));
    if (tail_at(t) == t->durable) {
        return;
    }
    start = w->disk->ops->now_ns(w->disk); /* a direct write also waits for the disk */
    if (tail_at(t) > t->pos) {
        write_out(w);
    }
    rc = wal_file_sync(w->current->file);
    if (rc < 0) {
        wal_fatal(w, w->current->seq, "fdatasync", rc);
    }
    t->durable = t->pos;
    count_fsync(w, t->pos - before, w->disk->ops->now_ns(w->disk) - start);
}

/* ---- records ---- */

static void encode(struct wal *w, struct wal_record r)
{
    decree_assert(w->tail.durable <= tail_at(&w->tail)); /* recovery refuses other records */
    r.epoch = w->tail.epoch;
    r.durable = w->tail.durable;
    wal_record_encode(&r, w->tail.salt, tail_at(&w->tail), &w->tail.buf);
}

static void encode_head(struct wal *w, uint64_t prev_seq, uint64_t prev_end)
{
    uint8_t body[WAL_HEAD_BYTES];
    const struct wal_head h = {w->identity.cluster_id, w->identity.member_id, prev_seq, prev_end,
        w->tail.last_index, w->tail.last_term};

    decree_assert(tail_at(&w->tail) == WAL_RECORDS_START);
    wal_head_encode(&h, body);
    encode(w,
        (struct wal_record){
            .type = WAL_RECORD_HEAD,
            .entry_type = w->tail.repairing ? WAL_HARD_REPAIRING : 0,
            .index = w->tail.vote,
            .term = w->tail.term,
            .body = bytes_make(body, sizeof(body)),
        });
}

/* Switches to the next segment. Its head has the state before the next record. */
static int rotate(struct wal *w)
{
    struct wal_tail *t = &w->tail;
    uint64_t prev_seq = w->current->seq, prev_end;
    int rc;

    MARK("segment_rotated");
    flush(w);
    rc = wal_await_next(w);
    if (rc < 0) {
        return rc;
    }
    prev_end = t->pos;
    decree_assert(prev_end == t->durable); /* or the next head would lie */
    (void)pthread_mutex_lock(&w->lock);
    w->current->file = wal_file_close(w->current->file);
    w->current = w->next;
    decree_assert(w->current->seq == prev_seq + 1);
    w->next = NULL;
    w->next_state = WAL_NEXT_NONE;
    list_add_tail(&w->segments, &w->current->link);
    w->current_end = WAL_RECORDS_START;
    wal_keep_ask(w);
    (void)pthread_mutex_unlock(&w->lock);
    t->base = t->pos = t->durable = WAL_RECORDS_START;
    t->buf.len = 0;
    t->salt = w->current->salt;
    encode_head(w, prev_seq, prev_end);
    return 0;
}

/* Returns the end of the space for records of this type in the current segment. */
static uint64_t limit_of(const struct wal *w, enum wal_record_type type)
{
    const struct wal_segment *s = w->current;

    decree_assert(type > WAL_RECORD_OPEN && type < WAL_RECORD_TYPE_END_);
    return type == WAL_RECORD_HARD ? s->bytes : s->bytes - wal_segment_reserve(s);
}

/* A segment with nothing but its head takes a record of any size; make_room grows it. */
static bool must_rotate(const struct wal *w, const struct wal_record *r)
{
    uint64_t at = tail_at(&w->tail);
    uint64_t head_end = WAL_RECORDS_START + wal_record_size(WAL_HEAD_BYTES);

    decree_assert(at >= head_end); /* every segment begins with a head */
    return at > head_end &&
        (at + wal_record_size(r->body.len) > limit_of(w, r->type) || BUGGIFY("rotate_early"));
}

static int put(struct wal *w, const struct wal_record *r)
{
    int rc = 0;

    if (w->tail.buf.len > WAL_BATCH_BYTES_MAX || BUGGIFY("flush_early")) {
        flush(w);
    }
    if (must_rotate(w, r)) {
        rc = rotate(w);
    }
    if (rc == -ENOSPC && r->type == WAL_RECORD_HARD) {
        MARK("segment_grows_for_hard_state");
        rc = 0; /* the reserve is used up: let this segment grow */
    }
    if (rc == 0) {
        rc = make_room(w, wal_record_size(r->body.len));
    }
    if (rc == 0) {
        encode(w, *r);
    }
    decree_assert(rc < 0 || tail_at(&w->tail) <= w->current->bytes);
    return rc;
}

static int put_hard(struct wal *w, const struct wal_append_req *req)
{
    const struct wal_record r = {.type = WAL_RECORD_HARD,
        .entry_type = req->repairing ? WAL_HARD_REPAIRING : 0,
        .index = req->vote,
        .term = req->term};
    int rc;

    decree_assert(req->term >= w->tail.term);
    rc = put(w, &r);
    if (rc == 0) {
        w->tail.term = req->term;
        w->tail.vote = req->vote;
        w->tail.repairing = req->repairing;
    }
    return rc;
}

static struct wal_record entry_record(const struct wal_entry *e)
{
    decree_assert(e->index != 0 && e->payload != NULL);
    return (struct wal_record){
        .type = WAL_RECORD_ENTRY,
        .entry_type = e->type,
        .index = e->index,
        .term = e->term,
        .body = buf_bytes(e->payload),
    };
}

static int put_entry(struct wal *w, const struct wal_entry *e)
{
    const struct wal_record r = entry_record(e);
    int rc;

    decree_assert(e->index >= 1 && e->index <= w->tail.last_index + 1 && e->term >= 1);
    rc = put(w, &r);
    if (rc == 0) {
        w->tail.last_index = e->index;
        w->tail.last_term = e->term;
        w->current->max_index = MAX(w->current->max_index, e->index);
    }
    return rc;
}

/* Forgets all entries before. The segments before this one may leave only after the RESET record is
 * durable. */
static int put_reset(struct wal *w, uint64_t index, uint64_t term)
{
    const struct wal_record r = {.type = WAL_RECORD_RESET, .index = index, .term = term};
    int rc = put(w, &r);

    decree_assert(index != 0 && term != 0);
    if (rc < 0) {
        return rc;
    }
    w->tail.last_index = index;
    w->tail.last_term = term;
    flush(w);
    (void)pthread_mutex_lock(&w->lock);
    list_for_each (l, &w->segments) {
        list_entry(l, struct wal_segment, link)->max_index = 0;
    }
    wal_keep_drop_segments(w);
    (void)pthread_mutex_unlock(&w->lock);
    return 0;
}

static int put_req(struct wal *w, const struct wal_append_req *req)
{
    int rc = 0;

    decree_assert(req->is_reset_ || req->has_hard || req->n_entries > 0);
    if (req->is_reset_) {
        return put_reset(w, req->vote, req->term);
    }
    if (req->has_hard) {
        rc = put_hard(w, req);
    }
    for (size_t i = 0; i < req->n_entries && rc == 0; i++) {
        rc = put_entry(w, &req->entries[i]);
    }
    return rc;
}

size_t wal_req_bytes(const struct wal_append_req *req)
{
    size_t n = req->has_hard || req->is_reset_ ? wal_record_size(0) : 0;

    for (size_t i = 0; i < req->n_entries; i++) {
        n += wal_record_size(req->entries[i].payload->len);
    }
    decree_assert(n > 0);
    return n;
}

int wal_write_batch(struct wal *w, struct list *reqs, struct list *durable)
{
    int rc = 0;

    decree_assert(!list_empty(reqs) && list_empty(durable));
    while (!list_empty(reqs) && rc == 0) {
        struct list *l = reqs->next;

        rc = put_req(w, list_entry(l, struct wal_append_req, queue_));
        if (rc == 0) {
            list_del(l);
            list_add_tail(durable, l);
        }
    }
    flush(w); /* the caller reports the requests in `durable` as durable */
    return rc;
}

void wal_write_confirm(struct wal *w, bool sync)
{
    struct wal_tail *t = &w->tail;
    const struct wal_record r = {.type = WAL_RECORD_CONFIRM, .index = atomic_load(&w->applied)};
    /* The last record of all may use the reserve: no hard state will follow. */
    uint64_t limit = limit_of(w, sync ? WAL_RECORD_HARD : r.type);

    decree_assert(tail_at(t) == t->pos);
    if (sync && r.index > t->confirmed) {
        flush(w); /* entries were applied after the last CONFIRM record */
    }
    if (t->pos == t->durable && tail_at(t) + wal_record_size(0) <= limit) {
        t->confirmed = r.index;
        encode(w, r);
        write_out(w);
    }
    if (sync) {
        flush(w);
    }
    if (t->buf.cap > BUF_KEEP_MAX) {
        struct strbuf small = {0};

        strbuf_append_bytes(&small, strbuf_bytes(&t->buf));
        strbuf_deinit(&t->buf);
        t->buf = small;
    }
}

/* ---- the beginning ---- */

int wal_write_begin(struct wal *w, const struct wal_recovery *saved, uint64_t seq, uint32_t epoch,
    struct err *reterr)
{
    struct wal_segment *s =
        wal_segment_new(seq, MIN(w->segment_bytes, (size_t)WAL_SEGMENT_BYTES_FIRST));
    struct wal_tail *t = &w->tail;
    const char *step = "";
    int rc;

    decree_assert(!w->created && w->current == NULL && w->identity.member_id != 0);
    s->owner = w->identity;
    s->salt = w->disk->ops->random(w->disk);
    *t = (struct wal_tail){.salt = s->salt,
        .base = WAL_RECORDS_START,
        .durable = WAL_RECORDS_START,
        .epoch = epoch,
        .last_index = saved->snapshot.index,
        .last_term = saved->snapshot.term,
        .term = saved->term,
        .vote = saved->vote,
        .repairing = saved->repairing};
    encode_head(w, 0, 0);
    for (size_t i = 0; i < saved->n_entries; i++) {
        encode(w, entry_record(&saved->entries[i]));
        s->max_index = t->last_index = saved->entries[i].index;
        t->last_term = saved->entries[i].term;
    }
    /* The file gets its name after a sync, so this is true once it can be read. */
    t->durable = tail_at(t);
    encode(w, (struct wal_record){.type = WAL_RECORD_CONFIRM, .index = saved->applied});
    s->bytes += wal_page_floor(t->buf.len);
    rc = wal_segment_create(w->disk, s, strbuf_bytes(&t->buf), NULL, &step);
    if (rc < 0) {
        (void)wal_segment_free(s);
        return err_because(
            reterr, rc, "%s of the segment %s/wal/%016" PRIx64 ".seg failed", step, w->dir, seq);
    }
    keep_last_page(t);
    t->durable = w->current_end = t->pos;
    list_add_tail(&w->segments, &s->link);
    w->current = s;
    return 0;
}

/* Recovery has read the bytes from the durable offset to the end of the log, but perhaps from a
 * cache: the last process may have stopped because their fdatasync failed. Writes them again; only
 * then do they count. */
int wal_write_open(struct wal *w, const struct wal_found *found, struct err *reterr)
{
    struct wal_tail *t = &w->tail;
    const struct wal_end *end = &found->end;
    size_t n, got = 0;
    int rc;

    decree_assert(end->durable <= end->at && end->at <= w->current->bytes);
    t->salt = w->current->salt;
    t->base = wal_page_floor(end->durable);
    t->pos = end->at;
    t->durable = end->durable;
    /* Only a forged log reaches the last epoch. Then durable offsets alone end the log. */
    t->epoch = end->epoch + (end->epoch < UINT32_MAX ? 1 : 0);
    n = (size_t)(end->at - t->base);
    rc = wal_file_pread(w->current->file, t->base, strbuf_reserve(&t->buf, n), n, &got);
    if (rc < 0 || got < n) {
        return err_because(reterr, rc < 0 ? rc : -EIO, "cannot read wal/%016" PRIx64 ".seg again",
            w->current->seq);
    }
    t->buf.len = n;
    rc = make_room(w, 2 * wal_record_size(0));
    if (rc < 0) {
        return err_set(reterr, rc,
            "no room to open the log in %s/wal: free some space on that disk, then start the "
            "member",
            w->dir);
    }
    encode(w, (struct wal_record){.type = WAL_RECORD_OPEN});
    if (end->must_reset) {
        MARK("log_reset_at_open");
        encode(w,
            (struct wal_record){
                .type = WAL_RECORD_RESET, .index = end->last_index, .term = end->last_term});
    }
    flush(w);
    t->last_index = end->last_index;
    t->last_term = end->last_term;
    wal_write_confirm(w, true);
    return 0;
}
