/* ZooKeeper's rules for writes. Each operation checks in ZooKeeper's order, since clients act on
 * the kind of error. It changes drafts, so later operations of a multi see its effect. */
#include "zk_plan.h"

#include <inttypes.h>

#include "zk_acl.h"
#include "zk_draft.h"

enum { MODE_EPHEMERAL = 1, MODE_SEQUENTIAL = 2, MODE_CONTAINER = 4 };
enum { DRAFT_BYTES_MAX = 4 * 1024 * 1024 }; /* `auth` can make ACLs much larger than the request */

struct planner {
    struct zk_plan plan;
    struct zk_drafts drafts;
    struct bytes logins;
    int64_t session, now_ms;
};

/* Versions wrap around, as in Java. */
static int32_t next_version(int32_t version)
{
    return (int32_t)((uint32_t)version + 1);
}

static void add_children(struct zk_draft *parent, int32_t n)
{
    parent->writes[ZK_KEY_COUNT] = true;
    parent->view.stat.n_children += n;
    parent->view.stat.cversion = next_version(parent->view.stat.cversion);
    parent->view.stat.pzxid = ZK_THIS_REVISION;
}

static void put_stat(struct planner *p, const struct zk_draft *d)
{
    LIST_ADD(p->plan.stats, p->plan.n_stats) = p->plan.fields.len;
    zk_put_stat(&p->plan.fields, &d->view.stat);
}

static enum zk_error check_right(const struct planner *p, const struct zk_draft *d, int32_t right)
{
    if (!d->exists) {
        return ZK_NO_NODE;
    }
    /* Curator would take the addresses of its servers from this node. */
    if (right != ZK_MAY_READ && bytes_is(d->path, "/zookeeper/config")) {
        return ZK_NO_AUTH;
    }
    return zk_acl_allows(d->view.marker.acl, p->logins, right) ? ZK_OK : ZK_NO_AUTH;
}

static bool matches(const struct zk_op *op, int32_t version)
{
    return op->version == -1 || op->version == version;
}

/* Returns no bytes for an invalid ACL. */
static struct bytes resolve_acl(struct planner *p, const struct zk_op *op)
{
    _cleanup_strbuf_ struct strbuf acl = {0};

    return zk_acl_resolve(op->acl, p->logins, &acl)
        ? arena_copy(&p->drafts.memory, strbuf_bytes(&acl))
        : (struct bytes){0};
}

/* ---- create ---- */

static struct bytes path_to_create(const struct zk_op *op, uint32_t number, struct strbuf *memory)
{
    strbuf_clear(memory);
    strbuf_append_bytes(memory, op->path);
    if ((op->mode & MODE_SEQUENTIAL) != 0) {
        strbuf_printf(memory, "%010" PRId32, (int32_t)number);
    }
    return strbuf_bytes(memory);
}

/* A tree that was copied through v3 has sequential names, but no count. Such a name is skipped, or
 * it would fail each later create. */
static struct zk_draft *child_to_create(
    struct planner *p, const struct zk_op *op, struct zk_draft *parent)
{
    _cleanup_strbuf_ struct strbuf memory = {0};

    for (;; parent->view.creates++) {
        struct bytes path = path_to_create(op, parent->view.creates, &memory);
        const struct zk_node *n = zk_tree_get(p->drafts.tree, path);

        if ((op->mode & MODE_SEQUENTIAL) == 0 || n == NULL || zk_node_view(n).marker.is_counted) {
            return zk_draft_of(&p->drafts, path);
        }
    }
}

static struct zk_view new_view(const struct planner *p, const struct zk_op *op, struct bytes acl)
{
    return (struct zk_view){
        .stat = {.czxid = ZK_THIS_REVISION,
            .mzxid = ZK_THIS_REVISION,
            .pzxid = ZK_THIS_REVISION,
            .ctime = p->now_ms,
            .mtime = p->now_ms,
            .owner = (op->mode & MODE_EPHEMERAL) != 0 ? p->session : 0,
            .data_len = (int32_t)op->data.len},
        .marker = {.is_container = op->mode == MODE_CONTAINER,
            .is_counted = true,
            .began_null = op->data.data == NULL,
            .acl = acl},
        .data = op->data,
    };
}

static enum zk_error plan_create(struct planner *p, const struct zk_op *op)
{
    struct bytes acl = resolve_acl(p, op);
    struct zk_draft *parent;
    struct zk_draft *d;
    enum zk_error error;

    if (op->mode < 0 || op->mode > MODE_CONTAINER ||
        !bytes_starts_with(op->path, BYTES_LITERAL("/"))) {
        return ZK_BAD_ARGUMENTS;
    }
    parent = zk_draft_of(&p->drafts, zk_path_parent(op->path));
    error = acl.len == 0 ? ZK_INVALID_ACL : check_right(p, parent, ZK_MAY_CREATE);
    if (error != ZK_OK) {
        return error;
    }
    d = child_to_create(p, op, parent);
    if (!zk_path_is_valid(d->path)) {
        return ZK_BAD_ARGUMENTS;
    }
    if (d->exists || parent->view.stat.owner != 0) {
        return d->exists ? ZK_NODE_EXISTS : ZK_EPHEMERAL_PARENT;
    }
    zk_draft_changes(&p->drafts, d);
    d->exists = d->is_cleared = d->writes[ZK_KEY_NODE] = true;
    d->view = new_view(p, op, acl);
    parent->view.creates++;
    add_children(parent, 1);
    zk_put_bytes(&p->plan.fields, d->path);
    if (op->code != ZK_CREATE) {
        put_stat(p, d);
    }
    return ZK_OK;
}

/* ---- the other operations ---- */

static enum zk_error plan_delete(struct planner *p, const struct zk_op *op, struct zk_draft *d)
{
    struct zk_draft *parent = zk_draft_of(&p->drafts, zk_path_parent(d->path));
    enum zk_error error = check_right(p, parent, ZK_MAY_DELETE);

    if (d->node != NULL && d->node->is_builtin) {
        return ZK_BAD_ARGUMENTS;
    }
    if (error != ZK_OK || !d->exists) {
        return error != ZK_OK ? error : ZK_NO_NODE;
    }
    if (!matches(op, d->view.stat.version)) {
        return ZK_BAD_VERSION;
    }
    if (d->view.stat.n_children > 0) {
        return ZK_NOT_EMPTY;
    }
    zk_draft_delete(&p->drafts, d);
    add_children(parent, -1);
    return ZK_OK;
}

static enum zk_error plan_check(
    const struct planner *p, const struct zk_op *op, const struct zk_draft *d, int32_t right)
{
    enum zk_error error = check_right(p, d, right);
    int32_t version = op->code == ZK_SET_ACL ? d->view.stat.aversion : d->view.stat.version;

    return error != ZK_OK || matches(op, version) ? error : ZK_BAD_VERSION;
}

static enum zk_error plan_set_data(struct planner *p, const struct zk_op *op, struct zk_draft *d)
{
    enum zk_error error = plan_check(p, op, d, ZK_MAY_WRITE);

    if (error == ZK_OK) {
        zk_draft_changes(&p->drafts, d);
        d->writes[ZK_KEY_TIME] = true;
        d->view.data = op->data;
        d->view.stat.data_len = (int32_t)op->data.len;
        d->view.stat.version = next_version(d->view.stat.version);
        d->view.stat.mzxid = ZK_THIS_REVISION;
        d->view.stat.mtime = p->now_ms;
        put_stat(p, d);
    }
    return error;
}

static enum zk_error plan_set_acl(struct planner *p, const struct zk_op *op, struct zk_draft *d)
{
    struct bytes acl = resolve_acl(p, op);
    enum zk_error error = acl.len == 0 ? ZK_INVALID_ACL : plan_check(p, op, d, ZK_MAY_ADMIN);

    if (error == ZK_OK) {
        if (d->view.stat.mzxid == 0) { /* a marker counts only with a key */
            zk_draft_changes(&p->drafts, d);
            d->view.stat.mzxid = ZK_THIS_REVISION;
        }
        d->writes[ZK_KEY_NODE] = true;
        d->view.marker.acl = acl;
        d->view.stat.aversion = next_version(d->view.stat.aversion);
        put_stat(p, d);
    }
    return error;
}

static enum zk_error plan_op(struct planner *p, const struct zk_op *op)
{
    struct zk_draft *d;

    if (zk_is_create(op->code)) {
        return op->code == ZK_CREATE_TTL ? ZK_UNIMPLEMENTED : plan_create(p, op);
    }
    if (!zk_path_is_valid(op->path)) {
        return ZK_BAD_ARGUMENTS;
    }
    d = zk_draft_of(&p->drafts, op->path);
    d->is_target = true;
    switch (op->code) {
    case ZK_DELETE:
        return plan_delete(p, op, d);
    case ZK_SET_DATA:
        return plan_set_data(p, op, d);
    case ZK_SET_ACL:
        return plan_set_acl(p, op, d);
    default:
        return plan_check(p, op, d, ZK_MAY_READ);
    }
}

static enum zk_error plan_multi(struct planner *p, struct bytes multi)
{
    struct dec d = dec_make(multi);
    enum zk_error error = ZK_OK;
    struct zk_op op;
    size_t n = 0;

    for (; error == ZK_OK && zk_multi_next(&d, &op); n++) {
        op.code = op.code == ZK_CREATE2 ? ZK_CREATE : op.code; /* as ZooKeeper 3.8 */
        zk_multi_put_head(&p->plan.fields, op.code == ZK_CREATE_CONTAINER ? ZK_CREATE2 : op.code);
        error = p->drafts.memory.used <= DRAFT_BYTES_MAX ? plan_op(p, &op) : ZK_BAD_ARGUMENTS;
    }
    if (error != ZK_OK) {
        zk_plan_deinit(&p->plan);
        for (size_t i = 1; i <= n; i++) {
            zk_multi_put_error(&p->plan.fields, i < n ? ZK_OK : error);
        }
        while (zk_multi_next(&d, &op)) {
            zk_multi_put_error(&p->plan.fields, ZK_NOT_TRIED);
        }
    }
    zk_multi_put_end(&p->plan.fields);
    return error;
}

struct zk_plan zk_plan_make(const struct zk_caller *by, const struct zk_request *r, int64_t now_ms)
{
    struct planner p = {
        .logins = strbuf_bytes(&by->logins), .session = by->session, .now_ms = now_ms};
    bool is_multi = r->op.code == ZK_MULTI;
    enum zk_error error;

    zk_drafts_init(&p.drafts, by->tree);
    error = is_multi ? plan_multi(&p, r->multi) : plan_op(&p, &r->op);
    p.plan.txn = error == ZK_OK ? zk_drafts_txn(&p.drafts) : NULL;
    p.plan.error = is_multi ? ZK_OK : error;
    zk_drafts_deinit(&p.drafts);
    return p.plan;
}

void zk_plan_put(const struct zk_plan *p, int64_t revision, struct strbuf *out)
{
    struct dec d = dec_make(strbuf_bytes(&p->fields));

    for (size_t i = 0; i < p->n_stats; i++) {
        struct zk_stat s;

        strbuf_append_bytes(out, dec_raw(&d, p->stats[i] - (p->fields.len - dec_left(&d))));
        s = zk_get_stat(&d);
        s.czxid = s.czxid == ZK_THIS_REVISION ? revision : s.czxid;
        s.mzxid = s.mzxid == ZK_THIS_REVISION ? revision : s.mzxid;
        s.pzxid = s.pzxid == ZK_THIS_REVISION ? revision : s.pzxid;
        zk_put_stat(out, &s);
    }
    strbuf_append(out, d.p, dec_left(&d));
}

void zk_plan_deinit(struct zk_plan *p)
{
    json_decref(p->txn);
    strbuf_deinit(&p->fields);
    free(p->stats);
    *p = (struct zk_plan){0};
}

struct bytes zk_plan_contended_path(const struct zk_request *r)
{
    struct dec d = dec_make(r->multi);
    struct zk_op op = r->op;

    if (op.code == ZK_MULTI) {
        (void)zk_multi_next(&d, &op);
    }
    return (zk_is_create(op.code) || op.code == ZK_DELETE) &&
            bytes_starts_with(op.path, BYTES_LITERAL("/"))
        ? zk_path_parent(op.path)
        : op.path;
}
