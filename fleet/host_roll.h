/* The roll has all hosts of the site that an apply knows. It decides which of them get an entry in
 * the coordinator's table, and remembers for which hosts no canary can stand. Pure.
 *
 * For example, a version changes web1, web2 is offline, and db1 stays as it is. Then web1 gets an
 * entry with its changed services, and db1 an entry as a possible witness. web2 gets no entry, and
 * counts as absent. */
#ifndef DECREE_FLEET_HOST_ROLL_H
#define DECREE_FLEET_HOST_ROLL_H

#include "coordinator.h"
#include "host_entry.h"
#include "name_set.h"
#include "plan_host.h"

/* All is borrowed. The groups must outlive the roll. */
struct roll_facts {
    const char *name;
    struct texts groups;
    const struct host_record *record; /* nullptr if its agent has never reported */
    const struct plan_host *asked;    /* nullptr if the plan does not concern the host */
    bool is_first;                    /* it is in the group named by `first` in site.conf */
    bool has_failed_before;           /* it has failed in the last apply */
    const char *zone;                 /* its zone for `spread`, or ""; must outlive the roll */
};

struct roll_host {
    const char *name;
    struct texts groups;
    enum host_coverage coverage;
    bool has_record, has_entry;
    size_t position; /* of its entry in the coordinator's table */
};

/* Set the first member, and zero the rest. */
struct host_roll {
    struct coordinator *turns; /* the roll fills its table, and frees it */
    struct roll_host *hosts;
    size_t n;

    /* Private. */
    struct name_set names; /* each name has the position of its host in `hosts` */
    struct arena memory;
};

void host_roll_deinit(struct host_roll *roll);

/* Adds a host of the site. Call it for each host before coordinator_init. */
void host_roll_add(struct host_roll *roll, const struct roll_facts *f);
/* Counts the needed hosts of a group that the version concerns, for turnout.h. */
void host_roll_count_group(struct host_roll *roll, struct plan_hosts asked, const char *group);
/* Adds a host that has missed the plan, if this answer has a changed service. Pointers to entries
 * become invalid. */
void host_roll_add_newcomer(
    struct host_roll *roll, const struct roll_facts *f, const struct plan_answer *answer);

/* These return nullptr for an unknown host, and the second also for a host without an entry. */
const struct roll_host *host_roll_find(const struct host_roll *roll, const char *name);
struct apply_host *host_roll_entry(const struct host_roll *roll, const char *name);

#endif
