/* Names the keys of a znode, and encodes its node marker. Anybody with the right can write a marker
 * through v3, so its bytes are untrusted. */
#include "zk_marker.h"

#include <errno.h>

static const char *const key_heads[ZK_KEY_KINDS] = {
    [ZK_KEY_DATA] = "",
    [ZK_KEY_NODE] = ZK_MARKERS "node",
    [ZK_KEY_TIME] = ZK_MARKERS "time",
    [ZK_KEY_COUNT] = ZK_MARKERS "count",
};

void zk_node_marker_write(const struct zk_node_marker *m, struct strbuf *out)
{
    zk_put_long(out, m->key_created);
    zk_put_long(out, m->czxid);
    zk_put_long(out, m->ctime);
    zk_put_int(out, m->version_offset);
    zk_put_int(out, m->aversion);
    enc_u8(out, m->is_container);
    enc_u8(out, m->is_counted);
    enc_u8(out, m->began_null);
    if (!bytes_eq(m->acl, ZK_OPEN_ACL)) {
        strbuf_append_bytes(out, m->acl);
    }
}

static int64_t get_revision(struct dec *d, int64_t own)
{
    int64_t revision = zk_get_long(d);

    return revision == ZK_THIS_REVISION ? own : revision;
}

bool zk_node_marker_read(struct bytes value, int64_t revision, struct zk_node_marker *ret)
{
    struct dec d = dec_make(value);

    ret->key_created = get_revision(&d, revision);
    ret->czxid = get_revision(&d, revision);
    ret->ctime = zk_get_long(&d);
    ret->version_offset = zk_get_int(&d);
    ret->aversion = zk_get_int(&d);
    ret->is_container = dec_u8(&d) != 0;
    ret->is_counted = dec_u8(&d) != 0;
    ret->began_null = dec_u8(&d) != 0;
    ret->acl = dec_left(&d) > 0 ? bytes_make(d.p, dec_left(&d)) : ZK_OPEN_ACL;
    while (!d.bad && dec_left(&d) > 0) {
        (void)zk_get_grant(&d);
    }
    return !d.bad;
}

int zk_prefix_check(const char *prefix, struct err *reterr)
{
    size_t len = strlen(prefix);

    if (strcmp(prefix, "/") == 0 ||
        (len > 2 && prefix[len - 1] == '/' && zk_path_is_valid(bytes_make(prefix, len - 1)))) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "\"%s\" is not a prefix for znodes: write a path with a slash at each end, such as /zk/",
        prefix);
}

struct bytes zk_key(
    const char *prefix, enum zk_key_kind kind, struct bytes path, struct strbuf *memory)
{
    strbuf_clear(memory);
    strbuf_append_str(memory, key_heads[kind]);
    strbuf_append_str(memory, prefix);
    strbuf_append_bytes(memory, bytes_skip(path, 1));
    return strbuf_bytes(memory);
}

bool zk_key_parse(
    const char *prefix, struct bytes key, enum zk_key_kind *ret_kind, struct bytes *ret_path)
{
    for (enum zk_key_kind kind = ZK_KEY_DATA; kind < ZK_KEY_KINDS; kind++) {
        struct bytes head = bytes_str(key_heads[kind]);

        if (key.len > head.len && bytes_starts_with(key, head) &&
            bytes_starts_with(bytes_skip(key, head.len), bytes_str(prefix))) {
            *ret_kind = kind;
            *ret_path = bytes_skip(key, head.len + strlen(prefix) - 1);
            return zk_path_is_valid(*ret_path);
        }
    }
    return false;
}

json_t *zk_key_unchanged(struct bytes key, int64_t revision)
{
    return json_pack("{s:o, s:s, s:I}", "key", v3_from_bytes(key), "target", "MOD", "mod_revision",
        (json_int_t)revision);
}
