/* The services of an agent: makes, changes and ends their runners as the configuration says, and
 * tells them of edited files. */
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
    struct feed *feed; /* of the runner */
    char *name;        /* owned */
    bool is_leaving;   /* no longer configured: it ends when its cycle does */
    bool is_retiring;  /* no longer configured: it removes its files, and then leaves */
    bool is_dropped;   /* no longer configured: it goes on until the host has taken that version */
    bool is_touched;   /* a file has changed on this host */
    bool was_redefining;      /* a new definition had no outcome at the last report */
    enum service_state state; /* as it was last reported */
    struct service_line_memo memo;
    int64_t current_until; /* it has had the newest files up to this revision; 0: unknown */

    /* While a turn holds it. */
    bool is_guest;                   /* only the turn's version has this service */
    const struct service *announced; /* in place of its own definition; borrowed, or NULL */
    bool stops_units; /* its rollback has stopped units, and its files are not back yet */
    bool was_off;     /* when its hold began */

    bool is_test_due;        /* see host_tests.c */
    int64_t passed_plan;     /* likewise: the last plan in which its tests have passed */
    bool has_failed_plan;    /* it was failing when the last plan tested it */
    int64_t waived_revision; /* see late_host.c */
};

/* For the applies of a host; {0} on other hosts. */
struct service_set_listener {
    void (*on_step)(void *data); /* of any runner */
    const struct finding *(*awaits_version)(void *data, const struct service_entry *e);
    void *data;
};

struct service_set {
    /* Given. */
    const struct agent_options *o;
    struct source *source;
    struct runner_env runners; /* without its callbacks */
    /* A status has changed, or a service has ended. is_urgent: a command may wait for it. */
    void (*on_status)(void *data, bool is_urgent);
    void *data;

    /* Found. */
    struct list entries;
    struct service_fault *faults; /* owned; wrong files of the configuration */
    size_t n_faults;
    struct wanted_paths *paths; /* a reference, or NULL */
    uint64_t faults_since_ms;   /* wall time */
    int preview_outcome;        /* the worst */

    struct service_set_listener listener;
    struct setups setups;
    struct job_mask job_mask;
    struct crash_watch *crashes; /* or NULL */
    struct drift *drift;
    enum stop stop;
};

/* After the given members. */
void service_set_init(struct service_set *set);
/* Unchanged services do not notice. */
void service_set_configure(struct service_set *set, struct services_config *c_consume);
/* Renews the instances in the catalog. */
void service_set_announce(const struct service_set *set);
/* As runner_begin_tryout. If the host lacks the service, it gets a guest entry. */
struct service_entry *service_set_begin_tryout(struct service_set *set, const struct service *s);
/* As runner_release. The entry may end. has_files: the files of the turn have stayed. */
void service_set_release(struct service_entry *e, bool has_files);
/* Ends stops_units, so that the reloads of other services go on. */
void service_set_end_stop(struct service_entry *e);
/* As in struct cycle_facts. */
const struct finding *service_set_awaits_version(const struct service_entry *e);
/* A crash or a full disk has cut the change of this new service short: undoes what is left of its
 * change. */
void service_set_take_back(struct service_set *set, const struct service *s);
/* The host is late, and still has the files of this removed service. */
void service_set_add_dropped(struct service_set *set, const struct service *s);
/* Ends the removed services, as far as the host no longer waits for the version without them. */
void service_set_end_dropped(struct service_set *set);
/* The entries end one by one. */
void service_set_stop(struct service_set *set);
/* After service_set_stop: waits for no reload any longer. */
void service_set_abandon(struct service_set *set);
void service_set_deinit(struct service_set *set);

/* NULL unless the service is configured. */
struct service_entry *service_set_find(const struct service_set *set, const char *name);
/* Whether the reloads of s are new to its files. They are not if a service only gets another name.
 * previous: the definition with the same name, or NULL. */
bool service_set_has_new_commands(
    const struct service_set *set, const struct service *previous, const struct service *s);
/* Whether s goes on with this configuration. */
bool service_set_keeps(const struct services_config *c, const struct service *s);
/* Whether the question is true for any cycle. */
bool service_set_any(const struct service_set *set, bool (*is)(const struct cycle *c));
/* Adds the secrets of all services: a check such as `nginx -t` may quote the files of any of them.
 */
void service_set_fill_mask(const struct service_set *set, struct mask *mask);
/* Appends the text without any secret of the host. */
void service_set_mask(void *set, struct bytes text, struct strbuf *out);
/* The same for the definition and the values of a plan. */
void service_set_mask_proposed(const struct service_set *set, const struct service *s,
    const struct mirror *values, struct mask *mask);
/* Whether a change has got an outcome since the last call, for which a command may wait. */
bool service_set_take_outcomes(struct service_set *set);

#define service_set_for_each_with_guests(e, set)                                                   \
    list_for_each_entry (e, &(set)->entries, service_entry)
#define service_set_for_each(e, set)                                                               \
    service_set_for_each_with_guests (e, set)                                                      \
        if (!(e)->is_guest)

/* For drains_new. */
void service_set_take_drain_news(void *set);
/* For announcer_tell_failures: hurries the verify of the service with this instance. */
void service_set_doubt(void *set, const struct announce_spec *spec);

#endif
