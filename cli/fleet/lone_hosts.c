/* One pass counts the hosts of each rollout group, and lists the services by name. Only a service
 * that is alone in its group is then compared with its list. A silent host is no canary, and does
 * not count. */
#include "lone_hosts.h"

#include "scope.h"
#include "v3.h"

static bool covers(const json_t *scope, const json_t *key)
{
    return json_string_length(scope) > 0 && json_is_string(key) &&
        scope_covers(bytes_str(json_string_value(scope)), bytes_str(json_string_value(key)));
}

static bool share_keys(const json_t *service, const json_t *other)
{
    v3_for_each (a, json_object_get(service, "keys")) {
        v3_for_each (b, json_object_get(other, "keys")) {
            if (covers(a, b) || covers(b, a)) {
                return true;
            }
        }
    }
    return false;
}

static json_t *living_services(const json_t *host)
{
    return v3_bool(host, "alive") ? json_object_get(host, "services") : NULL;
}

/* namesakes: pairs of a host's name and its service. */
static void mark_service(json_t *service, const json_t *namesakes)
{
    v3_for_each (pair, namesakes) {
        const json_t *other = json_array_get(pair, 1);

        if (other != service && share_keys(service, other)) {
            (void)json_object_set(service, "apart_from", json_array_get(pair, 0));
            return;
        }
    }
}

void lone_hosts_mark(const json_t *hosts)
{
    json_auto_t *sizes = json_object(), *by_name = json_object();

    v3_for_each (host, hosts) {
        v3_for_each (service, living_services(host)) {
            const char *name = v3_text(service, "service"), *group = v3_text(service, "group");

            (void)json_object_set_new(sizes, group, json_integer(v3_int(sizes, group) + 1));
            if (json_object_get(by_name, name) == NULL) {
                (void)json_object_set_new(by_name, name, json_array());
            }
            (void)json_array_append_new(json_object_get(by_name, name),
                json_pack("[s, O]", v3_text(host, "host"), service));
        }
    }
    v3_for_each (host, hosts) {
        v3_for_each (service, living_services(host)) {
            const char *group = v3_text(service, "group");

            if (group[0] != '\0' && v3_int(sizes, group) == 1) {
                mark_service(service, json_object_get(by_name, v3_text(service, "service")));
            }
        }
    }
}
