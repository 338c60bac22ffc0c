/* The keys of a rollout (fleet_keys.h), and the single kind of request for them: a transaction that
 * writes a step, if there is any, and reads the next view. No I/O. */
#ifndef DECREE_AGENT_ROLLOUT_TXN_H
#define DECREE_AGENT_ROLLOUT_TXN_H

#include "rollout_rules.h"
#include "service.h"
#include "v3.h"

/* A key for each host, in [start, end). All strings are owned. */
struct rollout_list {
    char *start, *end, *own;
};

struct rollout_names {
    char *service, *scope, *record; /* owned */
    struct rollout_list hosts, queue, slots;
};

/* A view, with the details that the rules do not need. */
struct rollout_reading {
    struct rollout_view view;
    int64_t revision, record_revision; /* of the reply; of the last write of the record */
    struct rollout_text first_host, slot_host, previous_host;
    struct strbuf previous_key; /* owned; of the previous host in the queue */
};

struct rollout_request {
    const struct rollout_step *step; /* NULL: only reads */
    const char *host;
    int64_t lease;
    bool counts_hosts; /* costs the store a look at each host; else the old numbers stay */
    bool may_be_brief; /* a step that only lists or unlists the host reads neither queue nor slots */
    const char *former_record; /* without a step: this key is read too; or NULL */
};

void rollout_names_init(struct rollout_names *n, const struct service *s, const char *host);
void rollout_names_deinit(struct rollout_names *n);
/* The body for "/kv/txn", the caller's. The step was decided on `last`. */
json_t *rollout_txn_make(const struct rollout_names *n, const struct rollout_reading *last,
    const struct rollout_request *request);
/* Brings the reading up to date. Returns false after a brief request: the view is partly old. */
bool rollout_txn_read(const json_t *reply, struct rollout_reading *reading);
/* For a request with former_record. The reply may be NULL. */
struct rollout_record rollout_txn_read_former(const json_t *reply);

/* Deletes the record of the last reading, unless the cohort has a host by now. */
json_t *rollout_txn_sweep(const struct rollout_names *n, const struct rollout_reading *last);

#endif
