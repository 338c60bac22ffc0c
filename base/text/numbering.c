/* A hash table with its entries in an arena. The hash has a random seed, so no text can make the
 * searches slow. */
#include "numbering.h"

struct entry {
    struct hmap_node link;
    struct bytes bytes;
    size_t number;
};

size_t numbering_get(struct numbering *all, struct bytes b)
{
    uint64_t hash = bytes_hash(b);
    struct entry *e;

    for (struct hmap_node *n = hmap_first(&all->table, hash); n != NULL; n = hmap_next_same(n)) {
        e = container_of(n, struct entry, link);
        if (bytes_eq(e->bytes, b)) {
            return e->number;
        }
    }
    e = arena_alloc(&all->memory, sizeof(*e));
    *e = (struct entry){.bytes = b, .number = all->n++};
    hmap_insert(&all->table, &e->link, hash);
    return e->number;
}

void numbering_deinit(struct numbering *all)
{
    hmap_deinit(&all->table);
    arena_deinit(&all->memory);
}
