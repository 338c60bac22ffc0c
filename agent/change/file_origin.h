/* Keeps the files that the agent has not written, and remembers what was at a dest before a service
 * of the site came, so that a revert can bring it back (given_up.h). All calls block. */
#ifndef DECREE_AGENT_FILE_ORIGIN_H
#define DECREE_AGENT_FILE_ORIGIN_H

#include "change.h"

/* ---- while a change compares ---- */

/* Before the look at a wanted file: gives it the attributes that a revert brings back. */
void file_origin_restore_attrs(const struct change *c, struct change_file *f);
/* After the look at a missing file without a record: gives it the attributes that it had when the
 * site removed it. */
void file_origin_recall_attrs(const struct change *c, struct change_file *f);
/* Makes a saved edit the wanted file, if a reverted version has overwritten it, and if it was made
 * in a file with this digest. */
bool file_origin_load_edit(const struct change *c, struct change_file *f, uint64_t rendered);
/* After the look at a given-up file: removes it, restores the original, or keeps it. */
void file_origin_give_up(const struct change *c, const struct place_dir *d, struct change_file *f);
/* Whether the record knows which attributes the service sets. */
bool file_origin_is_noted(const struct change *c, const struct change_file *f);
/* Whether the present file is an original, which the site takes over with this change. */
bool file_origin_adopts(const struct change *c, const struct change_file *f);
/* Whether the record must keep a file that its set has lost, since there is an original. */
bool file_origin_outlives(const struct change *c, const struct change_file *f);

/* ---- in the swap ---- */

/* The present file has been copied to the undo log. Adds its metadata, if a revert may need it.
 * Returns 0 or -errno. */
int file_origin_save(
    const struct change *c, struct change_file *f, const struct file_meta *present);

/* ---- when the change stays ---- */

/* The past of the file, for the next record. */
struct file_past file_origin_past(const struct change *c, const struct change_file *f);
/* Before the record is written: links the copies that must outlive the undo log into
 * STATEDIR/replaced, and sets kept_as. */
int file_origin_keep_all(struct change *c, struct err *reterr);
/* After the record is written. `left` is the file's new entry, or NULL. */
void file_origin_note(
    const struct change *c, const struct change_file *f, const struct record_file *left);

#endif
