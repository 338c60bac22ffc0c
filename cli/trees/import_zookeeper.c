/* Reads all of ZooKeeper's znodes, then writes those that differ, in batches. A znode's key and its
 * markers (zk_marker.h) share a txn, so no gateway ever serves the data without its ACL. Versions,
 * times and the counts for sequential names carry over; zxids do not. */
#include "import_zookeeper.h"

#include <errno.h>

#include "arrival.h"
#include "changes.h"
#include "commands.h"
#include "login.h"
#include "request_limits.h"
#include "table.h"
#include "tree_etcd.h"
#include "zk_marker.h"
#include "zk_source.h"

enum { BATCH_NODES_MAX = TXN_OPS_MAX / ZK_KEY_KINDS, BATCH_BYTES_MAX = 512 * 1024 };

struct import {
    const struct cli *cli;
    const char *prefix;
    bool is_dry;
    struct changes changes; /* for the output alone */
    int64_t revision;
};

/* The keys of a znode: in the store (NULL: absent), and the values that they should have. */
struct znode {
    const json_t *now[ZK_KEY_KINDS];
    struct strbuf wanted[ZK_KEY_KINDS];
    bool is_needed[ZK_KEY_KINDS];
};

static void znode_deinit(struct znode *z)
{
    for (size_t i = 0; i < ZK_KEY_KINDS; i++) {
        strbuf_deinit(&z->wanted[i]);
    }
}

/* puts: 1 for the state after a put of the key, 0 for its present state. */
static void want_marker(struct znode *z, const struct zk_source_node *n, int64_t puts)
{
    const json_t *key = z->now[ZK_KEY_DATA];
    int64_t version = v3_int(key, "version") + puts;
    int64_t created = version == 1 ? ZK_THIS_REVISION : v3_int(key, "create_revision");
    struct zk_node_marker m = {.key_created = created,
        .czxid = created,
        .ctime = n->stat.ctime,
        .version_offset = (int32_t)((uint32_t)n->stat.version - (uint32_t)version),
        .aversion = n->stat.aversion,
        .is_counted = true,
        .acl = n->acl};

    strbuf_clear(&z->wanted[ZK_KEY_NODE]);
    zk_node_marker_write(&m, &z->wanted[ZK_KEY_NODE]);
}

static void want_values(struct znode *z, const struct zk_source_node *n)
{
    _cleanup_free_ char *memory = NULL;
    struct dec count = dec_make(v3_bytes(z->now[ZK_KEY_COUNT], "value", &memory));
    uint32_t creates = ((uint32_t)n->stat.cversion + (uint32_t)n->stat.n_children) / 2;
    bool is_plain_root = n->path.len == 1 && n->data.len == 0 && bytes_eq(n->acl, ZK_OPEN_ACL);

    strbuf_append_bytes(&z->wanted[ZK_KEY_DATA], n->data);
    want_marker(z, n, 0);
    zk_put_long(&z->wanted[ZK_KEY_TIME], n->stat.mtime);
    enc_u8(&z->wanted[ZK_KEY_TIME], n->data.data == NULL);
    /* A count that went back would give a sequential name twice. */
    zk_put_int(&z->wanted[ZK_KEY_COUNT], (int32_t)MAX(creates, (uint32_t)zk_get_int(&count)));
    z->is_needed[ZK_KEY_DATA] = z->is_needed[ZK_KEY_NODE] = !is_plain_root;
    z->is_needed[ZK_KEY_TIME] = !is_plain_root &&
        (n->stat.mtime != n->stat.ctime || n->data.data == NULL || z->now[ZK_KEY_TIME] != NULL);
    z->is_needed[ZK_KEY_COUNT] = creates != 0 || z->now[ZK_KEY_COUNT] != NULL;
}

static bool differs(const struct znode *z)
{
    for (size_t i = 0; i < ZK_KEY_KINDS; i++) {
        _cleanup_free_ char *memory = NULL;
        struct bytes value = v3_bytes(z->now[i], "value", &memory);

        if (z->is_needed[i] &&
            (z->now[i] == NULL || !bytes_eq(value, strbuf_bytes(&z->wanted[i])))) {
            return true;
        }
    }
    return false;
}

static void add_writes(
    struct import *x, const struct zk_source_node *n, struct znode *z, json_t *txn)
{
    static const struct tree_entry present;
    _cleanup_strbuf_ struct strbuf memory = {0};

    want_marker(z, n, 1);
    for (enum zk_key_kind kind = ZK_KEY_DATA; kind < ZK_KEY_KINDS; kind++) {
        struct bytes key = zk_key(x->prefix, kind, n->path, &memory);

        if (z->is_needed[kind]) {
            (void)json_array_append_new(json_object_get(txn, "compare"),
                zk_key_unchanged(key, v3_int(z->now[kind], "mod_revision")));
            (void)json_array_append_new(json_object_get(txn, "success"),
                v3_put_operation(
                    key, strbuf_bytes(&z->wanted[kind]), v3_int(z->now[kind], "lease")));
        }
    }
    LIST_ADD(x->changes.list, x->changes.n) = (struct key_change){.key = bytes_skip(n->path, 1),
        .before = z->now[ZK_KEY_DATA] != NULL || n->path.len == 1 ? &present : NULL,
        .after = &present};
}

static json_t *read_request(const struct import *x, const struct zk_source_node *nodes, size_t n)
{
    _cleanup_strbuf_ struct strbuf memory = {0};
    json_t *ops = json_array();

    for (size_t i = 0; i < n; i++) {
        for (enum zk_key_kind kind = ZK_KEY_DATA; kind < ZK_KEY_KINDS; kind++) {
            json_t *key = v3_from_bytes(zk_key(x->prefix, kind, nodes[i].path, &memory));

            (void)json_array_append_new(ops, json_pack("{s:{s:o}}", "request_range", "key", key));
        }
    }
    return json_pack("{s:o}", "success", ops);
}

static int copy_batch(
    struct import *x, const struct zk_source_node *nodes, size_t n, struct err *reterr)
{
    json_auto_t *txn = json_pack("{s:[], s:[]}", "compare", "success");
    json_auto_t *found = NULL;
    json_auto_t *reply = NULL;
    size_t before = x->changes.n;
    int r = rpc_call(x->cli->rpc, V3_READ, "/kv/txn", read_request(x, nodes, n), &found, reterr);

    for (size_t i = 0; i < n && r == 0; i++) {
        _cleanup_(znode_deinit) struct znode z = {0};

        for (size_t kind = 0; kind < ZK_KEY_KINDS; kind++) {
            const json_t *op =
                json_array_get(json_object_get(found, "responses"), i * ZK_KEY_KINDS + kind);

            z.now[kind] =
                json_array_get(json_object_get(json_object_get(op, "response_range"), "kvs"), 0);
        }
        want_values(&z, &nodes[i]);
        if (differs(&z)) {
            add_writes(x, &nodes[i], &z, txn);
        }
    }
    if (x->changes.n == before || x->is_dry) {
        return r;
    }
    r = rpc_call(x->cli->rpc, V3_WRITE, "/kv/txn", json_incref(txn), &reply, reterr);
    x->revision = v3_revision(reply);
    if (r != 0) {
        return r;
    }
    return !v3_bool(reply, "succeeded")
        ? err_set(reterr, CMD_SAID_NO, "somebody else writes these keys")
        : 0;
}

static size_t batch_end(const struct zk_source *s, size_t first)
{
    size_t bytes = 0;
    size_t end = first;

    for (; end < s->n && end - first < BATCH_NODES_MAX; end++) {
        const struct zk_source_node *n = &s->nodes[end];

        bytes += n->data.len + n->acl.len + n->path.len * 2 * ZK_KEY_KINDS;
        if (bytes > BATCH_BYTES_MAX && end > first) {
            break;
        }
    }
    return end;
}

/* Such a znode could be closed to all clients after the move, and a gateway has no super user. */
static int check_node(const struct zk_source_node *n, struct err *reterr)
{
    for (struct dec d = dec_make(n->acl); dec_left(&d) > 0;) {
        struct bytes scheme = zk_get_grant(&d).scheme;

        if (!bytes_is(scheme, "world") && !bytes_is(scheme, "digest")) {
            return text_refuse_key(reterr, n->path,
                "decree-zk knows only ACLs of world and digest: change this ACL in ZooKeeper");
        }
    }
    return n->data.len <= ZK_PACKET_BYTES_MAX
        ? 0
        : text_refuse_key(reterr, n->path, "decree-zk takes no data of 1 MiB or more");
}

static int read_source(struct zk_source *ret, const struct args *args, struct err *reterr)
{
    _cleanup_free_ char *name = NULL;
    _cleanup_password_ char *password = NULL;
    _cleanup_password_ char *login = NULL;
    int r = 0;

    if (!args_has(args, FLAG_FROM_ZOOKEEPER)) {
        return err_set(reterr, -EINVAL, "--zookeeper-user needs --from-zookeeper");
    }
    if (args->n_words > 1 ||
        args_has_any(args,
            (flag_set){
                FLAG(FROM_ETCD), FLAG(PRUNE), FLAG(LEASED), ARRIVAL_FLAGS, ETCD_LOGIN_FLAGS})) {
        return err_set(reterr, -EINVAL,
            "--from-zookeeper takes no PATH, --prune, --leased, --wait, or flags for etcd");
    }
    if (args_has(args, FLAG_ZOOKEEPER_USER)) {
        r = login_read(args->values[FLAG_ZOOKEEPER_USER], false, &name, &password, reterr);
        login = r == 0 ? xasprintf("%s:%s", name, password) : NULL;
    }
    if (r == 0) {
        r = zk_source_read(ret, args->values[FLAG_FROM_ZOOKEEPER], login, reterr);
    }
    for (size_t i = 0; i < ret->n && r == 0; i++) {
        r = check_node(&ret->nodes[i], reterr);
    }
    if (r != 0) {
        err_prefix(reterr, "nothing is copied from %s", args->values[FLAG_FROM_ZOOKEEPER]);
    }
    return r == -EHOSTUNREACH ? V3_UNREACHABLE : r == -EACCES ? V3_REFUSED : r;
}

int import_zookeeper(const struct cli *cli, const struct args *args)
{
    _cleanup_(zk_source_deinit) struct zk_source source = {0};
    _cleanup_err_ struct err e = {0};
    const char *prefix = args->n_words > 0 ? args->words[0] : ZK_DEFAULT_PREFIX;
    struct import x = {.cli = cli,
        .prefix = prefix,
        .is_dry = args_has(args, FLAG_DRY_RUN),
        .changes.where = {prefix, true}};
    int r = zk_prefix_check(prefix, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = read_source(&source, args, &e);
    for (size_t first = 0; r == 0 && first < source.n; first = batch_end(&source, first)) {
        r = copy_batch(&x, source.nodes + first, batch_end(&source, first) - first, &e);
        if (r != 0 && !x.is_dry) {
            err_prefix(&e, "%zu of %zu znodes are copied (the same command copies the rest)", first,
                source.n);
        }
    }
    if (r == 0) {
        changes_print(&x.changes, cli, x.revision);
    }
    if (r == 0 && cli->format != OUTPUT_JSON) {
        (void)printf("Znodes: %zu %s, %zu equal already, %zu ephemeral and left out\n", x.changes.n,
            x.is_dry ? "to write (a dry run)" : "written", source.n - x.changes.n,
            source.n_ephemerals);
    }
    changes_deinit(&x.changes);
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}
