/* Keeps the record of this host in the store (fleet_keys.h), and its name. A name belongs to the
 * agent whose key `_decree/alive/NAME` it is. If an agent of another machine lives under the name,
 * this agent says so on the log, and reports as NAME~MACHINE as soon as it is certain that the
 * other one lives. A host that has joined may not use this second name. Members list it as a copy
 * then, and it goes on waiting for the first name.
 *
 * With 1,000 hosts, the store gets 46 renewals in a second, which are no writes. It gets a write
 * for each host whose services have changed, and none while nothing changes. */
#ifndef DECREE_AGENT_REPORTER_H
#define DECREE_AGENT_REPORTER_H

#include "v3.h"

enum {
    REPORTER_TTL_S = 60,           /* so long a dead agent counts as alive */
    REPORTER_COLLECT_MS = 50,      /* short enough to look immediate to a person */
    REPORTER_BYTES_PER_MS = 1000,  /* a record with a thousand services is written less often */
    REPORTER_LOOK_AGAIN_MS = 5000, /* at a name in use */
    REPORTER_TURN_MS = 15 * 1000,  /* so long a report may wait for the end of a good turn */
    REPORTER_SETTLE_MS = 2000,     /* and then for its services to settle */
    REPORTER_REVOKE_MS = 1000,     /* how long a clean stop may wait for the store */
};

struct reporter;

/* Whether the agent may write other keys under its name. */
struct standing {
    const char *name;  /* the first or the second name; NULL: it may not */
    int64_t lease;     /* for such keys; 0: there is none at present */
    bool is_displaced; /* another agent holds the first name */
};

struct reporter_handler {
    /* Returns the record for a host with this name; the reporter frees it. */
    char *(*describe)(void *data, const char *name);
    void (*on_standing)(void *data, struct standing standing);
    /* The store does not know the login. */
    void (*on_refused)(void *data);
    /* The host has a turn in an apply. The command hears of it through the answers. */
    bool (*is_in_turn)(void *data);
    /* It is not paused, each service is ok or reloads, and its last description has its drain. */
    bool (*is_well)(void *data);
};

/* client and handler must outlive the reporter. */
struct reporter *reporter_new(uv_loop_t *loop, struct v3_client *client, const char *name,
    const struct reporter_handler *handler, void *data);
/* The store was read anew. It may have gone back to an older record, so the next write is real. */
void reporter_doubt_record(struct reporter *r);
/* The record may have changed. is_urgent: the write does not wait for its pace (pace.h). */
void reporter_wake(struct reporter *r, bool is_urgent);
/* As pace_note_change. */
bool reporter_note_change(struct reporter *r, int64_t revision, struct bytes key);
/* The name of the record; NULL unless this agent holds the name. */
const char *reporter_held_name(const struct reporter *r);
/* Gives the name back, so that the host counts as silent at once, and calls stopped, later. */
void reporter_stop(struct reporter *r, void (*stopped)(void *data), void *data);
/* After `stopped`, or without reporter_stop. NULL is accepted; returns NULL. */
struct reporter *reporter_free(struct reporter *r);

#endif
