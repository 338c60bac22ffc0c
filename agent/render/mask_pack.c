/* A packed mask is a packed tree (tree_pack.h), with a packed tree for each of its lists. */
#include "mask.h"
#include "tree_pack.h"

enum { LISTS = 3 };

static const char *const list_names[LISTS] = {"comments", "names", "pieces"};

void mask_pack(struct mask *m, struct strbuf *out)
{
    struct tree *const lists[LISTS] = {&m->comments, &m->names, &m->pieces};
    _cleanup_tree_ struct tree all = {0};

    for (size_t i = 0; i < LISTS; i++) {
        _cleanup_strbuf_ struct strbuf packed = {0};

        (void)tree_sort(lists[i]);
        tree_pack(lists[i], &packed);
        tree_add(&all,
            (struct tree_entry){.key = bytes_str(list_names[i]), .value = strbuf_bytes(&packed)});
    }
    tree_pack(&all, out);
}

bool mask_unpack(struct mask *m, struct bytes packed)
{
    struct tree *const lists[LISTS] = {&m->comments, &m->names, &m->pieces};
    _cleanup_tree_ struct tree all = {0};

    if (!tree_unpack(&all, packed)) {
        return false;
    }
    for (size_t i = 0; i < LISTS; i++) {
        const struct tree_entry *found = tree_find(&all, bytes_str(list_names[i]));
        _cleanup_tree_ struct tree list = {0};

        if (found == NULL || !tree_unpack(&list, found->value)) {
            return false;
        }
        tree_add_all(lists[i], &list);
    }
    return true;
}
