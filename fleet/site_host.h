/* After the write, the command waits until the hosts report the version (arrivals.h). This module
 * decides for which hosts it waits, and which of their failures are no news. Pure.
 *
 * For example, web2 has not answered the plan. The command has waited for it once, so it does not
 * wait again. */
#ifndef DECREE_FLEET_SITE_HOST_H
#define DECREE_FLEET_SITE_HOST_H

#include "apply_host.h"
#include "plan_host.h"

/* A host in a group of the site. */
struct site_host {
    const char *name;
    int64_t revision; /* the revision of the last version for any group of the host */
    /* The command does not wait for this host: it has not answered during the apply, or the version
     * does not touch its groups. */
    bool is_excused;
    bool is_mute;      /* it has not answered during the apply, or has left it */
    bool is_unchanged; /* the plan has found nothing to do there */
    bool is_redefined; /* the version adds, changes or removes a service of its groups */
    bool has_passed;   /* it has tested the version before the write */
    /* If `failure` is not nullptr, the host has failed in `service` before the write, and keeps its
     * previous files. */
    const char *failure, *service;
    struct texts broken; /* borrowed; these services have failed without the version too */
};

/* All is borrowed, and each pointer but the name may be nullptr. */
struct site_host_facts {
    const char *name;
    const struct host_record *record; /* from before the apply */
    const struct plan_host *asked;
    const struct apply_host *entry;
    bool has_failed_live_version;
    bool is_redefined;
    bool is_left_alone; /* a version is written, and does not touch the host's groups */
    bool has_plan;      /* the plan has concerned some host */
    bool is_strict;
};

/* Returns the host without its revision and its failure. Lists may lie in the arena. */
struct site_host site_host_of(const struct site_host_facts *f, struct arena *memory);

#endif
