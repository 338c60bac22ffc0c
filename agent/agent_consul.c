/* A Consul as the store. Nothing is reported to it, and no change waits for other hosts. Templates
 * see the node and the datacenter that Consul names. */
#include "agent_impl.h"
#include "log.h"

int agent_consul_start(struct agent *a, struct err *reterr)
{
    a->consul = consul_new(&a->loop, &agent_sync_handler, a);
    if (consul_configure(a->consul, a->o->consul, reterr) < 0) {
        return -EINVAL;
    }
    if (a->o->once && a->o->program == NULL) {
        consul_be_brief(a->consul);
    }
    log_at(a->o->once ? LOG_LEVEL_INFO : LOG_LEVEL_WARN,
        "reading Consul's API: check, verify and the way back to previous files work; rollouts, "
        "decree plan and decree hosts need Decree's store");
    /* This client sends nothing. It lends its address to messages. */
    return v3_client_new(
        &a->loop, &(struct v3_options){.endpoints = consul_url(a->consul)}, &a->client, reterr);
}

static bool needs_facts(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (template_calls(s->files[i].template, "node") ||
            template_calls(s->files[i].template, "datacenters")) {
            return true;
        }
    }
    return false;
}

bool agent_consul_inform(const struct agent_service *as)
{
    struct agent *a = as->agent;
    const struct service *s = reconciler_service(as->reconciler);
    struct host_facts facts;
    struct service *own;
    _cleanup_free_ struct host_facts *old = NULL;

    if (s->host == NULL || s->host->datacenter[0] != '\0') {
        return true;
    }
    facts = *s->host;
    facts.name = consul_fact(a->consul, "NodeName");
    facts.datacenter = consul_fact(a->consul, "Datacenter");
    if (facts.name == NULL || facts.datacenter == NULL) {
        return a->has_followed || !needs_facts(s) || consul_want_facts(a->consul);
    }
    own = service_ref(s);
    old = own->host;
    own->host = host_facts_copy(&facts);
    service_free(own);
    return true;
}
