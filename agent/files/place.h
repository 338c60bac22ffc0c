/* The place of a file on this host. Blocking calls, for a worker thread.
 *
 * The directory is opened step by step from the root. A symbolic link on the way counts only if
 * root alone, or the agent's own user, can have made it. From then on each call works within the
 * opened directory, and checks a file by the descriptor that it reads from. So a stranger who owns
 * one of the directories cannot lead the agent to other files.
 *
 * file_put.h writes the files. */
#ifndef DECREE_AGENT_PLACE_H
#define DECREE_AGENT_PLACE_H

#include <sys/stat.h>

#include "file.h"

enum {
    PLACE_FILE_MAX = 64 * 1024 * 1024,       /* the largest file that is read or rendered */
    /* Of a file that a user has made in a set with on_error = skip: its copy takes root's disk. */
    PLACE_USERS_FILE_MAX = 4 * 1024 * 1024,
    PLACE_DIGESTED_MAX = PLACE_FILE_MAX + 1, /* of a larger file, a digest covers so many bytes */
};

/* In the place of a mode: the file is a symbolic link, and its contents are the target. */
#define PLACE_LINK_MODE (S_IFLNK | 0777)

enum { ATTR_MODE = 1, ATTR_UID = 2, ATTR_GID = 4, ATTR_ALL = 7 };

static inline unsigned file_attrs_fields(const struct file_attrs *a)
{
    return (a->mode != (mode_t)-1 ? ATTR_MODE : 0U) | (a->uid != (uid_t)-1 ? ATTR_UID : 0U) |
        (a->gid != (gid_t)-1 ? ATTR_GID : 0U);
}

/* Takes these fields of `from`. */
static inline void file_attrs_take(
    struct file_attrs *to, const struct file_attrs *from, unsigned fields)
{
    to->mode = (fields & ATTR_MODE) != 0 ? from->mode & ACCESSPERMS : to->mode;
    to->uid = (fields & ATTR_UID) != 0 ? from->uid : to->uid;
    to->gid = (fields & ATTR_GID) != 0 ? from->gid : to->gid;
}

/* Owner and mode of new directories. */
struct dir_attrs {
    struct file_attrs attrs; /* -1 in a field: the agent's own, and 0755 */
    size_t from; /* they hold for each directory whose path has at least so many bytes */
};

struct place_dir {
    char *path;      /* owned; as configured, with a slash at its end */
    int fd;          /* owned; -1: the directory is missing, and place_look finds nothing */
    bool is_shared;  /* strangers can put files there */
    uid_t uid;       /* its owner */
};

/* The last part of dest. */
const char *place_name(const char *dest);
/* Whether two paths name the same directory in the same way. */
bool place_is_beside(const char *a, const char *b);

/* Opens the directory of dest. -errno with a text for the operator. */
int place_dir_open(const char *dest, struct place_dir *ret, struct err *reterr);
void place_dir_close(struct place_dir *d);
/* Whether d is the opened directory of dest. */
bool place_dir_has(const struct place_dir *d, const char *dest);
/* For a walk over many files with a single descriptor: makes d the directory of dest. d begins as
 * {.fd = -1}. */
int place_dir_visit(struct place_dir *d, const char *dest, struct err *reterr);
/* The same, but a missing directory is no error. */
int place_dir_visit_any(struct place_dir *d, const char *dest, struct err *reterr);
/* Whether the owner of a directory can cause this error, as with a link in the place of a file. */
bool place_is_users_fault(int rc);
/* Opens the nearest directory above dest that exists. */
int place_dir_open_nearest(const char *dest, struct place_dir *ret, struct err *reterr);
/* Makes the directories of the relative path of a file, and follows no links. want may be NULL.
 * Returns a descriptor of the last directory, or -errno. */
int place_make_parents(int directory, const char *path, const struct dir_attrs *want);
/* The number of missing directories above dest. */
unsigned place_count_missing(const char *dest);
/* Makes and opens the missing directory d->path. */
int place_dir_make(struct place_dir *d, const struct dir_attrs *want, struct err *reterr);
/* Fails with a text if the agent could not write the file. Writes nothing. */
int place_check_writable(
    const struct place_dir *d, const char *dest, const struct file_attrs *want, struct err *reterr);
/* Removes up to n directories above dest, as far as they are empty. */
void place_prune(const char *dest, unsigned n);
/* Opens a directory unless there is a symbolic link on the way. Returns -1 with errno. */
int place_open_plain(const char *path);

/* What is at a destination. */
struct place_look {
    bool exists;     /* a regular file or a symbolic link */
    bool is_file;    /* a regular file; its fields follow */
    bool is_trusted; /* its owner and mode may be kept: no stranger has made it */
    uint64_t ino;    /* inode number; 0: nothing exists */
    struct stat st;
    uint64_t digest; /* of its bytes (file_digest.h), also of a link or of no file */
    size_t lines;
};

size_t count_lines(struct bytes b);

/* Looks at the file. `owner` is no stranger: the file's configured owner, or -1. ret_bytes is
 * empty, and gets its bytes, or the target of a link. */
int place_look(const struct place_dir *d, const char *dest, uid_t owner, struct place_look *ret,
    struct strbuf *ret_bytes, struct err *reterr);
/* Renews all but the digest and the lines, from the opened file or link; -1: there is none. */
void place_look_again(const struct place_dir *d, int fd, uid_t owner, struct place_look *look);
/* Owner and mode that the file shall have: as configured, else (-1) as a trusted file has them,
 * else 0644 and the agent's own owner, which is -1. What a stranger's file denies stays denied: it
 * may be a secret. */
struct file_attrs place_wanted_attrs(const struct place_look *look, const struct file_attrs *want);
/* Whether an existing file has the configured owner and mode. */
bool place_attrs_match(const struct place_look *look, const struct file_attrs *want);

/* The hidden name, `.NAME.decree-stage`, is the name of a new file in the instant before it replaces
 * the live file, and during a check with {{.src}} on a host without trials. The caller's. */
char *place_hidden_name(const char *dest);
/* The same with its directory. */
char *place_stage_path(const char *dest);
/* Fails if a directory has the hidden name. */
int place_check_hidden(const struct place_dir *d, const char *dest, struct err *reterr);
/* Removes the hidden file, if there is one. */
void place_clear(const struct place_dir *d, const char *dest);
/* Keeps the live file as DEST.bak too. */
int place_back_up(
    const struct place_dir *d, const char *dest, const struct place_look *look, struct err *reterr);

#endif
