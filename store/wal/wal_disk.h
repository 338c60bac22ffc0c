/* The file operations that the log needs, and nothing more. There are two disks: the real disk
 * (wal_disk_posix.c) and a disk in memory that can lose power at any operation (wal_disk_mem.h).
 *
 * A disk is a data directory with two subdirectories. The log relies on this, and the disk in
 * memory breaks everything else:
 * - Bytes are durable only after `sync` of their file returned 0.
 * - A created, renamed or removed name is durable only after `sync_dir` of its directory.
 * - Until then a power cut may keep any subset of the written 512-byte sectors and of the names.
 * - A sector is written completely or not at all. Writing the same bytes again endangers nothing.
 *
 * Calls return 0 or -errno unless they say otherwise. One thread uses a file at a time. */
#ifndef DECREE_STORE_WAL_WAL_DISK_H
#define DECREE_STORE_WAL_WAL_DISK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "bytes.h"
#include "err.h"

enum wal_dir { WAL_DIR_LOG, WAL_DIR_SNAP, WAL_DIR_END_ };

struct wal_disk {
    const struct wal_disk_ops *ops;
};

/* An open file; each disk embeds it in its own struct. */
struct wal_file {
    struct wal_disk *disk;
};

typedef void (*wal_disk_each)(void *data, const char *name, uint64_t bytes);

struct wal_disk_ops {
    /* Creates dir and its subdirectories if they are missing, keeps other users out, and locks them
     * against other processes. -EBUSY, -EACCES, -errno. */
    int (*attach)(struct wal_disk *d, const char *dir, struct err *reterr);
    void (*detach)(struct wal_disk *d);

    int (*list)(struct wal_disk *d, enum wal_dir dir, wal_disk_each each, void *data);
    /* create: the file must not exist (-EEXIST); otherwise it must exist (-ENOENT). */
    int (*open)(
        struct wal_disk *d, enum wal_dir dir, const char *name, bool create, struct wal_file **ret);
    int (*rename)(struct wal_disk *d, enum wal_dir dir, const char *from, const char *to);
    int (*unlink)(struct wal_disk *d, enum wal_dir dir, const char *name);
    int (*sync_dir)(struct wal_disk *d, enum wal_dir dir);

    void (*close)(struct wal_file *f);
    int (*size)(struct wal_file *f, uint64_t *ret);
    /* Reads n bytes; *ret_n is smaller only at the end of the file. */
    int (*pread)(struct wal_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n);
    /* Writes all of b. After a failure an unknown part of it is written. */
    int (*pwrite)(struct wal_file *f, uint64_t offset, struct bytes b);
    int (*sync)(struct wal_file *f);
    /* Grows the file to `size` and reserves its blocks. Later writes in it cannot find the disk
     * full. */
    int (*allocate)(struct wal_file *f, uint64_t size);
    /* Makes the next read come from the disk instead of the page cache, if possible. */
    void (*drop_cache)(struct wal_file *f);

    uint64_t (*random)(struct wal_disk *d);
    uint64_t (*now_ns)(struct wal_disk *d);
};

/* Looks at a data directory, which may be missing, and changes nothing. Returns 0,
 * WAL_DISK_HAS_LOG, or a code with a text if it holds foreign files. */
enum { WAL_DISK_HAS_LOG = 1 };
int wal_disk_check(const char *dir, struct err *reterr);
/* Makes the data directory if it is missing. If only root can write to it, gives it and the files
 * of the store to this user. Refuses a directory with files of others. Only for root. */
int wal_disk_give(const char *dir, uid_t uid, gid_t gid, struct err *reterr);
/* The real disk. wal_disk_posix_free accepts NULL and returns NULL. */
struct wal_disk *wal_disk_posix_new(void);
struct wal_disk *wal_disk_posix_free(struct wal_disk *d);

/* Reads files anywhere, by their paths; `dir` is ignored. Has only open, close, size, pread and
 * drop_cache. Static. */
struct wal_disk *wal_disk_plain(void);

static inline int wal_file_pwrite(struct wal_file *f, uint64_t offset, struct bytes b)
{
    decree_assert(b.data != NULL || b.len == 0);
    return f->disk->ops->pwrite(f, offset, b);
}

static inline int wal_file_pread(
    struct wal_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n)
{
    decree_assert(p != NULL || n == 0);
    return f->disk->ops->pread(f, offset, p, n, ret_n);
}

static inline int wal_file_sync(struct wal_file *f)
{
    decree_assert(f->disk->ops->sync != NULL); /* wal_disk_plain only reads */
    return f->disk->ops->sync(f);
}

/* Accepts NULL, returns NULL. */
static inline struct wal_file *wal_file_close(struct wal_file *f)
{
    decree_assert(f == NULL || f->disk != NULL);
    if (f != NULL) {
        f->disk->ops->close(f);
    }
    return NULL;
}

static inline void wal_file_closep(struct wal_file **f)
{
    (void)wal_file_close(*f);
}
#define _cleanup_wal_file_ _cleanup_(wal_file_closep)

#endif
