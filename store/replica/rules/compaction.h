/* Frees the memory of compacted revisions, in slices. */
#ifndef DECREE_STORE_REPLICA_COMPACTION_H
#define DECREE_STORE_REPLICA_COMPACTION_H

#include "replica_impl.h"

/* Looks for memory to free. To be called after each close of a reader, since readers hold memory
 * back. */
void compaction_go_on(struct store *s);
/* Answers c, an applied physical compaction, as soon as the memory is free. */
void compaction_wait(struct store *s, struct store_call *c);
/* Is there memory to free now? */
bool compaction_is_due(const struct store *s);

#endif
