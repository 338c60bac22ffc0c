/* The place of a version in the history of its site, in revisions of the store. A host needs it to
 * find the edits that a revert brings back. */
#ifndef DECREE_FLEET_VERSION_PLACE_H
#define DECREE_FLEET_VERSION_PLACE_H

#include <stdbool.h>
#include <stdint.h>

struct version_place {
    int64_t planned_at;    /* before its write, and not before the previous version's; 0: unknown */
    int64_t reverts_to;    /* the write of the target; 0: the version is no revert */
    int64_t reverts_until; /* the write of the only undone version; 0: all later ones are undone */
};

/* Whether this revert undoes the version with that `planned_at`. */
static inline bool version_place_undoes(struct version_place revert, int64_t planned_at)
{
    const int64_t end = revert.reverts_until != 0 ? revert.reverts_until : revert.planned_at;

    return planned_at >= revert.reverts_to && planned_at < end;
}

#endif
