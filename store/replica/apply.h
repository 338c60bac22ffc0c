/* Turns committed entries into state. */
#ifndef DECREE_STORE_REPLICA_APPLY_H
#define DECREE_STORE_REPLICA_APPLY_H

#include "replica_impl.h"

/* Applies a slice of the committed entries. Answers this member's calls for them at once. */
void apply_committed(struct store *s);
/* Tells the operator what to do about an entry that this version cannot read. read_err is the
 * result of the decoder. Returns DECREE_ECORRUPT. */
int apply_refuse(
    const struct store *s, const struct raft_entry *re, int read_err, struct err *reterr);

#endif
