/* The place of a file on this host. Blocking calls, for a worker thread.
 *
 * The directory is opened step by step from the root. A symbolic link on the way counts only if
 * root alone, or the agent's own user, can have made it. From then on each call works within the
 * opened directory, and checks a file by the descriptor that it reads from. So a stranger who owns
 * one of the directories cannot lead the agent to other files.
 *
 * The new file waits beside the old one, as `.NAME.decree-stage`. place_exchange makes them change
 * places, as often as needed: the previous file keeps its owner, mode, access list and attributes
 * by nature, and waits under the hidden name. */
#ifndef DECREE_AGENT_PLACE_H
#define DECREE_AGENT_PLACE_H

#include <sys/stat.h>

#include "file.h"

enum { PLACE_FILE_MAX = 64 * 1024 * 1024 }; /* the largest file that is read or rendered */

/* In the place of a mode: the file is a symbolic link, and its contents are the target. */
#define PLACE_LINK_MODE (S_IFLNK | 0777)

/* Owner and mode of new directories. */
struct dir_attrs {
    struct file_attrs attrs; /* -1 in a field: the agent's own, and 0755 */
    size_t from; /* they hold for each directory whose path has at least so many bytes */
};

struct place_dir {
    char *path;      /* owned; as configured, with a slash at its end */
    int fd;          /* owned; -1: the directory is missing, and place_look finds nothing */
    unsigned n_made; /* by place_dir_make: the directory, and so many less one above it */
    bool is_shared;  /* strangers can put files there */
    uid_t uid;       /* its owner */
};

/* Opens the directory of dest. -errno with a text for the operator. */
int place_dir_open(const char *dest, struct place_dir *ret, struct err *reterr);
void place_dir_close(struct place_dir *d);
/* Opens the nearest directory above dest that exists. */
int place_dir_open_nearest(const char *dest, struct place_dir *ret, struct err *reterr);
/* Makes the directories of the relative path of a file, with mode 0755, and follows no links.
 * Returns a descriptor of the last directory, or -errno. */
int place_make_parents(int directory, const char *path);
/* Makes and opens the missing directory d->path. */
int place_dir_make(struct place_dir *d, const struct dir_attrs *want, struct err *reterr);
/* Fails with a text if the agent could not stage the file. Writes nothing. */
int place_check_writable(
    const struct place_dir *d, const char *dest, const struct file_attrs *want, struct err *reterr);
/* Removes the directories that place_dir_make has made, as far as they are empty. Returns
 * whether it has removed any. */
bool place_dir_unmake(const struct place_dir *d);
/* Opens a directory unless there is a symbolic link on the way. Returns -1 with errno. */
int place_open_plain(const char *path);
/* Copies access list and extended attributes of an open file. Fails only for the access list. */
int place_copy_xattrs(int from, int to);

/* What is at a destination. */
struct place_look {
    bool exists;     /* a regular file or a symbolic link */
    bool is_file;    /* a regular file; its fields follow */
    bool is_trusted; /* its owner and mode may be kept: no stranger has made it */
    uint64_t ino;    /* inode number; 0: nothing exists */
    struct stat st;
    uint64_t digest; /* of its bytes (service_record.h), also of a link or of no file */
    size_t lines;
};

size_t count_lines(struct bytes b);

/* Looks at the file. `owner` is no stranger: the file's configured owner, or -1. ret_bytes is
 * empty, and gets its bytes, or the target of a link. */
int place_look(const struct place_dir *d, const char *dest, uid_t owner, struct place_look *ret,
    struct strbuf *ret_bytes, struct err *reterr);
/* Owner and mode that the file shall have: as configured, else (-1) as a trusted file has them,
 * else 0644 and the agent's own owner, which is -1. What a stranger's file denies stays denied: it
 * may be a secret. */
struct file_attrs place_wanted_attrs(const struct place_look *look, const struct file_attrs *want);
/* Whether an existing file has the configured owner and mode. */
bool place_attrs_match(const struct place_look *look, const struct file_attrs *want);

/* Writes the new file under its hidden name, synced. Owner, mode, access list and extended
 * attributes come from `want` and else from the trusted file that `look` found, before the first
 * byte. */
int place_stage(const struct place_dir *d, const char *dest, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look, struct stat *ret_staged,
    struct err *reterr);
/* Returns the path of the hidden name. The caller's. */
char *place_stage_path(const char *dest);
/* The inode number of the file with the hidden name, or of the live file; 0: there is none. */
uint64_t place_inode(const struct place_dir *d, const char *dest, bool is_hidden);
/* -ESTALE with a text if somebody has changed the hidden file since place_stage. */
int place_check_stage(
    const struct place_dir *d, const char *dest, const struct stat *staged, struct err *reterr);

/* Fails if a directory has the hidden name. */
int place_check_hidden(const struct place_dir *d, const char *dest, struct err *reterr);

/* The live file and the hidden file change places, in one step; the live file may be missing.
 * Without leaves_file, the live file just takes the hidden name.
 * A mount point cannot be renamed, so its bytes
 * are written in place. The file that goes live gets a new mtime. The caller syncs the directory.
 */
int place_exchange(
    const struct place_dir *d, const char *dest, bool leaves_file, struct err *reterr);
/* Keeps the live file as DEST.bak too. */
int place_back_up(
    const struct place_dir *d, const char *dest, const struct place_look *look, struct err *reterr);
/* Reads the hidden file, if it is a regular file, or the target of a link. */
int place_read_hidden(const struct place_dir *d, const char *dest, struct strbuf *ret);
/* Removes the hidden file, if there is one. */
void place_clear(const struct place_dir *d, const char *dest);
/* Corrects owner and mode of a file by a new file with the same bytes. The present file may be a
 * link to a file of root by now, so its own owner and mode are never changed. */
int place_rewrite(const struct place_dir *d, const char *dest, struct bytes contents,
    const struct file_attrs *want, const struct place_look *look, struct err *reterr);

#endif
