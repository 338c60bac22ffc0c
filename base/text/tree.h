/* Keys with their values in memory, from a file, a directory or a store. Begin with {0}, add
 * entries in any order, sort, and then read. */
#ifndef DECREE_BASE_TREE_H
#define DECREE_BASE_TREE_H

#include "arena.h"

enum { TREE_DEPTH_MAX = 64 }; /* of nested maps and directories, since their readers recurse */

struct tree_entry {
    struct bytes key, value; /* in a tree, a NUL follows each */
    int64_t revision;        /* of the last change; 0: not from a store */
    bool is_leased;
    bool is_deleted;  /* cancels earlier entries with this key */
    bool is_skipped;  /* an editor's leftover: its key is neither written nor deleted */
    bool is_absolute; /* its outermost name in a text begins with a slash */
    bool is_blank;    /* YAML has a name and nothing else: "a:" */
    uint32_t line;    /* in a text; 0: unknown */
    const char *source; /* borrowed: the name of this text, or NULL */
    size_t order;     /* for tree_sort, since qsort is not stable */
};

struct tree {
    struct tree_entry *entries; /* owned */
    size_t n, cap;
    int64_t revision;    /* at which the store was read; 0: not from a store */
    struct arena memory; /* of keys and values */
};

void tree_deinit(struct tree *t);
#define _cleanup_tree_ _cleanup_(tree_deinit)

/* Copies key and value. */
void tree_add(struct tree *t, struct tree_entry e);
/* Sorts by key. Of entries with equal keys the last added entry stays, unless it is deleted.
 * Returns a key that was added twice, or bytes without data. */
struct bytes tree_sort(struct tree *t);
/* Searches a sorted tree. NULL if the key is absent. */
const struct tree_entry *tree_find(const struct tree *t, struct bytes key);
/* The position of the first key from `key` on, in a sorted tree; t->n if there is none. */
size_t tree_seek(const struct tree *t, struct bytes key);

/* Entries of a tree, from `first` up to but without `end`. */
struct tree_span {
    const struct tree_entry *first, *end;
};
/* The entries of a sorted tree whose keys begin with this key and a slash. */
struct tree_span tree_below(const struct tree *t, struct bytes key);
/* Whether a sorted tree has this key, or a key below it. */
bool tree_has_at_or_below(const struct tree *t, struct bytes key);
/* Adds all entries of `from`, and sorts. */
void tree_add_all(struct tree *t, const struct tree *from);

/* Removes the entries with a lease. Returns their number. */
size_t tree_drop_leased(struct tree *t);
/* Makes them ordinary entries instead. */
void tree_forget_leases(struct tree *t);

#endif
