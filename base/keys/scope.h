/* A scope is a part of the keyspace, visible to a template: a key with all keys below it. */
#ifndef DECREE_BASE_SCOPE_H
#define DECREE_BASE_SCOPE_H

#include "buf.h"
#include "tree.h"

/* Appends the end of the range of keys [scope, end) around all keys of the scope. It may hold
 * further keys. */
void scope_end(struct bytes scope, struct strbuf *ret_end);
/* The prefix of the keys below the scope: "/web/" for "/web". The caller's. */
char *scope_below(const char *scope);
/* Returns whether the scope covers key: the key itself, or a key below it. */
bool scope_covers(struct bytes scope, struct bytes key);
bool scopes_cover(char *const *scopes, size_t n, struct bytes key);
/* Sorts n scopes, and frees each scope within another. Returns how many are left. */
size_t scopes_reduce(char **scopes, size_t n);

/* The entries of a sorted tree from the scope up to scope_end. As in a range of the store, a few of
 * them may lie beside the scope, such as "/a-b" for "/a". It is inline, since only its callers link
 * the library of trees. */
static inline struct tree_span scope_span(struct bytes scope, const struct tree *t)
{
    _cleanup_strbuf_ struct strbuf end = {0};

    if (t->n == 0) {
        return (struct tree_span){0};
    }
    scope_end(scope, &end);
    return (struct tree_span){
        t->entries + tree_seek(t, scope), t->entries + tree_seek(t, strbuf_bytes(&end))};
}

#endif
