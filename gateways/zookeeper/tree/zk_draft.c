/* A txn may write a key only once, so each draft gives its net change. If that hides a version or a
 * new create, the node marker keeps the difference.
 *
 * The txn compares the data, the node marker and the count of each draft. The count stands for the
 * children. A child from v3 that races with a delete thus counts as later, and revives the parent.
 *
 * A large multi has more drafts than a txn has compares. It asks that no key from its first to its
 * last path is newer than the tree. A range does not show deleted keys, but each delete by a client
 * puts the count of a parent: so all ancestors become drafts. */
#include "zk_draft.h"

#include "request_limits.h"

enum {
    NESTED_OPS = TXN_OPS_MAX / 2, /* the outer lists have the other half */
    EXACT_PARENTS_MAX = 20, /* of a large multi; "/" in a range would cover unrelated writes */
};

static const enum zk_key_kind compared[] = {ZK_KEY_DATA, ZK_KEY_NODE, ZK_KEY_COUNT};

void zk_drafts_init(struct zk_drafts *all, const struct zk_tree *t)
{
    *all = (struct zk_drafts){.tree = t};
    list_init(&all->all);
}

void zk_drafts_deinit(struct zk_drafts *all)
{
    hmap_deinit(&all->by_path);
    arena_deinit(&all->memory);
}

struct zk_draft *zk_draft_of(struct zk_drafts *all, struct bytes path)
{
    uint64_t hash = bytes_hash(path);
    struct zk_draft *d;

    for (struct hmap_node *it = hmap_first(&all->by_path, hash); it != NULL;
        it = hmap_next_same(it)) {
        d = container_of(it, struct zk_draft, by_path);
        if (bytes_eq(d->path, path)) {
            return d;
        }
    }
    d = arena_calloc(&all->memory, 1, sizeof(*d));
    d->path = arena_copy(&all->memory, path);
    d->node = zk_tree_find(all->tree, path);
    d->exists = d->node != NULL && d->node->exists;
    if (d->exists) {
        d->view = zk_node_view(d->node);
    }
    hmap_insert(&all->by_path, &d->by_path, hash);
    list_add_tail(&all->all, &d->link);
    return d;
}

void zk_draft_changes(struct zk_drafts *all, struct zk_draft *d)
{
    if (!d->writes[ZK_KEY_DATA]) {
        list_del(&d->link);
        list_add_tail(&all->all, &d->link);
    }
    d->is_target = d->writes[ZK_KEY_DATA] = true;
}

void zk_draft_delete(struct zk_drafts *all, struct zk_draft *d)
{
    zk_draft_changes(all, d);
    d->exists = d->writes[ZK_KEY_TIME] = d->writes[ZK_KEY_COUNT] = false;
    d->is_cleared = true;
}

/* ---- operations ---- */

static int64_t revision_of(const struct zk_draft *d, enum zk_key_kind kind)
{
    return d->node != NULL ? d->node->revisions[kind] : 0;
}

static void update_marker(struct zk_draft *d)
{
    struct zk_node_marker *m = &d->view.marker;
    bool has_key = revision_of(d, ZK_KEY_DATA) != 0;
    uint32_t key_version = (has_key ? d->node->key_version : 0) + d->writes[ZK_KEY_DATA];
    int32_t offset = (int32_t)((uint32_t)d->view.stat.version - key_version);

    if (d->writes[ZK_KEY_DATA] && (!has_key || offset != m->version_offset)) {
        d->writes[ZK_KEY_NODE] = true;
    }
    m->key_created = has_key ? d->node->key_created : ZK_THIS_REVISION;
    m->version_offset = offset;
    m->czxid = d->view.stat.czxid;
    m->ctime = d->view.stat.ctime;
    m->aversion = d->view.stat.aversion;
}

static json_t *put_of(const struct zk_view *v, enum zk_key_kind kind, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf value = {0};

    if (kind == ZK_KEY_NODE) {
        zk_node_marker_write(&v->marker, &value);
    } else if (kind == ZK_KEY_TIME) {
        zk_put_long(&value, v->stat.mtime);
        enc_u8(&value, v->data.data == NULL);
    } else if (kind == ZK_KEY_COUNT) {
        zk_put_int(&value, (int32_t)v->creates);
    }
    return v3_put_operation(key, kind == ZK_KEY_DATA ? v->data : strbuf_bytes(&value),
        kind == ZK_KEY_COUNT ? 0 : v->stat.owner);
}

static json_t *operations(const struct zk_drafts *all)
{
    _cleanup_strbuf_ struct strbuf memory = {0};
    json_t *ops = json_array();

    list_for_each (it, &all->all) {
        struct zk_draft *d = list_entry(it, struct zk_draft, link);

        update_marker(d);
        for (enum zk_key_kind kind = ZK_KEY_DATA; kind < ZK_KEY_KINDS; kind++) {
            struct bytes key = zk_key(all->tree->prefix, kind, d->path, &memory);

            if (d->exists && d->writes[kind]) {
                (void)json_array_append_new(ops, put_of(&d->view, kind, key));
            } else if (d->is_cleared && revision_of(d, kind) != 0) {
                (void)json_array_append_new(
                    ops, json_pack("{s:{s:o}}", "request_delete_range", "key", v3_from_bytes(key)));
            }
        }
    }
    return ops;
}

static json_t *nested(json_t *ops_consume)
{
    json_t *groups = json_array();
    json_t *group = NULL;

    v3_for_each (op, ops_consume) {
        if (json_array_size(group) % NESTED_OPS == 0) {
            group = json_array();
            (void)json_array_append_new(
                groups, json_pack("{s:{s:o}}", "request_txn", "success", group));
        }
        (void)json_array_append(group, op);
    }
    json_decref(ops_consume);
    return groups;
}

/* ---- compares ---- */

static void compare_draft(const struct zk_tree *t, const struct zk_draft *d, json_t *compares)
{
    _cleanup_strbuf_ struct strbuf memory = {0};

    for (size_t i = 0; i < ARRAY_SIZE(compared); i++) {
        struct bytes key = zk_key(t->prefix, compared[i], d->path, &memory);

        (void)json_array_append_new(compares, zk_key_unchanged(key, revision_of(d, compared[i])));
    }
}

static void compare_ranges(struct zk_drafts *all, json_t *compares)
{
    _cleanup_strbuf_ struct strbuf start = {0};
    _cleanup_strbuf_ struct strbuf end = {0};
    struct bytes first = {0};
    struct bytes last = {0};
    size_t n_exact = 0;

    list_for_each (it, &all->all) { /* also visits the drafts that it adds */
        (void)zk_draft_of(all, zk_path_parent(list_entry(it, struct zk_draft, link)->path));
    }
    /* Backwards, since the highest ancestors are last. */
    for (struct list *it = all->all.prev; it != &all->all; it = it->prev) {
        const struct zk_draft *d = list_entry(it, struct zk_draft, link);

        if (!d->is_target && n_exact++ < EXACT_PARENTS_MAX) {
            compare_draft(all->tree, d, compares);
        } else {
            first = first.len == 0 || bytes_cmp(d->path, first) < 0 ? d->path : first;
            last = bytes_cmp(d->path, last) > 0 ? d->path : last;
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(compared); i++) {
        (void)zk_key(all->tree->prefix, compared[i], first, &start);
        (void)zk_key(all->tree->prefix, compared[i], last, &end);
        strbuf_append_char(&end, '\0');
        (void)json_array_append_new(compares,
            v3_compare_mod(v3_keys(strbuf_bytes(&start), strbuf_bytes(&end)), "LESS",
                all->tree->revision + 1));
    }
}

json_t *zk_drafts_txn(struct zk_drafts *all)
{
    json_t *compares = json_array();
    json_t *ops = operations(all);

    if (all->by_path.count > ZK_EXACT_DRAFTS_MAX) {
        compare_ranges(all, compares);
        ops = nested(ops);
    } else {
        list_for_each (it, &all->all) {
            compare_draft(all->tree, list_entry(it, struct zk_draft, link), compares);
        }
    }
    return json_pack("{s:o, s:o}", "compare", compares, "success", ops);
}
