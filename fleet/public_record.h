/* The records of versions have digests of secrets, and lie beside the site's files. So users with
 * the role `_read` get a second, public record of each apply, rollback and restart.
 *
 * Each key of the table below has a twin at the same path below SITE_HISTORY, and the same txn
 * writes or deletes both. For example, SITE_KEYS "versions/log/0000000007" has the twin
 * SITE_HISTORY "versions/log/0000000007".
 *
 *     VERSIONS_LOG, VERSIONS_UNWRITTEN, VERSIONS_RESTARTS   the record without digests
 *     VERSIONS_OUTCOMES                                     the same word
 *     VERSIONS_REPORTS TIME VERSIONS_REPORT_HOSTS           the results of the hosts
 *     SITE_GROUPS GROUP SITE_CURRENT, and SITE_PROOF        no value; only the revision counts */
#ifndef DECREE_FLEET_PUBLIC_RECORD_H
#define DECREE_FLEET_PUBLIC_RECORD_H

#include "bytes.h"

/* Returns the twin of a key or a prefix below SITE_KEYS. The caller frees it. */
char *public_record_key(struct bytes key);
bool public_record_has_twin(struct bytes key);
/* Returns the value for the twin of this key, which the caller frees. Pass the revision of the
 * original only for a twin written later than the original, and else 0. */
char *public_record_value(struct bytes key, struct bytes value, int64_t revision);

#endif
