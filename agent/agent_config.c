/* The configuration becomes services, and changes them. */
#include "agent_impl.h"
#include "announcer.h"
#include "argv.h"
#include "clock.h"
#include "log.h"
#include "service_record.h"

/* A service with a wrong configuration goes on as before, unless its files belong to another
 * service. */
static bool keeps_files(const struct services_config *c, const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        const struct claim *claim = claims_find(&c->claims, s->files[i].dest);

        if (claim != NULL && strcmp(claim->service, s->name) != 0) {
            return false;
        }
    }
    return true;
}

static void take_faults(struct agent *a, struct services_config *c)
{
    service_faults_free(a->faults, a->n_faults);
    a->faults = TAKE_PTR(c->faults);
    a->n_faults = c->n_faults;
    c->n_faults = 0;
    a->faults_since_ms = clock_wall_ms();
    for (size_t i = 0; i < a->n_faults; i++) {
        struct agent_service *as = agent_service_named(a, a->faults[i].name);

        log_error("the configuration of a service is wrong, %s: %s service=%s",
            as != NULL ? "the previous one stays in use" : "its files stay as they are",
            a->faults[i].text, a->faults[i].name);
        if (as != NULL) {
            reconciler_set_config_error(as->reconciler, a->faults[i].text);
        }
    }
}

/* confd's -sync-only. */
static void drop_commands(struct service *s)
{
    s->check.argv = argv_free(s->check.argv);
    s->reload.argv = argv_free(s->reload.argv);
    s->verify.argv = argv_free(s->verify.argv);
    for (size_t i = 0; i < s->n_files; i++) {
        s->files[i].check.argv = argv_free(s->files[i].check.argv);
    }
}

static void take_services(struct agent *a, struct services_config *c)
{
    for (size_t i = 0; i < c->n; i++) {
        struct agent_service *as = agent_service_named(a, c->services[i]->name);

        c->services[i]->is_previewed = a->o->preview != PREVIEW_NONE;
        if (a->o->sync_only) {
            drop_commands(c->services[i]);
        }
        agent_exec_adopt(a, c->services[i]);
        if (as == NULL) {
            agent_add_service(a, TAKE_PTR(c->services[i]));
        } else if (service_equal(reconciler_service(as->reconciler), c->services[i])) {
            reconciler_set_config_error(as->reconciler, NULL);
        } else {
            reconciler_set_service(as->reconciler, TAKE_PTR(c->services[i]));
        }
    }
}

static bool is_configured(const struct services_config *c, const struct service *s)
{
    for (size_t i = 0; i < c->n; i++) {
        if (strcmp(c->services[i]->name, s->name) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < c->n_faults; i++) {
        if (strcmp(c->faults[i].name, s->name) == 0) {
            return keeps_files(c, s);
        }
    }
    return false;
}

static void drop_services(struct agent *a, const struct services_config *c)
{
    list_for_each_safe (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);
        const struct service *s = reconciler_service(as->reconciler);

        if (!as->is_leaving && !is_configured(c, s)) {
            log_info("no longer configured, the files stay as they are service=%s", s->name);
            agent_drop_service(a, as);
        }
    }
}

/* A service with a wrong configuration keeps its record, also while it ends.
 */
static bool has_service(const void *data, const char *name)
{
    const struct agent *a = data;

    list_for_each (it, &a->services) {
        const struct agent_service *as = list_entry(it, struct agent_service, link);

        if (strcmp(reconciler_service(as->reconciler)->name, name) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < a->n_faults; i++) {
        if (strcmp(a->faults[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void announce_services(struct agent *a)
{
    list_for_each (it, &a->services) {
        const struct agent_service *as = list_entry(it, struct agent_service, link);

        if (!as->is_leaving) {
            announcer_want(a->announcer, &reconciler_service(as->reconciler)->announce);
        }
    }
    announcer_commit(a->announcer);
}

void agent_take_config(struct agent *a, struct services_config *c_consume)
{
    drop_services(a, c_consume);
    take_services(a, c_consume);
    take_faults(a, c_consume);
    services_config_deinit(c_consume);
    if (a->announcer != NULL) {
        announce_services(a);
    }
    if (a->reporter != NULL) {
        reporter_wake(a->reporter, true);
    }
    /* A single run may use another configuration with the same state. */
    if (!a->o->once && !agent_site_is_unread(a)) {
        service_record_remove_unused(a->services_fd, has_service, a);
        service_record_remove_unused(a->groups_fd, has_service, a);
    }
}

int agent_load_config(const struct agent *a, const struct host_site *site,
    struct services_config *ret, struct err *reterr)
{
    const struct agent_options *o = a->o;
    const struct config_sources local = {.conf_dir = o->conf_dir,
        .may_lack_conf_d = o->takes_site,
        .prefix = o->prefix,
        .host = {.name = o->name, .address = o->address, .labels = o->labels}};

    return o->ct != NULL ? o->ct->load(o->ct->data, ret, reterr)
                         : host_site_load(site, local, ret, reterr);
}

bool agent_reload(struct agent *a, void (*wake)(struct reconciler *r))
{
    struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (agent_load_config(a, agent_site(a), &c, &e) < 0) {
        log_error("cannot read the configuration again, the previous one stays in use: %s", e.text);
        return false;
    }
    agent_take_config(a, &c);
    (void)agent_plan_again(a);
    agent_wake_all(a, wake);
    return true;
}
