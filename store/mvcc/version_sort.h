/* Sorts versions in small steps, and keeps only the first `max` of the order. A million versions
 * can be sorted between other work. */
#ifndef DECREE_STORE_MVCC_VERSION_SORT_H
#define DECREE_STORE_MVCC_VERSION_SORT_H

#include "version.h"

enum { SORT_COMPARED_BYTES = 4096 }; /* comparing so many bytes counts as a step */

/* The caller sets the first four members; the rest begins at zero. */
struct version_sort {
    enum sort_target target; /* equal versions are sorted by their keys, always ascending */
    bool descend;
    bool reverse; /* versions arrive in the order of their keys and are wanted in reverse */
    size_t max;
    size_t n;
    uint64_t seen;            /* versions added, dropped versions included */
    const struct version **v; /* owned */
    size_t cap;
    size_t heap;                  /* v[0..heap) is not sorted yet */
    const struct version *moving; /* on its way through the heap; NULL: none */
    size_t hole;                  /* its present place */
    bool rises;
    size_t compared; /* steps for long keys and values in the present operation */
};

void version_sort_deinit(struct version_sort *s);
/* Returns the steps that it took for long keys and values. It may leave v `moving`. */
size_t version_sort_add(struct version_sort *s, const struct version *v);
/* Moves on for a slice. Call it while there is a `moving` version, before the next add. Returns as
 * above. */
size_t version_sort_move(struct version_sort *s);
/* Sorts on after the last add. Subtracts the steps it took from *steps; true while more are needed.
 */
bool version_sort_step(struct version_sort *s, size_t *steps);
/* Version i of the sorted order, i < n. */
const struct version *version_sort_at(const struct version_sort *s, size_t i);

#endif
