/* The part of /v1/agent that is about this host. A handler changes nothing before it has all its
 * permits, since it runs again after each permit. Members answer all other paths. */
#include "ini_file.h"
#include "local_reads.h"
#include "registration.h"

#define AGENT "/v1/agent/"

/* ---- changes ---- */

/* Without a service's name, the member judges the right for the node. */
static bool may_write(struct local_call *c, const struct registry *r, const char *owner)
{
    const json_t *service = json_object_get(r->services, owner);

    return (service == NULL && owner[0] != '\0') ||
        local_call_may(c, "/v1/decree/may-register/%s", v3_text(service, "Service"));
}

static void commit(struct local_call *c, const struct registry *next)
{
    struct local_host *h = &c->api->host;
    json_auto_t *owners = registry_changed_owners(next, &h->registry);
    _cleanup_err_ struct err e = {0};
    const char *owner;
    json_t *unused;

    if (local_host_judge(h, next, &e) < 0) {
        local_call_fail(c, 400, "%s", e.text);
        return;
    }
    json_object_foreach(owners, owner, unused)
    {
        if (!may_write(c, next, owner) || !may_write(c, &h->registry, owner)) {
            return;
        }
    }
    if (local_host_change(h, next, &e) < 0) {
        local_call_fail(c, 500, "Nothing has changed: %s", e.text);
    } else {
        local_call_reply_written(c, json_object_iter_key(json_object_iter(owners)));
    }
}

static void put_definition(struct local_call *c)
{
    const char *replaces = local_call_param(c, "replace-existing-checks");
    const struct registration_rules rules = {.is_own_host = local_host_is_own,
        .data = &c->api->host,
        .allows_any_host = c->api->host.allows_any_host,
        .replaces_checks = replaces != NULL && ini_boolean(replaces) != 0};
    _cleanup_registry_ struct registry next = registry_copy(&c->api->host.registry);
    _cleanup_err_ struct err e = {0};
    int status = strcmp(c->path, AGENT "service/register") == 0
        ? registration_add_service(&next, c->request->body, &rules, &e)
        : registration_add_check(&next, c->request->body, &rules, &e);

    if (status != 0) {
        local_call_fail(c, status, "%s", e.text);
    } else {
        commit(c, &next);
    }
}

static void remove_service(struct local_call *c)
{
    _cleanup_registry_ struct registry next = registry_copy(&c->api->host.registry);

    registry_remove_service(&next, c->id);
    commit(c, &next);
}

static void remove_check(struct local_call *c)
{
    _cleanup_registry_ struct registry next = registry_copy(&c->api->host.registry);

    (void)json_object_del(next.checks, c->id);
    commit(c, &next);
}

static void put_maintenance(struct local_call *c)
{
    const char *enable = local_call_param(c, "enable"), *reason = local_call_param(c, "reason");
    _cleanup_registry_ struct registry next = registry_copy(&c->api->host.registry);
    _cleanup_free_ char *notes = health_probe_output(
        bytes_str(reason != NULL && reason[0] != '\0' ? reason : "Maintenance, without a reason"));

    if (enable == NULL) {
        local_call_fail(c, 400, "Missing value for enable");
    } else if (ini_boolean(enable) < 0) {
        local_call_fail(c, 400, "Invalid value for enable: \"%s\"", enable);
    } else if (c->id[0] != '\0' && json_object_get(next.services, c->id) == NULL) {
        local_call_fail(c, 404, "No service registered with ID \"%s\"", c->id);
    } else {
        registry_set_maintenance(&next, c->id, ini_boolean(enable) == 1 ? notes : NULL);
        commit(c, &next);
    }
}

/* ---- checks with a TTL ---- */

static void renew(struct local_call *c, enum catalog_status status, const char *output)
{
    struct local_check *check = local_checks_get(&c->api->host.checks, c->id);
    const char *owner;

    if (check == NULL || v3_int(check->definition, "ttl_ms") == 0) {
        local_call_fail(c, 500, "CheckID \"%s\" does not have associated TTL", c->id);
        return;
    }
    owner = v3_text(check->definition, "ServiceID");
    if (may_write(c, &c->api->host.registry, owner)) {
        bool is_news = status != check->status;

        local_check_renew(check, status, output != NULL ? output : "");
        local_call_reply_written(c, is_news ? owner : NULL);
    }
}

static void put_pass(struct local_call *c)
{
    renew(c, CATALOG_PASSING, local_call_param(c, "note"));
}

static void put_warn(struct local_call *c)
{
    renew(c, CATALOG_WARNING, local_call_param(c, "note"));
}

static void put_fail(struct local_call *c)
{
    renew(c, CATALOG_CRITICAL, local_call_param(c, "note"));
}

static void put_update(struct local_call *c)
{
    _cleanup_free_ char *output = NULL;
    _cleanup_err_ struct err e = {0};
    enum catalog_status status;

    if (registration_read_update(c->request->body, &status, &output, &e) != 0) {
        local_call_fail(c, e.code, "%s", e.text);
    } else {
        renew(c, status, output);
    }
}

/* ---- routes ---- */

/* An id follows a path that ends with a slash. */
static const struct route {
    const char *method, *path;
    void (*serve)(struct local_call *c);
} routes[] = {
    {"PUT", AGENT "service/register", put_definition},
    {"PUT", AGENT "service/deregister/", remove_service},
    {"PUT", AGENT "service/maintenance/", put_maintenance},
    {"PUT", AGENT "maintenance", put_maintenance},
    {"PUT", AGENT "check/register", put_definition},
    {"PUT", AGENT "check/deregister/", remove_check},
    {"PUT", AGENT "check/pass/", put_pass},
    {"PUT", AGENT "check/warn/", put_warn},
    {"PUT", AGENT "check/fail/", put_fail},
    {"PUT", AGENT "check/update/", put_update},
    {"GET", AGENT "service/", local_get_services},
    {"GET", AGENT "services", local_get_services},
    {"GET", AGENT "checks", local_get_checks},
    {"GET", AGENT "health/service/id/", local_get_health},
    {"GET", AGENT "health/service/name/", local_get_health},
    {"GET", AGENT "self", local_get_self},
};

static const char *unsupported_param(struct local_call *c)
{
    static const char *const names[] = {"filter", "ns", "partition", "hash"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const char *value = local_call_param(c, names[i]);

        if (value != NULL && value[0] != '\0' && strcmp(value, "default") != 0) {
            return names[i];
        }
    }
    return NULL;
}

static void serve_route(struct local_call *c, const struct route *route, bool takes_id)
{
    const char *param = unsupported_param(c);

    if (strcmp(c->request->method, route->method) != 0) {
        _cleanup_free_ char *allow =
            xasprintf("Allow: %s\r\nContent-Type: text/plain\r\n", route->method);
        _cleanup_free_ char *text = xasprintf("method %s not allowed", c->request->method);

        gateway_reply(c->request, 405, allow, bytes_str(text));
        local_call_free(c);
    } else if (param != NULL) {
        local_call_fail(c, 501, "Decree does not support Consul's parameter %s", param);
    } else if (takes_id && c->id[0] == '\0') {
        local_call_fail(c, 400, "Missing %s ID", strstr(c->path, "check") ? "check" : "service");
    } else {
        route->serve(c);
    }
}

void local_api_serve(struct local_call *c)
{
    for (const struct route *r = routes; r < routes + ARRAY_SIZE(routes); r++) {
        size_t len = strlen(r->path);
        bool takes_id = r->path[len - 1] == '/';

        if (strncmp(c->path, r->path, len) == 0 && (takes_id || c->path[len] == '\0')) {
            c->id = c->path + len;
            serve_route(c, r, takes_id);
            return;
        }
    }
    local_call_pass_on(c, local_call_relay);
}
