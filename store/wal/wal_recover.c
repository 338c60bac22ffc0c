/* Recovery reads the segments once, from old to new. It folds each record into the state of the
 * log, and then judges the place where the log ends.
 *
 * A segment ends at the first place without a valid record. The proof whether that is its regular
 * end, a torn write or corruption (wal_record.h) is:
 * - in the last segment, the durable offset of any later valid record;
 * - in each other segment, the head of the next one, which says where this one ended.
 *
 * A torn write is not erased. The next records have a higher epoch, and a record of a lower epoch
 * behind them ends the log.
 *
 * If the log is corrupt, a second pass looks through all segments for what must not be forgotten:
 * the newest term and vote, and the identity of the member. */
#include "wal_recover.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "alloc.h"
#include "snap_file.h"
#include "wal_scan.h"

struct replay {
    struct wal_disk *disk;
    struct wal_found *found;
    struct wal_recovery *rec;
    struct err *reterr;
    char name[WAL_SEGMENT_NAME_MAX]; /* of the segment being read */
    bool begun;                      /* the first segment head has been read */
    uint64_t first;                  /* the log holds entries from this index on */
    uint64_t last_index, last_term;
    uint64_t term_at_snapshot; /* of the log's entry at the snapshot's index; 0 = unknown */
    size_t cap;                /* of rec->entries */
    uint64_t prev_seq, prev_end;
    uint64_t bad_seq; /* the corrupt segment, if there is an error */
};

/* ---- which files ---- */

struct listing {
    uint64_t *seqs; /* owned */
    size_t n;
};

static void on_name(void *data, const char *name, uint64_t bytes _unused_)
{
    struct listing *l = data;
    uint64_t seq;

    decree_assert(strchr(name, '/') == NULL);
    if (wal_segment_parse(name, &seq) == WAL_NAME_SEGMENT) {
        LIST_ADD(l->seqs, l->n) = seq;
    }
}

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* Returns where the log begins: behind the last gap in the numbers. Segments leave the log from its
 * old end, and a power cut may undo some of these renames. A repair leaves a gap on purpose
 * (wal_repair.c). */
static size_t after_last_gap(const uint64_t *seqs, size_t n)
{
    size_t i = n;

    decree_assert(n < 2 || seqs[n - 2] <= seqs[n - 1]);
    while (i > 1 && seqs[i - 2] + 1 == seqs[i - 1]) {
        i--;
    }
    return i > 0 ? i - 1 : 0;
}

/* ---- folding records ---- */

static int damaged(struct replay *r, uint64_t at, const char *what)
{
    decree_assert(at >= WAL_RECORDS_START && r->name[0] != 0);
    return err_set(r->reterr, DECREE_ECORRUPT, "wal/%s: %s at offset %" PRIu64, r->name, what, at);
}

static void drop_entries_from(struct replay *r, uint64_t index)
{
    struct wal_recovery *rec = r->rec;

    decree_assert(rec->n_entries <= r->cap);
    while (rec->n_entries > 0 && rec->entries[rec->n_entries - 1].index >= index) {
        buf_unref(rec->entries[--rec->n_entries].payload);
    }
}

/* Returns the term of an entry, or 0 if the log does not hold it any more. */
static uint64_t term_of(const struct replay *r, uint64_t index)
{
    const struct wal_recovery *rec = r->rec;

    decree_assert(index <= r->last_index);
    if (index == r->last_index) {
        return r->last_term;
    }
    if (rec->n_entries > 0 && index >= rec->entries[0].index) {
        return rec->entries[index - rec->entries[0].index].term;
    }
    return index == rec->snapshot.index ? r->term_at_snapshot : 0;
}

/* Keeps sums with an index from a file from overflowing. */
static bool is_index(uint64_t index)
{
    return index < UINT64_MAX / 2;
}

static int fold_entry(struct replay *r, const struct wal_record *e)
{
    struct wal_recovery *rec = r->rec;

    if (!is_index(e->index) || e->index == 0 || e->index > r->last_index + 1 || e->term == 0 ||
        (e->index > 1 && e->term < term_of(r, e->index - 1))) {
        return DECREE_ECORRUPT;
    }
    drop_entries_from(r, e->index);
    r->first = MIN(r->first, e->index);
    if (e->index < rec->snapshot.index) {
        r->term_at_snapshot = 0;
    } else if (e->index == rec->snapshot.index) {
        r->term_at_snapshot = e->term;
    } else {
        rec->entries = xgrow(rec->entries, rec->n_entries, &r->cap, sizeof(*rec->entries));
        rec->entries[rec->n_entries++] =
            (struct wal_entry){e->index, e->term, e->entry_type, buf_copy(e->body)};
    }
    r->last_index = e->index;
    r->last_term = e->term;
    decree_assert(rec->n_entries == 0 || rec->entries[rec->n_entries - 1].index == e->index);
    return 0;
}

static void begin_at(struct replay *r, uint64_t index, uint64_t term)
{
    decree_assert(is_index(index));
    drop_entries_from(r, 0);
    r->first = index + 1;
    r->last_index = index;
    r->last_term = term;
    r->term_at_snapshot = index == r->rec->snapshot.index ? term : 0;
}

static int fold_hard(struct replay *r, const struct wal_record *e)
{
    decree_assert(e->type == WAL_RECORD_HARD || e->type == WAL_RECORD_HEAD);
    if (e->term < r->rec->term) {
        return DECREE_ECORRUPT;
    }
    r->rec->term = e->term;
    r->rec->vote = e->index;
    r->rec->repairing = (e->entry_type & WAL_HARD_REPAIRING) != 0;
    return 0;
}

static int fold_head(struct replay *r, const struct wal_record *e, struct wal_head h)
{
    struct wal_identity *id = &r->rec->identity;

    decree_assert(e->type == WAL_RECORD_HEAD);
    if (!is_index(h.last_index)) {
        return DECREE_ECORRUPT;
    }
    if (!r->begun) {
        *id = (struct wal_identity){h.cluster_id, h.member_id};
        begin_at(r, h.last_index, h.last_term);
        r->begun = true;
    } else if (h.cluster_id != id->cluster_id || h.member_id != id->member_id ||
        h.last_index != r->last_index || h.last_term != r->last_term) {
        return DECREE_ECORRUPT;
    }
    return fold_hard(r, e);
}

/* Applies a record. Returns DECREE_ECORRUPT if its checksums are valid, but it does not follow from
 * the records before it. */
static int fold(struct replay *r, struct wal_segment *s, const struct wal_record *e)
{
    decree_assert(r->begun);
    switch (e->type) {
    case WAL_RECORD_HEAD:
        return DECREE_ECORRUPT; /* read_head has read the head */
    case WAL_RECORD_OPEN:
        return 0;
    case WAL_RECORD_CONFIRM:
        r->rec->applied = MAX(r->rec->applied, e->index);
        return 0;
    case WAL_RECORD_HARD:
        return fold_hard(r, e);
    case WAL_RECORD_ENTRY:
        s->max_index = MAX(s->max_index, e->index);
        return fold_entry(r, e);
    case WAL_RECORD_RESET:
        if (!is_index(e->index)) {
            return DECREE_ECORRUPT;
        }
        begin_at(r, e->index, e->term);
        s->max_index = 0;
        list_for_each (l, &r->found->segments) {
            list_entry(l, struct wal_segment, link)->max_index = 0;
        }
        return 0;
    case WAL_RECORD_TYPE_END_:
    default:
        return -ENOTSUP;
    }
}

/* ---- one segment ---- */

/* Judges the place where the records of a segment end: 0 if it is the regular end or a torn write.
 */
static int judge_end(struct replay *r, struct wal_scan *scan, struct wal_scan_rest *rest)
{
    wal_scan_rest(scan, rest);
    decree_assert(rest->proof_at == 0 || rest->proof_at > scan->at);
    if (rest->proof_at != 0) {
        return err_set(r->reterr, DECREE_ECORRUPT,
            "wal/%s: damaged record at offset %" PRIu64 "; the record at offset %" PRIu64
            " proves that everything below %" PRIu64 " was on the disk",
            r->name, scan->at, rest->proof_at, rest->proof_durable);
    }
    if (scan->read_error < 0) {
        return err_set(r->reterr, DECREE_ECORRUPT, "wal/%s: cannot read at offset %" PRIu64 ": %s",
            r->name, scan->at, err_text(scan->read_error));
    }
    return 0;
}

/* Reads the segment head. *ret_begun is false if there is none because the segment was prepared and
 * never begun. */
static int read_head(struct replay *r, struct wal_scan *scan, bool *ret_begun)
{
    struct wal_record e;
    struct wal_head h;
    struct wal_scan_rest rest;
    uint64_t at = scan->at;

    decree_assert(at == WAL_RECORDS_START);
    *ret_begun = wal_scan_next(scan, &e);
    if (!*ret_begun) {
        int rc = judge_end(r, scan, &rest);

        r->found->end.epoch = MAX(r->found->end.epoch, rest.epoch);
        r->rec->torn_bytes += rc == 0 ? rest.torn_bytes : 0;
        return rc;
    }
    if (e.type != WAL_RECORD_HEAD || !wal_head_decode(e.body, &h)) {
        return damaged(r, at, "the first record is no segment head");
    }
    if (r->begun && (h.prev_seq != r->prev_seq || h.prev_end != r->prev_end)) {
        r->bad_seq = r->prev_seq;
        return err_set(r->reterr, DECREE_ECORRUPT,
            "wal/%016" PRIx64 ".seg: damaged record at offset %" PRIu64 "; wal/%s says that the "
            "segment was on the disk up to offset %" PRIu64,
            r->prev_seq, r->prev_end, r->name, h.prev_end);
    }
    if (fold_head(r, &e, h) < 0) {
        return damaged(r, at, "a segment head that does not continue the segment before it");
    }
    return 0;
}

/* Reads all records of s, if it has been begun. */
static int read_segment(struct replay *r, struct wal_segment *s, bool *ret_begun)
{
    _cleanup_wal_scan_ struct wal_scan scan;
    struct wal_record e;
    int rc;

    wal_scan_init(&scan, s);
    rc = read_head(r, &scan, ret_begun);
    if (rc < 0 || !*ret_begun) {
        return rc;
    }
    for (uint64_t at = scan.at; wal_scan_next(&scan, &e); at = scan.at) {
        rc = fold(r, s, &e);
        if (rc == -ENOTSUP) {
            return err_set(r->reterr, rc,
                "wal/%s: record of unknown type %d at offset %" PRIu64 ": a newer version of "
                "Decree wrote this data directory; start that version",
                r->name, (int)e.type, at);
        }
        if (rc < 0) {
            return damaged(r, at, "a record that does not follow from the records before it");
        }
    }
    decree_assert(scan.durable <= scan.at && scan.at <= s->bytes);
    r->found->end.at = scan.at;
    r->found->end.durable = scan.durable;
    r->found->end.epoch = MAX(r->found->end.epoch, scan.epoch);
    r->prev_seq = s->seq;
    r->prev_end = scan.at;
    return 0;
}

/* Judges the end of the log, when s is known to be the last segment. */
static int judge_last(struct replay *r, struct wal_segment *s)
{
    _cleanup_wal_scan_ struct wal_scan scan;
    struct wal_scan_rest rest;
    int rc;

    decree_assert(s->file != NULL && s->seq == r->prev_seq);
    r->bad_seq = s->seq;
    wal_segment_name(r->name, WAL_NAME_SEGMENT, s->seq);
    wal_scan_init(&scan, s);
    scan.at = scan.window_at = r->found->end.at;
    scan.durable = r->found->end.durable;
    scan.epoch = r->found->end.epoch;
    rc = judge_end(r, &scan, &rest);
    r->found->end.epoch = MAX(r->found->end.epoch, rest.epoch);
    r->rec->torn_bytes += rest.torn_bytes;
    return rc;
}

static int read_all(struct replay *r, const uint64_t *seqs, size_t n)
{
    struct wal_segment *last = NULL;
    bool ended = false;

    decree_assert(n > 0 && list_empty(&r->found->segments));
    for (size_t i = 0; i < n; i++) {
        struct wal_segment *s = NULL;
        bool begun = false;
        int rc;

        decree_assert(i == 0 || seqs[i] == seqs[i - 1] + 1);
        r->bad_seq = seqs[i];
        wal_segment_name(r->name, WAL_NAME_SEGMENT, seqs[i]);
        rc = wal_segment_open(r->disk, seqs[i], &s, r->reterr);
        if (rc < 0) {
            return rc;
        }
        list_add_tail(&r->found->segments, &s->link);
        rc = read_segment(r, s, &begun);
        if (rc < 0) {
            return rc;
        }
        if (begun && ended) {
            return damaged(
                r, WAL_RECORDS_START, "a segment with a head behind a segment without a head");
        }
        if (begun) {
            if (last != NULL) {
                last->file = wal_file_close(last->file);
            }
            last = s;
        } else {
            ended = true;
            s->file = wal_file_close(s->file);
            list_del(&s->link);
            list_add_tail(&r->found->unused, &s->link);
        }
    }
    if (last == NULL) {
        r->bad_seq = seqs[0];
        return err_set(r->reterr, DECREE_ECORRUPT,
            "wal/%016" PRIx64 ".seg: no segment of the log has an intact head", seqs[0]);
    }
    return judge_last(r, last);
}

/* ---- the whole ---- */

/* Returns whether the log can replace a corrupt snapshot. It holds the entries of this member's own
 * snapshots. A snapshot from the leader may contain further entries, which this member
 * acknowledged. */
static bool log_stands_in(const struct replay *r, struct wal_snapshot_id id)
{
    decree_assert(r->rec->passed_over != NULL && id.index >= r->rec->snapshot.index);
    return id.index <= r->last_index && term_of(r, id.index) == id.term;
}

/* Log and snapshot together must give the state without a gap. If the snapshot is newer than the
 * log, or has another term at its index, the leader sent it, and the process died before wal_reset
 * was durable. The log then begins anew at the snapshot. */
static int join_snapshot(struct replay *r)
{
    struct wal_recovery *rec = r->rec;
    struct wal_end *end = &r->found->end;

    decree_assert(r->begun && r->first <= r->last_index + 1);
    end->last_index = r->last_index;
    end->last_term = r->last_term;
    if (r->first > rec->snapshot.index + 1) {
        return err_set(r->reterr, DECREE_ECORRUPT,
            "the log begins at index %" PRIu64
            ", but the newest intact snapshot is at index %" PRIu64 ": %s",
            r->first, rec->snapshot.index,
            rec->passed_over != NULL ? rec->passed_over
                                     : "a newer snapshot or a part of the log is missing");
    }
    if (rec->passed_over != NULL && !log_stands_in(r, rec->passed_over_id)) {
        return err_set(r->reterr, DECREE_ECORRUPT,
            "the log ends at index %" PRIu64 " and cannot replace the newest snapshot: %s",
            r->last_index, rec->passed_over);
    }
    if (rec->snapshot.index != 0 && r->term_at_snapshot != rec->snapshot.term) {
        drop_entries_from(r, 0);
        end->must_reset = true;
        end->last_index = rec->snapshot.index;
        end->last_term = rec->snapshot.term;
    }
    return 0;
}

void wal_found_deinit(struct wal_found *f)
{
    decree_assert(f->end.durable <= f->end.at);
    wal_segments_free(&f->segments);
    wal_segments_free(&f->unused);
}

/* ---- what is whole in spite of damage ---- */

/* Takes term, vote and identity from a segment, if its header is intact. Reads on behind any
 * damage. */
static void salvage_segment(struct replay *r, uint64_t seq, struct wal_salvage *v)
{
    struct wal_recovery *rec = r->rec;
    _cleanup_wal_scan_ struct wal_scan scan = {0};
    struct wal_scan_rest rest;
    struct wal_segment *s = NULL;

    decree_assert(rec->damage != NULL);
    if (wal_segment_open(r->disk, seq, &s, NULL) < 0) {
        s = wal_segment_new(seq, 0);
    } else {
        wal_scan_init(&scan, s);
        wal_scan_rest(&scan, &rest);
        if (rest.term > rec->term) {
            rec->term = rest.term;
            rec->vote = rest.vote;
        }
        v->epoch = MAX(v->epoch, rest.epoch);
        if (rec->identity.member_id == 0) {
            rec->identity = s->owner;
        }
        s->file = wal_file_close(s->file);
    }
    list_add_tail(&v->segments, &s->link);
}

/* Returns whether the entries read so far continue the snapshot, or the empty state. */
static bool prefix_joins(const struct replay *r)
{
    const struct wal_recovery *rec = r->rec;

    decree_assert(!r->begun || r->first <= r->last_index + 1);
    return r->begun && r->first <= rec->snapshot.index + 1 &&
        (rec->snapshot.index == 0 || r->term_at_snapshot == rec->snapshot.term);
}

static void salvage(struct replay *r, const uint64_t *seqs, size_t n, struct wal_salvage *v)
{
    struct wal_recovery *rec = r->rec;

    decree_assert(r->reterr->text != NULL); /* without a reason, the log would pass for intact */
    rec->damage = TAKE_PTR(r->reterr->text);
    if (!prefix_joins(r)) {
        drop_entries_from(r, 0);
    }
    v->bad_seq = r->bad_seq;
    v->epoch = r->found->end.epoch;
    for (size_t i = 0; i < n; i++) {
        salvage_segment(r, seqs[i], v);
    }
    rec->repairing = true;
    rec->torn_bytes = 0;
}

int wal_salvage_check(struct list *snaps, struct wal_recovery *rec, struct err *reterr)
{
    decree_assert(rec->damage != NULL && rec->repairing);
    list_for_each (l, snaps) {
        uint64_t term = list_entry(l, struct snap_file, link)->id.term;

        if (term > rec->term) {
            rec->term = term;
            rec->vote = 0;
        }
    }
    if (rec->identity.member_id != 0) {
        return 0;
    }
    return err_set(reterr, DECREE_ECORRUPT,
        "%s. Nothing left on the disk says which member this is, so the other members cannot "
        "repair it. Decree changed nothing. Put a new member in its place: decree member replace "
        "NAME --peer-urls URL. If there is no other member, restore a backup",
        rec->damage);
}

/* ---- all of it ---- */

static int recover(struct replay *r, const struct listing *l, size_t from)
{
    int rc;

    decree_assert(l->n == 0 || from < l->n);
    if (l->n == 0) {
        if (r->rec->has_snapshot || r->rec->passed_over != NULL) {
            return err_set(r->reterr, DECREE_ECORRUPT,
                "there is a snapshot, but the directory wal has no segment: term and vote are "
                "lost");
        }
        r->rec->is_new = true;
        return 0;
    }
    for (size_t i = 0; i < from; i++) {
        list_add_tail(&r->found->unused, &wal_segment_new(l->seqs[i], 0)->link);
    }
    rc = read_all(r, l->seqs + from, l->n - from);
    if (rc == 0) {
        r->bad_seq = 0; /* a gap between snapshot and log: no segment is corrupt */
        rc = join_snapshot(r);
    }
    return rc;
}

/* Reports an intact entry as damage, since an operator removes it. */
static int cut(struct replay *r, uint64_t from)
{
    decree_assert(from != 0);
    drop_entries_from(r, from);
    list_for_each (l, &r->found->segments) {
        const struct wal_segment *s = list_entry(l, struct wal_segment, link);

        if (s->max_index >= from) {
            r->bad_seq = s->seq;
            return err_set(r->reterr, DECREE_ECORRUPT,
                "wal/%016" PRIx64 ".seg: the log was cut before entry %" PRIu64, s->seq, from);
        }
    }
    return 0;
}

int wal_recover(struct wal_disk *d, struct wal_found *f, struct wal_recovery *rec,
    struct wal_salvage *v, struct err *reterr)
{
    _cleanup_err_ struct err why = {0};
    struct replay r = {.disk = d, .found = f, .rec = rec, .reterr = &why};
    struct listing l = {0};
    int rc = d->ops->list(d, WAL_DIR_LOG, on_name, &l);

    if (rc < 0) {
        free(l.seqs);
        return err_because(reterr, rc, "cannot list the directory wal");
    }
    if (l.n != 0) {
        qsort(l.seqs, l.n, sizeof(*l.seqs), compare_u64);
    }
    rc = recover(&r, &l, after_last_gap(l.seqs, l.n));
    if (rc == 0 && v->cut_from != 0) {
        rc = cut(&r, v->cut_from);
    }
    if (rc == DECREE_ECORRUPT) {
        salvage(&r, l.seqs, l.n, v);
        rc = 0;
    } else if (rc < 0) {
        (void)err_set(reterr, rc, "%s", why.text);
    }
    decree_assert(
        rc < 0 || rec->n_entries == 0 || rec->entries[0].index == rec->snapshot.index + 1);
    free(l.seqs);
    return rc;
}
