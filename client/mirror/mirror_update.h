/* Loads a new mirror from an older mirror and a single txn, in which only the changed keys travel.
 * Begin with {0}. */
#ifndef DECREE_AGENT_MIRROR_UPDATE_H
#define DECREE_AGENT_MIRROR_UPDATE_H

#include <jansson.h>

#include "mirror.h"
#include "tree.h"

struct mirror_update {
    struct tree keys; /* as the older mirror had them when the txn was made */
};

/* Returns the txn, the caller's; or NULL if the new mirror has too many regions. The new mirror has
 * been built. `known` must be from the store that gets the txn, and may change after this call. */
json_t *mirror_update_begin(
    struct mirror_update *u, const struct mirror *fresh, const struct mirror *known);
/* Loads all groups at the revision of the reply. Returns false, and loads nothing, if a key has
 * been deleted or too many keys have changed: the caller must then read all keys. */
bool mirror_update_end(struct mirror_update *u, struct mirror *fresh, const json_t *reply);
void mirror_update_deinit(struct mirror_update *u);

#endif
