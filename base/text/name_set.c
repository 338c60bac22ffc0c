/* Each name is a single allocation, which also has the node of the hash table and the position of
 * the name. The array `items` points to the names within these allocations. */
#include "name_set.h"

#include <stdlib.h>
#include <string.h>

struct entry {
    struct hmap_node node;
    size_t position;
    char name[];
};

static const struct entry *find_entry(const struct name_set *set, const char *name, uint64_t hash)
{
    for (struct hmap_node *node = hmap_first(&set->index, hash); node != NULL;
        node = hmap_next_same(node)) {
        const struct entry *entry = container_of(node, struct entry, node);

        if (strcmp(entry->name, name) == 0) {
            return entry;
        }
    }
    return NULL;
}

size_t name_set_add(struct name_set *set, const char *name)
{
    const struct bytes text = bytes_str(name);
    const uint64_t hash = bytes_hash(text);
    const struct entry *known = find_entry(set, name, hash);
    struct entry *entry;

    if (known != NULL) {
        return known->position;
    }
    entry = xmalloc(sizeof(*entry) + text.len + 1);
    entry->position = set->n;
    memcpy(entry->name, name, text.len + 1);
    hmap_insert(&set->index, &entry->node, hash);
    LIST_ADD(set->items, set->n) = entry->name;
    return entry->position;
}

bool name_set_find(const struct name_set *set, const char *name, size_t *ret_position)
{
    const struct entry *entry = find_entry(set, name, bytes_hash(bytes_str(name)));

    if (entry == NULL) {
        return false;
    }
    *ret_position = entry->position;
    return true;
}

bool name_set_has(const struct name_set *set, const char *name)
{
    return find_entry(set, name, bytes_hash(bytes_str(name))) != NULL;
}

void name_set_deinit(struct name_set *set)
{
    for (struct hmap_node *node; (node = hmap_pop(&set->index)) != NULL;) {
        free(container_of(node, struct entry, node));
    }
    hmap_deinit(&set->index);
    free(set->items);
    *set = (struct name_set){0};
}
