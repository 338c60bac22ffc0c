/* Keeps instances of this host in the catalog, with the results of their checks, on a single lease.
 * An instance that flaps returns after a wait (flap_damper.h). Logs each change of health, and
 * trouble with the store. */
#ifndef DECREE_CLIENT_ANNOUNCER_H
#define DECREE_CLIENT_ANNOUNCER_H

#include "announce_spec.h"
#include "health_probe.h"
#include "str_list.h"
#include "v3.h"

struct announcer;

/* Costs nothing while it has no instance. address: of instances without their own; NULL or "": see
 * own_address.h. */
struct announcer *announcer_new(
    uv_loop_t *loop, struct v3_client *client, const char *node, const char *address);
/* The instances stay until the lease ends, so a successor takes them over without a gap. The loop
 * must run once more. NULL is accepted; returns NULL. */
struct announcer *announcer_free(struct announcer *a);

/* Name all wanted instances, then commit: all other instances leave. Unchanged instances notice
 * nothing. A spec without a service is ignored. */
void announcer_want(struct announcer *a, const struct announce_spec *spec);
void announcer_commit(struct announcer *a);
/* The check of an instance has begun to fail. */
typedef void (*announcer_failure_cb)(void *data, const struct announce_spec *spec);
void announcer_tell_failures(struct announcer *a, announcer_failure_cb on_failure, void *data);
/* A paused announcer writes nothing and renews no lease. Its checks go on. */
void announcer_pause(struct announcer *a, bool is_paused);
/* Removes all instances at once. Runs the loop meanwhile, for a few seconds at most. */
void announcer_leave(struct announcer *a);
/* The URL of the check of this instance, the caller's; or NULL. */
char *announcer_check_url(const struct announcer *a, const struct announce_spec *spec);
/* This check has passed after a change of the service's files. The instance's earlier failures
 * may have been restarts, so they no longer delay its return. */
void announcer_vouch(struct announcer *a, const char *check_url);
/* A further probe, the caller's. It must end before the announcer. */
struct health_probe *announcer_probe(struct announcer *a, const struct health_probe_spec *spec);
/* Has the store ever refused its login or its rights? */
bool announcer_is_refused(const struct announcer *a);

/* ---- for drains ---- */

/* Adds the key of the instance with this spec. A spec of NULL stands for all instances. */
void announcer_list_keys(
    const struct announcer *a, const struct announce_spec *spec, struct str_list *keys);
/* Stops writing this key, also if another instance takes it over. Returns whether the catalog has
 * it as healthy, so that it needs a farewell (farewell.h). */
bool announcer_withhold(struct announcer *a, const char *key);

enum announcer_return { ANNOUNCER_KEEPS_RESULT, ANNOUNCER_CHECKS_ANEW };

/* Writes the key again, if it is withheld. */
void announcer_release(struct announcer *a, const char *key, enum announcer_return how);
/* The health URL of a drained host fails on purpose, and a check may ask it. So no result of a
 * check counts meanwhile, and all checks begin anew afterwards. */
void announcer_suspend_checks(struct announcer *a, bool is_suspended);
bool announcer_suspends_checks(const struct announcer *a);
uv_loop_t *announcer_loop(const struct announcer *a);
struct v3_client *announcer_client(const struct announcer *a);

#endif
