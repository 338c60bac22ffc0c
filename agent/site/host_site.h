/* The share of a host in the site: its groups, each with its bundle (site_keys.h). Begin with {0}.
 */
#ifndef DECREE_AGENT_HOST_SITE_H
#define DECREE_AGENT_HOST_SITE_H

#include "digest.h"
#include "services_config.h"
#include "site_keys.h"
#include "site_serial.h"
#include "version_place.h"
#include "version_proof.h"

struct host_site {
    size_t n;
    char *groups[SITE_HOST_GROUPS_MAX];         /* owned */
    struct buf *bundles[SITE_HOST_GROUPS_MAX];  /* references; NULL: the group has no services */
    struct digest_id ids[SITE_HOST_GROUPS_MAX]; /* of the bundles in the store; not saved */
    struct site_serial serials[SITE_HOST_GROUPS_MAX]; /* older_store.h saves them */
    int64_t read_revision;    /* at which the store had this site; 0: never read */
    int64_t written_revision; /* of the newest version: older values do not fit it */
    /* Of the host's key below SITE_HOSTS, if the store guards all groups in it; else 0. Not saved.
     */
    int64_t groups_revision;
    struct version_proof proofs[SITE_HOST_GROUPS_MAX]; /* not saved */
    struct arena memory;                               /* of the proofs */
};

void host_site_deinit(struct host_site *s);
/* Gives an empty site the groups and bundles of another site. */
void host_site_share(struct host_site *to, const struct host_site *from);
/* The same groups with the same bundles? */
bool host_site_equal(const struct host_site *a, const struct host_site *b);
/* The host is in this group, and any of its groups has services. */
bool host_site_had_version(const struct host_site *s, const char *group);
/* NULL unless the host is in this group, which may be NULL. */
const struct version_proof *host_site_group_proof(const struct host_site *s, const char *group);
/* The proof that spares this service a further canary, or NULL. */
const struct version_proof *host_site_proof(
    const struct host_site *s, const struct service *service, const char *host);
/* The revision of the service's version, if that version repairs edited files; else 0. */
int64_t host_site_repaired_at(const struct host_site *s, const struct service *service);
/* The same if that version is a revert. */
int64_t host_site_reverted_at(const struct host_site *s, const struct service *service);
struct version_place host_site_version_place(
    const struct host_site *s, const struct service *service);
/* The revision at which the proposal of this plan was written, or 0. */
int64_t host_site_written_at(const struct host_site *s, int64_t plan);

void host_site_encode(const struct host_site *s, struct strbuf *out);
/* Returns false for corrupt bytes, and leaves *ret empty. */
bool host_site_decode(struct bytes saved, struct host_site *ret);

/* services_config_load, with the groups and bundles of s added to `from`. */
int host_site_load(const struct host_site *s, struct config_sources from,
    struct services_config *ret, struct err *reterr);

#endif
