/* An exported directory has no history, yet it has seen its version. So `decree site export` leaves
 * a note in it, such as "7 3f9c0a5e1b7d2c44". The digest keeps the number from counting in another
 * cluster. */
#ifndef DECREE_CLI_EXPORT_NOTE_H
#define DECREE_CLI_EXPORT_NOTE_H

#include "tree.h"
#include "version_record.h"

#define EXPORT_NOTE_FILE ".decree-base"

/* Adds the note to the sorted files of an export. */
void export_note_add(const struct version_record *v, struct tree *files);
/* Returns the number in the directory's note, or 0 if there is no valid note. The digest lies in
 * the arena. */
int64_t export_note_read(struct arena *a, const char *directory, const char **ret_digest);

#endif
