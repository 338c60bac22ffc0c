/* The format: magic with the version, CRC-32C and length of the body, body (codec.h). The stamp
 * and the past of each file may follow, with a CRC-32C that continues that of the body. Earlier
 * releases ignore both, and make them invalid with their next write. */
#include "service_record.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "codec.h"
#include "crc32c.h"
#include "file.h"

[[gnu::nonstring]] static const char magic[8] = "DECSRV01";
enum { HEADER = sizeof(magic) + 8, RECORD_BYTES_MAX = 64 * 1024 * 1024 };

/* Returns a string in scratch. A text with a NUL in it makes d bad. */
static const char *dec_string(struct dec *d, struct strbuf *scratch)
{
    struct bytes b = dec_bytes(d);

    d->bad = d->bad || (b.len > 0 && memchr(b.data, 0, b.len) != NULL);
    strbuf_clear(scratch);
    strbuf_append_bytes(scratch, b);
    return strbuf_cstr(scratch);
}

static void decode_trailer(struct bytes rest, uint32_t crc, struct service_record *r)
{
    struct dec all = dec_make(rest), d;
    struct bytes trailer = dec_bytes(&all), stamp;

    if (dec_u32(&all) != crc32c(crc, trailer.data, trailer.len) || all.bad) {
        return;
    }
    d = dec_make(trailer);
    stamp = dec_bytes(&d);
    if (stamp.len == sizeof(r->stamp.text) - 1 && memchr(stamp.data, 0, stamp.len) == NULL) {
        memcpy(r->stamp.text, stamp.data, stamp.len);
    }
    for (struct record_file *f = r->files; f < r->files + r->n_files && dec_left(&d) > 0; f++) {
        struct file_past past = {.origin = dec_u8(&d)};

        past.set_attrs = dec_u8(&d);
        past.attrs.mode = (mode_t)dec_varint(&d) & 0777;
        past.attrs.uid = (uid_t)dec_varint(&d);
        past.attrs.gid = (gid_t)dec_varint(&d);
        f->past = d.bad || past.origin > FILE_ADOPTED_LINK ? f->past : past;
    }
    r->timeless = dec_left(&d) > 0 ? dec_u64(&d) : 0;
    if (dec_left(&d) > 0) {
        struct bytes removed = dec_bytes(&d);

        r->is_of_old_agent = false;
        for (size_t i = 0; i < MIN(removed.len, r->n_files); i++) {
            r->files[i].past.was_removed = removed.data[i] != 0;
        }
    }
    r->is_off = dec_left(&d) > 0 && dec_u8(&d) != 0;
    r->kept_edits = dec_left(&d) > 0 ? dec_u64(&d) : 0;
}

static int decode(struct bytes b, struct service_record *r)
{
    _cleanup_strbuf_ struct strbuf dest = {0}, set = {0};
    uint64_t n_files;
    struct dec d = dec_make(b);
    uint32_t crc, len;

    if (b.len < HEADER || memcmp(b.data, magic, sizeof(magic)) != 0) {
        return -EBADMSG;
    }
    crc = get_u32(b.data + sizeof(magic));
    len = get_u32(b.data + sizeof(magic) + 4);
    if (len > b.len - HEADER || crc != crc32c(0, b.data + HEADER, len)) {
        return -EBADMSG;
    }
    d = dec_make(bytes_make(b.data + HEADER, len));
    r->revision = (int64_t)dec_u64(&d);
    r->taken_ms = dec_u64(&d);
    r->is_owed = dec_u8(&d) != 0;
    r->is_decided = dec_u8(&d) != 0;
    r->refused = dec_u64(&d);
    r->refusal = xstrdup(dec_string(&d, &dest));
    n_files = dec_varint(&d);
    while (dec_left(&d) > 0 && !d.bad) {
        (void)dec_string(&d, &dest);
        d.bad = d.bad || strbuf_cstr(&dest)[0] != '/';
        if (r->n_files < n_files) {
            (void)dec_string(&d, &set);
            uint64_t digest = dec_u64(&d);

            service_record_add_file(
                r, strbuf_cstr(&dest), strbuf_cstr(&set), digest, (size_t)dec_varint(&d));
        } else {
            uint64_t new_ino = dec_u64(&d);

            service_record_add_move(r, strbuf_cstr(&dest), new_ino, dec_u64(&d));
        }
    }
    r->is_of_old_agent = true;
    decode_trailer(bytes_skip(b, HEADER + len), crc, r);
    return dec_done(&d) && r->n_files == n_files ? 0 : -EBADMSG;
}

/* The last two bytes of the magic are the version. */
static bool is_newer(struct bytes b)
{
    enum { AT = sizeof(magic) - 2 };

    return b.len >= sizeof(magic) && memcmp(b.data, magic, AT) == 0 && isdigit(b.data[AT]) &&
        isdigit(b.data[AT + 1]) && memcmp(b.data, magic, sizeof(magic)) > 0;
}

int service_record_load(
    int services_fd, const char *service, struct service_record *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf b = {0};
    _cleanup_close_ int fd = openat(services_fd, service, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int rc = fd >= 0 ? file_read_fd(fd, RECORD_BYTES_MAX, &b) : -errno;

    *ret = (struct service_record){0};
    if (rc < 0 && rc != -ENOENT) {
        return err_because(reterr, rc, "cannot read the record of the service %s", service);
    }
    if (rc == 0 && is_newer(strbuf_bytes(&b))) {
        return err_set(reterr, -ENOTSUP,
            "a newer version of Decree wrote the record of this service: start that version, or "
            "remove services/%s from the agent's state directory",
            service);
    }
    if (rc == 0 && decode(strbuf_bytes(&b), ret) < 0) {
        service_record_deinit(ret);
    }
    if (ret->refusal == NULL) {
        ret->refusal = xstrdup("");
    }
    return 0;
}

uint64_t service_record_fingerprint(const struct service_record *r)
{
    _cleanup_strbuf_ struct strbuf b = {0};

    for (const struct record_file *f = r->files; f < r->files + r->n_files; f++) {
        enc_bytes(&b, bytes_str(f->dest));
        enc_u64(&b, f->digest);
        enc_u8(&b, (uint8_t)f->past.set_attrs);
    }
    return (uint64_t)r->revision << 32 | crc32c(0, b.data, b.len);
}

void service_record_add_file(
    struct service_record *r, const char *dest, const char *set, uint64_t digest, size_t lines)
{
    LIST_ADD(r->files, r->n_files) = (struct record_file){.dest = xstrdup(dest),
        .set = xstrdup(set != NULL ? set : ""),
        .digest = digest,
        .lines = lines};
}

void service_record_add_move(
    struct service_record *r, const char *dest, uint64_t new_ino, uint64_t old_ino)
{
    LIST_ADD(r->moves, r->n_moves) =
        (struct record_move){.dest = xstrdup(dest), .new_ino = new_ino, .old_ino = old_ino};
}

static int by_dest(const void *dest, const void *file)
{
    return strcmp(dest, ((const struct record_file *)file)->dest);
}

const struct record_file *service_record_find(const struct service_record *r, const char *dest)
{
    return r->n_files > 0 ? bsearch(dest, r->files, r->n_files, sizeof(*r->files), by_dest) : NULL;
}

void service_record_clear_files(struct service_record *r)
{
    for (size_t i = 0; i < r->n_files; i++) {
        free(r->files[i].dest);
        free(r->files[i].set);
    }
    free(r->files);
    r->files = NULL;
    r->n_files = 0;
}

void service_record_clear_moves(struct service_record *r)
{
    for (size_t i = 0; i < r->n_moves; i++) {
        free(r->moves[i].dest);
    }
    free(r->moves);
    r->moves = NULL;
    r->n_moves = 0;
}

void service_record_deinit(struct service_record *r)
{
    service_record_clear_files(r);
    service_record_clear_moves(r);
    free(r->refusal);
    *r = (struct service_record){0};
}
