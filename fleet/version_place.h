/* The place of a version in the history of its site, in revisions of the store. A host needs it to
 * find the edits that a revert brings back. */
#ifndef DECREE_FLEET_VERSION_PLACE_H
#define DECREE_FLEET_VERSION_PLACE_H

#include <stdbool.h>
#include <stdint.h>

struct version_place {
    int64_t planned_at;    /* before its write, and not before the previous version's; 0: unknown */
    int64_t reverts_to;    /* the write of the target; 0: the version is no revert */
    bool overwrites_edits; /* its command is older than 0.4.0, and fails if a host stays edited */
};

#endif
