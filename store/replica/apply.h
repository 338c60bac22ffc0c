/* Turns committed entries into state. */
#ifndef DECREE_STORE_REPLICA_APPLY_H
#define DECREE_STORE_REPLICA_APPLY_H

#include "replica_impl.h"

/* Applies a slice of the committed entries. Answers this member's calls for them at once. */
void apply_committed(struct store *s);

#endif
