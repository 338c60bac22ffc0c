/* A node keeps what the store has, and zk_node_view decides which of its markers count. So the
 * order of the keys within a revision means nothing for the result.
 *
 * cversion is never stored, since the store deletes an ephemeral without a write to its parent:
 *
 *     cversion = 2 * creates - counted children + a hash of the name of each other child
 *
 * The first two terms are ZooKeeper's own formula. The hash makes cversion change with the keys of
 * v3 clients, equally on all gateways: CuratorCache reads children only after such a change. */
#include "zk_tree.h"

#include "crc32c.h"
#include "splitmix.h"

struct zk_node *zk_tree_find(const struct zk_tree *t, struct bytes path)
{
    for (struct hmap_node *it = hmap_first(&t->nodes, bytes_hash(path)); it != NULL;
        it = hmap_next_same(it)) {
        struct zk_node *n = container_of(it, struct zk_node, by_path);

        if (bytes_eq(zk_node_path(n), path)) {
            return n;
        }
    }
    return NULL;
}

const struct zk_node *zk_tree_get(const struct zk_tree *t, struct bytes path)
{
    const struct zk_node *n = zk_tree_find(t, path);

    return n != NULL && n->exists ? n : NULL;
}

static struct zk_node_marker marker_of(const struct zk_node *n)
{
    struct zk_node_marker m;

    if (n->key_created != 0 && n->marker != NULL &&
        zk_node_marker_read(buf_bytes(n->marker), n->revisions[ZK_KEY_NODE], &m) &&
        m.key_created == n->key_created) {
        return m;
    }
    return (struct zk_node_marker){.key_created = n->key_created,
        .czxid = n->key_created,
        .version_offset = n->key_created != 0 ? -1 : 0,
        .acl = ZK_OPEN_ACL};
}

struct zk_view zk_node_view(const struct zk_node *n)
{
    struct zk_view v = {.marker = marker_of(n)};
    int64_t czxid = v.marker.czxid;
    int64_t mzxid = n->revisions[ZK_KEY_DATA];
    bool has_time = mzxid != 0 && n->revisions[ZK_KEY_TIME] >= MAX(czxid, n->key_created);
    bool is_null = has_time ? n->was_set_null && n->revisions[ZK_KEY_TIME] == mzxid
                            : v.marker.began_null && czxid == mzxid;
    uint32_t cversion;

    /* Only a create restarts the count. A put through v3 must not reorder the queue of a lock. */
    v.creates = v.marker.is_counted && n->revisions[ZK_KEY_COUNT] < czxid ? 0 : n->creates;
    cversion = 2 * v.creates + n->child_weights;
    v.data = n->data != NULL ? buf_bytes(n->data) : bytes_make(is_null ? NULL : "", 0);
    v.stat = (struct zk_stat){
        .czxid = czxid,
        .mzxid = mzxid,
        .ctime = v.marker.ctime,
        .mtime = has_time ? n->mtime : v.marker.ctime,
        .version = (int32_t)(n->key_version + (uint32_t)v.marker.version_offset),
        .cversion = (int32_t)(n->child_weights == -n->n_children ? cversion : cversion & INT32_MAX),
        .aversion = v.marker.aversion,
        .owner = n->lease,
        .data_len = (int32_t)v.data.len,
        .n_children = (int32_t)n->n_children,
        .pzxid = MAX(czxid, MAX(n->revisions[ZK_KEY_COUNT], n->children_changed)),
    };
    return v;
}

/* ---- the keys of a revision ---- */

static struct zk_node *find_or_add(struct zk_tree *t, struct bytes path)
{
    struct zk_node *n = zk_tree_find(t, path);

    if (n != NULL) {
        return n;
    }
    n = xcalloc(1, sizeof(*n) + path.len);
    n->path_len = (uint16_t)path.len;
    memcpy(n->path, path.data, path.len);
    list_init(&n->children);
    list_init(&n->sibling);
    list_init(&n->link);
    hmap_insert(&t->nodes, &n->by_path, bytes_hash(path));
    if (path.len > 1) {
        n->parent = find_or_add(t, zk_path_parent(path));
        n->parent->refs++;
    }
    return n;
}

static void move_to(struct list *list, struct zk_node *n)
{
    list_del(&n->link);
    list_add_tail(list, &n->link);
}

static struct zk_node *touch(struct zk_tree *t, struct zk_node *n)
{
    if (!n->is_touched) {
        struct bytes acl = marker_of(n).acl;

        n->old_acl = bytes_eq(acl, ZK_OPEN_ACL) ? NULL : buf_copy(acl);
        n->is_touched = true;
        n->existed = n->exists;
        n->had_key = n->key_created != 0;
        n->has_new_data = false;
        move_to(&t->touched, n);
    }
    return n;
}

static void replace(struct buf **b, struct bytes value)
{
    buf_unref(*b);
    *b = value.len > 0 ? buf_copy(value) : NULL;
}

void zk_tree_apply(struct zk_tree *t, const struct zk_kv *kv)
{
    struct dec d = dec_make(kv->value);
    enum zk_key_kind kind;
    struct bytes path;
    struct zk_node *n;

    if (!zk_key_parse(t->prefix, kv->key, &kind, &path)) {
        return;
    }
    n = touch(t, find_or_add(t, path));
    n->revisions[kind] = kv->create_revision != 0 ? kv->mod_revision : 0;
    if (kind == ZK_KEY_DATA) {
        t->n_ephemerals = t->n_ephemerals + (kv->lease != 0) - (n->lease != 0);
        n->key_created = kv->create_revision;
        n->key_version = (uint32_t)kv->version;
        n->lease = kv->lease;
        n->has_new_data = true;
        replace(&n->data, kv->value);
    } else if (kind == ZK_KEY_NODE) {
        replace(&n->marker, kv->value);
    } else if (kind == ZK_KEY_TIME) {
        n->mtime = zk_get_long(&d);
        n->was_set_null = dec_u8(&d) != 0;
    } else {
        n->creates = (uint32_t)zk_get_int(&d);
    }
}

/* ---- the end of a revision ---- */

static bool should_exist(const struct zk_node *n)
{
    return n->key_created != 0 || n->n_children > 0 || n->is_builtin;
}

static void weigh(struct zk_node *n)
{
    struct bytes name = zk_path_name(zk_node_path(n));

    n->parent->child_weights -= n->weight;
    if (!n->exists) {
        n->weight = 0;
    } else if (n->is_builtin || marker_of(n).is_counted) {
        n->weight = UINT32_MAX;
    } else { /* sums of plain CRCs of similar names are often equal */
        n->weight = (uint32_t)splitmix_mix(crc32c(0, name.data, name.len));
    }
    n->parent->child_weights += n->weight;
}

/* Links or unlinks the node, and moves it into the list of events. There a new parent stands before
 * its children, and a deleted parent behind them. */
static void settle(struct zk_tree *t, struct zk_node *n, struct list *events)
{
    struct zk_node *parent = n->parent;

    move_to(events, n);
    if (n->exists != should_exist(n)) {
        uint32_t step = n->exists ? UINT32_MAX : 1;

        n->exists = !n->exists;
        list_del(&n->sibling);
        touch(t, parent)->n_children += step;
        parent->children_changed = t->loaded != 0 ? t->revision : 0;
        for (struct zk_node *above = parent; above != NULL; above = above->parent) {
            above->n_descendants += step;
        }
        if (parent->exists != should_exist(parent)) {
            settle(t, parent, events);
        }
        if (n->exists) {
            list_add_tail(&parent->children, &n->sibling);
            move_to(events, n);
        }
    }
    if (parent != NULL) {
        weigh(n);
    }
}

static void tell_event(
    const struct zk_node *n, enum zk_event event, zk_event_cb on_event, void *data)
{
    struct bytes old_acl = n->old_acl != NULL ? buf_bytes(n->old_acl) : ZK_OPEN_ACL;
    bool is_gone = event == ZK_DELETED || !n->exists;

    on_event(
        data, &(struct zk_notice){event, zk_node_path(n), is_gone ? old_acl : marker_of(n).acl});
    if ((event == ZK_CREATED || event == ZK_DELETED) && n->parent != NULL) {
        tell_event(n->parent, ZK_CHILDREN_CHANGED, on_event, data);
    }
}

static void tell(const struct zk_tree *t, const struct zk_node *n, zk_event_cb on_event, void *data)
{
    bool is_replaced = n->had_key && marker_of(n).czxid == t->revision; /* by a multi */

    if (n->existed && (!n->exists || is_replaced)) {
        tell_event(n, ZK_DELETED, on_event, data);
    }
    if (n->exists && (!n->existed || is_replaced)) {
        tell_event(n, ZK_CREATED, on_event, data);
    } else if (n->exists && n->has_new_data) {
        tell_event(n, ZK_DATA_CHANGED, on_event, data);
    }
}

static bool is_litter(const struct zk_node *n)
{
    if (n->exists) {
        return n->n_children == 0 && n->creates != 0 && marker_of(n).is_container &&
            zk_node_view(n).creates != 0;
    }
    return (n->revisions[ZK_KEY_NODE] | n->revisions[ZK_KEY_TIME] | n->revisions[ZK_KEY_COUNT]) !=
        0;
}

static void node_free(struct zk_node *n)
{
    buf_unref(n->data);
    buf_unref(n->marker);
    free(n);
}

static void prune(struct zk_tree *t, struct zk_node *n)
{
    while (!n->exists && n->refs == 0 && list_empty(&n->link)) {
        struct zk_node *parent = n->parent;

        hmap_remove(&t->nodes, &n->by_path);
        hmap_shrink(&t->nodes);
        node_free(n);
        n = parent;
        n->refs--;
    }
}

void zk_tree_commit(struct zk_tree *t, int64_t revision, zk_event_cb on_event, void *data)
{
    struct list events = LIST_EMPTY_AT(events);

    decree_assert(revision > t->revision);
    t->revision = revision;
    while (!list_empty(&t->touched)) {
        settle(t, list_entry(t->touched.next, struct zk_node, link), &events);
    }
    list_for_each_safe (it, &events) {
        struct zk_node *n = list_entry(it, struct zk_node, link);

        if (t->loaded != 0) {
            tell(t, n, on_event, data);
        }
        n->is_touched = false;
        n->old_acl = buf_unref(n->old_acl);
        list_del(&n->link);
        if (is_litter(n)) {
            list_add_tail(&t->litter, &n->link);
        }
        prune(t, n);
    }
    t->loaded = t->loaded != 0 ? t->loaded : revision;
}

void zk_tree_init(struct zk_tree *t, const char *prefix)
{
    static const char *const builtin[] = {"/zookeeper", "/zookeeper/config", "/zookeeper/quota"};

    *t = (struct zk_tree){.prefix = prefix};
    list_init(&t->touched);
    list_init(&t->litter);
    t->root = find_or_add(t, BYTES_LITERAL("/"));
    t->root->exists = t->root->is_builtin = true;
    for (size_t i = 0; i < ARRAY_SIZE(builtin); i++) {
        touch(t, find_or_add(t, bytes_str(builtin[i])))->is_builtin = true;
    }
}

void zk_tree_deinit(struct zk_tree *t)
{
    while (t->nodes.count > 0) {
        node_free(container_of(hmap_pop(&t->nodes), struct zk_node, by_path));
    }
    hmap_deinit(&t->nodes);
}
