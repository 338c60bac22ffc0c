/* The keys below SITE_VERSIONS. TIME is the time_ms of a record (fleet/version_record.h).
 *
 *     VERSIONS_HEAD              the number of the present version. Each apply compares it
 *     VERSIONS_LOG NUMBER        the record of each kept version
 *     VERSIONS_PARTS DIGEST/N    its packed files (cli/versions/site_pack.h), written before it
 *     VERSIONS_OUTCOMES NUMBER   the name of its outcome (fleet/version_outcome.h)
 *     VERSIONS_REPLACED NUMBER   the secrets and puts that it has replaced, as a packed tree. Each
 *                                value is sealed for the members (store/api/v3/seal_calls.c).
 *                                A large tree lies in NUMBER/DIGEST/N, and this key has the digest
 *     VERSIONS_SEEN NUMBER/ID    the record of an apply that has found this version unchanged. Each
 *                                directory has an ID (cli/apply/apply_seen.c)
 *     VERSIONS_UNWRITTEN TIME    the record of an apply that has written nothing, or still runs
 *     VERSIONS_RESTARTS TIME     the same for `decree restart`
 *     VERSIONS_REPORTS TIME …    the diff of each record, and its results (fleet/apply_report.h)
 *     VERSIONS_SECRETS           empty; written with a version that changes a secret and has no
 *                                VERSIONS_REPLACED. Compaction for bytes spares the history before
 *
 * The newest entry of VERSIONS_LOG is the current version, so all other
 * records have lists of their own. */
#ifndef DECREE_BASE_VERSION_KEYS_H
#define DECREE_BASE_VERSION_KEYS_H

#include <inttypes.h>

#include "alloc.h"
#include "site_keys.h"

#define VERSIONS_HEAD SITE_VERSIONS "head"
#define VERSIONS_LOG SITE_VERSIONS "log/"
#define VERSIONS_PARTS SITE_VERSIONS "parts/"
#define VERSIONS_OUTCOMES SITE_VERSIONS "outcomes/"
#define VERSIONS_REPLACED SITE_VERSIONS "replaced/"
#define VERSIONS_SEEN SITE_VERSIONS "seen/"
#define VERSIONS_UNWRITTEN SITE_VERSIONS "unwritten/"
#define VERSIONS_RESTARTS SITE_VERSIONS "restarts/"
#define VERSIONS_DRY_RUN SITE_VERSIONS "dry-run" /* the hosts and services of its failed checks */
#define VERSIONS_REPORTS SITE_VERSIONS "reports/"
#define VERSIONS_REPORT_DIFF "/diff"
#define VERSIONS_REPORT_HOSTS "/hosts"
#define VERSIONS_SECRETS SITE_VERSIONS "secrets"

/* The public twins of these lists (fleet/public_record.h). */
#define HISTORY_LOG SITE_HISTORY "versions/log/"
#define HISTORY_UNWRITTEN SITE_HISTORY "versions/unwritten/"
#define HISTORY_RESTARTS SITE_HISTORY "versions/restarts/"

#define VERSIONS_SEAL_USER "_old_secrets"

enum {
    VERSIONS_KEPT = 20,       /* in each list */
    VERSIONS_UNSEAL_MAX = 32, /* values in a call, since the member's loop opens them */
};

/* Both are the caller's. */
static inline char *version_key(const char *prefix, int64_t number)
{
    return xasprintf("%s%010" PRId64, prefix, number);
}

static inline char *report_key(int64_t time_ms, const char *part)
{
    return xasprintf(VERSIONS_REPORTS "%013" PRId64 "%s", time_ms, part);
}

#endif
