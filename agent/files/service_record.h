/* The memory of a service over a restart of the agent: STATEDIR/services/NAME. It says which bytes
 * the agent left in each file, and which files the service has refused.
 *
 * Digests are a length and a CRC-32C. They tell edits and values apart, and nobody gains anything
 * by a collision: who can choose the bytes of a file can choose the file. */
#ifndef DECREE_AGENT_SERVICE_RECORD_H
#define DECREE_AGENT_SERVICE_RECORD_H

#include <sys/types.h>

#include "buf.h"
#include "digest.h"
#include "file.h"

enum file_origin { FILE_UNKNOWN, FILE_CREATED, FILE_ADOPTED, FILE_ADOPTED_LINK };
enum { ATTR_MODE = 1, ATTR_UID = 2, ATTR_GID = 4, ATTR_ALL = 7 };

static inline unsigned file_attrs_fields(const struct file_attrs *a)
{
    return (a->mode != (mode_t)-1 ? ATTR_MODE : 0U) | (a->uid != (uid_t)-1 ? ATTR_UID : 0U) |
        (a->gid != (gid_t)-1 ? ATTR_GID : 0U);
}

/* Of a file of the site: what a revert brings back. */
struct file_past {
    enum file_origin origin;
    unsigned set_attrs;      /* those that the service sets ... */
    struct file_attrs attrs; /* ... as they were before */
    bool was_removed;        /* its set has lost it at some time */
};

struct record_file {
    char *dest;      /* owned */
    char *set;       /* owned; the section of a set of files, or "" */
    uint64_t digest; /* of the bytes that the agent left there */
    size_t lines;    /* of these bytes */
    struct file_past past;
};

/* A file of a change that an old agent had begun (old_stages.h). 0 stands for no file. */
struct record_move {
    char *dest; /* owned */
    uint64_t new_ino, old_ino;
};

struct service_record {
    int64_t revision;          /* of the store; the files have its values; 0: no record */
    uint64_t taken_ms;         /* wall time at which the service took the files; 0: unknown */
    bool is_owed;              /* the service has not been told of its files */
    bool is_off;               /* its condition was false */
    struct digest_id stamp;    /* of the files; empty: none, or unknown */
    uint64_t timeless;         /* as in struct rendered; 0: none */
    uint64_t kept_edits;       /* digest of the edits that the last change has left; 0: none */
    uint64_t refused;          /* digest of the refused set of files; 0: none */
    char *refusal;             /* owned; why; "" if `refused` is 0 */
    struct record_file *files; /* owned; sorted by dest */
    size_t n_files;
    bool is_of_old_agent; /* release 0.2.0 or an earlier release has written the record */
    /* Owned. Its change under way; with is_decided its end is sure, and its hidden files can go. */
    struct record_move *moves;
    size_t n_moves;
    bool is_decided;
};

static inline uint64_t digest_make(size_t len, uint32_t crc)
{
    return (uint64_t)len << 32 | crc;
}
uint64_t digest_of(struct bytes b);
/* No file is long enough for these digests. */
#define DIGEST_OF_NO_FILE UINT64_MAX
#define DIGEST_LINK (UINT64_C(1) << 62)
static inline uint64_t digest_of_link(struct bytes target)
{
    return digest_of(target) | DIGEST_LINK;
}
static inline bool digest_is_of_regular_file(uint64_t digest)
{
    return (digest & DIGEST_LINK) == 0;
}

/* Reads the record. A missing or corrupt one gives an empty record, since the files themselves are
 * the truth. Returns -errno when the directory cannot be read, -ENOTSUP for a newer format. */
int service_record_load(
    int services_fd, const char *service, struct service_record *ret, struct err *reterr);
/* Replaces the record atomically. A power cut may leave it corrupt. */
int service_record_save(
    int services_fd, const char *service, const struct service_record *r, struct err *reterr);
/* Writes the record into dir_fd/name, in the room that this file has. Returns 0 or -errno. */
int service_record_overwrite(
    int dir_fd, const char *name, const struct service_record *r, bool is_synced);
/* Changes when a change of the files is accepted. */
uint64_t service_record_fingerprint(const struct service_record *r);
void service_record_sort(struct service_record *r);
/* Adds a file at the end. Copies the strings. set may be NULL. */
void service_record_add_file(
    struct service_record *r, const char *dest, const char *set, uint64_t digest, size_t lines);
void service_record_add_move(
    struct service_record *r, const char *dest, uint64_t new_ino, uint64_t old_ino);
/* Returns the record's entry, or NULL. */
const struct record_file *service_record_find(const struct service_record *r, const char *dest);
void service_record_clear_files(struct service_record *r);
void service_record_clear_moves(struct service_record *r);
void service_record_deinit(struct service_record *r);
/* The service has left the configuration. If it comes back, nothing is remembered of it. */
void service_record_remove(int services_fd, const char *service);
/* Removes each record for which is_used returns false. */
void service_record_remove_unused(
    int services_fd, bool (*is_used)(const void *data, const char *service), const void *data);

#endif
