/* The answers come from the registry and the running checks, so they need no store. A caller who
 * may read this node in the catalog sees all of them. */
#include "local_reads.h"

#include <strings.h>

static bool may_read(struct local_call *c)
{
    return local_call_may(c, "/v1/catalog/node/%s", c->api->host.node.name);
}

void local_get_services(struct local_call *c)
{
    json_t *all = c->api->host.registry.services;
    json_t *found = c->id[0] != '\0' ? json_object_get(all, c->id) : all;

    if (!may_read(c)) {
        return;
    }
    if (found == NULL) {
        local_call_fail(c, 404, "unknown service ID: %s", c->id);
    } else {
        local_call_reply(c, json_incref(found));
    }
}

static json_t *describe_check(const struct local_host *h, const struct local_check *check)
{
    const json_t *d = check->definition;
    const json_t *service = json_object_get(h->registry.services, v3_text(d, "ServiceID"));

    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:s, s:{}}", "Node",
        h->node.name, "CheckID", check->id, "Name", v3_text(d, "Name"), "Status",
        catalog_status_name(check->status), "Notes", v3_text(d, "Notes"), "Output", check->output,
        "ServiceID", v3_text(d, "ServiceID"), "ServiceName", v3_text(service, "Service"),
        "ServiceTags",
        service != NULL ? json_incref(json_object_get(service, "Tags")) : json_array(), "Type",
        v3_text(d, "Type"), "Definition");
}

void local_get_checks(struct local_call *c)
{
    const struct local_host *h = &c->api->host;
    json_t *all, *unused;
    const char *id;

    if (may_read(c)) {
        all = json_object();
        json_object_foreach(h->registry.checks, id, unused)
        {
            (void)json_object_set_new(all, id, describe_check(h, local_checks_get(&h->checks, id)));
        }
        local_call_reply(c, all);
    }
}

/* The checks of the node count too. Raises *worst. */
static json_t *describe_health(
    const struct local_host *h, json_t *service, enum catalog_status *worst)
{
    enum catalog_status status = CATALOG_PASSING;
    json_t *checks = json_array(), *definition;
    const char *id;

    json_object_foreach(h->registry.checks, id, definition)
    {
        const char *owner = v3_text(definition, "ServiceID");

        if (owner[0] == '\0' || strcmp(owner, v3_text(service, "ID")) == 0) {
            const struct local_check *check = local_checks_get(&h->checks, id);

            status = MAX(status, check->status);
            (void)json_array_append_new(checks, describe_check(h, check));
        }
    }
    *worst = MAX(*worst, status);
    return json_pack("{s:s, s:O, s:o}", "AggregatedStatus", catalog_status_name(status), "Service",
        service, "Checks", checks);
}

/* Load balancers read only the status of the reply. */
void local_get_health(struct local_call *c)
{
    static const int statuses[] = {200, 429, 503};
    bool is_by_id =
        bytes_starts_with(bytes_str(c->path), BYTES_LITERAL("/v1/agent/health/service/id/"));
    const char *format = local_call_param(c, "format"), *id;
    enum catalog_status worst = CATALOG_PASSING;
    json_auto_t *all = json_array();
    json_t *service;

    if (!may_read(c)) {
        return;
    }
    json_object_foreach(c->api->host.registry.services, id, service)
    {
        if (is_by_id ? strcmp(id, c->id) == 0
                     : strcasecmp(v3_text(service, "Service"), c->id) == 0) {
            (void)json_array_append_new(all, describe_health(&c->api->host, service, &worst));
        }
    }
    if (json_array_size(all) == 0) {
        local_call_fail(c, 404, "%s %s not found", is_by_id ? "ServiceId" : "ServiceName", c->id);
    } else if (format != NULL && strcmp(format, "text") == 0) {
        local_call_fail(c, statuses[worst], "%s", catalog_status_name(worst));
    } else {
        local_call_reply_as(
            c, statuses[worst], json_incref(is_by_id ? json_array_get(all, 0) : all));
    }
}

/* The member's answer, with this host in its place. */
static void on_self(struct upstream *u, const struct v3_http_result *result)
{
    struct local_call *c = container_of(u, struct local_call, upstream);
    const struct registry_node *node = &c->api->host.node;
    json_auto_t *self = json_loadb((const char *)result->body.data, result->body.len, 0, NULL);
    json_auto_t *own = json_pack("{s:{s:s, s:s, s:b}, s:{s:s, s:s, s:{s:s}}}", "Config", "NodeName",
        node->name, "NodeID", node->id, "Server", false, "Member", "Name", node->name, "Addr",
        node->address, "Tags", "role", "node");

    if (result->status == 200 && json_object_update_recursive(self, own) == 0) {
        local_call_reply(c, TAKE_PTR(self));
    } else {
        local_call_relay(u, result);
    }
}

void local_get_self(struct local_call *c)
{
    local_call_pass_on(c, on_self);
}
