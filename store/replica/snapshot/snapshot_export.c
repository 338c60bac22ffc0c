/* A backup for a client: the keyspace at one revision as a backup file (backup.h), at the speed of
 * the client. Only one piece at a time is in memory.
 *
 *     PIECES --all pieces, end and padding written--> DIGEST
 *       `------ keyspace replaced, member stopped --> ENDED
 *
 * The keyspace goes away when a received snapshot replaces it or the member stops. Then the
 * client's stream is notified, and gets no more bytes. */
#include <openssl/evp.h>

#include "backup.h"
#include "compaction.h"
#include "snap_file.h"
#include "snapshot_header.h"

enum export_stage { EXPORT_PIECES, EXPORT_DIGEST, EXPORT_ENDED };

struct store_snapshot {
    struct list link; /* in snapshot_export.open; unlinked when ended */
    struct store *s;
    void (*ended)(void *data, int status);
    void *data;
    enum export_stage stage;
    struct mvcc_snapshot *reader; /* NULL after the last piece */
    EVP_MD_CTX *sha;              /* owned */
    struct snap_encoder encoder;
    size_t taken;     /* of encoder.out */
    uint64_t dropped; /* bytes of the file before encoder.out */
};

struct snapshot_export {
    struct list open; /* struct store_snapshot */
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->snapshot_export->open);
}

static void close_reader(struct store_snapshot *x)
{
    decree_assert(x->reader == NULL || x->stage == EXPORT_PIECES);
    if (x->reader != NULL) {
        x->reader = mvcc_snapshot_close(x->reader);
        compaction_go_on(x->s);
    }
}

static void write_piece(struct store_snapshot *x)
{
    bool more;

    decree_assert(x->stage == EXPORT_PIECES && x->reader != NULL);
    snap_open_piece(&x->encoder);
    more = mvcc_snapshot_next(x->reader, SNAP_PIECE_BYTES, &x->encoder.out);
    snap_close_piece(&x->encoder);
    if (!more) {
        close_reader(x);
        snap_encode_end(&x->encoder);
        while ((x->dropped + x->encoder.out.len) % BACKUP_BLOCK != 0) {
            strbuf_append_char(&x->encoder.out, 0);
        }
        x->stage = EXPORT_DIGEST;
    }
}

int store_snapshot_open(
    struct store *s, void (*ended)(void *data, int status), void *data, struct store_snapshot **ret)
{
    struct wal_snapshot_id id = {.index = s->applied, .term = s->applied_term};
    size_t n = list_count(&s->snapshot_export->open);
    struct store_snapshot *x;

    decree_assert(n <= STORE_SNAPSHOTS_MAX);
    if (s->state != REPLICA_RUNNING) {
        return DECREE_ESTOPPED;
    }
    if (n >= STORE_SNAPSHOTS_MAX) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    if (replica_is_suspect(s, s->id)) {
        return DECREE_ECORRUPT_CLUSTER; /* a backup must not preserve wrong data */
    }
    if (s->status.repairing || !store_has_caught_up(s)) {
        return DECREE_EUNHEALTHY; /* the backup would lack data, and nobody would notice */
    }
    x = xcalloc(1, sizeof(*x));
    x->s = s;
    x->ended = ended;
    x->data = data;
    x->sha = EVP_MD_CTX_new();
    if (x->sha == NULL || EVP_DigestInit_ex(x->sha, EVP_sha256(), NULL) != 1) {
        decree_fatal("libcrypto has no SHA-256");
    }
    x->reader = mvcc_snapshot_open(s->mvcc);
    list_add_tail(&s->snapshot_export->open, &x->link);
    snap_open_header(&x->encoder, id, s->cluster_id);
    snapshot_header_now(s, auth_save_backup, &x->encoder.out);
    snap_close_header(&x->encoder);
    *ret = x;
    return 0;
}

static bool has_ready(const struct store_snapshot *x, size_t bytes)
{
    return x->encoder.out.len - x->taken >= bytes;
}

static void fill(struct store_snapshot *x, size_t bytes)
{
    decree_assert(x->taken <= x->encoder.out.len);
    if (x->taken != 0) {
        memmove(x->encoder.out.data, x->encoder.out.data + x->taken, x->encoder.out.len - x->taken);
        x->encoder.out.len -= x->taken;
        x->dropped += x->taken;
        x->taken = 0;
    }
    for (size_t i = 0; i < bytes / SNAP_PIECE_BYTES + SNAP_SLICE_PIECES && !has_ready(x, bytes) &&
         x->stage == EXPORT_PIECES;
         i++) {
        write_piece(x);
    }
}

bool store_snapshot_next(struct store_snapshot *x, size_t bytes, struct strbuf *out)
{
    size_t n;

    decree_assert(x->stage != EXPORT_ENDED);
    if (!has_ready(x, bytes)) {
        fill(x, bytes);
    }
    if (!has_ready(x, bytes) && x->stage == EXPORT_PIECES) {
        return true;
    }
    n = MIN(bytes, x->encoder.out.len - x->taken);
    strbuf_append(out, x->encoder.out.data + x->taken, n);
    if (EVP_DigestUpdate(x->sha, x->encoder.out.data + x->taken, n) != 1) {
        decree_fatal("libcrypto cannot compute a SHA-256");
    }
    x->taken += n;
    return store_snapshot_left(x) != 0;
}

uint64_t store_snapshot_left(const struct store_snapshot *x)
{
    uint64_t left = x->encoder.out.len - x->taken;

    decree_assert(x->taken <= x->encoder.out.len);
    if (x->stage == EXPORT_PIECES) {
        uint64_t size = mvcc_snapshot_size(x->reader);

        left += size > x->encoder.piece_bytes ? size - x->encoder.piece_bytes : 1;
    }
    return left;
}

void store_snapshot_digest(struct store_snapshot *x, uint8_t ret[STORE_SNAPSHOT_DIGEST_BYTES])
{
    decree_assert(x->stage == EXPORT_DIGEST && store_snapshot_left(x) == 0);
    if (EVP_DigestFinal_ex(x->sha, ret, NULL) != 1) {
        decree_fatal("libcrypto cannot compute a SHA-256");
    }
}

struct store_snapshot *store_snapshot_close(struct store_snapshot *x)
{
    decree_assert(x == NULL || (x->stage == EXPORT_PIECES) == (x->reader != NULL));
    if (x != NULL) {
        close_reader(x);
        list_del(&x->link);
        EVP_MD_CTX_free(x->sha);
        strbuf_deinit(&x->encoder.out);
        free(x);
    }
    return NULL;
}

static void end_all(struct store *s, int status)
{
    struct list now = LIST_EMPTY_AT(now);

    decree_assert(status < 0);
    list_splice_tail(&now, &s->snapshot_export->open);
    while (!list_empty(&now)) {
        struct store_snapshot *x = list_entry(now.next, struct store_snapshot, link);

        list_del(&x->link);
        close_reader(x);
        x->stage = EXPORT_ENDED;
        x->ended(x->data, status);
    }
}

/* Backups that clients read slowly hold back compaction. Before history fills the quota and stops
 * all writes, the backups end. */
static bool turn(struct store *s)
{
    uint64_t live = mvcc_live_bytes(s->mvcc), history = mvcc_bytes(s->mvcc) - live;

    decree_assert(live <= mvcc_bytes(s->mvcc));
    if (!list_empty(&s->snapshot_export->open) &&
        history > (RETENTION_SHARE + retention_shares(&s->o.retention)) / 2 *
                retention_bytes_max(s->o.quota_bytes, live) &&
        mvcc_compact_done(s->mvcc) < mvcc_compacted(s->mvcc)) {
        log_warn(
            "ending the backups that clients read: they hold back compaction, and history fills "
            "most of the free quota. Save backups when less is written, or give the store a "
            "larger --quota-backend-bytes bytes=%" PRIu64 " quota=%" PRIu64,
            history, s->o.quota_bytes);
        end_all(s, DECREE_ENO_SPACE);
    }
    return false;
}

static void deinit(struct store *s)
{
    decree_assert(list_empty(&s->snapshot_export->open));
}

const struct replica_part snapshot_export_part = {
    REPLICA_STATE(snapshot_export), .init = init, .turn = turn, .abort = end_all, .deinit = deinit};
