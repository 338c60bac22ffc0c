/* Reads the site of a host from the store, at one revision. */
#ifndef DECREE_AGENT_SITE_READ_H
#define DECREE_AGENT_SITE_READ_H

#include "operator_hold.h"
#include "site_gate.h"
#include "v3.h"

struct site_read;

enum read_failure {
    READ_NO_FAILURE,
    READ_NO_CONTACT,
    READ_DENIED,
    READ_STORE_ERROR, /* the store has answered with an error, or lacks a part of the site */
};

enum read_failure read_failure_of(const struct v3_reply *reply);

/* The newest orders of operators for the host. Their texts lie in the memory of the site. */
struct host_orders {
    struct operator_hold pause;
    int64_t reboot_ms;        /* since_ms of the order to reboot; or 0 */
    const char *reboot_group; /* the group with the key of this order */
};

struct site_result {
    struct host_site site; /* the callback may take it */
    json_t *reader;        /* likewise; SITE_PROPOSED_READER of the plan, or NULL */
    const char *failure;   /* not NULL: there is no result */
    enum read_failure cause;
    enum pin_result pin; /* after a refusal, nothing may use the bundles or the groups */
    bool is_for_plan;    /* both as in struct pin_verdict */
    int64_t serial;
    bool has_unpinned_groups;  /* the site lacks them */
    int64_t restored_revision; /* of the newest SITE_RESTORED of its groups; 0: none */
    struct host_orders orders;
    bool may_watch;   /* the host may read its own values, and so gets notices */
    const char *lack; /* not NULL: why groups are left out. No notice tells the end of a lack */
    bool lacks_serial[SITE_HOST_GROUPS_MAX]; /* a command before 0.5.0 has written the group last */
};

struct site_read_env {
    struct v3_client *client;
    const char *host;
    const struct state_dir *dir;     /* with the pin */
    const struct host_site *present; /* its bundles are not fetched again */
    const struct host_site *offered; /* nor are these; may be NULL */
    const struct host_site *spare;   /* nor the pieces of these; may be NULL */
    bool trusts_groups;              /* of `present`, unless the host's key has changed */
    /* Not 0: the bundles that this plan proposes take the place of the current bundles. Any writer
     * of keys may open a plan, so they lie among the guarded keys of their groups. */
    int64_t plan_lease;
    bool takes_trial; /* for a plan of `decree group add`: with the group of the host's "trial" */
    /* Called once, later. The read is freed afterwards. */
    void (*done)(void *data, struct site_result *result);
    void *data;
};

struct site_read *site_read_start(const struct site_read_env *env);
/* No callback follows. NULL is accepted; returns NULL. */
struct site_read *site_read_cancel(struct site_read *r);

/* A read of a single key, for the list of a txn. */
_printf_(1, 2) json_t *site_get_operation(const char *format, ...);
/* The pair that the i-th of these reads has found, or NULL. */
const json_t *site_get_result(const json_t *reply, size_t i);

#endif
