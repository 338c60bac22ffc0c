/* A host that sees a new version must know whether canaries have tested it. So the txn of a version
 * also writes this record of tests for each touched group, in SITE_PROOF. A host that is testing
 * the version may keep it then. A host that was away learns whether it needs a canary: if
 * `services` has nginx, for example, it installs nginx without one. The parser copies all texts
 * into the arena. */
#ifndef DECREE_FLEET_VERSION_PROOF_H
#define DECREE_FLEET_VERSION_PROOF_H

#include "fleet_json.h"

/* A service that this version leaves as it is, with the last version that has changed the service
 * or its values. */
struct unchanged_service {
    const char *name;
    int64_t changed_at; /* the revision of that version */
};

struct version_proof {
    int64_t revision; /* the revision of the version; the reader fills it */
    int64_t plan;     /* its canaries have seen all keys up to this revision; 0: there were none */
    bool is_revert;
    bool is_forced; /* a revert with --write-first: all hosts take it untested, as late hosts */
    struct texts versions; /* in a forced rollback, the revisions of the earlier versions */
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* as in struct version_place */
    bool repairs;          /* hosts write the files again that were edited before this version */
    /* Found by the reader: false if a release before 0.10.0 has stored the version. Its programs
     * may rely on a secret that all users can read. */
    bool protects_secrets;
    struct texts services; /* these services need no further canary */
    struct texts except;   /* on these hosts, `services` does not count as tested */
    /* The hosts of `except` that have answered the plan. They were not absent, so they may not take
     * the version by themselves as late hosts do. */
    struct texts unfit;
    /* The services that the version does not change, and that work on some running host and are
     * refused on none. */
    struct texts settled;
    /* The number of hosts in the group, for the pace of late hosts; 0 if unknown. */
    int64_t n_hosts;
    bool is_newcomer;       /* found by the reader: this host has got its groups since the plan */
    struct texts failed;    /* these hosts have failed the version, and keep their previous files */
    const int64_t *deleted; /* the deleted keys of the version, by version_proof_id */
    size_t n_deleted;
    const struct unchanged_service *unchanged;
    size_t n_unchanged;
};

/* Returns the checksum by which `deleted` names a key. */
int64_t version_proof_id(struct bytes key);
struct version_proof version_proof_parse(struct arena *a, struct bytes text, int64_t mod_revision);
/* Returns the text to store, which the caller frees. */
char *version_proof_format(const struct version_proof *p);
/* Returns whether the service counts as tested for this host. */
bool version_proof_names(const struct version_proof *p, const char *service, const char *host);
/* Returns whether a late host may take this service as it is in the version, even if the host
 * has missed earlier versions. */
bool version_proof_vouches(const struct version_proof *p, const char *service, const char *host);
/* Returns the revision of the last version that has changed the service or its values. If the
 * record does not know, this is the revision of its own version. */
int64_t version_proof_changed_at(const struct version_proof *p, const char *service);
/* Returns whether the canaries have seen the key at this mod_revision. Pass 0 for a deleted key. */
bool version_proof_covers(const struct version_proof *p, struct bytes key, int64_t mod_revision);

#endif
