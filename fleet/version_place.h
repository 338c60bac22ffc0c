/* A rollback brings back the edits by hand that the undone versions have overwritten. So a host
 * must know which versions these are, and it compares revisions of the store. For example, a
 * rollback to the version written at 40, planned at 90, undoes a version planned at 60. */
#ifndef DECREE_FLEET_VERSION_PLACE_H
#define DECREE_FLEET_VERSION_PLACE_H

#include <stdint.h>

struct version_place {
    /* The revision at which the version was planned; 0 if unknown. It lies before the write of the
     * version, and not before the write of the previous version. */
    int64_t planned_at;
    /* The revision at which the target was written; 0 unless this is a rollback. */
    int64_t reverts_to;
    /* The revision of the only undone version; 0 if all later versions are undone. */
    int64_t reverts_until;
};

/* Returns whether the rollback `revert` undoes the version that was planned at `planned_at`. */
static inline bool version_place_undoes(struct version_place revert, int64_t planned_at)
{
    const int64_t end = revert.reverts_until != 0 ? revert.reverts_until : revert.planned_at;

    return planned_at >= revert.reverts_to && planned_at < end;
}

/* Returns whether the target of the rollback `revert` lacked the value of a key, which has this
 * mod_revision. The values that the rollback restores have the revision of its own write, which is
 * stored_at, or 0 while the rollback is only proposed. */
static inline bool version_place_lacked(
    struct version_place revert, int64_t stored_at, int64_t mod_revision)
{
    if (mod_revision <= revert.reverts_to) {
        return false;
    }
    return mod_revision <= revert.planned_at || (stored_at != 0 && mod_revision != stored_at);
}

#endif
