/* A list is PIECES_FORMAT and then, for each piece, a varint with its length and a flag in the
 * lowest bit. The piece's bytes follow if the flag is set, else its SHA-256.
 *
 * A piece ends only between two files, or within a large file. Whether it ends behind a small file
 * depends on that file alone, so a new file moves no boundary behind the next. Readers cut their
 * own trees to find the pieces that they have. Another rule for cutting would only cost them a
 * fetch. */
#include "pieces.h"

#include "cert.h"
#include "codec.h"
#include "crc32c.h"

enum {
    LARGE_FILE_BYTES = 32 * 1024, /* also the mean size of a piece of small files */
    RUN_BYTES_MAX = 8 * LARGE_FILE_BYTES,
    IN_LIST_BYTES_MAX = 128,      /* such as the path between two large files */
    SMALL_TREE_BYTES = 16 * 1024, /* the list has all of it, which saves a request */
    TREE_BYTES_MAX = 128 * 1024 * 1024,
};

void pieces_deinit(struct pieces *p)
{
    free(p->all);
    arena_deinit(&p->memory);
    *p = (struct pieces){0};
}

/* ---- cutting ---- */

static void add(struct pieces *p, struct bytes bytes)
{
    while (bytes.len > 0) {
        struct piece piece = {
            .bytes = bytes_make(bytes.data, MIN(bytes.len, (size_t)PIECE_BYTES_MAX))};

        piece.is_in_list = piece.bytes.len <= IN_LIST_BYTES_MAX;
        if (!piece.is_in_list) {
            piece.digest = cert_digest(piece.bytes);
        }
        LIST_ADD(p->all, p->n) = piece;
        bytes = bytes_skip(bytes, piece.bytes.len);
    }
}

static struct bytes between(const uint8_t *from, const uint8_t *end)
{
    return bytes_make(from, (size_t)(end - from));
}

/* Templates change far more often than static files, so they share no piece. */
static bool share_top_directory(struct bytes a, struct bytes b)
{
    return bytes_eq(bytes_cut(&a, '/'), bytes_cut(&b, '/'));
}

static bool ends_run(struct bytes path, size_t entry_bytes, size_t run_bytes)
{
    return run_bytes >= RUN_BYTES_MAX ||
        crc32c(0, path.data, path.len) % LARGE_FILE_BYTES < entry_bytes;
}

void pieces_cut(struct pieces *ret, struct bytes packed)
{
    struct dec d = dec_make(packed);
    const uint8_t *run = packed.data;
    struct bytes previous = {0};

    if (packed.len <= SMALL_TREE_BYTES) {
        LIST_ADD(ret->all, ret->n) = (struct piece){.bytes = packed, .is_in_list = true};
        return;
    }
    (void)dec_u8(&d);
    while (dec_left(&d) > 0) {
        const uint8_t *entry = d.p;
        const struct bytes path = dec_bytes(&d), contents = dec_bytes(&d);

        if (d.bad) {
            break;
        }
        if (!share_top_directory(previous, path)) {
            add(ret, between(run, entry));
            run = entry;
        }
        if (contents.len >= LARGE_FILE_BYTES) {
            add(ret, between(run, contents.data));
            add(ret, contents);
            run = d.p;
        } else if (ends_run(path, between(entry, d.p).len, between(run, d.p).len)) {
            add(ret, between(run, d.p));
            run = d.p;
        }
        previous = path;
    }
    add(ret, between(run, packed.data + packed.len));
}

/* ---- the list ---- */

void pieces_encode(const struct pieces *p, struct strbuf *out)
{
    enc_u8(out, PIECES_FORMAT);
    for (const struct piece *piece = p->all; piece < p->all + p->n; piece++) {
        enc_varint(out, (uint64_t)piece->bytes.len << 1 | piece->is_in_list);
        strbuf_append_bytes(out, piece->is_in_list ? piece->bytes : digest_bytes(&piece->digest));
    }
}

bool pieces_decode(struct pieces *ret, struct bytes list)
{
    struct dec d = dec_make(arena_copy(&ret->memory, list));
    size_t total = 0;

    if (dec_u8(&d) != PIECES_FORMAT) {
        return false;
    }
    while (dec_left(&d) > 0) {
        const uint64_t word = dec_varint(&d), len = word >> 1;
        struct piece piece = {.bytes.len = (size_t)len, .is_in_list = (word & 1) != 0};
        struct bytes rest;

        if (len > PIECE_BYTES_MAX || total > TREE_BYTES_MAX) {
            return false;
        }
        rest = dec_raw(&d, piece.is_in_list ? piece.bytes.len : (size_t)DIGEST_BYTES);
        if (d.bad) {
            return false;
        }
        if (piece.is_in_list) {
            piece.bytes = rest;
        } else {
            memcpy(piece.digest.data, rest.data, DIGEST_BYTES);
        }
        total += piece.bytes.len;
        LIST_ADD(ret->all, ret->n) = piece;
    }
    return true;
}

/* ---- joining ---- */

static bool is_missing(const struct piece *piece)
{
    return !piece->is_in_list && piece->bytes.data == NULL;
}

static bool is_missing_as(const struct piece *piece, const struct piece *found)
{
    return is_missing(piece) && piece->bytes.len == found->bytes.len &&
        digest_eq(&piece->digest, &found->digest);
}

/* A tree has a few thousand pieces at most, so a search needs no index. */
static bool fill(struct pieces *p, const struct piece *found)
{
    struct bytes copy = {0};

    for (struct piece *piece = p->all; piece < p->all + p->n; piece++) {
        if (is_missing_as(piece, found)) {
            copy = copy.data != NULL ? copy : arena_copy(&p->memory, found->bytes);
            piece->bytes = copy;
        }
    }
    return copy.data != NULL;
}

void pieces_copy(struct pieces *p, const struct pieces *known)
{
    for (const struct piece *piece = known->all; piece < known->all + known->n; piece++) {
        if (!piece->is_in_list && !is_missing(piece)) {
            (void)fill(p, piece);
        }
    }
}

bool pieces_take(struct pieces *p, struct bytes bytes)
{
    return fill(p, &(struct piece){.bytes = bytes, .digest = cert_digest(bytes)});
}

bool pieces_are_complete(const struct pieces *p)
{
    for (size_t i = 0; i < p->n; i++) {
        if (is_missing(&p->all[i])) {
            return false;
        }
    }
    return true;
}

void pieces_join(const struct pieces *p, struct strbuf *out)
{
    for (const struct piece *piece = p->all; piece < p->all + p->n; piece++) {
        decree_assert(!is_missing(piece));
        strbuf_append_bytes(out, piece->bytes);
    }
}

struct piece_name piece_name(const struct piece *piece)
{
    static const char digits[] = "0123456789abcdef";
    struct piece_name ret = {""};

    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        ret.text[2 * i] = digits[piece->digest.data[i] >> 4];
        ret.text[2 * i + 1] = digits[piece->digest.data[i] & 15];
    }
    return ret;
}
