/* A sequence of ZooKeeper's packets. Each is decoded, and then read or planned on a small tree.
 * Each also becomes the markers of the znode /a/b, since clients of v3 can write any bytes there.
 */
#include "fuzz.h"

#include "zk_plan.h"

static void notify(struct zk_watcher *watcher _unused_, const struct zk_notice *notice)
{
    decree_assert(zk_path_is_valid(notice->path));
}

static void put_keys(struct zk_tree *t, struct zk_watches *watches, struct bytes value)
{
    _cleanup_strbuf_ struct strbuf memory = {0};

    for (enum zk_key_kind kind = ZK_KEY_DATA; kind < ZK_KEY_KINDS; kind++) {
        struct bytes key = zk_key("/", kind, BYTES_LITERAL("/a/b"), &memory);

        zk_tree_apply(t, &(struct zk_kv){key, value, 1, t->revision + 1, t->revision + 1, 0});
    }
    zk_tree_commit(t, t->revision + 1, zk_watches_fire, watches);
}

static void serve(struct zk_caller *by, struct bytes packet)
{
    _cleanup_strbuf_ struct strbuf out = {0};
    struct zk_request r;

    (void)zk_hello_decode(packet, &(struct zk_hello){0});
    if (zk_request_decode(packet, &r) != ZK_OK) {
        return;
    }
    if (zk_is_write(r.op.code)) {
        _cleanup_(zk_plan_deinit) struct zk_plan plan = zk_plan_make(by, &r, 1);

        (void)zk_plan_contended_path(&r);
        zk_plan_put(&plan, 9, &out);
        decree_assert(out.len == plan.fields.len && (plan.error == ZK_OK || plan.txn == NULL));
        return;
    }
    (void)zk_read(by, &r, &out);
    for (struct dec d = dec_make(strbuf_bytes(&out)); dec_left(&d) > 0;) {
        struct bytes reply = zk_get_bytes(&d);

        decree_assert(reply.len >= 16);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(zk_tree_deinit) struct zk_tree tree;
    _cleanup_(zk_watches_deinit) struct zk_watches watches = {.notify = notify};
    struct zk_caller by = {.tree = &tree, .watches = &watches, .session = 7};

    zk_tree_init(&tree, "/");
    list_init(&by.watcher.watches);
    put_keys(&tree, &watches, BYTES_LITERAL(""));
    for (struct dec d = dec_make(bytes_make(data, size)); dec_left(&d) > 0;) {
        struct bytes packet = zk_get_bytes(&d);

        serve(&by, packet);
        put_keys(&tree, &watches, packet);
    }
    zk_watch_remove_all(&watches, &by.watcher);
    decree_assert(by.watcher.bytes == 0);
    strbuf_deinit(&by.logins);
    return 0;
}
