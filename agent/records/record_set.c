/* A frame has a magic with the format's version, the length and the CRC-32C of its body, and the
 * body (codec.h). */
#include "record_set.h"

#include <ctype.h>
#include <errno.h>

[[gnu::nonstring]] static const char magic[8] = "DECREC01";
enum { LENGTH_AT = sizeof(magic), CRC_AT = LENGTH_AT + 4, HEADER_BYTES = CRC_AT + 4 };

void record_set_deinit(struct record_set *s)
{
    for (size_t i = 0; i < s->n_paths; i++) {
        path_record_unref(s->paths[i]);
    }
    free((void *)s->paths);
    free(s->refusal);
    *s = (struct record_set){0};
}

struct record_set record_set_without_paths(const struct record_set *s)
{
    struct record_set copy = *s;

    copy.refusal = s->refusal != NULL ? xstrdup(s->refusal) : NULL;
    copy.paths = NULL;
    copy.n_paths = 0;
    return copy;
}

/* ---- paths ---- */

size_t record_set_seek(const struct record_set *s, const char *path)
{
    size_t low = 0, high = s->n_paths;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(s->paths[middle]->path, path) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct path_record *record_set_find(const struct record_set *s, const char *path)
{
    const size_t at = record_set_seek(s, path);

    return at < s->n_paths && strcmp(s->paths[at]->path, path) == 0 ? s->paths[at] : NULL;
}

void record_set_put(struct record_set *s, const struct path_record *r_consume)
{
    const size_t at = record_set_seek(s, r_consume->path), n_after = s->n_paths - at;

    if (n_after > 0 && strcmp(s->paths[at]->path, r_consume->path) == 0) {
        path_record_unref(s->paths[at]);
    } else {
        LIST_ADD(s->paths, s->n_paths) = NULL;
        memmove((void *)&s->paths[at + 1], (void *)&s->paths[at], n_after * sizeof(*s->paths));
    }
    s->paths[at] = r_consume;
}

void record_set_update(struct record_set *s, const struct record_set *newer)
{
    const struct record_set older = *s;

    free(s->refusal);
    *s = record_set_without_paths(newer);
    s->paths = older.paths;
    s->n_paths = older.n_paths;
    for (size_t i = 0; i < newer->n_paths; i++) {
        record_set_put(s, path_record_ref(newer->paths[i]));
    }
}

/* ---- frames ---- */

void record_set_encode(const struct record_set *s, const char *service, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf body = {0};

    enc_bytes(&body, bytes_str(service));
    enc_u64(&body, s->serial);
    enc_u64(&body, (uint64_t)s->revision);
    enc_u64(&body, s->taken_ms);
    enc_u8(&body, s->is_owed);
    enc_u8(&body, s->is_off);
    enc_u8(&body, s->is_removed);
    strbuf_append(&body, s->stamp.text, sizeof(s->stamp.text) - 1);
    enc_u64(&body, s->timeless);
    enc_u64(&body, s->kept_edits);
    enc_u64(&body, s->refused);
    enc_bytes(&body, bytes_str(s->refusal != NULL ? s->refusal : ""));
    enc_varint(&body, s->n_paths);
    for (size_t i = 0; i < s->n_paths; i++) {
        enc_bytes(&body, path_record_bytes(s->paths[i]));
    }
    strbuf_append(out, magic, sizeof(magic));
    enc_u32(out, (uint32_t)body.len);
    enc_u32(out, crc32c(0, body.data, body.len));
    strbuf_append_bytes(out, strbuf_bytes(&body));
}

static bool decode_body(struct dec *d, struct record_set *ret)
{
    struct bytes refusal;

    ret->serial = dec_u64(d);
    ret->revision = (int64_t)dec_u64(d);
    ret->taken_ms = dec_u64(d);
    ret->is_owed = dec_u8(d) != 0;
    ret->is_off = dec_u8(d) != 0;
    ret->is_removed = dec_u8(d) != 0;
    for (size_t i = 0; i < sizeof(ret->stamp.text) - 1; i++) {
        ret->stamp.text[i] = (char)dec_u8(d);
    }
    ret->timeless = dec_u64(d);
    ret->kept_edits = dec_u64(d);
    ret->refused = dec_u64(d);
    refusal = dec_bytes(d);
    ret->refusal = refusal.len > 0 ? xstrndup((const char *)refusal.data, refusal.len) : NULL;
    for (uint64_t n = dec_varint(d); n > 0; n--) {
        const struct path_record *r = path_record_decode(dec_bytes(d));

        if (r == NULL) {
            return false;
        }
        record_set_put(ret, r);
    }
    return !d->bad;
}

static bool has_newer_magic(const uint8_t *header)
{
    enum { VERSION_AT = sizeof(magic) - 2 };

    if (!isdigit(header[VERSION_AT]) || !isdigit(header[VERSION_AT + 1])) {
        return false;
    }
    return memcmp(header, magic, VERSION_AT) == 0 && memcmp(header, magic, sizeof(magic)) > 0;
}

int record_set_decode(struct bytes *rest, struct bytes *ret_service, struct record_set *ret)
{
    const uint8_t *header = rest->data;
    struct bytes body;
    struct dec d;

    *ret = (struct record_set){0};
    if (rest->len < HEADER_BYTES) {
        return -ENODATA;
    }
    if (memcmp(header, magic, sizeof(magic)) != 0) {
        return has_newer_magic(header) ? -ENOTSUP : -ENODATA;
    }
    body = bytes_make(header + HEADER_BYTES, get_u32(header + LENGTH_AT));
    if (body.len > rest->len - HEADER_BYTES) {
        return -ENODATA;
    }
    *rest = bytes_skip(*rest, HEADER_BYTES + body.len);
    d = dec_make(body);
    *ret_service = dec_bytes(&d);
    if (get_u32(header + CRC_AT) != crc32c(0, body.data, body.len) || !decode_body(&d, ret)) {
        record_set_deinit(ret);
        return -EBADMSG;
    }
    return 0;
}
