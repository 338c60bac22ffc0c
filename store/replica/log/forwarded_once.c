/* Remembers the ids of forwarded writes and changes. A forwarded request is void after a change of
 * leadership (R33), so a leader only has to know the requests of its own term: the network cannot
 * bring back any older request (F26). The newest few thousand ids are kept exactly, in a ring. A
 * plain hash table with overwriting would forget some young ids. */
#include "forwarded_once.h"

enum { SEEN_MAX = 8192 /* 256 KiB: all followers' requests of some tens of ms */ };

struct seen {
    struct hmap_node node; /* in forwarded_once.by_id */
    struct entry_id id;
};

struct forwarded_once {
    struct seen *ring; /* owned, of SEEN_MAX; NULL until the first id */
    struct hmap by_id; /* the ids in the ring */
    uint64_t n;        /* ids in this term */
    uint64_t term;
};

static uint64_t hash_id(struct entry_id id)
{
    return hmap_hash_u64(id.origin ^ id.sequence);
}

static bool has_seen(const struct forwarded_once *r, struct entry_id id)
{
    decree_assert(r->by_id.count <= SEEN_MAX);
    for (struct hmap_node *n = hmap_first(&r->by_id, hash_id(id)); n != NULL;
         n = hmap_next_same(n)) {
        const struct seen *s = container_of(n, struct seen, node);

        if (s->id.origin == id.origin && s->id.sequence == id.sequence) {
            return true;
        }
    }
    return false;
}

static void forget_all(struct forwarded_once *r)
{
    decree_assert(r->by_id.count == MIN(r->n, (uint64_t)SEEN_MAX));
    while (hmap_pop(&r->by_id) != NULL) {}
    r->n = 0;
}

bool forwarded_once_is_again(struct store *s, struct entry_id id, uint64_t term)
{
    struct forwarded_once *r = s->forwarded_once;
    struct seen *slot;

    decree_assert(replica_leads(s) && term == s->status.term);
    if (r->ring == NULL) {
        r->ring = xcalloc(SEEN_MAX, sizeof(*r->ring));
    }
    if (r->term != term) {
        forget_all(r);
        r->term = term;
    }
    if (has_seen(r, id)) {
        MARK("forwarded_again");
        return true;
    }
    slot = &r->ring[r->n++ % SEEN_MAX];
    if (r->n > SEEN_MAX) {
        hmap_remove(&r->by_id, &slot->node);
    }
    slot->id = id;
    hmap_insert(&r->by_id, &slot->node, hash_id(id));
    decree_assert(r->by_id.count == MIN(r->n, (uint64_t)SEEN_MAX));
    return false;
}

static void deinit(struct store *s)
{
    struct forwarded_once *r = s->forwarded_once;

    decree_assert(r->ring != NULL || r->n == 0);
    forget_all(r);
    hmap_deinit(&r->by_id);
    free(r->ring);
}

const struct replica_part forwarded_once_part = {REPLICA_STATE(forwarded_once), .deinit = deinit};
