/* Finds the files in the directories of a service's new trees that no service manages. Each later
 * plan would list the same files of the package again. */
#ifndef DECREE_AGENT_EXTRA_FILES_H
#define DECREE_AGENT_EXTRA_FILES_H

#include "change.h"

/* The dests of the host's other services. Begin with {0}. */
struct other_dests {
    struct tree files, sets;
};

/* Adds the dests of `other`, as far as they concern the trees of s. */
void other_dests_add(struct other_dests *o, const struct service *s, const struct service *other);
void other_dests_deinit(struct other_dests *o);

/* current: the host's definition of s, or NULL. */
bool service_has_new_tree(const struct service *s, const struct service *current);
/* Fills ret with the sorted paths. c has been compared; its files are added to `others`. Blocks. */
void extra_files_find(const struct change *c, const struct service *current,
    struct other_dests *others, struct tree *ret);

#endif
