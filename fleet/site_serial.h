/* After a restore from a backup, the store has an older site than the hosts, and they must not
 * go back unasked. Revisions and version numbers go back with the store, so they cannot show
 * this. Each version therefore also has a serial from the clock, in SITE_SERIAL. For example, a
 * host with Tuesday's serial keeps its site when the restored store has Monday's. */
#ifndef DECREE_FLEET_SITE_SERIAL_H
#define DECREE_FLEET_SITE_SERIAL_H

#include "fleet_json.h"

/* All zero: no version with a serial has touched the group. */
struct site_serial {
    int64_t number; /* milliseconds since 1970, unless a higher serial was known */
    int64_t origin; /* the first serial of the cluster */
};

/* Returns the serial in the JSON, which may be NULL. */
struct site_serial site_serial_read(const json_t *json);
json_t *site_serial_json(struct site_serial serial);
/* Returns whether the stored site is older than the host's own. It returns false for serials of
 * different clusters, since an operator may move a host between them. */
bool site_serial_is_older(struct site_serial stored, struct site_serial own);
/* Returns the serial of the next version: the time, or more if the store or a host has a higher
 * serial. held_number is the highest serial reported by a host. */
struct site_serial site_serial_next(struct site_serial stored, int64_t held_number, int64_t now_ms);

#endif
