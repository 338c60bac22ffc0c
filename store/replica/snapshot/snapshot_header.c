/* Writes and reads the header of snapshots, and loads their pieces.
 *
 * Version 1 has the members, version 2 also alarms, version 3 also users. A cluster without users
 * still writes version 2, which members of the release before can read. */
#include "snapshot_header.h"

#include "codec.h"
#include "release.h"

enum { SNAP_HEADER_VERSION = 3 };

void snapshot_header_deinit(struct snap_header *h)
{
    decree_assert(h->conf.n <= RAFT_MEMBERS_MAX);
    members_deinit(&h->members);
    h->auth = auth_free(h->auth);
}

/* Everything in front of the users and roles, which take so many bytes. */
static void write_front(const struct snap_header *h, size_t users_bytes, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf members = {0};
    _cleanup_strbuf_ struct strbuf conf = {0};
    _cleanup_strbuf_ struct strbuf alarms = {0};

    decree_assert(h->cluster_id != 0 && h->revision > 0);
    alarms_encode(&h->alarms, &alarms);
    members_encode(&h->members, &members);
    raft_conf_encode(&h->conf, strbuf_bytes(&members), &conf);
    enc_u8(out, users_bytes != 0 ? SNAP_HEADER_VERSION : SNAP_HEADER_VERSION - 1);
    enc_u64(out, h->cluster_id);
    enc_varint(out, (uint64_t)h->revision);
    enc_bytes(out, strbuf_bytes(&conf));
    enc_bytes(out, strbuf_bytes(&alarms));
    if (users_bytes != 0) {
        enc_varint(out, users_bytes);
    }
}

void snapshot_header_write(const struct snap_header *h, struct strbuf *out)
{
    decree_assert(h->revision > 0);
    write_front(h, h->auth != NULL ? auth_saved_bytes(h->auth) : 0, out);
    if (h->auth != NULL) {
        auth_save(h->auth, out);
    }
}

void snapshot_header_now(const struct store *s, auth_saver *save, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf users = {0};

    decree_assert(s->conf.n > 0); /* nobody could read it otherwise */
    save(s->auth, &users);
    write_front(&(struct snap_header){.cluster_id = s->cluster_id,
                    .revision = mvcc_revision(s->mvcc),
                    .conf = s->conf,
                    .members = s->members,
                    .alarms = s->alarms},
        users.len, out);
    strbuf_append_bytes(out, strbuf_bytes(&users));
}

int snapshot_header_read(struct bytes b, struct snap_header *ret, struct err *reterr)
{
    struct dec d = dec_make(b);
    uint8_t version = dec_u8(&d);
    struct bytes conf, alarms, users;

    *ret = (struct snap_header){0};
    if (!d.bad && (version == 0 || version > SNAP_HEADER_VERSION)) {
        return err_set(reterr, DECREE_ECORRUPT,
            "the snapshot has version %u, which this Decree (%s) does not know: a newer version of "
            "Decree wrote it; use that version",
            version, release_version);
    }
    ret->cluster_id = dec_u64(&d);
    ret->revision = (int64_t)dec_varint(&d);
    conf = dec_bytes(&d);
    alarms = version > 1 ? dec_bytes(&d) : BYTES_LITERAL("\0"); /* version 1 had no alarms */
    users = version > 2 ? dec_bytes(&d) : (struct bytes){0};
    ret->auth = auth_load(users);
    if (!dec_done(&d) || ret->auth == NULL || alarms_decode(alarms, &ret->alarms) < 0 ||
        members_decode_conf(conf, &ret->conf, &ret->members) < 0) {
        return err_set(reterr, DECREE_ECORRUPT,
            "the snapshot's header cannot be read; if a newer version of Decree wrote it, use that "
            "version");
    }
    decree_assert(ret->conf.n > 0);
    return 0;
}

void snapshot_header_take(struct store *s, struct snap_header *h, struct wal_snapshot_id id)
{
    decree_assert(id.index > s->commit && h->auth != NULL);
    s->conf = h->conf;
    members_deinit(&s->members);
    s->members = h->members;
    h->members = (struct members){0};
    s->members_moved = true;
    s->members_assumed = false;
    s->alarms = h->alarms;
    auth_free(s->auth);
    s->auth = TAKE_PTR(h->auth);
    s->applied = s->commit = s->snap_index = id.index;
    s->applied_term = id.term;
}

int snapshot_load(struct snap_reader *reader_consume, struct bytes header,
    struct snap_header *ret_header, struct mvcc **ret, struct err *reterr)
{
    struct mvcc_loader *loader = mvcc_loader_new();
    int err = snapshot_header_read(header, ret_header, reterr);
    struct bytes piece;

    while (err == 0 && (err = snap_reader_next(reader_consume, &piece, reterr)) == 0 &&
        piece.len != 0) {
        err = mvcc_loader_feed(loader, piece, reterr);
    }
    snap_reader_close(reader_consume);
    if (err == 0) {
        err = mvcc_loader_finish(loader, ret, reterr);
    }
    mvcc_loader_free(loader);
    decree_assert(err < 0 || *ret != NULL);
    return err;
}

void snapshot_write(struct snap_writer *writer, struct bytes piece)
{
    struct buf *b = buf_copy(piece);

    decree_assert(b->len == piece.len);
    snap_writer_write(writer, b);
    buf_unref(b);
}
