/* Reads and writes the types of ZooKeeper's protocol. Nothing is allocated for input: a vector is
 * checked once, and its user reads the same bytes again. */
#include "zk_wire.h"

#include <byteswap.h>

int32_t zk_get_int(struct dec *d)
{
    return (int32_t)bswap_32(dec_u32(d));
}

int64_t zk_get_long(struct dec *d)
{
    return (int64_t)bswap_64(dec_u64(d));
}

struct bytes zk_get_bytes(struct dec *d)
{
    int32_t len = zk_get_int(d);

    if (len == 0) {
        return BYTES_LITERAL("");
    }
    return len == -1 ? (struct bytes){0} : dec_raw(d, (uint32_t)len);
}

struct zk_stat zk_get_stat(struct dec *d)
{
    struct zk_stat s;

    s.czxid = zk_get_long(d);
    s.mzxid = zk_get_long(d);
    s.ctime = zk_get_long(d);
    s.mtime = zk_get_long(d);
    s.version = zk_get_int(d);
    s.cversion = zk_get_int(d);
    s.aversion = zk_get_int(d);
    s.owner = zk_get_long(d);
    s.data_len = zk_get_int(d);
    s.n_children = zk_get_int(d);
    s.pzxid = zk_get_long(d);
    return s;
}

struct zk_grant zk_get_grant(struct dec *d)
{
    struct zk_grant g;

    g.rights = zk_get_int(d);
    g.scheme = zk_get_bytes(d);
    g.id = zk_get_bytes(d);
    return g;
}

static struct bytes get_vector(struct dec *d, bool has_grants)
{
    int32_t n = zk_get_int(d);
    const uint8_t *begin = d->p;

    for (; n > 0 && !d->bad; n--) {
        if (has_grants) {
            (void)zk_get_grant(d);
        } else {
            (void)zk_get_bytes(d);
        }
    }
    return bytes_make(begin, d->bad ? 0 : (size_t)(d->p - begin));
}

struct bytes zk_get_acl(struct dec *d)
{
    return get_vector(d, true);
}

struct bytes zk_get_strings(struct dec *d)
{
    return get_vector(d, false);
}

void zk_put_int(struct strbuf *out, int32_t v)
{
    enc_u32(out, bswap_32((uint32_t)v));
}

void zk_put_long(struct strbuf *out, int64_t v)
{
    enc_u64(out, bswap_64((uint64_t)v));
}

void zk_put_bytes(struct strbuf *out, struct bytes b)
{
    zk_put_int(out, (int32_t)b.len);
    strbuf_append_bytes(out, b);
}

void zk_put_stat(struct strbuf *out, const struct zk_stat *s)
{
    zk_put_long(out, s->czxid);
    zk_put_long(out, s->mzxid);
    zk_put_long(out, s->ctime);
    zk_put_long(out, s->mtime);
    zk_put_int(out, s->version);
    zk_put_int(out, s->cversion);
    zk_put_int(out, s->aversion);
    zk_put_long(out, s->owner);
    zk_put_int(out, s->data_len);
    zk_put_int(out, s->n_children);
    zk_put_long(out, s->pzxid);
}

void zk_put_grant(struct strbuf *out, struct zk_grant g)
{
    zk_put_int(out, g.rights);
    zk_put_bytes(out, g.scheme);
    zk_put_bytes(out, g.id);
}

size_t zk_put_gap(struct strbuf *out)
{
    zk_put_int(out, 0);
    return out->len - 4;
}

void zk_fill_gap(struct strbuf *out, size_t gap, int32_t v)
{
    put_u32(out->data + gap, bswap_32((uint32_t)v));
}

void zk_end_packet(struct strbuf *out, size_t gap)
{
    zk_fill_gap(out, gap, (int32_t)(out->len - gap - 4));
}

/* ---- paths ---- */

/* ZooKeeper judges UTF-16 units, so it refuses all characters of four bytes as surrogates. */
static bool is_name(struct bytes name)
{
    for (size_t at = 0; at < name.len;) {
        size_t n = bytes_utf8_len(name, at);
        uint32_t c = name.data[at] & (n == 1 ? 0x7FU : 0x7FU >> n);

        for (size_t i = 1; i < n; i++) {
            c = c << 6 | (name.data[at + i] & 0x3FU);
        }
        if (n == 0 || c < 0x20 || (c >= 0x7f && c <= 0x9f) || (c >= 0xd800 && c <= 0xf8ff) ||
            c >= 0xfff0) {
            return false;
        }
        at += n;
    }
    return name.len > 0 && !bytes_is(name, ".") && !bytes_is(name, "..");
}

bool zk_path_is_valid(struct bytes path)
{
    if (path.len == 0 || path.len > ZK_PATH_BYTES_MAX || path.data[0] != '/') {
        return false;
    }
    for (struct bytes rest = bytes_skip(path, 1); rest.len > 0;) {
        if (!is_name(bytes_cut(&rest, '/'))) {
            return false;
        }
    }
    return path.len == 1 || path.data[path.len - 1] != '/';
}

struct bytes zk_path_name(struct bytes path)
{
    const uint8_t *slash = memrchr(path.data, '/', path.len);

    decree_assert(slash != NULL);
    return bytes_skip(path, (size_t)(slash - path.data) + 1);
}

struct bytes zk_path_parent(struct bytes path)
{
    return bytes_make(path.data, MAX(path.len - zk_path_name(path).len - 1, (size_t)1));
}
