/* Reads backup files, and makes data directories from them.
 *
 *     backup_read:    check the digest of the file -> read the header -> load the pieces
 *     backup_restore: the same -> new members and ids -> raise the revision
 *         -> write DIR.restoring: identity, snapshot, term -> rename it to DIR, sync its parent
 *
 * A crash leaves only DIR.restoring, and no member starts from that. The next restore removes it. */
#include "backup.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "file.h"
#include "joining.h"
#include "snap_file.h"
#include "snapshot_header.h"

enum { READ_CHUNK = 256 << 10 };

void backup_info_deinit(struct backup_info *i)
{
    decree_assert(i->compacted <= i->revision);
    members_deinit(&i->members);
    *i = (struct backup_info){0};
}

/* ---- the digest ---- */

static int compute_digest(struct wal_file *f, uint64_t bytes, uint8_t *ret)
{
    _cleanup_free_ uint8_t *chunk = xmalloc(READ_CHUNK);
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    int err = 0;

    decree_assert(bytes % BACKUP_BLOCK == 0);
    if (sha == NULL || EVP_DigestInit_ex(sha, EVP_sha256(), NULL) != 1) {
        decree_fatal("libcrypto has no SHA-256");
    }
    for (uint64_t at = 0; at < bytes && err == 0; at += READ_CHUNK) {
        size_t n = (size_t)MIN((uint64_t)READ_CHUNK, bytes - at), got = 0;

        err = wal_file_pread(f, at, chunk, n, &got);
        if (err == 0 && (got != n || EVP_DigestUpdate(sha, chunk, n) != 1)) {
            err = -EIO;
        }
    }
    if (err == 0 && EVP_DigestFinal_ex(sha, ret, NULL) != 1) {
        decree_fatal("libcrypto cannot compute a SHA-256");
    }
    EVP_MD_CTX_free(sha);
    return err;
}

/* Is the file a database of etcd? bbolt writes this number behind the header of its first page. */
static bool is_etcds(struct wal_file *f)
{
    static const uint8_t magic[] = {0xed, 0xda, 0x0c, 0xed};
    uint8_t found[sizeof(magic)];
    size_t n = 0;

    decree_assert(f != NULL);
    return wal_file_pread(f, 16, found, sizeof(found), &n) == 0 && n == sizeof(found) &&
        memcmp(found, magic, n) == 0;
}

static int check_digest(
    struct wal_disk *d, const char *path, struct backup_info *info, struct err *reterr)
{
    _cleanup_wal_file_ struct wal_file *f = NULL;
    uint8_t computed[EVP_MAX_MD_SIZE], stored[STORE_SNAPSHOT_DIGEST_BYTES];
    size_t n = 0;
    int err = d->ops->open(d, WAL_DIR_SNAP, path, false, &f);

    decree_assert(d != NULL && path != NULL);
    if (err == 0) {
        err = d->ops->size(f, &info->bytes);
    }
    if (err == 0 && is_etcds(f)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s is a snapshot of etcd. Copy its keys into a running Decree: "
            "decree import --from-etcd %s",
            path, path);
    }
    if (err == 0 && info->bytes % BACKUP_BLOCK != sizeof(stored)) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s is no snapshot, or was cut short: its %" PRIu64 " bytes do not end with a SHA-256",
            path, info->bytes);
    }
    if (err == 0) {
        err = compute_digest(f, info->bytes - sizeof(stored), computed);
    }
    if (err == 0) {
        err = wal_file_pread(f, info->bytes - sizeof(stored), stored, sizeof(stored), &n);
    }
    if (err < 0) {
        return err_because(reterr, err, "%s cannot be read", path);
    }
    if (n != sizeof(stored) || memcmp(computed, stored, sizeof(stored)) != 0) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s is damaged: the SHA-256 of its bytes is not the one at its end", path);
    }
    for (size_t i = 0; i < sizeof(stored); i++) {
        (void)snprintf(info->digest + 2 * i, 3, "%02x", stored[i]);
    }
    return 0;
}

/* ---- the content ---- */

/* The caller owns *ret_header and *ret_mvcc, also after a failure. */
static int load(struct wal_disk *d, const char *path, struct backup_info *info,
    struct snap_header *ret_header, struct mvcc **ret_mvcc, struct err *reterr)
{
    const struct wal_snapshot_id any = {0};
    struct snap_reader *reader = NULL;
    struct bytes header;
    int err = check_digest(d, path, info, reterr);

    decree_assert(*ret_mvcc == NULL);
    if (err == 0) {
        err = snap_reader_open_file(d, path, any, 0, &reader, &header, reterr);
    }
    if (err == 0) {
        info->index = snap_reader_id(reader).index;
        info->term = snap_reader_id(reader).term;
        err = snapshot_load(reader, header, ret_header, ret_mvcc, reterr);
    }
    if (err < 0) {
        return err;
    }
    if (mvcc_revision(*ret_mvcc) != ret_header->revision) {
        return err_set(
            reterr, DECREE_ECORRUPT, "%s: header and keys are not of one revision", path);
    }
    info->cluster_id = ret_header->cluster_id;
    info->revision = ret_header->revision;
    info->compacted = mvcc_compacted(*ret_mvcc);
    info->keys = mvcc_keys(*ret_mvcc);
    info->leases = mvcc_lease_count(*ret_mvcc);
    return 0;
}

int backup_read(struct wal_disk *d, const char *path, struct backup_info *ret, struct err *reterr)
{
    _cleanup_snap_header_ struct snap_header h = {0};
    struct mvcc *m = NULL;
    int err;

    *ret = (struct backup_info){0};
    err = load(d != NULL ? d : wal_disk_plain(), path, ret, &h, &m, reterr);
    if (err == 0) {
        decree_assert(mvcc_revision(m) == ret->revision);
        ret->hash = mvcc_hash_short(mvcc_hash(m, MVCC_HASH_KEYS));
        ret->members = h.members;
        h.members = (struct members){0};
    }
    mvcc_free(m);
    return err;
}

/* ---- the new cluster ---- */

static int new_members(const struct backup_restore *r, const struct backup_info *info,
    const struct members *before, struct members *ret, struct err *reterr)
{
    _cleanup_free_ char *made = xasprintf("restored-%.16s", info->digest);
    _cleanup_strbuf_ struct strbuf alone = {0};
    const char *token = r->token != NULL ? r->token : made;
    const struct store_member *self;
    int err;

    decree_assert(r->name != NULL && info->digest[0] != 0);
    for (size_t i = 0; i < r->n_peer_urls; i++) {
        strbuf_printf(&alone, "%s%s=%s", i != 0 ? "," : "", r->name, r->peer_urls[i]);
    }
    err = members_parse(
        r->initial_cluster != NULL ? r->initial_cluster : strbuf_cstr(&alone), token, ret, reterr);
    if (err < 0) {
        return err;
    }
    self = members_find_name(ret, r->name);
    if (self == NULL) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the initial cluster has no member named %s: it must list every member, this one too",
            r->name);
    }
    for (size_t i = 0; i < ret->n; i++) {
        if (members_find(before, ret->list[i].id) != NULL) {
            return err_set(reterr, DECREE_EINVALID_CONFIG,
                "with the token \"%s\" member %s would have the id that it had before, and old and "
                "new members could be mixed: give another --initial-cluster-token, or none",
                token, ret->list[i].name);
        }
    }
    return 0;
}

/* ---- the data directory ---- */

/* The snapshot takes the place of the founding entry. It is equal on all members. */
static const struct wal_snapshot_id first_id = {.index = 1, .term = 1};

struct outcome {
    bool done;
    int status;
    struct err *reterr;
};

static void on_finish(void *data, int status, const char *text)
{
    struct outcome *o = data;

    decree_assert(!o->done);
    o->done = true;
    o->status = status;
    if (status < 0) {
        (void)err_set(o->reterr, status, "%s", text != NULL ? text : err_text(status));
    }
}

static int write_snapshot(
    struct wal *w, const struct snap_header *h, struct mvcc *m, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf header = {0}, piece = {0};
    struct mvcc_snapshot *reader;
    struct snap_writer *writer;
    struct outcome o = {.reterr = reterr};
    bool more;
    int err;

    decree_assert(h->members.n != 0);
    snapshot_header_write(h, &header);
    err = snap_writer_open(w, first_id, strbuf_bytes(&header), &writer, reterr);
    if (err < 0) {
        return err;
    }
    reader = mvcc_snapshot_open(m);
    do {
        strbuf_clear(&piece);
        more = mvcc_snapshot_next(reader, SNAP_PIECE_BYTES, &piece);
        snapshot_write(writer, strbuf_bytes(&piece));
        while (snap_writer_queued(writer) >= SNAP_WINDOW_BYTES) {
            wal_poll(w);
        }
    } while (more);
    mvcc_snapshot_close(reader);
    snap_writer_finish(writer, on_finish, &o);
    while (!o.done) {
        wal_poll(w);
    }
    return o.status;
}

static void on_term(struct wal_append_req *req, int status)
{
    decree_assert(req->has_hard && req->n_entries == 0);
    on_finish(req->data, status, NULL);
}

/* Begins the log behind the snapshot, in the same term. */
static int write_term(struct wal *w, struct err *reterr)
{
    struct outcome o = {.reterr = reterr};
    struct wal_append_req req = {
        .has_hard = true, .term = first_id.term, .cb = on_term, .data = &o};

    wal_reset(w, first_id);
    if (wal_append(w, &req) != 0) {
        return err_set(reterr, -ENOSPC, "no room for the log");
    }
    while (!o.done) {
        wal_poll(w);
    }
    decree_assert(o.status <= 0);
    return o.status;
}

static int fill_dir(const char *dir, const struct snap_header *h, uint64_t member, struct mvcc *m,
    struct err *reterr)
{
    struct wal_options options = {.dir = dir};
    struct wal_identity identity = {.cluster_id = h->cluster_id, .member_id = member};
    struct wal_recovery rec = {0};
    struct wal *w = NULL;
    int err = wal_open(&options, &w, &rec, reterr);

    decree_assert(h->cluster_id != 0 && member != 0);
    wal_recovery_deinit(&rec);
    if (err == 0) {
        err = wal_create(w, identity, reterr);
    }
    if (err == 0) {
        err = write_snapshot(w, h, m, reterr);
    }
    if (err == 0) {
        err = write_term(w, reterr);
    }
    wal_close(w);
    return err;
}

/* Returns a descriptor with the lock of a running restore, the caller's; or -1. */
static int lock_stage(const char *stage)
{
    _cleanup_close_ int fd = open(stage, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    return fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 ? TAKE_FD(fd) : -1;
}

/* Makes the complete data directory, or none. */
static int make_dir(const char *data_dir, const struct snap_header *h, uint64_t member,
    struct mvcc *m, struct err *reterr)
{
    _cleanup_free_ char *stage = xasprintf("%s" RESTORING_SUFFIX, data_dir);
    _cleanup_close_ int lock = lock_stage(stage);
    int err;

    decree_assert(members_find(&h->members, member) != NULL);
    if (lock >= 0) { /* its restore was killed */
        (void)dir_remove_at(AT_FDCWD, stage);
        (void)close(TAKE_FD(lock));
    }
    if (mkdir(stage, 0700) < 0) {
        return err_set(reterr, -errno, "%s: %s%s", stage, err_text(-errno),
            errno == EEXIST ? " (another restore is running; if it was killed, remove this)" : "");
    }
    lock = lock_stage(stage);
    err = fill_dir(stage, h, member, m, reterr);
    if (err == 0 && renameat2(AT_FDCWD, stage, AT_FDCWD, data_dir, RENAME_NOREPLACE) < 0) {
        err = err_set(reterr, -errno, "%s: %s", data_dir, err_text(-errno));
    }
    if (err < 0) {
        (void)dir_remove_at(AT_FDCWD, stage);
        return err;
    }
    err = dir_sync_parent(data_dir);
    return err < 0 ? err_because(reterr, err, "cannot sync the directory of %s", data_dir) : 0;
}

static int check_free(const char *data_dir, struct err *reterr)
{
    struct stat st;

    decree_assert(data_dir != NULL);
    if (lstat(data_dir, &st) == 0) {
        return err_set(reterr, -EEXIST,
            "%s exists already: a restore overwrites nothing, name another --data-dir", data_dir);
    }
    return errno == ENOENT ? 0 : err_set(reterr, -errno, "%s: %s", data_dir, err_text(-errno));
}

static int raise_revision(const struct backup_restore *r, struct mvcc *m, struct err *reterr)
{
    int64_t saved = mvcc_revision(m);

    if (r->edit_before != NULL) {
        r->edit_before(m);
    }
    decree_assert(mvcc_revision(m) >= saved);
    if (mvcc_advance(m, MAX(r->bump - (mvcc_revision(m) - saved), INT64_C(1))) < 0) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "revision %" PRId64 " of %s cannot be moved on by %" PRId64, saved, r->path, r->bump);
    }
    if (r->edit_after != NULL) {
        r->edit_after(m);
    }
    return 0;
}

int backup_restore(const struct backup_restore *r, struct err *reterr)
{
    _cleanup_free_ char *data_dir = xstrdup(r->data_dir);
    struct backup_info info = {0};
    _cleanup_snap_header_ struct snap_header before = {0}, h = {0};
    struct mvcc *m = NULL;
    int err;

    for (size_t n = strlen(data_dir); n > 1 && data_dir[n - 1] == '/'; n--) {
        data_dir[n - 1] = '\0';
    }
    decree_assert(r->bump > 0);
    err = check_free(data_dir, reterr);
    err = err < 0 ? err : load(wal_disk_plain(), r->path, &info, &before, &m, reterr);
    err = err < 0 ? err : new_members(r, &info, &before.members, &h.members, reterr);
    err = err < 0 ? err : raise_revision(r, m, reterr);
    if (err == 0) {
        h.cluster_id = members_cluster_id(&h.members);
        h.revision = mvcc_revision(m);
        h.conf = members_conf(&h.members);
        h.auth = TAKE_PTR(before.auth);
        err = make_dir(data_dir, &h, members_find_name(&h.members, r->name)->id, m, reterr);
    }
    if (err == 0) {
        log_info("restored from=%s dir=%s cluster=%016" PRIx64 " member=%016" PRIx64
                 " members=%zu keys=%" PRIu64 " leases=%" PRIu64 " revision=%" PRId64
                 " was=%" PRId64,
            r->path, data_dir, h.cluster_id, members_find_name(&h.members, r->name)->id,
            h.members.n, info.keys, info.leases, h.revision, info.revision);
    }
    mvcc_free(m);
    return err;
}
