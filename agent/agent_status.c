/* Gathers the status of all services into the record of this host. */
#include "agent_impl.h"
#include "host_record.h"

int64_t agent_group_revision(const struct agent_service *as)
{
    return as->group != AGENT_NO_GROUP ? mirror_revision(as->agent->mirror, as->group) : 0;
}

char *agent_describe(void *data, const char *host)
{
    struct agent *a = data;
    struct host_record record = {0};

    for (size_t i = 0; i < a->n_faults; i++) {
        const struct service_status status = {.condition = SERVICE_CONFIG_ERROR,
            .since_ms = a->faults_since_ms,
            .error = a->faults[i].text};

        if (agent_service_named(a, a->faults[i].name) == NULL) {
            host_record_add(&record,
                &(struct host_record_service){
                    .name = a->faults[i].name, .dest = "", .status = status});
        }
    }
    list_for_each (it, &a->services) {
        const struct agent_service *as = list_entry(it, struct agent_service, link);
        const struct service *s = reconciler_service(as->reconciler);

        if (!as->is_leaving) {
            host_record_add(&record,
                &(struct host_record_service){.name = s->name,
                    .dest = s->files[0].dest,
                    .keys = s->scopes,
                    .n_keys = s->n_scopes,
                    .status = reconciler_status(as->reconciler),
                    .revision = as->revision != 0 ? as->revision : agent_group_revision(as),
                    .success_ms = as->success_ms});
        }
    }
    return host_record_take(&record, host);
}
