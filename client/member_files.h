/* The CA, the certificate and the key of the member on this host, for a client. */
#ifndef DECREE_CLIENT_MEMBER_FILES_H
#define DECREE_CLIENT_MEMBER_FILES_H

#include "address.h"
#include "buf.h"

enum { MEMBER_FILES = 3 };

/* Begin with {0}. */
struct member_files {
    struct member_file {
        int fd;        /* owned, if there is a path */
        char path[32]; /* of the copy; "" before the first copy */
    } copies[MEMBER_FILES];
};

/* Appends DATA-DIR/credentials/NAME, if it is a regular file of the store's user. */
bool member_files_read(const char *data_dir, const char *name, struct strbuf *out);
/* Copies the current files into memory. The paths in *ret belong to f, and stay the same in later
 * calls. Returns false, and leaves *ret alone, if a file is missing or unsafe. */
bool member_files_copy(struct member_files *f, const char *data_dir, struct tls_files *ret);
void member_files_deinit(struct member_files *f);

#endif
