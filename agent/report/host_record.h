/* The text of a host's record in the store (fleet_keys.h). */
#ifndef DECREE_AGENT_HOST_RECORD_H
#define DECREE_AGENT_HOST_RECORD_H

#include <jansson.h>

#include "buf.h"
#include "reconciler.h"

enum {
    /* Of the record: several thousand services. Beyond it, services have no lines, the last of them
     * those that are ok. Far below the store's limit for a request. */
    HOST_RECORD_BYTES_MAX = 512 * 1024,
};

/* Start with {0}, add the services, then take the text. */
struct host_record {
    struct strbuf wrong, ok; /* lines */
    size_t counts[SERVICE_CONDITION_END_];
    const char *user; /* borrowed; may be NULL */
    bool takes_site;
    char *const *groups;
    size_t n_groups;
    int64_t site_revision;
};

/* The last line of a service, and what it was made from. Start with {0}. */
struct host_record_memo {
    struct strbuf facts, line;
};

struct host_record_service {
    const char *name;
    const char *dest;             /* of its first file; "" when the configuration is wrong */
    const char *from, *overrides; /* may be NULL */
    char *const *keys;
    size_t n_keys;
    struct service_scopes live, own; /* borrowed */
    json_t *key_counts;              /* borrowed; may be NULL */
    struct service_status status;
    unsigned taken_kinds; /* see reconciler_taken_kinds */
    int64_t revision;     /* up to which the values are known */
    uint64_t success_ms;  /* wall time when it was last ok; 0: unknown */
};

/* Most lines are as in the previous record, and come from the memo. It may be NULL. */
void host_record_add(
    struct host_record *r, const struct host_record_service *s, struct host_record_memo *memo);
void host_record_memo_deinit(struct host_record_memo *memo);
/* Returns the record, the caller's, and frees what r holds. */
char *host_record_take(struct host_record *r, const char *host);

/* A command may print anything; JSON takes UTF-8 only. The caller's. */
json_t *text_json(const char *text);

#endif
