/* A key in two trees. */
#ifndef DECREE_BASE_KEY_CHANGE_H
#define DECREE_BASE_KEY_CHANGE_H

#include "tree.h"

struct key_change {
    struct bytes key;                /* in the trees */
    const struct tree_entry *before; /* NULL: the key is added */
    const struct tree_entry *after;  /* NULL: the key is deleted */
    int64_t written;                 /* the revision, after changes_commit */
};

/* NULL stands for an absent key. */
static inline bool same_value(const struct tree_entry *a, const struct tree_entry *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    return bytes_eq(a->value, b->value);
}

#endif
