/* The rollouts under way, from their records and from the records of their hosts. */
#ifndef DECREE_CLI_ROLLOUTS_H
#define DECREE_CLI_ROLLOUTS_H

#include "command_line.h"
#include "fleet.h"
#include "rollout_record.h"

struct open_rollout {
    char *cohort; /* owned */
    struct rollout_entry entry;
    const struct service_line *line; /* of a host in the cohort; NULL: none is known */
    const char *shrunk_host;         /* a shrunk change has no record; else NULL */
    json_t *slots, *queue;           /* owned; the names of hosts */
};

struct open_rollouts {
    struct open_rollout *items;
    size_t n;
    struct fleet fleet;
};

/* name: a service or a cohort; NULL: all. Works without a majority. Outcomes as rpc_call. */
int rollouts_read(struct cli *cli, const char *name, struct open_rollouts *ret, struct err *reterr);
void rollouts_deinit(struct open_rollouts *all);

bool rollout_is_stopped(const struct open_rollout *r);
/* The group of a service from the store; else empty. */
struct bytes rollout_site_group(const struct open_rollout *r);
/* The range of "slots" or "queue". */
json_t *rollout_turns(const struct open_rollout *r, const char *list);
/* It fails if the record has changed since the read. */
json_t *rollout_order_txn(const struct open_rollout *r, enum rollout_order order);
json_t *rollout_json(const struct open_rollout *r);

#endif
