/* Finds out whether silent hosts have left. An apply waits for a host until its sign of life ends,
 * or until an operator pauses it. The order of `decree pause` counts by itself, since a host that
 * answers nothing does not confirm its pause either. */
#ifndef DECREE_CLI_PRESENCE_H
#define DECREE_CLI_PRESENCE_H

#include "apply_host.h"
#include "host_record.h"
#include "rpc.h"

/* A format for the name of a host. */
#define PAUSE_ADVICE "To go on without a host: decree pause %s -m 'blocks the apply'\n"

struct presence {
    /* Given, and borrowed. */
    const char *host;
    struct texts groups;
    const struct host_record *record; /* an earlier state of the host; or NULL */

    /* Found. */
    enum departure departure;
    int64_t paused_ms; /* the time of the order, since 1970 */
};

/* Outcomes as rpc_call. */
int presence_read(struct rpc *rpc, struct presence *hosts, size_t n, struct err *reterr);

/* What the command expects of a host. */
enum awaited { AWAITED_ANSWER, AWAITED_EARLIER_CHANGE, AWAITED_CHECKS };

/* Tells the operator for which hosts the command still waits, and how to go on. `hosts` is an array
 * of names. If it is empty, nothing is printed. */
void presence_name_awaited(const json_t *hosts, enum awaited what);

#endif
