/* A read sees the tree between two revisions, and sets its watch in the same step. Replies and
 * events share one buffer. So an event follows the reply that set its watch, and precedes each
 * reply that shows its change. */
#include "zk_read.h"

#include "zk_acl.h"

enum { ERROR_OFFSET = 16, FIELDS_OFFSET = 20 };

size_t zk_reply_begin(struct strbuf *out, int32_t xid, const struct zk_tree *t)
{
    size_t begin = zk_put_gap(out);

    zk_put_int(out, xid);
    zk_put_long(out, t->revision);
    zk_put_int(out, ZK_OK);
    return begin;
}

void zk_reply_end(struct strbuf *out, size_t begin, enum zk_error error)
{
    if (error != ZK_OK) {
        zk_fill_gap(out, begin + ERROR_OFFSET, error);
        out->len = begin + FIELDS_OFFSET;
    }
    zk_end_packet(out, begin);
}

/* ---- nodes ---- */

static void put_children(struct strbuf *out, const struct zk_node *n)
{
    zk_put_int(out, (int32_t)n->n_children);
    list_for_each (it, &n->children) {
        zk_put_bytes(out, zk_path_name(zk_node_path(list_entry(it, struct zk_node, sibling))));
    }
}

static enum zk_error read_node(struct zk_caller *by, const struct zk_op *op, struct strbuf *out)
{
    const struct zk_node *n = zk_tree_get(by->tree, op->path);
    struct zk_view v = n != NULL ? zk_node_view(n) : (struct zk_view){0};
    struct bytes logins = strbuf_bytes(&by->logins);
    bool lists = op->code == ZK_GET_CHILDREN || op->code == ZK_GET_CHILDREN2;
    int32_t rights = op->code == ZK_GET_ACL ? ZK_MAY_READ | ZK_MAY_ADMIN : ZK_MAY_READ;
    bool is_allowed = op->code == ZK_EXISTS || zk_acl_allows(v.marker.acl, logins, rights);

    if (op->watches && is_allowed) {
        zk_watch_add(by->watches, &by->watcher, op->path, lists ? ZK_WATCH_CHILD : ZK_WATCH_DATA);
    }
    if (n == NULL || !is_allowed) {
        return n == NULL ? ZK_NO_NODE : ZK_NO_AUTH;
    }
    if (lists) {
        put_children(out, n);
    } else if (op->code == ZK_GET_DATA) {
        zk_put_int(out, v.data.data != NULL ? v.stat.data_len : -1);
        strbuf_append_bytes(out, v.data);
    } else if (op->code == ZK_GET_ACL) {
        zk_acl_put(out, v.marker.acl, logins);
    }
    if (op->code == ZK_COUNT_DESCENDANTS) {
        zk_put_int(out, (int32_t)n->n_descendants);
    } else if (op->code != ZK_GET_CHILDREN) {
        zk_put_stat(out, &v.stat);
    }
    return ZK_OK;
}

static enum zk_error read_many(struct zk_caller *by, struct bytes multi, struct strbuf *out)
{
    size_t limit = out->len + ZK_MULTI_READ_BYTES_MAX;
    struct zk_op op;

    for (struct dec d = dec_make(multi); zk_multi_next(&d, &op);) {
        size_t begin = out->len;
        enum zk_error error;

        op.watches = false; /* as in ZooKeeper */
        zk_multi_put_head(out, op.code);
        error = read_node(by, &op, out);
        if (error != ZK_OK) {
            out->len = begin;
            zk_multi_put_error(out, error);
        }
        if (out->len > limit) {
            return ZK_BAD_ARGUMENTS;
        }
    }
    zk_multi_put_end(out);
    return ZK_OK;
}

static void put_ephemerals(const struct zk_caller *by, struct bytes prefix, struct strbuf *out)
{
    const struct hmap *nodes = &by->tree->nodes;
    size_t gap = zk_put_gap(out);
    int32_t count = 0;

    for (struct hmap_node *it = hmap_iter(nodes, NULL); it != NULL; it = hmap_iter(nodes, it)) {
        const struct zk_node *n = container_of(it, struct zk_node, by_path);

        if (n->lease == by->session && bytes_starts_with(zk_node_path(n), prefix)) {
            zk_put_bytes(out, zk_node_path(n));
            count++;
        }
    }
    zk_fill_gap(out, gap, count);
}

static void put_logins(const struct zk_caller *by, struct strbuf *out)
{
    size_t gap = zk_put_gap(out);
    int32_t count = 1;

    zk_put_bytes(out, BYTES_LITERAL("ip"));
    zk_put_bytes(out, bytes_str(by->address));
    for (struct dec d = dec_make(strbuf_bytes(&by->logins)); dec_left(&d) > 0; count++) {
        struct zk_grant login = zk_get_grant(&d);

        zk_put_bytes(out, login.scheme);
        zk_put_bytes(out, bytes_cut(&login.id, ':'));
    }
    zk_fill_gap(out, gap, count);
}

/* ---- watches ---- */

/* The event that a watch has missed since zxid, or 0. Where the tree cannot know, there is an
 * event: a needless event costs the client a read, but a lost event may leave it waiting for ever.
 */
static enum zk_event missed_event(
    const struct zk_tree *t, enum zk_watch_list list, struct bytes path, int64_t zxid)
{
    const struct zk_node *n = zk_tree_get(t, path);
    struct zk_stat s;

    if (list != ZK_LIST_DATA && list != ZK_LIST_CHILD) {
        return list == ZK_LIST_EXIST && n != NULL ? ZK_CREATED : 0;
    }
    if (n == NULL) {
        return ZK_DELETED;
    }
    s = zk_node_view(n).stat;
    if (list == ZK_LIST_DATA) {
        return s.mzxid > zxid || (s.mzxid == 0 && !n->is_builtin) ? ZK_DATA_CHANGED : 0;
    }
    return MAX(s.pzxid, t->loaded) > zxid ? ZK_CHILDREN_CHANGED : 0;
}

static void set_watches(struct zk_caller *by, const struct zk_request *r, struct strbuf *out)
{
    static const unsigned kinds[ZK_LISTS] = {
        ZK_WATCH_DATA, ZK_WATCH_DATA, ZK_WATCH_CHILD, ZK_WATCH_PERSISTENT, ZK_WATCH_RECURSIVE};

    for (enum zk_watch_list list = ZK_LIST_DATA; list < ZK_LISTS; list++) {
        for (struct dec d = dec_make(r->lists[list]); dec_left(&d) > 0;) {
            struct bytes path = zk_get_bytes(&d);
            enum zk_event event = missed_event(by->tree, list, path, r->zxid);

            if (event != 0) {
                zk_event_put(out, event, path);
            } else {
                zk_watch_add(by->watches, &by->watcher, path, kinds[list]);
            }
        }
    }
}

static enum zk_error add_watch(struct zk_caller *by, const struct zk_op *op, struct strbuf *out)
{
    if (op->mode != 0 && op->mode != 1) {
        return ZK_BAD_ARGUMENTS;
    }
    zk_watch_add(by->watches, &by->watcher, op->path,
        op->mode == 0 ? ZK_WATCH_PERSISTENT : ZK_WATCH_RECURSIVE);
    zk_put_int(out, ZK_OK);
    return ZK_OK;
}

static enum zk_error check_or_remove_watch(struct zk_caller *by, const struct zk_op *op)
{
    /* Clients of 3.9 send the last two. */
    static const unsigned kinds[] = {
        0, ZK_WATCH_CHILD, ZK_WATCH_DATA, ~0U, ZK_WATCH_PERSISTENT, ZK_WATCH_RECURSIVE};

    if (op->mode <= 0 || (size_t)op->mode >= ARRAY_SIZE(kinds)) {
        return ZK_BAD_ARGUMENTS;
    }
    if (!zk_watch_has(by->watches, &by->watcher, op->path, kinds[op->mode])) {
        return ZK_NO_WATCHER;
    }
    if (op->code == ZK_REMOVE_WATCHES) {
        zk_watch_remove(by->watches, &by->watcher, op->path, kinds[op->mode]);
    }
    return ZK_OK;
}

static enum zk_error put_fields(
    struct zk_caller *by, const struct zk_request *r, struct strbuf *out)
{
    switch (r->op.code) {
    case ZK_EXISTS:
    case ZK_GET_DATA:
    case ZK_GET_ACL:
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
    case ZK_COUNT_DESCENDANTS:
        return read_node(by, &r->op, out);
    case ZK_MULTI_READ:
        return read_many(by, r->multi, out);
    case ZK_ADD_WATCH:
        return add_watch(by, &r->op, out);
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        return check_or_remove_watch(by, &r->op);
    case ZK_AUTH:
        return zk_acl_log_in(&by->logins, r->op.scheme, r->op.data);
    case ZK_GET_EPHEMERALS:
        put_ephemerals(by, r->op.path, out);
        return ZK_OK;
    case ZK_WHO_AM_I:
        put_logins(by, out);
        return ZK_OK;
    case ZK_PING:
    case ZK_SET_WATCHES:
    case ZK_SET_WATCHES2:
        return ZK_OK;
    default:
        return ZK_UNIMPLEMENTED;
    }
}

enum zk_error zk_read(struct zk_caller *by, const struct zk_request *r, struct strbuf *out)
{
    enum zk_error error;
    size_t begin;

    set_watches(by, r, out);
    begin = zk_reply_begin(out, r->xid, by->tree);
    error = put_fields(by, r, out);
    zk_reply_end(out, begin, error);
    return error;
}
