/* What an apply or a rollback would change. It is a function of the wanted site, a snapshot of the
 * store and a policy. The time and the random numbers are input too. The text for people, the JSON
 * and the transaction all derive from it.
 *
 * This directory calls no store and prints nothing: the build gives it no such header. So the
 * decisions come in stages, and each stage first names the reads that it lacks:
 *
 *     changeset_begin(&c, &wanted, &snapshot);
 *     while ((r = changeset_decide(&c)) == CHANGESET_LACKS_READS) {
 *         snapshot_fetch(…, &c.needs);
 *     }
 *
 * tests/unit/cli/scenarios shows the rules by examples. */
#ifndef DECREE_CLI_CHANGESET_H
#define DECREE_CLI_CHANGESET_H

#include "needs.h"
#include "policy.h"
#include "signed_store.h"
#include "site_difference.h"
#include "stops.h"

enum { CHANGESET_REFUSED = 1, CHANGESET_LACKS_READS };

/* The request of the user. */
struct wanted {
    const struct apply_options *options; /* borrowed, as are the texts */
    const char *cluster;                 /* of --to, or NULL */
    bool can_ask;                        /* a person is at the terminal */
    struct checkout checkout;
    struct digest seed;    /* random; all new salts derive from it */
    struct site site;      /* owned: the directory; empty for a rollback */
    struct shaped secrets; /* owned: of --secrets */
};

/* A sentence for the user, in the arena. */
struct notice {
    const char *text;
    bool is_warning;
    bool is_late; /* it follows the list of changes */
};

enum value_action {
    VALUE_WRITTEN,  /* added, changed or deleted */
    VALUE_CONFLICT, /* both the site and somebody else have changed it */
    VALUE_KEPT,     /* the value in the store stays, although the site has another */
    VALUE_SECRET_KEPT,
    VALUE_SECRET_ADOPTED, /* the store has the supplied secret already */
    VALUE_SECRET_RETYPED, /* a text becomes a boolean, or the reverse */
    VALUE_ROSTER,         /* the hosts of a group differ from the trusted list */
    VALUE_DERIVED,        /* shapes, or a signed list */
};

struct value_change {
    enum value_action action;
    struct key_change k;  /* from the store to the new version */
    struct bytes earlier; /* of VALUE_ROSTER */
};

/* A file on the hosts that no section has any more. */
struct file_change {
    enum file_fate { FILE_REMOVED, FILE_KEPT, FILE_KEPT_UNASKED, FILE_KEPT_AS_BEFORE } fate;
    const char *group, *dest;
    bool keeps_all_files; /* it is a tree, and other sections have taken its files over */
};

/* The keys that a group may read. A prefix ends with a slash. */
struct role_change {
    const char *group;
    struct texts grants, revocations;
    struct texts leaks; /* the revocations that must precede a secret */
};

struct role_changes {
    struct role_change *all; /* in the arena: the groups of the site, and then the others */
    size_t n;
    bool needs_root;
};

/* A rollback undoes the versions after `target`, up to `undone`. */
struct way_back {
    const struct version_record *target, *undone; /* NULL in an apply */
    int64_t revision;             /* hosts return to their files of this time; 0 in an apply */
    int64_t until;                /* of a merge: their changes since this time stay */
    struct site before, after;    /* of a merge: the sites of `target` and `undone` */
    struct tree secrets;          /* of the target, as version_read_secrets has them */
    struct tree changed_secrets;  /* by the undone versions; only keys, as in the next two */
    struct tree unwanted_secrets; /* they are deleted */
    struct tree present_secrets;  /* they stay as the current version has them */
    struct tree puts;             /* in place of the site's values; is_skipped: a deletion */
    bool is_doubtful;             /* a person should look at the notices first */
    /* The new version brings back a version that a rollback has undone. Both may be NULL. */
    const struct version_record *returning, *undone_by;
};

/* A key of neither `staying` nor `skipped` is compared as any value. */
struct secret_changes {
    struct shaped supplied; /* by --secrets, or from the history for a rollback */
    struct tree staying;    /* left alone, and named in the record */
    struct tree skipped;    /* left alone in silence */
    struct texts new_marks;
    bool needs_record; /* no key changes, but the record of the secrets does */
};

struct signing {
    bool is_on;
    struct trust trust;
    struct pairs usable; /* the signers whose keys the hosts know */
    struct pairs pinned; /* before an apply, the hosts should have these signers */
    struct texts from;   /* of a rollback */
    struct signed_store store;
    const struct site *base; /* borrowed: `older`, the last site or the target; or NULL */
    struct site older;
    const struct site *verified; /* borrowed: the newest version of a present signer; or NULL */
    int64_t verified_number;
    struct sealed sealed;     /* the secrets that may stay */
    bool is_of_former_signer; /* the target of a rollback; a person must vouch for it */
    bool has_stale_secrets;   /* a key that is no signer has changed them since the base */
    size_t n_ignored;         /* kept keys, for which signing begins */
    bool trusts_last;
    bool renews; /* all hosts must see the new statement, even if nothing else changes */

    /* The usual diff does not show all that the statement covers. */
    bool shows_unverified;
    struct site_difference unverified;
    bool is_irreversible; /* no earlier version is signed, so no rollback can undo this one */

    /* Before the first signature, and only if the version is tested. */
    const char *objection;  /* forbids it; or NULL */
    struct texts questions; /* each needs a person's yes */
};

/* All owned, but for the first block. */
struct changeset {
    const struct snapshot *store;
    const struct apply_options *options;
    const char *cluster;
    bool can_ask;
    struct digest seed;
    struct policy policy;

    size_t n_stages; /* are done */
    struct needs needs;
    struct err refusal;
    struct notice *notices;
    size_t n_notices;
    struct stop *stops; /* the command adds the stops of the hosts */
    size_t n_stops;

    /* The new version. */
    struct site site;
    struct strbuf packed;         /* its files */
    struct tree derived;          /* site_derived.h */
    struct strbuf marks;          /* of the store and of the site */
    struct version_record record; /* without its author, message and signature */
    struct way_back back;
    struct secret_changes secrets;
    struct signing signing;

    /* Its difference from the store. */
    struct texts kept_services; /* have left the directory, and stay */
    struct file_change *files;
    size_t n_files;
    struct value_change *values;
    size_t n_values, n_conflicts;
    struct tree writes;   /* values in order; is_deleted: a deletion */
    struct tree replaced; /* the version keeps these for a rollback; see replaced.c */
    struct role_changes roles;
    bool has_site;    /* `site` is complete */
    bool is_compared; /* so is the difference */
    bool differs;     /* from the store */
    bool is_changed;  /* it differs, or all hosts must see it anyway */

    struct arena memory;
};

/* The snapshot must outlive c, and may still be empty. */
void changeset_begin(struct changeset *c, struct wanted *wanted_consume, const struct snapshot *s);
void changeset_deinit(struct changeset *c);
/* Goes on as far as the snapshot allows. Returns 0 at the end, CHANGESET_LACKS_READS with `needs`,
 * or CHANGESET_REFUSED or -EINVAL with `refusal`. */
int changeset_decide(struct changeset *c);

/* The room for the changed values and the signatures in the version's txn. */
size_t values_count_bytes(const struct changeset *c);

/* ---- groups (reach.c) ---- */

bool changeset_changes_group(const struct changeset *c, const struct site_group *g);
/* Whether the files, the values or the permissions of this group change. */
bool changeset_concerns_group(const struct changeset *c, const struct site_group *g);
/* Then even an equal site is tested and written, for all groups. */
bool changeset_concerns_all(const struct changeset *c);
/* The groups whose hosts must read this version. asks_all: each group of the site. */
struct texts changeset_touched(const struct changeset *c, bool asks_all, struct arena *memory);
/* The new, changed and removed services of a group. */
struct texts changeset_redefined(
    const struct changeset *c, const struct site_group *g, struct arena *memory);
/* For the record: the services whose files or values change. */
struct texts changeset_changed_services(const struct changeset *c, struct arena *memory);

/* ---- permissions (roles.c) ---- */

static inline bool permission_is_prefix(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] == '/';
}

/* Another command may change the roles, so they are compared again before the write. */
void changeset_need_roles(const struct changeset *c, struct needs *ret);
struct role_changes changeset_compare_roles(const struct changeset *c, struct arena *memory);
/* Empty for a group without a change. */
struct role_change role_changes_find(struct role_changes changes, const char *group);

/* ---- signing (trust.c, signers.c) ---- */

/* Whether pinned hosts would take a rollback to this version. True for an unsigned site. */
bool changeset_trusts_version(const struct changeset *c, const struct version_record *v);
bool changeset_changes_signers(const struct changeset *c);

/* ---- rollbacks (way_back.c) ---- */

#define ROLLBACK_FORCE_FLAG "--write-first"

/* Fills `target` and `undone` of ret, by the options. */
int rollback_find_versions(const struct snapshot *s, const struct apply_options *o,
    struct way_back *ret, struct err *reterr);
/* The command to return to this version, with the user's flags; the caller's. further_flag may
 * be NULL. */
char *rollback_command(const struct apply_options *o, int64_t version, const char *further_flag);
/* The same for the user's own command, with its version. */
char *rollback_same_command(const struct changeset *c, const char *further_flag);
/* The undone versions with any change. */
size_t rollback_count_undone(const struct changeset *c);

#endif
