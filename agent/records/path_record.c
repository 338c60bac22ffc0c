/* A record keeps its encoding, and its texts point into these bytes. So equal records have equal
 * bytes, and the store writes them without further work. A later release may append fields. */
#include "path_record.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

struct shared_record {
    struct path_record record;
    atomic_uint n_refs;
    struct saved_file *kept; /* owned */
    size_t len;
    uint8_t encoded[];
};

static struct shared_record *shared_of(const struct path_record *r)
{
    return container_of((struct path_record *)r, struct shared_record, record);
}

void saved_file_name(struct saved_file *f, const char *kind)
{
    (void)snprintf(f->suffix, sizeof(f->suffix), ".%s-%" PRIx64, kind, f->digest);
}

/* ---- encoding ---- */

static void encode_text(const char *text, struct strbuf *out)
{
    enc_bytes(out, bytes_make(text, strlen(text) + 1));
}

static void encode_saved(const struct saved_file *f, struct strbuf *out)
{
    enc_u8(out, f->is_set);
    if (!f->is_set) {
        return;
    }
    encode_text(f->suffix, out);
    enc_u64(out, f->digest);
    enc_bytes(out, f->meta);
    enc_u64(out, f->rendered);
    enc_varint(out, (uint64_t)f->written_at);
    enc_varint(out, (uint64_t)f->replaced_at);
}

static void encode_attrs(const struct file_attrs *a, struct strbuf *out)
{
    enc_varint(out, a->mode);
    enc_varint(out, a->uid);
    enc_varint(out, a->gid);
}

/* A record without these fields keeps the bytes that earlier releases have written. */
static void encode_appendix(const struct path_record *draft, struct strbuf *out)
{
    const bool has_more = draft->hides_secret || draft->has_held_attrs || draft->is_left_behind ||
        draft->reclaimed_at != 0;

    if (draft->lacks_secret || has_more) {
        enc_u8(out, draft->lacks_secret);
    }
    if (has_more) {
        enc_u8(out, draft->hides_secret);
        enc_u8(out, draft->has_held_attrs);
        encode_attrs(&draft->held_attrs, out);
        enc_u8(out, draft->is_left_behind);
        enc_varint(out, (uint64_t)draft->reclaimed_at);
    }
    if (draft->has_held_attrs) {
        encode_attrs(&draft->held_against, out);
    }
}

void path_record_encode(const struct path_record *draft, struct strbuf *out)
{
    encode_text(draft->path, out);
    enc_u8(out, (uint8_t)draft->state);
    encode_text(draft->service, out);
    encode_text(draft->group, out);
    encode_text(draft->section, out);
    encode_text(draft->set, out);
    enc_u64(out, draft->digest);
    enc_varint(out, draft->lines);
    enc_varint(out, (uint64_t)draft->written_at);
    enc_u8(out, draft->was_kept);
    enc_u8(out, (uint8_t)draft->past.origin);
    enc_u8(out, (uint8_t)draft->past.set_attrs);
    encode_attrs(&draft->past.attrs, out);
    enc_u8(out, draft->past.was_removed);
    encode_saved(&draft->original, out);
    encode_saved(&draft->edit, out);
    enc_bytes(out, draft->removed_meta);
    enc_u8(out, (uint8_t)draft->n_kept);
    for (size_t i = 0; i < draft->n_kept; i++) {
        encode_saved(&draft->kept[i], out);
    }
    encode_appendix(draft, out);
}

/* ---- decoding ---- */

static const char *decode_text(struct dec *d)
{
    const struct bytes b = dec_bytes(d);

    if (b.len == 0 || strnlen((const char *)b.data, b.len) != b.len - 1) {
        d->bad = true;
        return "";
    }
    return (const char *)b.data;
}

static uint8_t decode_at_most(struct dec *d, uint8_t max)
{
    const uint8_t value = dec_u8(d);

    d->bad = d->bad || value > max;
    return d->bad ? 0 : value;
}

static struct saved_file decode_saved(struct dec *d)
{
    struct saved_file f = {.is_set = dec_u8(d) != 0};

    if (!f.is_set) {
        return f;
    }
    (void)snprintf(f.suffix, sizeof(f.suffix), "%s", decode_text(d));
    f.digest = dec_u64(d);
    f.meta = dec_bytes(d);
    f.rendered = dec_u64(d);
    f.written_at = (int64_t)dec_varint(d);
    f.replaced_at = (int64_t)dec_varint(d);
    return f;
}

static struct file_attrs decode_attrs(struct dec *d)
{
    struct file_attrs a;

    a.mode = (mode_t)dec_varint(d);
    a.uid = (uid_t)dec_varint(d);
    a.gid = (gid_t)dec_varint(d);
    return a;
}

static void decode_appendix(struct dec *d, struct path_record *r)
{
    r->lacks_secret = dec_left(d) > 0 && dec_u8(d) != 0;
    if (dec_left(d) == 0) {
        return;
    }
    r->hides_secret = dec_u8(d) != 0;
    r->has_held_attrs = dec_u8(d) != 0;
    r->held_attrs = decode_attrs(d);
    r->is_left_behind = dec_u8(d) != 0;
    r->reclaimed_at = (int64_t)dec_varint(d);
    if (r->has_held_attrs) {
        r->held_against = decode_attrs(d);
    }
}

static void decode_fields(struct dec *d, struct shared_record *shared)
{
    struct path_record *r = &shared->record;

    r->path = decode_text(d);
    r->state = decode_at_most(d, PATH_RELEASED);
    r->service = decode_text(d);
    r->group = decode_text(d);
    r->section = decode_text(d);
    r->set = decode_text(d);
    r->digest = dec_u64(d);
    r->lines = (size_t)dec_varint(d);
    r->written_at = (int64_t)dec_varint(d);
    r->was_kept = dec_u8(d) != 0;
    r->past.origin = decode_at_most(d, FILE_ADOPTED_LINK);
    r->past.set_attrs = dec_u8(d);
    r->past.attrs = decode_attrs(d);
    r->past.was_removed = dec_u8(d) != 0;
    r->original = decode_saved(d);
    r->edit = decode_saved(d);
    r->removed_meta = dec_bytes(d);
    for (size_t n = decode_at_most(d, PATH_KEPT_FILES_MAX); n > 0; n--) {
        LIST_ADD(shared->kept, r->n_kept) = decode_saved(d);
    }
    r->kept = shared->kept;
    decode_appendix(d, r);
}

const struct path_record *path_record_decode(struct bytes encoded)
{
    struct shared_record *shared;
    struct dec d;

    if (encoded.len == 0) {
        return NULL;
    }
    shared = xcalloc(1, sizeof(*shared) + encoded.len);
    atomic_init(&shared->n_refs, 1);
    shared->len = encoded.len;
    memcpy(shared->encoded, encoded.data, encoded.len);
    d = dec_make(path_record_bytes(&shared->record));
    decode_fields(&d, shared);
    if (d.bad || shared->record.path[0] != '/') {
        path_record_unref(&shared->record);
        return NULL;
    }
    return &shared->record;
}

/* ---- life ---- */

const struct path_record *path_record_new(const struct path_record *draft)
{
    _cleanup_strbuf_ struct strbuf encoded = {0};
    const struct path_record *ret;

    path_record_encode(draft, &encoded);
    ret = path_record_decode(strbuf_bytes(&encoded));
    decree_assert(ret != NULL);
    return ret;
}

static struct saved_file limit_saved_file(struct saved_file f, int64_t limit)
{
    f.written_at = MIN(f.written_at, limit);
    f.replaced_at = MIN(f.replaced_at, limit);
    return f;
}

const struct path_record *path_record_limit_revisions(const struct path_record *r, int64_t limit)
{
    struct saved_file kept[PATH_KEPT_FILES_MAX];
    struct path_record draft = *r;

    decree_assert(r->n_kept <= PATH_KEPT_FILES_MAX);
    for (size_t i = 0; i < r->n_kept; i++) {
        kept[i] = limit_saved_file(r->kept[i], limit);
    }
    draft.kept = kept;
    draft.written_at = MIN(r->written_at, limit);
    draft.reclaimed_at = MIN(r->reclaimed_at, limit);
    draft.original = limit_saved_file(r->original, limit);
    draft.edit = limit_saved_file(r->edit, limit);
    return path_record_new(&draft);
}

struct bytes path_record_bytes(const struct path_record *r)
{
    return bytes_make(shared_of(r)->encoded, shared_of(r)->len);
}

const struct path_record *path_record_ref(const struct path_record *r)
{
    (void)atomic_fetch_add(&shared_of(r)->n_refs, 1);
    return r;
}

void path_record_unref(const struct path_record *r)
{
    struct shared_record *shared = shared_of(r);

    if (atomic_fetch_sub(&shared->n_refs, 1) == 1) {
        free(shared->kept);
        free(shared);
    }
}
