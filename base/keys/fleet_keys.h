/* What agents write into the store about their hosts. `decree hosts` and /metrics read it.
 *
 *     _decree/hosts/NAME   its record (fleet/host_record.h); stays until `decree hosts forget NAME`
 *     _decree/alive/NAME   has a lease, and is there as long as the agent lives. It names the
 *                          machine and the process, and has a summary (fleet/host_summary.h) */
#ifndef DECREE_BASE_FLEET_KEYS_H
#define DECREE_BASE_FLEET_KEYS_H

#include <stdbool.h>
#include <string.h>

#include "site_keys.h"

/* All keys that Decree itself writes are in [OWN_KEYS, OWN_KEYS_END). */
#define OWN_KEYS "_decree/"
#define OWN_KEYS_END "_decree0"

/* All keys of hosts are in [FLEET_HOSTS, FLEET_HOSTS_END): '0' follows '/'. */
#define FLEET_HOSTS "_decree/hosts/"
#define FLEET_HOSTS_END "_decree/hosts0"
#define FLEET_ALIVE "_decree/alive/"
#define FLEET_ALIVE_END "_decree/alive0"

/* A token with the prefix "_decree/forget-after/3600s" lets its hosts be silent for an hour. No
 * such key exists. Members of any release copy the prefix into the host's role, where it outlives
 * the token, and where the host cannot change it. */
#define FLEET_FORGET_AFTER "_decree/forget-after/"

/* With a name: `decree hosts forget` has shut this host out, so it does not return by itself. The
 * next host that joins under the name deletes the key. */
#define FLEET_FORGOTTEN "_decree/forgotten/"

/* With a name: the address of a host that members keep denying. A name with a tilde is a copy of a
 * living host. Members write these keys, with leases, and each member at most so many. */
#define FLEET_DENIED "_decree/denied/"
#define FLEET_DENIED_END "_decree/denied0"
enum { FLEET_DENIED_MAX = 100 };

/* With the name of a member: its last backup (fleet/backup_record.h). */
#define FLEET_BACKUPS "_decree/backups/"
#define FLEET_BACKUPS_END "_decree/backups0"

/* With a host and a prefix: the remedy for missing rights. */
#define FLEET_GRANT "decree hosts grant"
/* In its place, for a prefix that no host should get. */
#define FLEET_GRANT_TOO_WIDE                                                                       \
    "This prefix has the values of all other hosts, so name only the prefixes that the service "   \
    "uses in its keys"

/* Does the prefix cover the values of all hosts, or of all groups? */
static inline bool fleet_grant_is_wide(const char *prefix)
{
    return strncmp(SITE_HOST_VALUES, prefix, strlen(prefix)) == 0 ||
        strncmp(SITE_GROUP_VALUES, prefix, strlen(prefix)) == 0;
}

/* The hosts with the same name, templates and shared keys for a service share its rollouts. Their
 * GROUP is
 * "/web/nginx@DIGEST". It begins with the first shared scope, so that rights can follow the keys.
 *
 *     _decree/rollouts GROUP                  the record (fleet/rollout_record.h), as JSON
 *     _decree/turns GROUP /hosts/LABEL NAME   the order of the hosts
 *     _decree/turns GROUP /queue/LABEL NAME   hosts that wait for a slot
 *     _decree/turns GROUP /slots/NAME         hosts in their turn
 *
 * The last three have the lease of the host, and its name as their value. */
#define FLEET_ROLLOUTS "_decree/rollouts"
#define FLEET_TURNS "_decree/turns"
/* After FLEET_TURNS GROUP: a put of this key accepts a shrunk change (agent/rollout/consent.h). */
#define FLEET_CONSENT "/consent"
/* After FLEET_TURNS "/_group/GROUP": the hosts that take a tested version after its write. Each key
 * has the lease of a host. No service has such a name.
 *
 *     /.late/hosts/NAME   it waits for its turn, or has it; the value is its `order`, or
 * FLEET_LAST_ORDER
 *     /.late/order        while it exists, hosts with a later `order` wait
 *     /.late/passed       the revision of the version that a late host has passed */
#define FLEET_LATE "/.late/"
#define FLEET_LATE_HOSTS "hosts/"
#define FLEET_LATE_PASSED "passed"
#define FLEET_LATE_ORDER "order"
#define FLEET_LAST_ORDER "~" /* sorts after each label */
/* After FLEET_TURNS and a prefix such as "/_group/GROUP", and before the name of a host: its post
 * for the rule about drains (agent/drain/drain_board.h). The key has the lease of the host, and
 * exists while the host is well. No service has such a name. */
#define FLEET_DRAINS "/.drains/"
/* A record begins with this text and a revision, which automatic compaction spares; 0: none. */
#define FLEET_KEEP "{\"keep\":"

/* No key, but a file on each host: it exists while a drain takes the whole host out. */
#define FLEET_DRAIN_FILE "/run/decree/drained"
/* Likewise: each running job has a shared lock on it, and a reboot takes it exclusively. */
#define FLEET_JOBS_FILE "/run/decree/jobs.lock"

#endif
