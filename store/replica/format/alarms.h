/* The active alarms. They are part of the replicated state: log entries change them, and snapshots
 * contain them. The list is short and sorted, since every write looks at it. */
#ifndef DECREE_STORE_REPLICA_ALARMS_H
#define DECREE_STORE_REPLICA_ALARMS_H

#include "buf.h"
#include "store.h"
#include "wire.h"

enum {
    /* Enough for each type of alarm and each member that raft can count, and for member 0. Clients
     * can raise alarms for any id, and this limit stops them. */
    ALARMS_MAX = 64,
};

struct alarms {
    struct store_alarm list[ALARMS_MAX]; /* ascending by member, then type */
    size_t n;
};

/* Returns NULL if this alarm is not active. */
const struct store_alarm *alarms_find(
    const struct alarms *a, uint64_t member, enum store_alarm_type type);
size_t alarms_count(const struct alarms *a, enum store_alarm_type type);
/* An active alarm stays as it is. Returns DECREE_ETOO_MANY_REQUESTS if the list is full. */
int alarms_raise(struct alarms *a, struct store_alarm alarm);
/* Returns false if the alarm was not active. */
bool alarms_clear(struct alarms *a, uint64_t member, enum store_alarm_type type);
/* Copies the alarms of a type (NONE: all) to ret, and returns their number. */
size_t alarms_select(
    const struct alarms *a, enum store_alarm_type type, struct store_alarm ret[ALARMS_MAX]);

const char *alarm_text(enum store_alarm_type type);

void alarm_describe(struct wire *w, struct store_alarm *alarm);
void alarms_encode(const struct alarms *a, struct strbuf *out);
/* Reads untrusted bytes. Returns 0 or DECREE_EBAD_REQUEST. */
int alarms_decode(struct bytes b, struct alarms *ret);

#endif
