/* STATEDIR/services/NAME, the record of a service in releases up to 0.4.0. Only the conversion
 * of such a directory reads it (old_records.h). */
#ifndef DECREE_AGENT_SERVICE_RECORD_H
#define DECREE_AGENT_SERVICE_RECORD_H

#include <sys/types.h>

#include "buf.h"
#include "digest.h"
#include "path_record.h"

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

/* Reads the record. A missing or corrupt one gives an empty record, since the files themselves are
 * the truth. Returns -errno when the directory cannot be read, -ENOTSUP for a newer format. */
int service_record_load(
    int services_fd, const char *service, struct service_record *ret, struct err *reterr);
/* Changes when a change of the files is accepted. */
uint64_t service_record_fingerprint(const struct service_record *r);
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

#endif
