/* Files are streamed, since an original may be far larger than any file that Decree writes. The
 * owner of a directory may exchange a file at any moment, so bytes and metadata come from a single
 * descriptor. */
#include "file_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "crc32c.h"
#include "file_digest.h"

enum { CHUNK_BYTES = 64 * 1024 };

int live_file_open(int dir_fd, const char *name, struct live_file *ret)
{
    int rc;

    /* O_NONBLOCK: a FIFO must not hold the open up. */
    *ret = (struct live_file){
        .fd = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)};
    if (ret->fd < 0 && errno == ELOOP) {
        ret->fd = openat(dir_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    }
    if (ret->fd < 0) {
        return errno == ENOENT ? 0 : -errno;
    }
    rc = file_meta_read(ret->fd, &ret->meta);
    if (rc < 0) {
        return rc;
    }
    return S_ISREG(ret->meta.attrs.mode) || S_ISLNK(ret->meta.attrs.mode) ? 0 : -EINVAL;
}

void live_file_close(struct live_file *f)
{
    cleanup_close_(&f->fd);
    file_meta_deinit(&f->meta);
}

/* Returns the number of bytes, which is less than CHUNK_BYTES only at the end; or -errno. */
static ssize_t read_chunk(int fd, off_t offset, uint8_t *chunk)
{
    size_t len = 0;

    while (len < CHUNK_BYTES) {
        const ssize_t n =
            TEMP_FAILURE_RETRY(pread(fd, chunk + len, CHUNK_BYTES - len, offset + (off_t)len));

        if (n < 0) {
            return -errno;
        }
        if (n == 0) {
            break;
        }
        len += (size_t)n;
    }
    return (ssize_t)len;
}

static ssize_t read_live_chunk(const struct live_file *f, off_t offset, uint8_t *chunk)
{
    ssize_t len;

    if (!S_ISLNK(f->meta.attrs.mode)) {
        return read_chunk(f->fd, offset, chunk);
    }
    len = readlinkat(f->fd, "", (char *)chunk, PATH_MAX);
    return len < 0 ? -errno : len;
}

static int copy_chunks(const struct live_file *from, int to, uint64_t *ret_digest)
{
    _cleanup_free_ uint8_t *chunk = xmalloc(CHUNK_BYTES);
    ssize_t len = CHUNK_BYTES;
    size_t n_digested = 0;
    uint32_t crc = 0;

    for (off_t offset = 0; len == CHUNK_BYTES; offset += len) {
        size_t part;
        int rc;

        len = read_live_chunk(from, offset, chunk);
        if (len < 0) {
            return (int)len;
        }
        rc = to >= 0 ? file_write_all(to, bytes_make(chunk, (size_t)len)) : 0;
        if (rc < 0) {
            return rc;
        }
        part = MIN((size_t)len, PLACE_DIGESTED_MAX - n_digested);
        crc = crc32c(crc, chunk, part);
        n_digested += part;
    }
    if (ret_digest != NULL) {
        *ret_digest =
            digest_make(n_digested, crc) | (S_ISLNK(from->meta.attrs.mode) ? DIGEST_LINK : 0);
    }
    return 0;
}

int file_copy_bytes(int from, int to, uint64_t *ret_digest)
{
    return copy_chunks(&(struct live_file){.fd = from}, to, ret_digest);
}

uint64_t file_copy_digest(const struct live_file *f)
{
    uint64_t digest;

    return copy_chunks(f, -1, &digest) == 0 ? digest : DIGEST_OF_NO_FILE;
}

/* The disk may be the store's too, which must not fill up even for a moment. */
static bool has_room(const struct live_file *f, int dir_fd)
{
    struct statvfs disk;
    struct stat st;

    if (fstat(f->fd, &st) < 0 || st.st_size <= CHUNK_BYTES || fstatvfs(dir_fd, &disk) < 0) {
        return true;
    }
    return disk.f_blocks == 0 || (uint64_t)st.st_size <= (uint64_t)disk.f_bfree * disk.f_frsize;
}

/* Returns the descriptor, or -1 with errno. */
static int create(const struct live_file *f, int dir_fd, const char *name)
{
    if (!has_room(f, dir_fd)) {
        errno = ENOSPC;
        return -1;
    }
    (void)unlinkat(dir_fd, name, 0); /* an earlier copy may have a second link */
    return openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

int file_copy_make(const struct live_file *f, int dir_fd, const char *name, uint64_t *ret_digest)
{
    _cleanup_close_ int fd = create(f, dir_fd, name);

    return fd >= 0 ? copy_chunks(f, fd, ret_digest) : -errno;
}

int file_copy_keep(const struct live_file *f, int dir_fd, const char *name)
{
    _cleanup_free_ char *draft = xasprintf(".%s.new", name);
    _cleanup_close_ int fd = create(f, dir_fd, draft);
    int rc = fd >= 0 ? copy_chunks(f, fd, NULL) : -errno;

    if (rc == 0 && (fdatasync(fd) < 0 || renameat(dir_fd, draft, dir_fd, name) < 0)) {
        rc = -errno;
    }
    if (rc < 0) {
        (void)unlinkat(dir_fd, draft, 0);
        return rc;
    }
    return dir_sync_fd(dir_fd);
}

bool file_copy_matches(const struct live_file *f, int dir_fd, const char *name)
{
    _cleanup_close_ int copy = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    _cleanup_free_ uint8_t *a = xmalloc(CHUNK_BYTES), *b = xmalloc(CHUNK_BYTES);
    ssize_t len = CHUNK_BYTES;

    for (off_t offset = 0; len == CHUNK_BYTES; offset += len) {
        len = read_live_chunk(f, offset, a);
        if (len < 0 || read_chunk(copy, offset, b) != len || memcmp(a, b, (size_t)len) != 0) {
            return false;
        }
    }
    return true;
}

int file_copy_check(int dir_fd, const char *name, uint64_t digest)
{
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    uint64_t found = 0;
    const int rc = fd >= 0 ? file_copy_bytes(fd, -1, &found) : -errno;

    if (rc < 0 && rc != -ENOENT) {
        return rc;
    }
    return rc == 0 && found == (digest & ~DIGEST_LINK) ? 0 : -EBADMSG;
}

int file_copy_link(int from_dir, const char *from, int to_dir, const char *to)
{
    _cleanup_(live_file_close) struct live_file copy = {.fd = -1};
    int rc;

    if (faccessat(from_dir, from, F_OK, 0) < 0) {
        return -errno;
    }
    (void)unlinkat(to_dir, to, 0);
    if (linkat(from_dir, from, to_dir, to, 0) == 0) {
        return 0;
    }
    rc = live_file_open(from_dir, from, &copy);
    if (rc != 0) {
        return rc;
    }
    return file_copy_keep(&copy, to_dir, to);
}

static bool has_same_bytes(int dir_fd, const char *name, const char *other)
{
    _cleanup_(live_file_close) struct live_file copy = {.fd = -1};

    return live_file_open(dir_fd, name, &copy) == 0 && file_copy_matches(&copy, dir_fd, other);
}

int file_copy_age(int dir_fd, const char *name)
{
    _cleanup_free_ char *first = xasprintf("%s.1", name);

    if (faccessat(dir_fd, name, F_OK, 0) < 0 || has_same_bytes(dir_fd, name, first)) {
        return 0;
    }
    for (int age = FILE_COPY_GENERATIONS - 1; age > 1; age--) {
        _cleanup_free_ char *from = xasprintf("%s.%d", name, age - 1);
        _cleanup_free_ char *to = xasprintf("%s.%d", name, age);

        if (renameat(dir_fd, from, dir_fd, to) < 0 && errno != ENOENT) {
            return -errno;
        }
    }
    return file_copy_link(dir_fd, name, dir_fd, first);
}

/* The length leaves room for a suffix. */
char *file_copy_name(const char *dest, const char *suffix)
{
    return xasprintf("%08x-%.200s%s", crc32c(0, dest, strlen(dest)), place_name(dest), suffix);
}
