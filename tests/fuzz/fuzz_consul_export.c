/* The output of `consul kv export`: an error has a text, and each key with flags has a value. */
#include "fuzz.h"

#include "tree_consul.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(consul_trees_deinit) struct consul_trees trees = {0};
    _cleanup_err_ struct err e = {0};
    int r =
        tree_consul_parse(&trees, bytes_make(data, size), "f", (struct selection){"/", true}, &e);

    decree_assert((r != 0) == (e.text != NULL));
    for (size_t i = 0; r == 0 && i < trees.flags.n; i++) {
        decree_assert(tree_find(&trees.values, trees.flags.entries[i].key) != NULL);
    }
    return 0;
}
