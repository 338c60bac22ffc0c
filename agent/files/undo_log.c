/* The list has a magic with the format's version, a CRC-32C of the body, and the body (codec.h).
 * A crash while the list is written leaves a corrupt list. This is harmless, because no live file
 * changes before the list is complete. */
#include "undo_log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "crc32c.h"

[[gnu::nonstring]] static const char magic[8] = "DECUND01";
static const char list_name[] = "list";

enum { HEADER_BYTES = sizeof(magic) + 4, DIRECTORIES_MAX = 4096 };

/* ---- the list ---- */

struct undo_entry *undo_log_add(struct undo_log *log, const char *dest)
{
    char *copy = xasprintf("%zu", log->n);

    LIST_ADD(log->entries, log->n) = (struct undo_entry){.dest = xstrdup(dest), .copy = copy};
    return &log->entries[log->n - 1];
}

static void clear_entries(struct undo_log *log)
{
    for (size_t i = 0; i < log->n; i++) {
        free(log->entries[i].dest);
        free(log->entries[i].copy);
        file_meta_deinit(&log->entries[i].meta);
    }
    free(TAKE_PTR(log->entries));
    log->n = 0;
}

static void encode_entry(const struct undo_entry *e, struct strbuf *out)
{
    enc_bytes(out, bytes_str(e->dest));
    enc_u8(out, (uint8_t)e->kind);
    file_meta_encode(&e->meta, out);
    enc_u64(out, e->old_digest);
    enc_u64(out, e->new_digest);
    enc_u32(out, e->n_made);
    enc_u32(out, e->n_emptied);
    enc_u8(out, e->may_skip);
}

static bool decode_entry(struct undo_log *log, struct dec *d)
{
    const struct bytes path = dec_bytes(d);
    const uint8_t kind = dec_u8(d);
    _cleanup_free_ char *dest = NULL;
    struct undo_entry *e;

    if (path.len == 0 || path.data[0] != '/' || kind > UNDO_RESTORE) {
        return false;
    }
    dest = xstrndup((const char *)path.data, path.len);
    e = undo_log_add(log, dest);
    e->kind = kind;
    e->meta = file_meta_decode(d);
    e->old_digest = dec_u64(d);
    e->new_digest = dec_u64(d);
    e->n_made = dec_u32(d);
    e->n_emptied = dec_u32(d);
    e->may_skip = dec_u8(d) != 0;
    return !d->bad && MAX(e->n_made, e->n_emptied) <= DIRECTORIES_MAX;
}

bool undo_log_decode(struct undo_log *log, struct bytes list)
{
    struct bytes body;
    struct dec d;

    if (list.len < HEADER_BYTES || memcmp(list.data, magic, sizeof(magic)) != 0) {
        return false;
    }
    body = bytes_skip(list, HEADER_BYTES);
    if (get_u32(list.data + sizeof(magic)) != crc32c(0, body.data, body.len)) {
        return false;
    }
    d = dec_make(body);
    log->base = dec_u64(&d);
    while (!d.bad && dec_left(&d) > 0) {
        d.bad = !decode_entry(log, &d);
    }
    if (d.bad) {
        clear_entries(log);
    }
    return !d.bad;
}

static void encode_list(const struct undo_log *log, struct strbuf *b)
{
    strbuf_append(b, magic, sizeof(magic));
    enc_u32(b, 0);
    enc_u64(b, log->base);
    for (size_t i = 0; i < log->n; i++) {
        encode_entry(&log->entries[i], b);
    }
    put_u32(b->data + sizeof(magic), crc32c(0, b->data + HEADER_BYTES, b->len - HEADER_BYTES));
}

int undo_log_write(struct undo_log *log)
{
    _cleanup_strbuf_ struct strbuf b = {0};

    encode_list(log, &b);
    return file_write_at(log->fd, list_name, strbuf_bytes(&b));
}

int undo_log_rewrite(struct undo_log *log)
{
    _cleanup_strbuf_ struct strbuf b = {0};
    const int rc = dir_sync_fd(log->fd); /* the names of new copies */

    encode_list(log, &b);
    if (rc < 0) {
        return rc;
    }
    return file_replace_at(log->fd, list_name, strbuf_bytes(&b), &file_attrs_private, NULL);
}

/* ---- the directory ---- */

static int open_directory(struct undo_log *ret, int parent_fd, const char *service)
{
    const int fd = openat(parent_fd, service, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) {
        return -errno;
    }
    *ret = (struct undo_log){.parent_fd = parent_fd, .service = service, .fd = fd};
    return 0;
}

/* Stops at the first error of `visit`. */
static int for_each_file(const struct undo_log *log, int (*visit)(int dir_fd, const char *name))
{
    DIR *dir = fdopendir(openat(log->fd, ".", O_RDONLY | O_CLOEXEC));
    const struct dirent *entry;
    int rc = 0;

    if (dir == NULL) {
        return -errno;
    }
    while (rc == 0 && (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            rc = visit(log->fd, entry->d_name);
        }
    }
    (void)closedir(dir);
    return rc;
}

static int start_writeback(int dir_fd, const char *name)
{
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);

    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    return 0;
}

static int sync_file(int dir_fd, const char *name)
{
    _cleanup_close_ int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);

    return fd >= 0 && fdatasync(fd) == 0 ? 0 : -errno;
}

static int remove_file(int dir_fd, const char *name)
{
    (void)unlinkat(dir_fd, name, 0);
    return 0;
}

/* The list goes first, since it is useless without all copies. */
static void remove_files(const struct undo_log *log)
{
    (void)remove_file(log->fd, list_name);
    (void)for_each_file(log, remove_file);
}

int undo_log_begin(struct undo_log *ret, int parent_fd, const char *service, uint64_t base)
{
    int rc;

    if (mkdirat(parent_fd, service, 0700) < 0 && errno != EEXIST) {
        return -errno;
    }
    rc = open_directory(ret, parent_fd, service);
    if (rc == 0) {
        ret->base = base;
        remove_files(ret);
    }
    return rc;
}

/* All files are on their way before the first sync, so that the disk commits only once. */
int undo_log_sync(struct undo_log *log)
{
    int rc;

    (void)for_each_file(log, start_writeback);
    rc = for_each_file(log, sync_file);
    if (rc == 0) {
        rc = dir_sync_fd(log->fd);
    }
    if (rc == 0) {
        rc = dir_sync_fd(log->parent_fd);
    }
    log->is_synced = rc == 0;
    return rc;
}

int undo_log_load(struct undo_log *ret, int parent_fd, const char *service)
{
    _cleanup_strbuf_ struct strbuf list = {0};
    int rc = open_directory(ret, parent_fd, service);

    if (rc < 0) {
        return rc;
    }
    rc = file_read_at(ret->fd, list_name, SIZE_MAX, &list, NULL);
    if (rc < 0 && rc != -ENOENT) {
        undo_log_close(ret);
        return rc;
    }
    (void)undo_log_decode(ret, strbuf_bytes(&list));
    return 0;
}

bool undo_log_exists(int parent_fd, const char *service)
{
    return faccessat(parent_fd, service, F_OK, 0) == 0;
}

void undo_log_finish(struct undo_log *log)
{
    for (const struct undo_entry *e = log->entries; e < log->entries + log->n; e++) {
        place_prune(e->dest, e->n_emptied);
    }
    undo_log_remove(log);
}

void undo_log_remove(struct undo_log *log)
{
    if (log->service != NULL) {
        remove_files(log);
        (void)unlinkat(log->parent_fd, log->service, AT_REMOVEDIR);
    }
    undo_log_close(log);
}

void undo_log_close(struct undo_log *log)
{
    if (log->service != NULL) {
        (void)close(log->fd);
    }
    clear_entries(log);
    *log = (struct undo_log){0};
}
