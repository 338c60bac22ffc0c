/* The data directory belongs to the user of the store, which faces the network. Root must not trust
 * it: a file there may be a FIFO, or a link to a secret of root. libcurl opens certificates by name
 * for each connection, so it gets checked copies in memory. */
#include "member_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "joining.h"

enum { PEM_BYTES_MAX = 1 << 20 };

static bool is_file_of_store(int fd, const char *data_dir)
{
    struct stat dir, file;

    if (fstat(fd, &file) < 0 || stat(data_dir, &dir) < 0) {
        return false;
    }
    return S_ISREG(file.st_mode) && (dir.st_uid == 0 || file.st_uid == dir.st_uid);
}

bool member_files_read(const char *data_dir, const char *name, struct strbuf *out)
{
    _cleanup_free_ char *path = xasprintf("%s/" CREDENTIALS_DIR "/%s", data_dir, name);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);

    return fd >= 0 && is_file_of_store(fd, data_dir) && file_read_fd(fd, PEM_BYTES_MAX, out) == 0;
}

static bool copy_pem(struct member_file *copy, const char *data_dir, const char *name)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_close_ int fd = -1;

    if (!member_files_read(data_dir, name, &text)) {
        return false;
    }
    /* OpenSSL would wait for the password of an encrypted key. */
    if (strstr(strbuf_cstr(&text), "ENCRYPTED") != NULL) {
        return false;
    }
    fd = file_in_memory(bytes_str(strbuf_cstr(&text)));
    if (fd < 0) {
        return false;
    }
    /* A new connection still needs the path. */
    if (copy->path[0] != '\0') {
        return dup3(fd, copy->fd, O_CLOEXEC) >= 0;
    }
    copy->fd = TAKE_FD(fd);
    (void)snprintf(copy->path, sizeof(copy->path), "/proc/self/fd/%d", copy->fd);
    return true;
}

bool member_files_copy(struct member_files *f, const char *data_dir, struct tls_files *ret)
{
    static const char *const names[] = {CREDENTIALS_CA, CREDENTIALS_CERT, CREDENTIALS_KEY};

    for (size_t i = 0; i < MEMBER_FILES; i++) {
        if (!copy_pem(&f->copies[i], data_dir, names[i])) {
            return false;
        }
    }
    *ret = tls_files_of(f->copies[0].path, f->copies[1].path, f->copies[2].path);
    return true;
}

void member_files_deinit(struct member_files *f)
{
    for (size_t i = 0; i < MEMBER_FILES; i++) {
        if (f->copies[i].path[0] != '\0') {
            (void)close(f->copies[i].fd);
        }
    }
    *f = (struct member_files){0};
}
