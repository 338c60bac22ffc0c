/* Private copies of live files, in the state directory. A copy has the bytes of a file of any size,
 * or the target of a link. All calls block. */
#ifndef DECREE_AGENT_FILE_COPY_H
#define DECREE_AGENT_FILE_COPY_H

#include "file_meta.h"
#include "place.h"

/* A live file that is opened for reading. */
struct live_file {
    int fd; /* owned; of a link, with O_PATH; -1: there is no file */
    struct file_meta meta;
};

/* Opens the file `name` without following a link. A missing file is no error. Returns -EINVAL for
 * anything but a regular file or a link, or another -errno. */
int live_file_open(int dir_fd, const char *name, struct live_file *ret);
void live_file_close(struct live_file *f);

/* Creates or overwrites the copy, and does not sync it. *ret_digest is the digest that place_look
 * finds for the file. Returns 0 or -errno. */
int file_copy_make(const struct live_file *f, int dir_fd, const char *name, uint64_t *ret_digest);
/* The same digest, without a copy; DIGEST_OF_NO_FILE if the file cannot be read. */
uint64_t file_copy_digest(const struct live_file *f);
/* Whether the copy has the bytes of the file. False if either cannot be read. */
bool file_copy_matches(const struct live_file *f, int dir_fd, const char *name);
/* Returns 0 if the copy still has this digest, -EBADMSG if it is missing or differs, or -errno. */
int file_copy_check(int dir_fd, const char *name, uint64_t digest);
/* The same as file_copy_make, but atomic and synced. Both fail with -ENOSPC before they would fill
 * the disk. */
int file_copy_keep(const struct live_file *f, int dir_fd, const char *name);

/* Gives the copy a name in another directory, and replaces a file with this name. It needs no room
 * where the file system has hard links. Returns 0 or -errno. */
int file_copy_link(int from_dir, const char *from, int to_dir, const char *to);

constexpr int FILE_COPY_GENERATIONS = 5;

/* Call it before a further copy replaces `name`. The present copy also becomes NAME.1, NAME.1
 * becomes NAME.2, and so on, and the oldest goes. A repeated call does nothing. Returns 0 or
 * -errno.
 */
int file_copy_age(int dir_fd, const char *name);

/* Copies all bytes of `from`. With -1 for `to`, it only reads. ret_digest may be NULL. */
int file_copy_bytes(int from, int to, uint64_t *ret_digest);

/* The name for copies of dest in STATEDIR/replaced, with the suffix. The caller's. */
char *file_copy_name(const char *dest, const char *suffix);

#endif
