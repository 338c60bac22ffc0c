/* Reads complete files, and replaces files atomically: after a crash at any moment, the file has
 * its old bytes or its new bytes, never a mixture. */
#ifndef DECREE_BASE_FILE_H
#define DECREE_BASE_FILE_H

#include <sys/stat.h>
#include <sys/types.h>

#include "buf.h"
#include "err.h"

/* Appends the contents of path, or the rest of fd, to ret. Returns -EFBIG beyond size_max bytes. */
int file_read_fd(int fd, size_t size_max, struct strbuf *ret);
int file_read(const char *path, size_t size_max, struct strbuf *ret, struct err *reterr);
int file_read_at(
    int dir_fd, const char *name, size_t size_max, struct strbuf *ret, struct err *reterr);

/* Writes all of b, also after short writes. Returns 0 or -errno. */
int file_write_all(int fd, struct bytes b);
/* Overwrites or creates a private file, neither atomically nor synced. Returns 0 or -errno. */
int file_write_at(int dir_fd, const char *name, struct bytes b);

/* Returns the descriptor of a file in memory, without a name, from which b can be read; or -errno.
 * The caller's; exec closes it. */
int file_in_memory(struct bytes b);

/* Owner and mode of a new file. (uid_t)-1 and (gid_t)-1 keep the owner of the process. */
struct file_attrs {
    mode_t mode;
    uid_t uid;
    gid_t gid;
};
extern const struct file_attrs file_attrs_private; /* 0600, and the owner of the process */

/* Replaces dir_fd/name: creates the stage file ".NAME.decree-stage" (O_EXCL, never through a
 * symlink), sets owner and mode before the first byte, writes and syncs it, renames it, and syncs
 * the directory. After a failure the old file is unchanged, and the stage file is gone. */
int file_replace_at(int dir_fd, const char *name, struct bytes contents,
    const struct file_attrs *attrs, struct err *reterr);

/* For small private files, such as certificates. file_load returns the text of dir/name, the
 * caller's, or NULL if it cannot be read. file_save replaces the file unless it has these bytes. */
char *file_load(const char *dir, const char *name);
int file_save(const char *dir, const char *name, struct bytes contents, struct err *reterr);
bool file_exists(const char *dir, const char *name);

/* Syncs a directory: created, renamed and removed names in it survive a power cut after this. */
int dir_sync_fd(int dir_fd);
/* Syncs the directory that contains path. */
int dir_sync_parent(const char *path);
/* Creates path, with mode 0700, and its missing parents, with the usual 0755: the process may give
 * path to another user. Existing directories keep their mode. */
int dir_make(const char *path, struct err *reterr);
/* Removes dir_fd/name with all below it, and follows no link. Returns 0 or -errno. */
int dir_remove_at(int dir_fd, const char *name);

/* Where another program of Decree is, for execvp: in the directory of the running program, or else
 * its bare name, which execvp looks up in PATH. The caller's. */
char *program_path(const char *name);

/* Does systemd run here, and is this the program of a package or of the tarball's installer, with
 * their units? `path` is below the prefix, as in "bin/decree". */
bool program_is_installed(const char *path);

#endif
