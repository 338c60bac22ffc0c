/* A private file that gets its name only when it is complete. A killed command leaves nothing. */
#ifndef DECREE_CLI_NEW_FILE_H
#define DECREE_CLI_NEW_FILE_H

#include "err.h"

/* Begin with {.fd = -1}. */
struct new_file {
    int fd;           /* owned */
    const char *path; /* the final name */
    const char *part; /* the present name, or NULL */
};

/* If the file system has no files without a name, as NFS, the file is `part` until it is published.
 * Both paths must outlive the file. */
int new_file_open(struct new_file *f, const char *path, const char *part, struct err *reterr);
/* Gives the file its name, durably. Never overwrites a file. */
int new_file_publish(struct new_file *f, struct err *reterr);
/* Removes an unpublished file. */
void new_file_deinit(struct new_file *f);
#define _cleanup_new_file_ _cleanup_(new_file_deinit)

/* Makes an empty private file in dir that never gets a name. Returns its descriptor, the caller's;
 * or -errno. */
int new_file_scratch(const char *dir);

/* The path by which a process, or a child that inherits the descriptor, opens the file again. */
struct fd_path {
    char text[32];
};
struct fd_path fd_path(int fd);

#endif
