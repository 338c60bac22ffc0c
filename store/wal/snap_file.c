#include "snap_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "codec.h"
#include "crc32c.h"
#include "wal_internal.h"

enum { AT_VERSION = 8, AT_CRC = 12, AT_TERM = 16, AT_INDEX = 24, AT_CLUSTER = 32 };

void snap_file_name(char name[SNAP_NAME_MAX], struct wal_snapshot_id id)
{
    (void)snprintf(name, SNAP_NAME_MAX, "%016" PRIx64 "-%016" PRIx64 ".snap", id.term, id.index);
    decree_assert(strlen(name) < SNAP_NAME_MAX - 1); /* nothing was cut off */
}

uint32_t snap_header_encode(
    struct wal_snapshot_id id, uint64_t cluster, uint8_t out[SNAP_FILE_HEADER_BYTES])
{
    uint32_t crc;

    decree_assert(out != NULL);
    memset(out, 0, SNAP_FILE_HEADER_BYTES);
    memcpy(out, "DECREESN", 8);
    put_u32(out + AT_VERSION, SNAP_FORMAT_VERSION);
    put_u64(out + AT_TERM, id.term);
    put_u64(out + AT_INDEX, id.index);
    put_u64(out + AT_CLUSTER, cluster);
    crc = crc32c(0, out, SNAP_FILE_HEADER_BYTES);
    put_u32(out + AT_CRC, crc);
    return crc;
}

uint32_t snap_frame_crc(uint32_t before, uint32_t length, struct bytes b)
{
    uint8_t n[4];

    decree_assert(b.data != NULL || b.len == 0);
    put_u32(n, length);
    return crc32c(crc32c(before, n, sizeof(n)), b.data, b.len);
}

/* The frame's bytes are the last n of e->out, behind room for its head. */
static void seal_frame(struct snap_encoder *e, uint32_t length, size_t n)
{
    uint8_t *body = e->out.data + e->out.len - n;

    decree_assert(n <= SNAP_PIECE_BYTES_MAX && (length == n || length == SNAP_END_LENGTH));
    e->chain = snap_frame_crc(e->chain, length, bytes_make(body, n));
    put_u32(body - 8, length);
    put_u32(body - 4, e->chain);
}

static void encode_frame(struct snap_encoder *e, uint32_t length, struct bytes b)
{
    decree_assert(e->piece_at == 0);
    enc_u64(&e->out, 0);
    strbuf_append_bytes(&e->out, b);
    seal_frame(e, length, b.len);
}

void snap_open_header(struct snap_encoder *e, struct wal_snapshot_id id, uint64_t cluster)
{
    decree_assert(e->out.len == 0 && e->pieces == 0);
    e->chain = snap_header_encode(id, cluster, strbuf_reserve(&e->out, SNAP_FILE_HEADER_BYTES));
    e->out.len = SNAP_FILE_HEADER_BYTES;
    snap_open_piece(e);
}

void snap_close_header(struct snap_encoder *e)
{
    size_t n = e->out.len - e->piece_at;

    decree_assert(e->piece_at != 0 && e->pieces == 0);
    e->piece_at = 0;
    seal_frame(e, (uint32_t)n, n);
}

void snap_open_piece(struct snap_encoder *e)
{
    decree_assert(e->piece_at == 0);
    enc_u64(&e->out, 0);
    e->piece_at = e->out.len;
}

void snap_close_piece(struct snap_encoder *e)
{
    size_t n = e->out.len - e->piece_at;

    decree_assert(e->piece_at != 0);
    e->piece_at = 0;
    if (n == 0) { /* the reader takes an empty piece for damage */
        e->out.len -= 8;
        return;
    }
    e->pieces++;
    e->piece_bytes += n;
    seal_frame(e, (uint32_t)n, n);
}

void snap_encode_piece(struct snap_encoder *e, struct bytes piece)
{
    decree_assert(piece.len != 0);
    snap_open_piece(e);
    strbuf_append_bytes(&e->out, piece);
    snap_close_piece(e);
}

void snap_encode_end(struct snap_encoder *e)
{
    uint8_t sums[SNAP_END_BYTES];

    decree_assert(e->pieces <= e->piece_bytes);
    put_u64(sums, e->pieces);
    put_u64(sums + 8, e->piece_bytes);
    encode_frame(e, SNAP_END_LENGTH, bytes_make(sums, sizeof(sums)));
}

/* ---- the directory ---- */

static void on_snap(void *files, const char *name, uint64_t bytes _unused_)
{
    char again[SNAP_NAME_MAX];
    struct wal_snapshot_id id;

    decree_assert(strchr(name, '/') == NULL);
    if (sscanf(name, "%16" SCNx64 "-%16" SCNx64 ".snap", &id.term, &id.index) != 2) {
        return;
    }
    snap_file_name(again, id);
    if (id.index != 0 && strcmp(name, again) == 0) {
        snap_files_add(files, id);
    }
}

/* Between a rename and its sync, a process may die, and a power cut could still take the new name
 * back. The name must be durable before the log relies on the snapshot. */
int snap_files_tidy(struct wal_disk *d, struct err *reterr)
{
    int rc = wal_keep_newest(d, WAL_DIR_SNAP, ".part", 0);

    decree_assert(rc <= 0);
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot clean up the directory snap");
}

int snap_files_load(
    struct wal_disk *d, struct list *files, struct wal_recovery *rec, struct err *reterr)
{
    int rc;

    decree_assert(list_empty(files) && !rec->has_snapshot);
    rc = d->ops->list(d, WAL_DIR_SNAP, on_snap, files);
    if (rc < 0) {
        return err_because(reterr, rc, "cannot list the directory snap");
    }
    for (struct list *l = files->prev; l != files; l = l->prev) {
        struct snap_file *f = list_entry(l, struct snap_file, link);
        _cleanup_err_ struct err why = {0};
        char name[SNAP_NAME_MAX];

        snap_file_name(name, f->id);
        rc = snap_verify(d, name, f->id, &why);
        if (rc == 0) {
            rec->has_snapshot = true;
            rec->snapshot = f->id;
            return 0;
        }
        if (rc == -ENOTSUP) {
            return err_set(reterr, rc, "%s", why.text);
        }
        f->damaged = true;
        if (rec->passed_over == NULL) {
            rec->passed_over = xstrdup(why.text);
            rec->passed_over_id = f->id;
        }
    }
    return 0;
}

/* ---- the list ---- */

struct snap_file *snap_files_find(struct list *files, struct wal_snapshot_id id)
{
    decree_assert(id.index != 0);
    list_for_each (l, files) {
        struct snap_file *f = list_entry(l, struct snap_file, link);

        if (!f->damaged && f->id.index == id.index && f->id.term == id.term) {
            return f;
        }
    }
    return NULL;
}

void snap_files_add(struct list *files, struct wal_snapshot_id id)
{
    struct list *after = files;
    struct snap_file *f;

    decree_assert(id.index != 0);
    list_for_each_safe (l, files) {
        f = list_entry(l, struct snap_file, link);
        if (f->id.index == id.index && f->id.term == id.term) {
            list_del(l);
            free(f);
        } else if (f->id.index <= id.index) {
            after = l;
        }
    }
    f = xcalloc(1, sizeof(*f));
    f->id = id;
    list_add_head(after, &f->link);
}

void snap_files_prune(struct list *files, const struct snap_file *newest, struct list *dropped)
{
    const struct snap_file *older = NULL;

    decree_assert(!newest->damaged);
    list_for_each (l, files) {
        const struct snap_file *f = list_entry(l, struct snap_file, link);

        if (!f->damaged && f->id.index < newest->id.index) {
            older = f;
        }
    }
    list_for_each_safe (l, files) {
        struct snap_file *f = list_entry(l, struct snap_file, link);

        if (f->damaged || (f->id.index <= newest->id.index && f != newest && f != older)) {
            list_del(l);
            list_add_tail(dropped, l);
        }
    }
}

uint64_t snap_files_oldest(struct list *files)
{
    list_for_each (l, files) {
        const struct snap_file *f = list_entry(l, struct snap_file, link);

        decree_assert(f->id.index != 0); /* 0 means none */
        if (!f->damaged) {
            return f->id.index;
        }
    }
    return 0;
}
