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

#include "checkout.h"
#include "needs.h"
#include "policy.h"
#include "signed_store.h"
#include "site_difference.h"
#include "stops.h"

enum { CHANGESET_REFUSED = 1, CHANGESET_LACKS_READS };

/* The user's request: the flags, the directory and the secrets. */
struct wanted {
    const struct apply_options *options; /* borrowed, as are the texts */
    const char *cluster;                 /* the cluster named by --to, or NULL */
    bool can_ask;                        /* a person is at the terminal */
    struct checkout checkout;
    struct checkout_state checkout_state;
    struct digest seed;    /* random; all new salts derive from it */
    struct site site;      /* the site in the directory, or empty for a rollback; owned */
    struct shaped secrets; /* the values of --secrets; owned */
};

/* A sentence for the user. */
struct notice {
    const char *news;          /* in the arena; nullptr for a warning */
    struct diagnostic warning; /* owned */
    bool is_late;              /* it is printed after the list of changes */
};

enum value_action {
    VALUE_WRITTEN,  /* added, changed or deleted */
    VALUE_CONFLICT, /* both the site and somebody else have changed it */
    VALUE_KEPT,     /* the value in the store stays, although the site has another */
    VALUE_SECRET_KEPT,
    VALUE_SECRET_ADOPTED, /* the store has the supplied secret already */
    VALUE_SECRET_RETYPED, /* a text becomes a boolean, or the reverse */
    VALUE_ROSTER,         /* a group's list of hosts differs from the last trusted list */
    VALUE_DERIVED,        /* a derived key: the shapes of values, or a signed list */
};

struct value_change {
    enum value_action action;
    struct key_change k;  /* from the store to the new version */
    struct bytes earlier; /* for VALUE_ROSTER, the list of hosts to compare with */
};

/* A file on the hosts that no service of the new version writes any more. */
struct file_change {
    enum file_fate { FILE_REMOVED, FILE_KEPT, FILE_KEPT_UNASKED, FILE_KEPT_AS_BEFORE } fate;
    const char *group, *dest;
    bool keeps_all_files; /* it is a tree, and other sections have taken its files over */
};

/* How the role of a group must change. From now on it may read the keys in `grants`, and may no
 * longer read the keys in `revocations`. A prefix ends with a slash. */
struct role_change {
    const char *group;
    struct texts grants, revocations;
    /* These revocations must happen first, or the group could read a new secret. */
    struct texts leaks;
};

struct role_changes {
    struct role_change *all; /* in the arena: the groups of the site, and then the others */
    size_t n;
    bool needs_root;
};

/* The work of a rollback. It undoes the versions after `target`, up to and including `undone`. A
 * rollback with --only is called a merge, since its site combines three versions. */
struct way_back {
    const struct version_record *target, *undone; /* NULL in an apply */
    int64_t revision;          /* hosts return to their files of this time; 0 in an apply */
    int64_t until;             /* in a merge, the changes after this revision stay */
    struct site before, after; /* in a merge, the sites of `target` and `undone` */
    struct tree secrets;       /* the secrets of the target, as version_read_secrets gives them */
    /* The secrets changed by the undone versions. In this tree and the next two, only the keys
     * matter. */
    struct tree changed_secrets;
    struct tree unwanted_secrets; /* the rollback deletes these secrets */
    struct tree present_secrets;  /* these secrets stay as the current version has them */
    /* These puts overrode the target's values while the target was live, and the rollback may
     * restore them. is_skipped marks a deleted key. */
    struct tree puts;
    bool is_doubtful; /* a person should look at the notices first */
};

/* The decisions about the secrets. A key in neither `staying` nor `skipped` is compared like any
 * other value. */
struct secret_changes {
    struct shaped supplied; /* by --secrets, or from the history for a rollback */
    struct tree staying;    /* these secrets are left alone, and the new record names them */
    /* These secrets are left alone, and the new record omits them. */
    struct tree skipped;
    struct texts new_marks;
    bool needs_record; /* no key changes, but the record of the secrets does */
};

struct signing {
    bool is_on;
    struct trust trust;
    struct pairs usable; /* the signers whose keys the hosts know */
    struct pairs pinned; /* before this apply, the hosts should trust these signers */
    /* In a rollback, the signing keys of the versions from which it is made. */
    struct texts from;
    struct signed_store store;
    /* The checked version from which parts are taken over (trust.c), or NULL; borrowed. */
    const struct site *base;
    struct site older;
    const struct site *verified; /* borrowed: the newest version of a present signer; or NULL */
    int64_t verified_number;
    struct sealed sealed; /* the new version may keep these digests of signed secrets */
    /* A former signer has signed the target of the rollback, so a person must vouch for it. */
    bool is_of_former_signer;
    /* Somebody other than a signer has changed the secrets since the base. */
    bool has_stale_secrets;
    /* The number of keys that become signed while they keep a put, which the hosts would then
     * ignore. */
    size_t n_ignored;
    bool trusts_last;
    bool renews; /* all hosts must see the new statement, even if nothing else changes */

    /* If the usual diff does not show the whole signed change, the signer must also read
     * `unverified`, the difference from `verified`. */
    bool shows_unverified;
    struct site_difference unverified;
    bool is_irreversible; /* no earlier version is signed, so no rollback can undo this one */

    /* The command handles these before it signs anything, since even a plan runs commands on the
     * hosts. */
    const char *objection;  /* why the version must not be signed, or NULL */
    struct texts questions; /* each needs a person's yes */
};

/* The change set owns all members, except the borrowed pointers in the first block. */
struct changeset {
    const struct snapshot *store;
    const struct apply_options *options;
    const char *cluster;
    bool can_ask;
    struct checkout_state checkout_state;
    struct digest seed;
    struct policy policy;

    size_t n_stages; /* how many stages are done */
    struct needs needs;
    struct err refusal;
    struct notice *notices;
    size_t n_notices;
    struct stop *stops; /* the command adds the stops of the hosts */
    size_t n_stops;

    /* These members describe the new version. */
    struct site site;
    struct strbuf packed; /* the files of the site, packed for the store */
    struct tree derived;  /* the derived keys; see site_derived.h */
    struct strbuf marks;  /* the prefixes of secret keys, from the store and from the site */
    struct version_record record; /* without its author, message and signature */
    struct way_back back;
    struct secret_changes secrets;
    struct signing signing;

    /* How the new version differs from the store. */
    /* The directory lacks these services, and they stay on the hosts. */
    struct texts kept_services;
    struct file_change *files;
    size_t n_files;
    struct value_change *values;
    size_t n_values, n_conflicts;
    struct tree writes;   /* the values to write, sorted by key; is_deleted marks a deletion */
    struct tree replaced; /* the version keeps these old values for a rollback; see replaced.c */
    struct role_changes roles;
    bool has_site;    /* `site` is complete */
    bool is_compared; /* the difference from the store is complete */
    bool differs;     /* the new version differs from the store */
    bool is_changed;  /* it differs, or all hosts must see it anyway */

    struct arena memory;
};

/* Begins a change set, and takes over the contents of `wanted_consume`. The snapshot must
 * outlive c, and may still be empty. */
void changeset_begin(struct changeset *c, struct wanted *wanted_consume, const struct snapshot *s);
void changeset_deinit(struct changeset *c);
/* Runs the stages as far as the snapshot allows. Returns 0 when the change set is complete.
 * Returns CHANGESET_LACKS_READS if the caller must fetch `needs` and call again. Returns
 * CHANGESET_REFUSED or -EINVAL with the cause in `refusal`. */
int changeset_decide(struct changeset *c);

/* Returns how many bytes the changed values and the signatures take in the version's txn. */
size_t values_count_bytes(const struct changeset *c);

/* ---- groups (reach.c) ---- */

/* Returns whether the group's SITE_CURRENT, which names its bundle, would change. */
bool changeset_changes_group(const struct changeset *c, const struct site_group *g);
/* Returns whether the files, the values or the permissions of this group change. */
bool changeset_concerns_group(const struct changeset *c, const struct site_group *g);
/* Returns whether all hosts must see this version, because the store has gone back or the
 * signature must be renewed. Even an unchanged site is then tested and written. */
bool changeset_concerns_all(const struct changeset *c);
/* Returns the groups whose hosts must read this version. With asks_all, this includes each group
 * of the site. */
struct texts changeset_touched(const struct changeset *c, bool asks_all, struct arena *memory);
/* Returns the names of the new, changed and removed services of a group. */
struct texts changeset_redefined(
    const struct changeset *c, const struct site_group *g, struct arena *memory);
/* Returns each service with changed files or values, as GROUP/NAME. For a very long list, it
 * returns only "*". */
struct texts changeset_changed_services(const struct changeset *c, struct arena *memory);

/* ---- permissions (roles.c) ---- */

static inline bool permission_is_prefix(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] == '/';
}

/* Adds the missing reads for changeset_compare_roles. Both are public because another command
 * may change the roles, so the command compares them again before the write. */
void changeset_need_roles(const struct changeset *c, struct needs *ret);
/* Returns the grants and revocations of each group for the new version. */
struct role_changes changeset_compare_roles(const struct changeset *c, struct arena *memory);
/* Returns the change of this group. Its lists are empty if nothing changes. */
struct role_change role_changes_find(struct role_changes changes, const char *group);

/* ---- signing (trust.c, signers.c) ---- */

/* Returns whether pinned hosts would take a rollback to this version. True for an unsigned site. */
bool changeset_trusts_version(const struct changeset *c, const struct version_record *v);
bool changeset_changes_signers(const struct changeset *c);

/* ---- rollbacks (way_back.c) ---- */

#define ROLLBACK_FORCE_FLAG "--write-first"

/* Chooses the versions of a rollback by the options, and sets ret->target and ret->undone.
 * Returns 0, or an error if the store has no such version. */
int rollback_find_versions(const struct snapshot *s, const struct apply_options *o,
    struct way_back *ret, struct err *reterr);
/* Returns the command line for a rollback to this version, with the user's flags and
 * further_flag, which may be NULL. The caller frees it. */
char *rollback_command(const struct apply_options *o, int64_t version, const char *further_flag);
/* Like rollback_command, but repeats the user's own rollback, with --only if it was given. */
char *rollback_same_command(const struct changeset *c, const char *further_flag);
/* Returns how many of the undone versions have changed anything. */
size_t rollback_count_undone(const struct changeset *c);

#endif
