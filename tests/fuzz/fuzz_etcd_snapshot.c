/* Reads a snapshot of etcd. It is refused with a text, or gives a sorted tree no larger than the
 * file. The corpus has pages of 128 bytes, so most mutations hit a field. */
#include "fuzz.h"

#include "tree_etcd.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_tree_ struct tree t = {0};
    _cleanup_err_ struct err e = {0};
    size_t bytes = 0;

    if (tree_etcd_parse(&t, bytes_make(data, size), (struct selection){"", true}, &e) < 0) {
        decree_assert(e.text != NULL);
        return 0;
    }
    for (size_t i = 0; i < t.n; i++) {
        decree_assert(i == 0 || bytes_cmp(t.entries[i - 1].key, t.entries[i].key) < 0);
        bytes += t.entries[i].key.len + t.entries[i].value.len;
    }
    decree_assert(bytes <= size);
    return 0;
}
