/* An agent runs many services, and its configuration changes while it runs. The set keeps one
 * runner (runner.h) for each service. It creates, updates and stops the runners as the
 * configuration says, and answers their questions about each other.
 *
 * Example: a new configuration changes nginx and drops cache. service_set_configure gives the
 * runner of nginx its new definition, and ends the runner of cache. All other services notice
 * nothing. */
#ifndef DECREE_AGENT_SERVICE_SET_H
#define DECREE_AGENT_SERVICE_SET_H

#include "crash_watch.h"
#include "drift.h"
#include "job_mask.h"
#include "runner_tryout.h"
#include "source.h"

struct service_set;

struct service_entry {
    struct list link;
    struct service_set *set;
    struct runner *runner;
    struct feed *feed; /* belongs to the runner */
    char *name;        /* owned */
    bool is_leaving;   /* no longer configured: it ends when its cycle does */
    bool is_retiring;  /* no longer configured: it removes its files, and then leaves */
    /* no longer configured, but runs until this late host has taken the version without it */
    bool is_dropped;
    bool is_touched;          /* a file has changed on this host */
    bool was_redefining;      /* a new definition had no outcome at the last report */
    enum service_state state; /* as it was last reported */
    struct service_line_memo memo;
    /* The service is known to have had the newest files up to this revision; 0 if unknown. */
    int64_t current_until;

    /* These members are used during a tryout. */
    bool is_guest; /* only the turn's version has this service */
    /* the definition to announce in place of the stored definition; borrowed, or NULL */
    const struct service *announced;
    bool stops_units; /* its rollback has stopped units, and its files are not back yet */

    bool is_test_due;     /* host_tests.c has yet to test the service */
    int64_t passed_plan;  /* the last plan in which the service has passed the host's tests */
    bool has_failed_plan; /* it was failing when the last plan tested it */
    /* the missed version that this service need not wait for (late_host.c) */
    int64_t waived_revision;
};

/* Lets agent/turn follow the services. It is {0} on a host without applies. */
struct service_set_listener {
    void (*on_step)(void *data); /* called after each step of any runner */
    const struct finding *(*awaits_version)(void *data, const struct service_entry *e);
    void *data;
};

struct service_set {
    /* The caller sets these members before service_set_init. */
    const struct agent_options *o;
    struct source *source;
    struct runner_env runners; /* service_set_init adds the callbacks */
    /* Called when a status has changed, or a service has ended. is_urgent is true if a command
     * may be waiting for this. */
    void (*on_status)(void *data, bool is_urgent);
    void *data;

    /* The set maintains these members. */
    struct list entries;
    struct service_fault *faults; /* owned; wrong files of the configuration */
    size_t n_faults;
    struct wanted_paths *paths; /* a reference, or NULL */
    uint64_t faults_since_ms;   /* wall time */
    int preview_outcome;        /* the worst result of all previews */

    struct service_set_listener listener;
    bool has_overdue_turn; /* agent/turn sets it; see participant_is_overdue */
    uint64_t turn_ends_ms; /* likewise; see participant_planned_end_ms */
    struct setups setups;
    struct job_mask job_mask;
    struct step_base step_base;  /* open while the checks of a turn run */
    struct crash_watch *crashes; /* or NULL */
    struct drift *drift;
    enum stop stop;
};

/* Call this after setting the caller's members. */
void service_set_init(struct service_set *set);
/* Applies a new configuration. Unchanged services keep running undisturbed. */
void service_set_configure(struct service_set *set, struct services_config *c_consume);
/* Renews the instances in the catalog. */
void service_set_announce(const struct service_set *set);
/* Calls runner_begin_tryout for this service, and returns its entry. If the host lacks the
 * service, it gets a guest entry, which exists only for the tryout. */
struct service_entry *service_set_begin_tryout(struct service_set *set, const struct service *s);
/* Calls runner_release, which may end the entry. has_files is true if the files of the tryout
 * stay. */
void service_set_release(struct service_entry *e, bool has_files);
/* Clears e->stops_units, so that the reloads of other services go on. */
void service_set_end_stop(struct service_entry *e);
/* Returns the finding to show while the service waits for a missed version, or NULL. */
const struct finding *service_set_awaits_version(const struct service_entry *e);
/* Removes the files that a new service has left behind, after a crash or a full disk has
 * interrupted its installation. */
void service_set_take_back(struct service_set *set, const struct service *s);
/* Adds a service that a missed version has removed, while this late host still has its files. */
void service_set_add_dropped(struct service_set *set, const struct service *s);
/* A late host keeps a removed service running until it has taken the version that removes the
 * service. This ends each removed service that need not wait any longer. */
void service_set_end_dropped(struct service_set *set);
/* Asks all runners to stop. The entries end later. */
void service_set_stop(struct service_set *set);
/* Stops waiting for running reloads, after service_set_stop. */
void service_set_abandon(struct service_set *set);
void service_set_deinit(struct service_set *set);

/* Returns the entry of this service, or NULL if there is none, or it is a guest or is leaving. */
struct service_entry *service_set_find(const struct service_set *set, const char *name);
/* Returns whether `s` has new commands for its files. A mere rename of a service brings no new
 * commands. `previous` is the installed definition with the same name, or NULL. */
bool service_set_has_new_commands(
    const struct service_set *set, const struct service *previous, const struct service *s);
/* Returns whether the service `s` keeps running with this configuration. */
bool service_set_keeps(const struct services_config *c, const struct service *s);
/* Returns whether `is` is true for the cycle of any service. */
bool service_set_any(const struct service_set *set, bool (*is)(const struct cycle *c));
/* Adds the secrets of all services: a check such as `nginx -t` may quote the files of any of them.
 */
void service_set_fill_mask(const struct service_set *set, struct mask *mask);
/* Appends the text without any secret of the host. */
void service_set_mask(void *set, struct bytes text, struct strbuf *out);
/* Adds the secrets of a proposed definition and its values to the mask. */
void service_set_mask_proposed(const struct service_set *set, const struct service *s,
    const struct mirror *values, struct mask *mask);
/* Returns whether any service has got an outcome since the last call. A command may be waiting
 * for it. */
bool service_set_take_outcomes(struct service_set *set);

#define service_set_for_each_with_guests(e, set)                                                   \
    list_for_each_entry (e, &(set)->entries, service_entry)
#define service_set_for_each(e, set)                                                               \
    service_set_for_each_with_guests (e, set)                                                      \
        if (!(e)->is_guest)

/* The callback for drains_new: continues the services that wait for a drain. */
void service_set_take_drain_news(void *set);
/* The callback for announcer_tell_failures. The check of this instance has failed, so its service
 * runs verify sooner. */
void service_set_doubt(void *set, const struct announce_spec *spec);

#endif
