/* Takes the whole host out of its balancers, and brings it back. While the host is out, a file
 * makes its health URL fail. host_exit.h decides, and this module does the work: it keeps the file,
 * the host's post in the store, and the questions to the health URL.
 *
 * Every kind of change comes here through drains.h, so this is the only place that asks. */
#ifndef DECREE_AGENT_HOST_DRAIN_H
#define DECREE_AGENT_HOST_DRAIN_H

#include "health_urls.h"
#include "host_absence.h"
#include "host_exit.h"
#include "service_command.h"
#include "state_dir.h"

struct host_drain;

/* The services of the host that take it out, or that a plan proposes to. Begin with {0}. */
struct drain_survey {
    struct arena memory;
    struct texts pools, own_pools; /* as in drain_board.h; it has the files of the latter */
    uint64_t drain_ms;             /* the longest; a mere proposal does not count */
    bool fails;                    /* a service is down */
    uint64_t doubted_until_ms; /* a service has failed its last test, and is down from then on */
    bool is_paused;
    bool is_in_turn;
    bool is_starting;    /* a service with files has had no round yet */
    bool has_site_files; /* any service from the store, also without a drain */
    const char *missing; /* a stored service that has not passed; or nullptr */
};

struct host_drain_env {
    struct service_command command; /* with its given fields */
    struct v3_client *client;
    struct v3_http *http;
    const struct state_dir *dir;
    const char *file;

    /* These get `services`. `proposed` names the services with a proposed drain. */
    void (*survey)(void *services, const struct str_list *proposed, struct drain_survey *ret);
    struct health_targets (*list_targets)(void *services, struct arena *memory);
    /* Adds the pidfile or unit of each nginx and HAProxy. Returns a service of them, or nullptr. */
    const struct service *(*list_masters)(void *services, struct str_list *ret);
    void *services;
};

/* on_news says that an answer below may have changed, and never comes within a call. */
struct host_drain *host_drain_new(
    const struct host_drain_env *env, void (*on_news)(void *data), void *data);
/* Brings the host back, unless its drain outlasts the agent. The loop must run once more. */
struct host_drain *host_drain_free(struct host_drain *d);

/* Sets the present claim. `service` names any of its services; it is nullptr without a claim. */
void host_drain_claim(struct host_drain *d, struct host_claim claim, const char *service);
/* Says that the state of a service may have changed. */
void host_drain_wake(struct host_drain *d);
/* Sets the name and the lease for the host's keys, as in struct standing. */
void host_drain_set_host(struct host_drain *d, const char *name, int64_t lease);
/* The first host of an apply that brings a drain must find the other hosts. So a host joins the
 * pool of a service as soon as a plan proposes a drain for it. That lasts until its next plan. */
void host_drain_expect(struct host_drain *d, int64_t plan, const struct service *proposed);

/* These serve maintenance (lasting_drain.h). The first continues the drain of an earlier agent
 * process, and a claim must follow at once. `barred` is its result of host_drain_list_barred. */
void host_drain_resume(struct host_drain *d, struct texts barred);
struct texts host_drain_list_barred(const struct host_drain *d, struct arena *a);
void host_drain_outlast(struct host_drain *d, bool outlasts_agent);
/* Replaces the reason of the absence by a static text, or ends that with nullptr. since_ms is the
 * time since 1970 at which the host has left, or 0 if this process has seen it. */
void host_drain_explain(struct host_drain *d, const char *reason, int64_t since_ms);

/* The texts of the following results are valid until the loop runs. */

const struct host_exit *host_drain_exit(const struct host_drain *d);
bool host_drain_has_file(const struct host_drain *d);
/* Returns why the host changes without a drain, or nullptr. */
const char *host_drain_why_stays(const struct host_drain *d);
/* Returns why the host's last return has failed, or nullptr. */
const char *host_drain_return_failure(const struct host_drain *d);
struct drain_wait host_drain_wait(const struct host_drain *d);
struct host_absence host_drain_absence(const struct host_drain *d);
/* Adds the reasons why visitors may still have reached the host during its present drain. */
void host_drain_list_gaps(const struct host_drain *d, struct arena *a, struct call_gaps *ret);

#endif
