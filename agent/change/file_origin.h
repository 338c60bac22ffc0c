/* Remembers what was at a dest before a service of the site came, so that a revert can bring it
 * back (given_up.h). Parts of change.c; all calls block. */
#ifndef DECREE_AGENT_FILE_ORIGIN_H
#define DECREE_AGENT_FILE_ORIGIN_H

#include "change.h"

/* The name of a copy in STATEDIR/replaced, the caller's. */
char *file_copy_name(const char *dest);

/* Before the look at a wanted file: gives it the owner and mode that a revert brings back. */
void file_origin_restore_attrs(const struct change *c, struct change_file *f);
/* After the look at a given-up file: removes it, restores the earlier file, or keeps it. */
void file_origin_give_up(const struct change *c, struct change_file *f, struct bytes present);
/* The change stays. Returns the past of the file for the record. Keeps the first file at this dest,
 * or forgets it if the dest is given up. */
struct file_past file_origin_note(const struct change *c, const struct change_file *f);
/* Whether the record knows which attributes the service sets. */
bool file_origin_is_noted(const struct change *c, const struct change_file *f);

#endif
