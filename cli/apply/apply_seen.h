/* Records what the directory of an apply has seen. For example, a job applies Ann's merged hotfix,
 * which is live already. Its note lets the next job change her lines, even from a shallow clone. */
#ifndef DECREE_CLI_APPLY_SEEN_H
#define DECREE_CLI_APPLY_SEEN_H

#include "apply_state.h"

/* Fills record.file_ids, after the comparison. */
void apply_seen_name_files(struct apply *a);
/* For an apply of the unchanged site: returns the operations of a txn that write its note, which
 * the caller owns. The array is empty if the store knows all that the note would say. */
json_t *apply_seen_note(const struct apply *a);

#endif
