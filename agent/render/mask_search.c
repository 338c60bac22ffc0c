/* A run of up to 8 bytes is a number, and a hash set holds such numbers. A host may have megabytes
 * of certificates, while most texts are a few lines. So the set gets the runs of the text, and the
 * pieces only pass by it. The time is linear in both, and the memory depends on the text alone. */
#include "mask_search.h"

#include <string.h>

#include "alloc.h"

/* Most searches end at the filter, which is small enough for the processor's cache. */
struct run_set {
    uint64_t *slots; /* owned, as are the next two */
    uint8_t *tags;   /* of each slot: TAG_USED, TAG_FOUND and further bits of the hash */
    uint8_t *filter; /* a bit for the hash of each run, 8 for each slot */
    unsigned bits;   /* of a position */
};

enum { TAG_USED = 0x40, TAG_FOUND = 0x80, TAG_HASH_BITS = 6 };

static struct run_set run_set_make(size_t n_runs)
{
    struct run_set set = {.bits = 14};

    while (((size_t)1 << set.bits) / 2 < n_runs) {
        set.bits++;
    }
    set.slots = xcalloc((size_t)1 << set.bits, sizeof(*set.slots));
    set.tags = xcalloc((size_t)1 << set.bits, sizeof(*set.tags));
    set.filter = xcalloc((size_t)1 << set.bits, sizeof(*set.filter));
    return set;
}

static void run_set_deinit(struct run_set *set)
{
    free(set->slots);
    free(set->tags);
    free(set->filter);
}

/* Returns the tag of the run, or NULL if the run is absent and is not added. */
static inline uint8_t *run_set_find(const struct run_set *set, uint64_t run, bool adds)
{
    const uint64_t mixed = (run ^ run >> 29) * UINT64_C(0x9e3779b97f4a7c15);
    const uint64_t hash = mixed >> (64 - set->bits - TAG_HASH_BITS);
    const uint8_t tag = (uint8_t)(TAG_USED | hash % TAG_USED);
    size_t at = (size_t)(hash >> TAG_HASH_BITS);
    const uint8_t bit = (uint8_t)(1U << hash % 8);

    if (adds) {
        set->filter[at] |= bit;
    } else if ((set->filter[at] & bit) == 0) {
        return NULL;
    }
    for (; set->tags[at] != 0; at = (at + 1) & (((size_t)1 << set->bits) - 1)) {
        if ((set->tags[at] & ~TAG_FOUND) == tag && set->slots[at] == run) {
            return &set->tags[at];
        }
    }
    if (!adds) {
        return NULL;
    }
    set->slots[at] = run;
    set->tags[at] = tag;
    return &set->tags[at];
}

static inline uint64_t run_at(const uint8_t *data)
{
    uint64_t run;

    static_assert(sizeof(run) == MASK_RUN_BYTES, "a run is a number");
    memcpy(&run, data, sizeof(run));
    return run;
}

static void note_runs_of(const struct run_set *set, struct bytes piece)
{
    const uint64_t blank = run_at((const uint8_t *)"        ");

    for (size_t i = 0; i + MASK_RUN_BYTES <= piece.len; i++) {
        const uint64_t run = run_at(piece.data + i);
        uint8_t *tag = run_set_find(set, run, false);

        if (tag != NULL && run != blank) {
            *tag |= TAG_FOUND;
        }
    }
}

static void find_runs(const struct tree *pieces, struct bytes text, bool *is_hidden)
{
    _cleanup_(run_set_deinit) struct run_set set = run_set_make(text.len);

    for (size_t i = 0; i + MASK_RUN_BYTES <= text.len; i++) {
        (void)run_set_find(&set, run_at(text.data + i), true);
    }
    for (size_t i = 0; i < pieces->n; i++) {
        note_runs_of(&set, pieces->entries[i].key);
    }
    for (size_t i = 0; i + MASK_RUN_BYTES <= text.len; i++) {
        if ((*run_set_find(&set, run_at(text.data + i), true) & TAG_FOUND) != 0) {
            memset(is_hidden + i, true, MASK_RUN_BYTES);
        }
    }
}

/* The number of a short piece begins with a 1, so pieces of different lengths differ. */
static void find_short_pieces(const struct tree *pieces, struct bytes text, bool *is_hidden)
{
    _cleanup_(run_set_deinit) struct run_set set = run_set_make(pieces->n);

    for (const struct tree_entry *e = pieces->entries; e < pieces->entries + pieces->n; e++) {
        uint64_t run = 1;

        if (e->key.len >= MASK_RUN_BYTES) {
            continue;
        }
        for (size_t i = 0; i < e->key.len; i++) {
            run = run << 8 | e->key.data[i];
        }
        (void)run_set_find(&set, run, true);
    }
    for (size_t i = 0; i < text.len; i++) {
        uint64_t run = 1;

        for (size_t len = 1; len < MASK_RUN_BYTES && i + len <= text.len; len++) {
            run = run << 8 | text.data[i + len - 1];
            if (len >= MASK_BYTES_MIN && run_set_find(&set, run, false) != NULL) {
                memset(is_hidden + i, true, len);
            }
        }
    }
}

bool *mask_search(const struct tree *pieces, struct bytes text)
{
    bool *is_hidden = xcalloc(text.len + 1, sizeof(*is_hidden));

    if (pieces->n > 0 && text.len > 0) {
        find_runs(pieces, text, is_hidden);
        find_short_pieces(pieces, text, is_hidden);
    }
    return is_hidden;
}
