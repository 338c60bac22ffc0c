/* Decides from the record of a host whether a written change has arrived there. */
#ifndef DECREE_FLEET_VERDICT_H
#define DECREE_FLEET_VERDICT_H

#include "host_record.h"
#include "tree.h"

/* Begin with {0}. */
struct written_change {
    int64_t revision; /* of the write */
    /* Keys that have come, changed or gone, each with its revision. */
    struct tree changed;
    /* Keys that had the wanted value already, each with its mod_revision. A repeated command must
     * not succeed while the hosts still refuse the value. */
    struct tree unchanged;
    /* The keys of hosts and groups, without values: they may hide the keys above. Sorted. */
    struct tree layers;
    /* Of a site: "GROUP/SERVICE" of each service with a new definition or template. Sorted. */
    struct tree redefined;
    /* Of a site: all services decide, not only the changed services. */
    bool needs_all_services;
    /* A rollback has arrived with its files, even if a service still fails its tests. */
    bool is_rollback;
    json_t *goals; /* owned; a cache */
};

void written_change_deinit(struct written_change *c);

/* A host has the last of the states of its services. */
enum arrival_state {
    ARRIVAL_ARRIVED,
    ARRIVAL_SILENT,
    ARRIVAL_PAUSED,
    ARRIVAL_BROKEN, /* for a reason other than the change */
    ARRIVAL_HELD,   /* behind a refusal of another host, or of an earlier change */
    ARRIVAL_WAITING,
    ARRIVAL_REFUSED,
    ARRIVAL_STATES
};
extern const char *const arrival_state_names[ARRIVAL_STATES];

struct verdict_host {
    const char *name;
    const struct host_record *record; /* NULL: there is none */
    bool is_alive;
    /* Of a host in the site: it must have read the site at this revision. Else 0. */
    int64_t site_revision;
    /* Returns the record as it was at the write, borrowed: without services if there was none, NULL
     * if it is unknown. Only failures need it. */
    const struct host_record *(*record_before)(void *data, const char *name);
    void *data;
};

enum concern {
    CONCERN_NONE,
    CONCERN_BYSTANDER, /* an unchanged service of the site: its failure is named, and no more */
    CONCERN_UNCHANGED, /* it decides, although the change brings it nothing new */
    CONCERN_CHANGED,
};

struct service_verdict {
    enum concern concern;
    enum arrival_state state;
};

struct verdict {
    bool is_concerned;
    enum arrival_state state;
    char *service, *reason; /* owned; NULL if all is well */
};

struct service_verdict verdict_on_service(
    struct written_change *c, const struct verdict_host *host, const struct service_line *line);
struct verdict verdict_on_host(struct written_change *c, const struct verdict_host *host);
/* Whether the service follows a key of the change. */
bool verdict_concerns_service(struct written_change *c, const struct service_line *line);
/* Returns a key of the host or its group which its services read in place of a written key; or
 * empty bytes. Borrowed from c. */
struct bytes verdict_hiding_key(const struct written_change *c, const struct host_record *record);
/* A verdict with the state and the reason of this service. */
struct verdict verdict_by_service(enum arrival_state state, const struct service_line *line);
void verdict_deinit(struct verdict *v);

/* Whether a change of these keys is to blame for a name that a set leaves out: the name is new
 * since `before` (may be NULL), or is a part of a key. A cut list may hide such a name. */
bool verdict_blames_left_out(
    const struct tree *keys, const struct service_line *before, const struct reason *reason);

#endif
