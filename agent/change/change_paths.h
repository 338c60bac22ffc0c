/* The comparison's part for the records of paths: finds the record of each wanted file, adds the
 * work for all other records (path_work.h), and loads saved files. All calls block, and write
 * nothing. */
#ifndef DECREE_AGENT_CHANGE_PATHS_H
#define DECREE_AGENT_CHANGE_PATHS_H

#include "change.h"

/* Fills c->record from the store. */
void change_paths_select(struct change *c);
/* Gives each file its record, and appends the lost files. */
void change_paths_match(struct change *c);

/* For a wanted file: gives it the attributes that a revert brings back. */
void change_paths_restore_attrs(const struct change *c, struct change_file *f);
/* After the look at a wanted file without a record: an earlier release may have known it. */
void change_paths_recall(struct change *c, struct change_file *f);
/* After the look at a given-up file: removes it, restores a saved file, or keeps it. */
void change_paths_give_up(const struct change *c, const struct place_dir *d, struct change_file *f);
/* Makes a saved edit the wanted file, if a reverted version has overwritten it, and if it was made
 * in a file with this digest. */
bool change_paths_load_edit(const struct change *c, struct change_file *f, uint64_t rendered);

#endif
