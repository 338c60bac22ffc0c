/* Writes and removes the live files. A new file has no name until it is complete and synced, so no
 * program can read a working copy. All calls block. */
#ifndef DECREE_AGENT_FILE_PUT_H
#define DECREE_AGENT_FILE_PUT_H

#include "file_meta.h"
#include "place.h"

/* The wanted file at a destination. All pointers are borrowed. */
struct file_wish {
    const char *dest;
    const struct file_meta *meta; /* NULL: no file */
    struct bytes contents;        /* of the file, or the target of the link */
    /* Unless `copy` is NULL, the contents come from this file in the directory copy_dir. */
    const char *copy;
    int copy_dir;
    /* Unless NULL: the live file stays if the new file would get this owner and mode too. Some file
     * systems, such as vfat and CIFS, give one owner and mode to all files. */
    const struct stat *unless_like;
    bool is_exact; /* the log names the file if it does not get all of `meta` */
};

/* When a file may be written in place, which is not atomic. */
enum file_overwrite {
    OVERWRITE_NEVER,  /* a mount point gives -EBUSY */
    OVERWRITE_MOUNTS, /* a mount point cannot be renamed: containers have /etc/hosts this way */
    OVERWRITE_IF_FULL /* also if the disk has no room for a second file */
};

/* Fulfils the wishes in their order, and syncs their directories, which must exist. Each file gets
 * a new mtime. After an error, some of the wishes may be fulfilled. */
int file_put(const struct file_wish *wishes, size_t n, enum file_overwrite how, struct err *reterr);
/* Writes the file under its hidden name (place_stage_path), and does not sync it. */
int file_put_hidden(const struct file_wish *wish, struct err *reterr);

/* Tell whether any thread has been in file_put since the mark. These two calls do not block. */
unsigned file_put_mark(void);
bool file_put_has_run_since(unsigned mark);

#endif
