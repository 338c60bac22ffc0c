/* Decides from the record of a host whether a change has arrived there. */
#ifndef DECREE_CLI_ARRIVAL_RULES_H
#define DECREE_CLI_ARRIVAL_RULES_H

#include "arrival.h"

/* A host has the last of the states of its concerned services. */
enum arrival_state {
    ARRIVAL_ARRIVED,
    ARRIVAL_SILENT,
    ARRIVAL_BROKEN, /* for a reason other than the change */
    ARRIVAL_HELD,   /* behind a refusal of another host, or of an earlier change */
    ARRIVAL_WAITING,
    ARRIVAL_REFUSED,
    ARRIVAL_STATES
};
extern const char *const arrival_state_names[ARRIVAL_STATES];

struct arrival_host {
    const char *name;
    const json_t *record; /* as from host_parse; NULL: there is none */
    bool is_alive;
    /* Returns the record as it was at the write, borrowed: json_null() if there was none, NULL if
     * it is unknown. Only failures need it. */
    const json_t *(*record_before)(void *data, const char *name);
    void *data;
};

/* Returns {"host", "state", "service", "reason"}, the caller's; or NULL if the change does not
 * concern the host. cache: an object that the caller keeps between the calls for a change. */
json_t *arrival_judge(const struct arrival *a, const struct arrival_host *host, json_t *cache);
enum arrival_state arrival_state_of(const json_t *row);
/* Whether the reason leaves out a member of a set: newly since the line `before`, or with its name
 * in the keys. */
bool arrival_blames_member(const struct tree *keys, const json_t *before, const char *reason);

#endif
