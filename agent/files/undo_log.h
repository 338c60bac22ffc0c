/* The undo log of a service: all that a rollback needs, saved before the first live file changes.
 * It is the directory STATEDIR/undo/SERVICE, and exists only during a change:
 *
 *     0, 1, 2 ...   copies of the previous files (file_copy.h), numbered like the entries
 *     list          the entries, written last. Without it, no live file has changed yet
 *
 * All calls block. */
#ifndef DECREE_AGENT_UNDO_LOG_H
#define DECREE_AGENT_UNDO_LOG_H

#include "file_copy.h"
#include "file_digest.h"

/* Beside the list: the next records of a checkpoint, which take their room before any file changes.
 */
#define UNDO_RECORD "record"

enum undo_kind {
    UNDO_NOTHING, /* the live file stays; at most a hidden file appears beside it */
    UNDO_REMOVE,  /* there was no file */
    UNDO_RESTORE,
};

struct undo_entry {
    char *dest; /* owned, as are `copy` and `meta` */
    char *copy; /* the name of the copy in the log's directory */
    enum undo_kind kind;
    struct file_meta meta;
    uint64_t old_digest, new_digest;
    unsigned n_made;    /* the change makes so many directories above dest */
    unsigned n_emptied; /* so many go when the change stays, if they are empty */
    bool may_skip;      /* a user owns the directory, and must not block the rollback */
};

struct undo_log {
    int parent_fd;              /* STATEDIR/undo; borrowed */
    const char *service;        /* borrowed; NULL: the log is not open */
    int fd;                     /* owned */
    uint64_t base;              /* the serial of the service's record before the change */
    struct undo_entry *entries; /* owned */
    size_t n;
    bool is_synced;
};

/* Makes the directory of an empty log. Returns 0 or -errno. */
int undo_log_begin(struct undo_log *ret, int parent_fd, const char *service, uint64_t base);
/* Adds an entry with UNDO_NOTHING. The pointer is valid until the next call. */
struct undo_entry *undo_log_add(struct undo_log *log, const char *dest);
/* Writes the list. From now on the log survives a crash of the agent. Returns 0 or -errno. */
int undo_log_write(struct undo_log *log);
/* Replaces the list of a log whose files have changed already. Atomic and synced. */
int undo_log_rewrite(struct undo_log *log);
/* After undo_log_write: the log, with all files in its directory, survives a power cut too. */
int undo_log_sync(struct undo_log *log);

/* Opens the log of a change that has not ended. A corrupt list counts as empty. Returns -ENOENT
 * if there is no log, or another -errno. */
int undo_log_load(struct undo_log *ret, int parent_fd, const char *service);
bool undo_log_exists(int parent_fd, const char *service);
/* Reads a list into an empty log. Returns false if the list is corrupt. */
bool undo_log_decode(struct undo_log *log, struct bytes list);

/* The change stays: removes the directories that it has emptied, and the log. */
void undo_log_finish(struct undo_log *log);
/* Removes the log from the disk, and closes it. */
void undo_log_remove(struct undo_log *log);
/* The log stays on the disk. */
void undo_log_close(struct undo_log *log);

#endif
