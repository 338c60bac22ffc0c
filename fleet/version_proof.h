/* The value of SITE_PROOF: the tests of a group's hosts before its last version was
 * written. A host may keep the version when it sees this proof. A later host learns from it
 * whether it needs a canary. The texts of a reader lie in its arena. */
#ifndef DECREE_FLEET_VERSION_PROOF_H
#define DECREE_FLEET_VERSION_PROOF_H

#include "fleet_json.h"

struct version_proof {
    int64_t revision; /* of the version; found by the reader */
    int64_t plan;     /* its canaries have seen all keys up to this revision; 0: there were none */
    bool is_revert;
    bool is_forced; /* a revert with --write-first: all hosts take it untested, as late hosts */
    struct texts versions; /* if forced: the revisions of the earlier versions */
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* likewise */
    bool repairs;          /* hosts write the files again that were edited before this version */
    struct texts services; /* they need no further canary ... */
    struct texts except;   /* ... but on these hosts */
    struct texts unfit; /* hosts of `except` that have answered the plan, and must not come late */
    struct texts settled;   /* the version has not changed them, and they work on running hosts */
    int64_t n_hosts;        /* of the group, for the pace of late hosts; 0: unknown */
    bool is_newcomer;       /* found by the reader: this host has got its groups since the plan */
    struct texts failed;    /* these hosts have failed the version, and keep their previous files */
    const int64_t *deleted; /* the deleted keys of the version, by version_proof_id */
    size_t n_deleted;
};

int64_t version_proof_id(struct bytes key);
struct version_proof version_proof_parse(struct arena *a, struct bytes text, int64_t mod_revision);
/* The caller's. */
char *version_proof_format(const struct version_proof *p);
bool version_proof_names(const struct version_proof *p, const char *service, const char *host);
/* A late host may take this service as it is in the version, also if it has missed earlier ones. */
bool version_proof_vouches(const struct version_proof *p, const char *service, const char *host);
/* Have the canaries seen the key in this state? mod_revision 0: it is deleted. */
bool version_proof_covers(const struct version_proof *p, struct bytes key, int64_t mod_revision);

#endif
