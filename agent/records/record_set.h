/* The record of a service, together with records of paths. A change reads such a set, and ends with
 * the commit of another set, which has only the changed paths. Begin with {0}. */
#ifndef DECREE_AGENT_RECORD_SET_H
#define DECREE_AGENT_RECORD_SET_H

#include "digest.h"
#include "path_record.h"

struct record_set {
    uint64_t serial;        /* grows with each accepted change, and so ends its undo log */
    int64_t revision;       /* of the store; the files have its values. 0: it has had no files */
    uint64_t taken_ms;      /* wall time at which the service took the files; 0: unknown */
    bool is_owed;           /* the service still needs a reload */
    bool is_off;            /* its condition was false */
    bool is_removed;        /* in a commit: deletes the record of the service */
    struct digest_id stamp; /* of the files; empty: none, or unknown */
    uint64_t timeless;      /* as in struct rendered; 0: none */
    uint64_t kept_edits;    /* digest of the edits that the last change has left; 0: none */
    uint64_t refused;       /* digest of the refused files; 0: none */
    char *refusal;          /* owned; the reason, or NULL */

    const struct path_record **paths; /* references, sorted by path */
    size_t n_paths;
};

void record_set_deinit(struct record_set *s);
#define _cleanup_record_set_ _cleanup_(record_set_deinit)
/* A copy with the record of the service alone. */
struct record_set record_set_without_paths(const struct record_set *s);

/* The position of the first record from this path on. */
size_t record_set_seek(const struct record_set *s, const char *path);
/* NULL if the set has no record of the path. */
const struct path_record *record_set_find(const struct record_set *s, const char *path);
/* Adds the record, or replaces the record of its path. */
void record_set_put(struct record_set *s, const struct path_record *r_consume);
/* Takes the service's record of `newer`, and puts its paths. */
void record_set_update(struct record_set *s, const struct record_set *newer);

/* Appends a frame with a checksum. */
void record_set_encode(const struct record_set *s, const char *service, struct strbuf *out);
/* Takes the first frame from *rest. *ret_service lies within it. Returns -EBADMSG if the frame is
 * corrupt. Takes nothing, and returns -ENODATA if no whole frame is there, or -ENOTSUP if it has a
 * newer format. */
int record_set_decode(struct bytes *rest, struct bytes *ret_service, struct record_set *ret);

#endif
