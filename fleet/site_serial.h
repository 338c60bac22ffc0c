/* The value of SITE_SERIAL: the place in time of a group's last version. Revisions and version
 * numbers go back with their store, so only the serial tells a host that a site is older. */
#ifndef DECREE_FLEET_SITE_SERIAL_H
#define DECREE_FLEET_SITE_SERIAL_H

#include "fleet_json.h"

/* All zero: no version with a serial has touched the group. */
struct site_serial {
    int64_t number; /* milliseconds since 1970, unless a higher serial was known */
    int64_t origin; /* the first serial of the cluster */
};

/* json may be NULL. */
struct site_serial site_serial_read(const json_t *json);
json_t *site_serial_json(struct site_serial serial);
/* False for the serials of two clusters, since an operator may move a host between them. */
bool site_serial_is_older(struct site_serial stored, struct site_serial own);
/* The serial of the next version. held_number: the highest serial that a host has reported. */
struct site_serial site_serial_next(struct site_serial stored, int64_t held_number, int64_t now_ms);

#endif
