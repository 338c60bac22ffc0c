/* The log and each rollback need to know who has applied what, and with which result. So each apply
 * leaves this record, whether or not it has written a version. For example, it says that Ann has
 * applied version 7 from a certain commit, which has changed web/nginx. It is a JSON object without
 * any value of the site; cli/versions/versions.h has the keys.
 *
 * The parser copies all texts into the arena, and returns "" for an absent text. A writer may also
 * pass NULL. */
#ifndef DECREE_FLEET_VERSION_RECORD_H
#define DECREE_FLEET_VERSION_RECORD_H

#include "version_outcome.h"

/* A value from --secrets, without its text. */
struct version_secret {
    struct bytes key;
    /* The revision at which the store got the value; 0 if this version has written it. */
    int64_t revision;
    bool has_left; /* an earlier version had this secret, and this version lacks it */
    /* The digest of the supplied value (cli/changeset/secret_digest.h); may be "". */
    const char *digest;
};

/* The directory and the commit of git from which a site is applied. */
struct checkout {
    const char *commit;
    const char *ancestors; /* the first digits of each earlier commit, each after a space */
    bool has_changes;      /* the site differs from the commit */
    int64_t time_s;        /* the time of the commit, since 1970; 0 if it is unknown */
    const char *subject;   /* the subject of the commit; it is not stored, and may be NULL */
    const char *tree;  /* the id that git has for the directory of the site; may be "" or NULL */
    const char *place; /* HOST:PATH of the directory; "" up to release 0.9.0 */
    bool is_job;       /* the command has run in a job of CI */
};

struct version_record {
    int64_t time_ms;
    const char *author, *message;
    const char *user; /* the name under which the store has authenticated the author; may be "" */
    const char *release;  /* the release of the command; may be "" */
    struct texts changes; /* a summary of the changes, for people */
    const char *remark;  /* for people: the purpose of a version that changes nothing in the site */
    struct texts failed; /* these hosts have failed the version before the write */
    enum version_outcome outcome;
    struct checkout checkout;

    /* Only a written version has the members from here to undone_alone. */
    int64_t number;
    /* The revision of the write; only a public record made later stores it. */
    int64_t revision;
    const char *digest;
    bool has_pieces;       /* the version stores large files in pieces (large_files) */
    bool has_replaced;     /* the version keeps its replaced values, in VERSIONS_REPLACED */
    struct texts services; /* the changed services as GROUP/NAME, or "*" */
    /* Services kept on the hosts, although an earlier directory already lacked them. */
    struct texts kept_services;
    bool names_services; /* the stored record has the field "services"; the reader fills this */
    /* "ID PATH" for its first changed files, with the id that git gives the file; may be empty. */
    struct texts file_ids;
    int64_t
        *settled; /* these rollbacks no longer guard against a return of what they have undone */
    size_t n_settled;
    struct version_secret *secrets;
    size_t n_secrets;
    struct bytes secret_shapes; /* packed (shape.h); empty if the secrets are only texts */
    const char *statement;      /* the statement of a signed site, with its signature */
    const char *signer;         /* the name of the signer, for people; nothing proves it */
    int64_t left;               /* for a rollback, the live version before it; else 0 */
    int64_t undone_alone;       /* for `rollback --only`, the undone version; else 0 */

    /* Only an apply without a write has the remaining members. */
    int64_t after; /* the number of the version that was live during this apply */
    /* The record is no failure that a rollback must heed: it is a rollback or a restart itself, or
     * it is resolved. */
    bool is_spent;
    bool is_resolved;      /* the current version has been applied since, with success */
    const char *restarted; /* the service of `decree restart` */
    /* The user whose rollback has ended this apply while it ran, and the time; or "" and 0. */
    const char *stopped_by;
    int64_t stopped_ms;
};

/* Returns the record in a stored text. An invalid text gives an empty record. */
struct version_record version_record_parse(struct arena *a, struct bytes text);
/* Returns the text to store, which the caller frees. The text of a written version lacks the
 * outcome, which has a key of its own. */
char *version_record_format(const struct version_record *v);
/* Returns the text of the public record, which has no digests. The main facts come first, since
 * the audit log cuts long values. If `revision` is not 0, the text names it. The caller frees
 * it. */
char *version_record_format_public(const struct version_record *v);
/* Returns the revision at which the store got this secret of the version. */
int64_t version_secret_revision(const struct version_record *v, const struct version_secret *s);
/* Returns the name under which the store has authenticated the author, or else the author's own
 * name. */
static inline const char *version_record_user(const struct version_record *v)
{
    return v->user[0] != '\0' ? v->user : v->author;
}
/* Returns the newest version whose changes this rollback has undone, or 0 if it is no rollback. */
static inline int64_t version_record_undone(const struct version_record *v)
{
    return v->undone_alone != 0 ? v->undone_alone : v->left;
}
/* Returns the record as new JSON, for `decree site log`. */
json_t *version_record_json(const struct version_record *v);

/* The kept versions, the newest first. */
struct versions {
    struct version_record *all; /* owned */
    size_t n;
    struct arena memory;
};

void versions_deinit(struct versions *v);
#define _cleanup_versions_ _cleanup_(versions_deinit)
/* Returns the version with this number, or NULL. */
const struct version_record *versions_get(const struct versions *v, int64_t number);
/* Returns the newest working version, from the position `from` on, or NULL. */
const struct version_record *versions_last_good(const struct versions *v, size_t from);
/* Returns the target of a rollback without a number: the newest working version before the
 * current version, not counting repetitions of the current contents. Returns NULL if there is
 * none. */
const struct version_record *versions_revert_target(const struct versions *v);

#endif
