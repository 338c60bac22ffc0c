/* An operator must see that a host is out of its balancers, why, and since when. The head of the
 * host's record (host_record.h) has these facts in its field "drain". */
#ifndef DECREE_FLEET_HOST_ABSENCE_H
#define DECREE_FLEET_HOST_ABSENCE_H

#include "fleet_json.h"

enum absence_state {
    ABSENCE_NONE,
    ABSENCE_WAITING, /* it is still in, and waits for another host */
    ABSENCE_OUT,
    ABSENCE_STATES
};

enum absence_cause {
    ABSENT_FOR_CHANGE,
    ABSENT_AS_NEW_HOST,
    ABSENT_BY_HEALTH_URL,
    ABSENT_FOR_MAINTENANCE,
    ABSENCE_CAUSES
};
extern const char *const host_absence_causes[ABSENCE_CAUSES];

struct host_absence {
    enum absence_state state;
    enum absence_cause cause;
    const char *reason;
    int64_t since_ms; /* since 1970 */
    int64_t drain_ms; /* of the change for which it waits or is out; else 0 */
};

/* No command gets the answers of a host that takes a put or a missed version. So its record says,
 * in the field "drain_gap", why visitors may have noticed its last such change. */
struct drain_gap {
    const char *service, *reason; /* empty if there is no gap */
    int64_t revision;             /* the change had all writes up to this revision */
};

void host_absence_write(const struct host_absence *absence, json_t *head);
struct host_absence host_absence_read(struct arena *a, const json_t *head);
void drain_gap_write(const struct drain_gap *gap, json_t *head);
struct drain_gap drain_gap_read(struct arena *a, const json_t *head);

/* Returns whether the host waits for another host, or for the end of its drain. This time counts
 * against no limit. now_ms is the time since 1970. */
bool host_absence_stops_clock(const struct host_absence *absence, int64_t now_ms);
/* Returns a text such as "out of its balancers for 12s: a change of nginx". The caller frees it. */
char *host_absence_sentence(const struct host_absence *absence, const char *age);

#endif
