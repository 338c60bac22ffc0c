/* Decides from the record of a host whether a written change has arrived there, and if not, whether
 * the change is at fault. Only the services that follow a changed key count, and only once their
 * state rests on the revision of the change.
 *
 * For example, /web/port is put at revision 7. If nginx has files of revision 7, the change has
 * arrived. If its check has failed with revision 7, the host refuses. If its record is still at
 * revision 6, the host is waiting. If nginx was down before the put and still is, the host is
 * broken. A host without a running agent is silent.
 *
 * A failed render, check, reload or verify with the new values is a refusal, and so is an unknown
 * state. A service that is down, unhealthy or cannot write its files is only broken, unless it was
 * ok at the write and one of these holds:
 *
 * - It is unhealthy, and its files have changed since the write.
 * - It cannot write its files, and the cause is no defect of the host, such as a full disk.
 * - The change sets a value for this host alone.
 *
 * A new service that does not work refuses too. For a set, see verdict_blames_left_out. */
#ifndef DECREE_FLEET_VERDICT_H
#define DECREE_FLEET_VERDICT_H

#include "host_record.h"
#include "tree.h"

/* Begin with {0}. */
struct written_change {
    int64_t revision; /* the revision of the write */
    /* Keys that have come, changed or gone, each with its revision. */
    struct tree changed;
    /* Keys that had the wanted value already, each with its mod_revision. A repeated command must
     * not succeed while the hosts still refuse the value. */
    struct tree unchanged;
    /* The sorted keys of hosts and groups, without values. Such a key may override a written
     * key, which then does not concern the host. */
    struct tree layers;
    /* For a version of the site: "GROUP/SERVICE" of each service with a new definition or
     * template, sorted. */
    struct tree redefined;
    /* For a version of the site: all services count, and not only the changed services. */
    bool needs_all_services;
    bool is_repeated; /* the site is unchanged, so `revision` is that of the live version */
    /* A rollback counts as arrived once a service has its files, even if the service still fails
     * its tests. */
    bool is_rollback;
    json_t *goals; /* owned; a cache */
};

void written_change_deinit(struct written_change *c);

/* The state of a host is the highest state of its services, in this order. */
enum arrival_state {
    ARRIVAL_ARRIVED,
    ARRIVAL_SILENT,
    ARRIVAL_PAUSED,
    ARRIVAL_BROKEN, /* the service fails for a reason other than the change */
    ARRIVAL_HELD,   /* the host waits, since this or an earlier change was refused */
    ARRIVAL_WAITING,
    ARRIVAL_REFUSED,
    ARRIVAL_STATES
};
extern const char *const arrival_state_names[ARRIVAL_STATES];

struct verdict_host {
    const char *name;
    const struct host_record *record; /* NULL: there is none */
    bool is_alive;
    /* A host in the site must have read the site at this revision. It is 0 for any other host. */
    int64_t site_revision;
    /* Returns the host's record from the time of the write, which is borrowed. The record has no
     * services if the host had none then, and is NULL if it is unknown. This is called only to
     * judge a failure. */
    const struct host_record *(*record_before)(void *data, const char *name);
    void *data;
};

enum concern {
    CONCERN_NONE,
    CONCERN_BYSTANDER, /* an unchanged service of the site; its failure is only reported */
    /* The service counts for the verdict, although the change brings it nothing new. */
    CONCERN_UNCHANGED,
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

/* Returns how the change concerns this service, and whether it has arrived there. */
struct service_verdict verdict_on_service(
    struct written_change *c, const struct verdict_host *host, const struct service_line *line);
/* Returns the verdict on the host, with the deciding service. Free it with verdict_deinit. */
struct verdict verdict_on_host(struct written_change *c, const struct verdict_host *host);
/* Returns whether the service follows a key of the change. */
bool verdict_concerns_service(struct written_change *c, const struct service_line *line);
/* Returns a key of the host or its group which its services read in place of a written key; or
 * empty bytes. Borrowed from c. */
struct bytes verdict_hiding_key(const struct written_change *c, const struct host_record *record);
/* Returns a verdict with this state, which names the service and its reason. */
struct verdict verdict_by_service(enum arrival_state state, const struct service_line *line);
void verdict_deinit(struct verdict *v);

/* A set with on_error = skip leaves out the names that fail. Returns whether a change of these keys
 * is to blame for such a name. It is to blame if the name was not left out in `before`, which may
 * be NULL, or if the name is a component of a key. An incomplete list may hide such a name, so it
 * always counts against the change. */
bool verdict_blames_left_out(
    const struct tree *keys, const struct service_line *before, const struct reason *reason);

#endif
