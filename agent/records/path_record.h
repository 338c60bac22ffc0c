/* All that a host knows of a path: its original, the last file that Decree wrote there, and an
 * overwritten edit. The record belongs to the path, and outlives each service and section.
 *
 * A record never changes, so all threads share it. For a new record, copy the struct, change this
 * draft, and call path_record_new. */
#ifndef DECREE_AGENT_PATH_RECORD_H
#define DECREE_AGENT_PATH_RECORD_H

#include "codec.h"
#include "file.h"
#include "file_digest.h"

/* The numbers of both enums are stored. */
enum path_state {
    PATH_FORGOTTEN, /* in a commit: deletes the record */
    PATH_MANAGED,
    PATH_KEPT,     /* no section wants the path, but the file has stayed */
    PATH_DELETED,  /* the file is gone, and its original stays in the state directory */
    PATH_RELEASED, /* the path is as before Decree came; the record only serves a revert */
};
enum file_origin { FILE_UNKNOWN, FILE_CREATED, FILE_ADOPTED, FILE_ADOPTED_LINK };

enum {
    PATH_KEPT_FILES_MAX = 10, /* a store has 20 versions, and each kept file takes two of them */
    PATH_SUFFIX_BYTES = 40,
};

#define PATH_ANY_GROUP "*" /* releases before 0.5.0 did not note the group */

struct file_past {
    enum file_origin origin;
    unsigned set_attrs;      /* the attributes that the service sets ... */
    struct file_attrs attrs; /* ... as they were before */
    bool was_removed;        /* it has been PATH_DELETED at some time */
};

/* A copy in STATEDIR/replaced. Times are revisions, as planned_at in struct version_place. */
struct saved_file {
    bool is_set;
    char suffix[PATH_SUFFIX_BYTES]; /* for file_copy_name */
    uint64_t digest;   /* DIGEST_OF_NO_FILE: there is no copy, since no file was there */
    struct bytes meta; /* by file_meta_encode; empty if it is unknown */
    uint64_t rendered; /* the site's file that was edited, or that has replaced the original */
    int64_t written_at, replaced_at;
};

struct path_record {
    const char *path;
    enum path_state state;

    /* The last section with this path. */
    const char
        *service;      /* runs its commands when the file goes; "": the host has lost the service */
    const char *group; /* "": a local service */
    const char *section; /* as service_file_pattern; "": some set or tree, before 0.5.0 */
    const char *set;     /* as service_file_set, or "". It only chooses the reload */

    /* The file as Decree has left it. */
    uint64_t digest;
    size_t lines;
    int64_t written_at;
    bool was_kept;     /* some version has kept this very file, so a revert may need it */
    bool lacks_secret; /* false if unknown, as in the records of earlier releases */
    bool hides_secret; /* it has a secret, and other users cannot read it; false if unknown */
    /* A rollback has kept these attributes in place of those of the section (file_access.h). */
    bool has_held_attrs;
    struct file_attrs held_attrs;
    struct file_attrs held_against; /* those of the section; -1 in a field that it lacks */

    /* For path_work.h. */
    bool is_left_behind;  /* it is PATH_KEPT only because the host has left its group */
    int64_t reclaimed_at; /* of the newest line `kept` after which a section has rendered it */

    /* Earlier files. */
    struct file_past past;
    struct saved_file original, edit;
    struct bytes removed_meta;     /* of the last file that the site has removed; or empty */
    const struct saved_file *kept; /* oldest first */
    size_t n_kept;
};

/* Copies all that the draft points to. */
const struct path_record *path_record_new(const struct path_record *draft);
/* A new record, in which no revision is above the limit. */
const struct path_record *path_record_limit_revisions(const struct path_record *r, int64_t limit);
/* Returns NULL for corrupt bytes. */
const struct path_record *path_record_decode(struct bytes encoded);
void path_record_encode(const struct path_record *draft, struct strbuf *out);

/* These take no draft. */
struct bytes path_record_bytes(const struct path_record *r);
const struct path_record *path_record_ref(const struct path_record *r);
void path_record_unref(const struct path_record *r);

/* Sets the suffix from the digest, so no copy with other contents can get the same name. */
void saved_file_name(struct saved_file *f, const char *kind);

#endif
