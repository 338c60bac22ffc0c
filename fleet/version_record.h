/* The record of an apply: of a written version, or of an apply without a write. It is a
 * JSON object without any value of the site. cli/versions/versions.h has the keys. The texts of a
 * reader lie in its arena, and an absent text is "". A writer may also give NULL. */
#ifndef DECREE_FLEET_VERSION_RECORD_H
#define DECREE_FLEET_VERSION_RECORD_H

#include "version_outcome.h"

/* A value from --secrets, without its text. */
struct version_secret {
    struct bytes key;
    int64_t revision;   /* 0: the revision of the version */
    bool has_left;      /* the site has had the value before, and no longer gives it */
    const char *digest; /* of the supplied value (cli/changeset/secret_digest.h); "" before 0.3.0 */
};

/* The commit of git from which a site is applied. */
struct checkout {
    const char *commit;
    const char *ancestors; /* their first digits, each after a blank */
    bool has_changes;      /* the site differs from the commit */
    int64_t time_s;        /* of the commit, since 1970; 0: unknown */
    const char *subject;   /* of the commit; not stored, and may be NULL */
    const char *tree; /* the id that git has for the directory of the site; may be "" or NULL */
};

struct version_record {
    int64_t time_ms;
    const char *author, *message;
    const char *user;     /* as whom the store has authenticated the author; "" before 0.3.0 */
    const char *release;  /* of the command; "" before 0.3.0 */
    struct texts changes; /* for people */
    const char *remark;   /* for people: what a version without changes of the directory does */
    struct texts failed;  /* these hosts have failed it before the write */
    enum version_outcome outcome;
    struct checkout checkout;

    /* Of a written version. */
    int64_t number;
    int64_t revision; /* found by the reader; a public record that was made later has it */
    const char *digest;
    bool has_pieces;            /* it has large_files */
    bool has_replaced;          /* it has VERSIONS_REPLACED */
    struct texts services;      /* the changed services as GROUP/NAME, or "*" */
    struct texts kept_services; /* its directory has lacked them, since before 0.9.0 */
    bool names_services;        /* found by the reader: false before 0.7.0 */
    struct version_secret *secrets;
    size_t n_secrets;
    struct bytes secret_shapes; /* packed (shape.h); empty if the secrets are only texts */
    const char *statement;      /* of a signed site, with its signature */
    const char *signer;         /* its name, for people; nothing proves it */
    int64_t left;               /* of a revert: the version before it; else 0 */
    int64_t undone_alone;       /* of `rollback --only`: the undone version; else 0 */

    /* Of an apply without a write. */
    int64_t after;         /* the current version at this time */
    bool is_spent;         /* it is no failed apply, but a rollback or a restart */
    bool is_resolved;      /* the current version has been applied since, with success */
    const char *restarted; /* the service of `decree restart` */
};

/* Takes any text. */
struct version_record version_record_parse(struct arena *a, struct bytes text);
/* As it is stored. A written version has a number, and its outcome has a key of its own. The
 * caller's. */
char *version_record_format(const struct version_record *v);
/* Without any digest, and with the first facts for the audit log, which cuts long values. If
 * `revision` is not 0, the record names it. The caller's. */
char *version_record_format_public(const struct version_record *v);
/* The revision at which the store got this secret of the version. */
int64_t version_secret_revision(const struct version_record *v, const struct version_secret *s);
/* As whom the store has authenticated the author, or else the author's own name. */
static inline const char *version_record_user(const struct version_record *v)
{
    return v->user[0] != '\0' ? v->user : v->author;
}
/* Of a revert: the newest version whose changes it has undone. */
static inline int64_t version_record_undone(const struct version_record *v)
{
    return v->undone_alone != 0 ? v->undone_alone : v->left;
}
/* For `decree site log`. */
json_t *version_record_json(const struct version_record *v);

/* The kept versions, the newest first. */
struct versions {
    struct version_record *all; /* owned */
    size_t n;
    struct arena memory;
};

void versions_deinit(struct versions *v);
#define _cleanup_versions_ _cleanup_(versions_deinit)
/* NULL if there is no such version. */
const struct version_record *versions_get(const struct versions *v, int64_t number);
/* The newest good version from this position on; or NULL. */
const struct version_record *versions_last_good(const struct versions *v, size_t from);
/* The newest good version before the current contents; or NULL. */
const struct version_record *versions_revert_target(const struct versions *v);

#endif
