/* A version repeats the list of each bundle. So it stays whole when the bundle's own key goes,
 * which happens two versions later. */
#include "site_pack.h"

#include "codec.h"
#include "statement.h"
#include "tree_pack.h"

void site_pack(const struct site *s, struct strbuf *out)
{
    _cleanup_tree_ struct tree lists = {0};

    if (!s->has_large_files) {
        tree_pack(&s->files, out);
        return;
    }
    tree_add(&lists, (struct tree_entry){.key = bytes_str(""), .value = packed_stored(&s->rest)});
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        tree_add(&lists,
            (struct tree_entry){.key = bytes_str(g->name), .value = packed_stored(&g->bundle)});
    }
    (void)tree_sort(&lists);
    enc_u8(out, PIECES_FORMAT);
    tree_pack(&lists, out);
}

const char *site_statement_digest(struct arena *a, const struct site *s)
{
    _cleanup_strbuf_ struct strbuf whole = {0};

    tree_pack(&s->files, &whole);
    return statement_digest(a, strbuf_bytes(&whole));
}

bool site_unpack_lists(struct tree *ret, struct bytes packed)
{
    return pieces_is_list(packed) && tree_unpack(ret, bytes_skip(packed, 1));
}

const char *site_list_group(const struct tree_entry *list)
{
    return list->key.len > 0 ? (const char *)list->key.data : NULL;
}

const struct pieces *site_pieces_of(const struct site *s, const char *group)
{
    const struct site_group *g = group != NULL ? site_find_group(s, group) : NULL;

    if (group == NULL) {
        return &s->rest.pieces;
    }
    return g != NULL ? &g->bundle.pieces : NULL;
}
