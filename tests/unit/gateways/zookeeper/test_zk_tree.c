/* Random transactions of v3 clients, which know neither parents nor an order. */
#include "splitmix.h"
#include "unit.h"
#include "zk_tree.h"

static const char *const paths[] = {"/a", "/a/a", "/a/b", "/a/a/a", "/a/a/b", "/a/b/a/a", "/a/b/a"};
enum { PATHS = ARRAY_SIZE(paths) };

static int index_of(struct bytes path)
{
    _cleanup_free_ char *text = xstrndup((const char *)path.data, path.len);

    return names_find(paths, PATHS, text);
}

/* A client's cache. No event may leave it with a child that has no parent. */
static void follow(void *data, const struct zk_notice *notice)
{
    bool *known = data;
    int at = index_of(notice->path);

    if (at >= 0) {
        assert_true(known[at] == (notice->event != ZK_CREATED));
        known[at] = notice->event != ZK_DELETED;
    }
    for (size_t i = 1; i < PATHS; i++) {
        assert_true(!known[i] || known[index_of(zk_path_parent(bytes_str(paths[i])))]);
    }
}

static void compare_with_load(const struct zk_tree *t, const struct zk_kv *keys, const bool *known)
{
    _cleanup_(zk_tree_deinit) struct zk_tree loaded;

    zk_tree_init(&loaded, "/");
    for (size_t i = 0; i < PATHS; i++) {
        if (keys[i].create_revision != 0) {
            zk_tree_apply(&loaded, &keys[i]);
        }
    }
    zk_tree_commit(&loaded, t->revision, NULL, NULL);
    assert_int_equal(t->nodes.count, loaded.nodes.count);
    assert_int_equal(t->nodes.count, t->root->n_descendants + 1);
    for (size_t i = 0; i < PATHS; i++) {
        const struct zk_node *a = zk_tree_get(t, bytes_str(paths[i]));
        const struct zk_node *b = zk_tree_get(&loaded, bytes_str(paths[i]));

        assert_true((a != NULL) == known[i] && (b != NULL) == known[i]);
        if (a != NULL && b != NULL) {
            assert_int_equal(zk_node_view(a).stat.cversion, zk_node_view(b).stat.cversion);
            assert_int_equal(list_count(&a->children), b->n_children);
        }
    }
}

TEST(zk_tree, events_and_a_new_load_give_the_same_tree)
{
    _cleanup_(zk_tree_deinit) struct zk_tree t;
    struct zk_kv keys[PATHS] = {0};
    bool known[PATHS] = {0};
    uint64_t seed = 1;

    zk_tree_init(&t, "/");
    zk_tree_commit(&t, 1, follow, known);
    for (int64_t revision = 2; revision < 10000; revision++) {
        while (splitmix_next(&seed) % 5 != 0) {
            size_t i = (size_t)(splitmix_next(&seed) % PATHS);
            bool puts = splitmix_next(&seed) % 3 == 0;
            int64_t created = keys[i].create_revision != 0 ? keys[i].create_revision : revision;

            if (keys[i].mod_revision != revision && (puts || created != revision)) {
                keys[i] = (struct zk_kv){.key = bytes_str(paths[i]),
                    .create_revision = puts ? created : 0,
                    .mod_revision = revision};
                zk_tree_apply(&t, &keys[i]);
            }
        }
        zk_tree_commit(&t, revision, follow, known);
        compare_with_load(&t, keys, known);
    }
}

TEST_MAIN(UNIT(zk_tree, events_and_a_new_load_give_the_same_tree))
